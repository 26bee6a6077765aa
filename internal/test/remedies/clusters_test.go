package remedies

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
)

const (
	fromTopic    = "connector = 'kafka', topics = 't'"
	sinksInKafka = `
SET on_bad_record = 'dead_letter';
SET dead_letters.kafka.topic = 'dead';
CREATE TABLE latest WITH (connector = 'kafka', topic = 'latest') AS SELECT * FROM totals;
CREATE TABLE copied WITH (connector = 'kafka', topic = 'copied') AS SELECT k FROM events;`
	// badEvent is a letter whose event is not valid JSON.
	badEvent = `"`
)

var allTopics = []string{"t", "dead", "latest", "copied"}

// embeddedBroker returns the address of a new cluster with allTopics.
func embeddedBroker(t *testing.T) string {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, allTopics...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	return cluster.ListenAddrs()[0]
}

// countingAt is counting with a shared connection to Kafka.
func countingAt(t *testing.T, broker, source, rest string) kafkaProject {
	return kafkaProject{counting(t, source, "SET connections.kafka.brokers = '"+broker+"';"+rest), broker}
}

// subcommand is command for a name of two words.
func (p *project) subcommand(name string, args ...string) outcome {
	return p.execute(slices.Concat(strings.Fields(name), []string{p.pipeline, "--data", p.path("data")}, args))
}

func (o outcome) prints(text string) outcome {
	o.p.t.Helper()
	if !strings.Contains(o.out, text) {
		o.p.t.Errorf("%s does not print %q:\n%s\n%s", o.args, text, o.out, o.log)
	}
	return o
}

// records returns the committed records of a topic with one partition.
func (p kafkaProject) records(topic string) (all []*kgo.Record) {
	client := p.client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	defer client.Close()
	ends, err := kadm.NewClient(client).ListEndOffsets(p.t.Context(), topic)
	p.check(err)
	for next := int64(0); next < ends[topic][0].Offset; {
		fetches := client.PollFetches(p.t.Context())
		p.check(fetches.Err())
		for r := range fetches.RecordsAll() {
			next = r.Offset + 1
			if !r.Attrs.IsControl() {
				all = append(all, r)
			}
		}
	}
	return all
}

func (p kafkaProject) topicHas(topic string, want int) {
	p.t.Helper()
	if got := len(p.records(topic)); got != want {
		p.t.Errorf("topic %s has %d records, want %d", topic, got, want)
	}
}

// latestHolds checks the totals that compaction would leave in the topic latest.
func (p kafkaProject) latestHolds(want string) {
	p.t.Helper()
	rows := map[string]string{}
	for _, r := range p.records("latest") {
		if r.Value == nil {
			delete(rows, string(r.Key))
			continue
		}
		var row map[string]any
		p.check(json.Unmarshal(r.Value, &row))
		rows[string(r.Key)] = fmt.Sprintf("%v,%v", row["k"], row["n"])
	}
	if got := strings.Join(slices.Sorted(maps.Values(rows)), " "); got != want {
		p.t.Errorf("topic latest holds %q, want %q", got, want)
	}
}

// movedTo changes the pipeline's brokers.
func (p kafkaProject) movedTo(broker string) kafkaProject {
	p.edit(p.broker, broker)
	return kafkaProject{p.project, broker}
}

func (p kafkaProject) commitOffset(group string, next int64) {
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, next, -1)
	p.check(kadm.NewClient(p.client()).CommitAllOffsets(p.t.Context(), group, offsets))
}

func TestRemedyForTopicChangedByAMoveToAMirror(t *testing.T) {
	t.Parallel()
	p := countingAt(t, embeddedBroker(t), fromTopic, sinksInKafka)
	p.produce("t", "ab"+badEvent+"a")
	p.continuesWith("a,2 b,1")

	p = p.movedTo(embeddedBroker(t))
	p.produce("t", "b"+badEvent+"a") // the first record had expired before the mirror began
	p.run().fails(batch.CodeSinkBehind)
	p.subcommand("sinks reset", "--yes").succeeds().prints("sink copied misses").prints("sink dead_letters misses")
	p.run().fails(batch.CodeTopicChanged).follow(`offsets reset \S+ --to latest`).succeeds().says("3 records of the new")
	p.produce("t", "c"+badEvent)
	p.continuesWith("a,2 b,1 c,1")
	p.latestHolds("a,2 b,1 c,1")
	p.topicHas("copied", 1)
	p.topicHas("dead", 1)
}

func TestAStoreThatHasRunAdoptsTheOffsetsOfAGroup(t *testing.T) {
	t.Parallel()
	p := countingAt(t, embeddedBroker(t), fromTopic, "")
	p.produce("t", "aab")
	p.continuesWith("a,2 b,1")

	p = p.movedTo(embeddedBroker(t))
	p.produce("t", "bcde")
	adopt := func(args ...string) outcome {
		return p.subcommand("offsets reset", append(args, "--to", "group:tridentd-p")...)
	}
	adopt("--yes").fails(batch.CodeConfiguration).says("has no offset")
	p.commitOffset("tridentd-p", 9)
	adopt("--yes").fails(batch.CodeConfiguration).says("outside the available range")
	p.commitOffset("tridentd-p", 1)
	adopt().says("can lag").says("--yes")
	p.run().fails(batch.CodeTopicChanged) // this must not overwrite the translated offset
	adopt("--yes").succeeds()
	p.continuesWith("a,2 b,1 c,1 d,1 e,1")
}

func TestSQLStartsAfterAnImportOfOffsets(t *testing.T) {
	t.Parallel()
	p := countingAt(t, embeddedBroker(t), fromTopic, sinksInKafka+
		"CREATE MATERIALIZED VIEW overall AS SELECT count(*) AS n FROM events;")
	p.produce("t", "abc")
	p.commitOffset("other", 1)
	p.subcommand("offsets import", "--from", "kafka-group", "--group", "other", "--yes").succeeds()
	p.continuesWith("b,1 c,1")
	p.command("query", "overall", "--format", "csv").succeeds().prints("n\n2\n")
	p.latestHolds("b,1 c,1")
	p.topicHas("copied", 2)
	p.command("replay", "--verify").succeeds()
}

func TestAFillAfterAMoveReadsTheMirroredRecords(t *testing.T) {
	t.Parallel()
	for _, skips := range []bool{false, true} {
		p := countingAt(t, embeddedBroker(t), fromTopic, "-- more")
		p.produce("t", "xab")
		p.run().succeeds()
		p.produce("t", "a")
		want := "k,n\na,2\nb,1\nc,1\n"
		if skips { // the copy of a skipped record must not count
			p.subcommand("offsets reset", "--to", "latest", "--yes").succeeds()
			want = "k,n\nc,1\n"
		}
		p.run().succeeds()

		p = p.movedTo(embeddedBroker(t))
		p.produce("t", "abac")
		p.subcommand("offsets reset", "--to", "latest", "--yes").succeeds()
		p.subcommand("offsets reset", "--to", "3", "--topic", "t", "--partition", "0", "--yes").succeeds()
		p.run().succeeds()
		p.edit("-- more", "CREATE MATERIALIZED VIEW added AS SELECT k, sum(length(k)) AS n FROM events GROUP BY k;")
		p.command("migrate", "--backfill", "added", "--from-input").succeeds()
		p.run().succeeds()
		p.command("query", "added", "--format", "csv").succeeds().prints(want)
	}
}
