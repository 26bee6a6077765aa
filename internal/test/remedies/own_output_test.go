package remedies

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/client/ownoutput"
	"github.com/tridentd/tridentd/sink/filesink"
	"github.com/tridentd/tridentd/sink/sqlsink"
)

func TestAPatternLeavesOutOurTopics(t *testing.T) {
	t.Parallel()
	broker := embeddedBroker(t)
	alias := strings.Replace(broker, "127.0.0.1", "localhost", 1)
	p := countingAt(t, broker, "connector = 'kafka', pattern = '.*'", sinksInKafka+"SET ledger.kafka.lease = '10s';")
	p.edit("topic = 'copied'", "topic = 'copied', brokers = '"+alias+"'")
	p.produce("t", "a"+badEvent)
	p.continuesWith("a,1")
	p.continuesWith("a,1")
	p.topicHas("dead", 1)
	if lag := p.command("lag").succeeds().out; strings.Contains(lag, "copied") {
		t.Errorf("the lag includes the sink's topic:\n%s", lag)
	}
}

func TestAPatternReadsTheNamesakeOfATopicInAnotherCluster(t *testing.T) {
	t.Parallel()
	p := countingAt(t, embeddedBroker(t), "connector = 'kafka', pattern = 't.*'", "CREATE TABLE copied WITH "+
		"(connector = 'kafka', topic = 't', brokers = '"+embeddedBroker(t)+"') AS SELECT k FROM events;")
	p.produce("t", "a")
	p.continuesWith("a,1")
}

func TestALoopThroughATopicContinuesUnderAPattern(t *testing.T) {
	t.Parallel()
	p := countingAt(t, embeddedBroker(t), "connector = 'kafka', topics = 't, copied'",
		"CREATE TABLE copied WITH (connector = 'kafka', topic = 'copied') AS SELECT 'b' AS k FROM events WHERE k = 'a';")
	p.produce("t", "a")
	p.run().succeeds()
	p.continuesWith("a,1 b,1")

	p.edit("topics = 't, copied'", "pattern = 't|copied'")
	p.command("migrate", "--accept").succeeds()
	p.produce("t", "a")
	p.run().succeeds().says(ownoutput.LoopWarning)
	p.continuesWith("a,2 b,2")
	p.command("replay", "--verify").succeeds()
}

func TestPathsLeaveOutOurFiles(t *testing.T) {
	t.Parallel()
	for _, paths := range []string{"lake", "lake/*"} {
		p := counting(t, "connector = 'file', paths = '"+paths+"'", `
SET on_bad_record = 'dead_letter';
SET dead_letters.file.dir = 'lake';
CREATE TABLE beside WITH (connector = 'file', dir = 'lake', format = 'csv') AS SELECT k FROM events;
CREATE TABLE stored WITH (connector = 'sqlite', path = 'lake/out.db', table = 't', create_table = true) AS SELECT * FROM totals;
CREATE TABLE below WITH (connector = 'file', dir = 'lake/out') AS SELECT k FROM events;`)
		p.write("lake/beside-1.jsonl", events("a"+badEvent))
		p.continuesWith("a,1")
		p.run().succeeds().says(" 0 records")
		p.continuesWith("a,1")

		p.edit("TABLE beside", "TABLE renamed")
		p.command("migrate", "--accept").succeeds()
		p.run().succeeds().says(" 0 records")
	}
}

func TestALoopThroughFilesContinuesUnderADirectory(t *testing.T) {
	t.Parallel()
	const named = "'lake/in.jsonl', paths = 'lake/again-*'"
	p := counting(t, "connector = 'file', paths = "+named,
		"CREATE TABLE again WITH (connector = 'file', dir = 'lake') AS SELECT 'b' AS k FROM events WHERE k = 'a';")
	p.write("lake/in.jsonl", events("a"))
	p.run().succeeds()
	p.continuesWith("a,1 b,1")

	p.edit(named, "'lake'")
	p.command("migrate", "--accept").succeeds()
	p.write("lake/in.jsonl", events("aa"))
	p.run().succeeds().says(ownoutput.LoopWarning)
	p.continuesWith("a,2 b,2")
	p.command("replay", "--verify").succeeds()
}

func TestSourcesInGoLeaveOutOurOutput(t *testing.T) {
	t.Parallel()
	p := kafkaProject{&project{t: t, dir: t.TempDir(), pipeline: "p"}, embeddedBroker(t)}
	cluster := kafka.New(p.broker)
	pipeline := engine.New("p", engine.DeadLetters(sqlsink.SQLiteDeadLetters(p.path("lake/dead.db"), "dead")))
	topics := engine.From(pipeline, "topics", cluster.Pattern(".*"), codec.String())
	engine.To(topics, "copied", kafka.JSON[string, string](cluster, "copied", nil))
	files := engine.From(pipeline, "files", file.Paths(p.path("lake")), codec.String())
	engine.To(files, "filed", filesink.JSON[string](p.path("lake")))
	p.inGo = []*engine.Pipeline{pipeline}
	p.produce("t", "a")
	p.write("lake/in.txt", "a\n")
	p.run().succeeds().says(" 2 records")
	p.run().succeeds().says(" 0 records")
}

// routing returns a sink that chooses the topic copied, and writes b for each a.
func routing(broker string) string {
	return "CREATE TABLE routed WITH (connector = 'kafka', topic = 'latest', topic_by = 'target', brokers = '" + broker +
		"') AS SELECT 'b' AS k, 'copied' AS target FROM events WHERE k = 'a';"
}

func TestALoopThroughAChosenTopicMustBeNamed(t *testing.T) {
	t.Parallel()
	const pattern, named = "pattern = 't|copied'", "topics = 't, copied'"
	broker := embeddedBroker(t)
	p := countingAt(t, broker, "connector = 'kafka', "+pattern, routing(strings.Replace(broker, "127.0.0.1", "localhost", 1)))
	p.produce("t", "c")
	p.continuesWith("c,1")
	p.produce("t", "a")
	p.run().fails(batch.CodeConfiguration).says("topic copied")
	p.run().fails(batch.CodeConfiguration)
	p.topicHas("copied", 0)

	p.edit(pattern, named)
	p.command("migrate", "--accept").succeeds()
	p.run().succeeds()
	p.continuesWith("a,1 b,1 c,1")

	p.edit(named, pattern)
	p.command("migrate", "--accept").succeeds()
	p.produce("t", "a")
	p.run().succeeds().says(ownoutput.LoopWarning)
	p.continuesWith("a,2 b,2 c,1")
}

func TestAChosenTopicInAnotherClusterIsNoLoop(t *testing.T) {
	t.Parallel()
	p := countingAt(t, embeddedBroker(t), "connector = 'kafka', pattern = '.*'", routing(embeddedBroker(t)))
	p.produce("t", "a")
	p.continuesWith("a,1")
}

func TestALoopThroughATopicThatSlotsChooseIsRefused(t *testing.T) {
	t.Parallel()
	broker := embeddedBroker(t)
	p := countingAt(t, broker, "connector = 'kafka', pattern = 't|copied'",
		"SET cluster.slots = 2; SET ledger.kafka.lease = '10s';"+routing(broker))
	p.edit("topic_by", "delivered_by = 'slots', topic_by")
	p.produce("t", "a")
	p.run().fails(batch.CodeConfiguration).says("topic copied")
	p.topicHas("copied", 0)
}

func TestAPatternLeavesOutOurFormerTopics(t *testing.T) {
	t.Parallel()
	p := countingAt(t, embeddedBroker(t), "connector = 'kafka', pattern = '.*'", sinksInKafka)
	p.produce("t", "a"+badEvent)
	p.continuesWith("a,1")

	p.edit(sinksInKafka, "SET on_bad_record = 'skip';")
	p.command("migrate", "--accept").succeeds()
	p.run().succeeds().says(ownoutput.FormerWarning).says(" 0 records")
	p.produce("t", "b")
	p.continuesWith("a,1 b,1")
	p.command("replay", "--verify").succeeds()
	if lag := p.command("lag").succeeds().out; strings.Contains(lag, "copied") {
		t.Errorf("the lag includes the former sink's topic:\n%s", lag)
	}

	p.edit("pattern = '.*'", "topics = 't, copied'")
	p.command("migrate", "--accept").succeeds()
	p.continuesWith("a,2 b,1")
}

func TestPathsLeaveOutOurFormerFiles(t *testing.T) {
	t.Parallel()
	const sinks = `SET on_bad_record = 'dead_letter';
SET dead_letters.file.dir = 'lake';
CREATE TABLE below WITH (connector = 'file', dir = 'lake/out') AS SELECT k FROM events;`
	p := counting(t, "connector = 'file', paths = 'lake'", sinks)
	p.write("lake/in.jsonl", events("a"+badEvent))
	p.continuesWith("a,1")

	p.edit(sinks, "SET on_bad_record = 'skip';")
	p.command("migrate", "--accept").succeeds()
	p.run().succeeds().says(ownoutput.FormerWarning).says(" 0 records")

	p.edit("paths = 'lake'", "paths = 'lake/in.jsonl', paths = 'lake/out/below-*'")
	p.command("migrate", "--accept").succeeds()
	p.continuesWith("a,2")
}
