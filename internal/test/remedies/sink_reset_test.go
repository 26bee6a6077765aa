package remedies

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/tridentd/tridentd/batch"
)

// expireProgress does what the brokers do to the group of a sink after a stop of a week.
func (p kafkaProject) expireProgress(sink string) {
	_, err := kadm.NewClient(p.client()).DeleteGroup(p.t.Context(), "tridentd.sink.p."+sink)
	p.check(err)
}

func TestRemedyForSinkBehindInDeadLetters(t *testing.T) {
	t.Parallel()
	p := countingAt(t, embeddedBroker(t), fromTopic, sinksInKafka)
	p.produce("t", "a"+badEvent)
	p.continuesWith("a,1")

	p.expireProgress("dead_letters")
	p.command("doctor").prints("sinks reset")
	p.subcommand("sinks reset").prints("sink dead_letters misses").says("--yes")
	p.subcommand("sinks reset", "dead", "--yes").says("choose among copied, dead_letters, latest")
	p.run().fails(batch.CodeSinkBehind).follow("sinks reset").succeeds()
	p.command("doctor").succeeds()
	p.command("ledger", "--format", "json").prints(`"reset_sinks":["dead_letters"]`)
	p.subcommand("sinks reset").succeeds().says("nothing to change")
	p.produce("t", "b"+badEvent)
	p.continuesWith("a,1 b,1")
	p.topicHas("dead", 2)
	p.command("replay", "--verify").succeeds()

	p.createTopic("other")
	p.edit("'dead'", "'other'")
	p.run().fails(batch.CodeSinkBehind).follow("sinks reset").succeeds()
	p.produce("t", "c"+badEvent)
	p.continuesWith("a,1 b,1 c,1")
	p.topicHas("other", 1)
	p.topicHas("copied", 3)
}

func TestRemedyForSinkAheadAfterARestore(t *testing.T) {
	t.Parallel()
	p := countingAt(t, embeddedBroker(t), fromTopic, sinksInKafka+twoSinks+
		"CREATE TABLE filed WITH (connector = 'file', dir = 'out') AS SELECT k FROM events;")
	p.produce("t", "a")
	p.continuesWith("a,1")
	p.subcommand("savepoint create", "--name", "s").succeeds()
	p.produce("t", "ab"+badEvent)
	p.continuesWith("a,2 b,1")

	p.subcommand("savepoint restore", "s", "--replace").says("--any-sinks").says("sinks reset")
	p.subcommand("savepoint restore", "s", "--replace", "--any-sinks").succeeds()
	refused := p.subcommand("sinks reset", "--yes").fails(batch.CodeSinkDiffers).prints("sink dead_letters repeats")
	refused.says("sink latest would lose").says("sink one would lose")
	p.latestHolds("a,2 b,1")
	refused.follow("sinks reset").succeeds()
	p.latestHolds("a,1")
	p.tableHolds("one", "a,1")

	p.continuesWith("a,2 b,1")
	p.latestHolds("a,2 b,1")
	p.tableHolds("one", "a,2 b,1")
	p.topicHas("dead", 2)
	p.topicHas("copied", 5)
	if files, _ := filepath.Glob(p.path("out/filed-r0001-*")); files == nil {
		t.Error("the sink filed has not written the repeated output")
	}
}

// Another sink holds the recorded batch, so that cannot be abandoned.
func TestResetKeepsAHalfDeliveredBatch(t *testing.T) {
	t.Parallel()
	p := counting(t, fromFile, twoSinks+
		"CREATE TABLE filed WITH (connector = 'file', dir = 'out') AS SELECT k FROM events;").withRecordedBatch()
	p.deliverExcept("two")
	p.exec("two", "DROP TABLE totals")
	p.run().fails(batch.CodeSinkBehind).follow("sinks reset").succeeds()
	p.tableHolds("two", "a,1")
	p.subcommand("sinks reset", "filed", "--yes").succeeds().prints("continues where it is")
	p.continuesWith("a,1 b,1")
	p.tableHolds("one", "a,1 b,1")
	p.tableHolds("two", "a,1 b,1")
	if files, _ := filepath.Glob(p.path("out/filed-*")); len(files) != 2 {
		t.Errorf("the sink filed has written %v, want one file for each batch", files)
	}
	p.command("ledger", "--format", "json").prints(`"reset_sinks":["filed","two"]`)
	p.command("replay", "--verify").succeeds()
}

func TestAFailedResetCanBeRepeated(t *testing.T) {
	t.Parallel()
	p := counting(t, fromFile, twoSinks)
	p.write("in.jsonl", events("ab"))
	p.run().succeeds()
	p.exec("one", "UPDATE totals SET k = 'foreign' WHERE k = 'b'")
	p.exec("one", "CREATE TRIGGER never BEFORE INSERT ON totals BEGIN SELECT raise(ABORT, 'no'); END")
	p.subcommand("sinks reset", "one", "--no-delete", "--yes").fails(batch.CodeBadRecord)
	p.run().fails(batch.CodeSinkBehind)
	p.exec("one", "DROP TRIGGER never")
	p.subcommand("sinks reset", "--no-delete", "--yes").succeeds()
	p.continuesWith("a,1 b,1")
	p.tableHolds("one", "a,1 b,1 foreign,1")
}

func TestResetDeletesNoRowOfAnotherSink(t *testing.T) {
	t.Parallel()
	const halves = `
CREATE TABLE NAME_a WITH (OPTIONS) AS SELECT * FROM totals WHERE k < 'b';
CREATE TABLE NAME_b WITH (OPTIONS) AS SELECT * FROM totals WHERE k >= 'b';`
	pair := func(name, options string) string {
		return strings.NewReplacer("NAME", name, "OPTIONS", options).Replace(halves)
	}
	p := countingAt(t, embeddedBroker(t), fromTopic, pair("topic", "connector = 'kafka', topic = 'latest'")+
		pair("table", "connector = 'sqlite', path = 'one/out.db', table = 'totals', create_table = true"))
	p.produce("t", "ab")
	p.run().succeeds()
	p.exec("one", "DELETE FROM totals WHERE k = 'a'")
	p.subcommand("sinks reset", "topic_a", "table_a", "--delete", "--yes").succeeds().says("shares its destination")
	p.latestHolds("a,1 b,1")
	p.tableHolds("one", "a,1 b,1")
}

func TestResetFillsASinkWithoutTransactions(t *testing.T) {
	t.Parallel()
	p := countingAt(t, embeddedBroker(t), fromTopic,
		"CREATE TABLE latest WITH (connector = 'kafka', topic = 'latest', transactions = 'off') AS SELECT * FROM totals;")
	p.produce("t", "aba")
	p.run().succeeds()
	p.deleteTopic("latest")
	p.createTopic("latest")
	p.subcommand("sinks reset", "latest", "--yes").succeeds()
	p.latestHolds("a,2 b,1")
}

// The migration leaves its corrections to the next batch, which the reset's entry precedes.
func TestResetBetweenAMigrationAndItsFirstBatch(t *testing.T) {
	t.Parallel()
	p := counting(t, fromFile, strings.TrimSuffix(twoSinks, ";")+" WHERE k <> 'a';")
	p.write("in.jsonl", events("ab"))
	p.run().succeeds()
	p.edit("'a'", "'b'")
	p.command("migrate").succeeds()
	p.subcommand("sinks reset", "two", "--yes").succeeds()
	p.run().succeeds()
	p.tableHolds("two", "a,1")
}
