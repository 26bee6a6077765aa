//go:build realkafka

package kafka_test

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// sharedJob returns a job on the shared broker. In its text, ID stands for a unique name, and the topics ID-in and
// ID-out exist.
func sharedJob(t *testing.T, text string, outSettings map[string]string) (j *e2e.Job, b *e2e.Brokers, id string) {
	t.Helper()
	k := testenv.Kafka(t)
	b, id = e2e.ConnectBrokers(t, k.Brokers()), testenv.Unique("route")
	k.TopicNamed(t, id+"-in", 1, nil)
	k.TopicNamed(t, id+"-out", 1, outSettings)
	return e2e.NewJob(t, b, strings.ReplaceAll(text, "ID", id)), b, id
}

// consume returns the first n committed records of a topic.
func consume(b *e2e.Brokers, topic string, n int) (all []*kgo.Record) {
	b.T.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Addrs...), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		b.T.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(b.T.Context(), e2e.Patience)
	defer cancel()
	for len(all) < n {
		all = append(all, cl.PollFetches(ctx).Records()...)
		if ctx.Err() != nil {
			b.T.Fatalf("topic %s has %d records, want %d", topic, len(all), n)
		}
	}
	return all
}

const routing = `pipeline: ID
connections: {kafka: {brokers: BROKERS}}
sources:
  all: {kafka: {topics: [ID-in], group: off}, decode: bytes}
streams:
  rows: {from: all, steps: [{filter: true}]}
sinks:
  out:
    from: rows
    encode: bytes
    kafka:
      topic: ID-out
`

func TestRecordsAreRoutedUnchanged(t *testing.T) {
	t.Parallel()
	j, b, id := sharedJob(t, routing+`      key: _key
      timestamp: _timestamp
      topic_by: _headers.to
      headers: {to: _headers.to, trace: _headers.trace}
`, nil)
	testenv.Kafka(t).TopicNamed(t, id+"-other", 1, nil)
	in := []*kgo.Record{
		{Key: []byte{}, Value: []byte{}},
		{Key: []byte("1"), Value: []byte(`{"x": 1.50}`), Headers: []kgo.RecordHeader{{Key: "trace", Value: []byte("t1")}}},
		{Key: []byte("1")},
		{Value: []byte{0xff}, Headers: []kgo.RecordHeader{{Key: "to", Value: []byte(id + "-other")}}},
	}
	for i, r := range in {
		r.Topic, r.Timestamp = id+"-in", time.UnixMilli(1_700_000_000_000+int64(i))
	}
	b.Send(in...)
	j.Run(0)
	parts := func(r *kgo.Record) []any {
		return []any{r.Key, r.Value, r.Timestamp.UnixMilli(), fmt.Sprint(r.Headers)}
	}
	for i, r := range append(consume(b, id+"-out", 3), consume(b, id+"-other", 1)...) {
		if !reflect.DeepEqual(parts(r), parts(in[i])) {
			t.Errorf("record %d: %#v, want %#v", i, parts(r), parts(in[i]))
		}
	}
	if code, out := j.Verify(); code != 0 {
		t.Errorf("replay: exit %d\n%s", code, out)
	}
}

func TestUpdatesOfAnOpenWindowReachKafka(t *testing.T) {
	t.Parallel()
	j, b, id := sharedJob(t, `pipeline: ID
connections: {kafka: {brokers: BROKERS}}
sources:
  events: {kafka: {topics: [ID-in], group: off}, decode: json, types: {at: timestamp}, time: {field: at, lateness: 0s}}
streams:
  counts:
    from: events
    steps:
      - window: {tumbling: 3650d}
      - aggregate: {n: count()}
        emit: updates
sinks:
  out: {from: counts, fields: [n], kafka: {topic: ID-out}}
`, nil)
	b.Produce(id+"-in", fmt.Sprintf(`{"at":%q}`, time.Now().UTC().Format(time.RFC3339)))
	j.Run(0)
	if r := consume(b, id+"-out", 1)[0]; string(r.Value) != `{"n":1}` || r.Timestamp.After(time.Now().Add(time.Hour)) {
		t.Errorf("got %s at %s", r.Value, r.Timestamp)
	}
}

func TestRemedyForBadRecordWithoutAKey(t *testing.T) {
	t.Parallel()
	j, b, id := sharedJob(t, routing, map[string]string{"cleanup.policy": "compact"})
	b.Produce(id+"-in", "a")
	code, out, errs := j.Command("doctor")
	if code == 0 || !strings.Contains(out, "is compacted") {
		t.Errorf("doctor: exit %d\n%s%s", code, out, errs)
	}
	j.Refused(4, "has no key", "tridentd abandon")
	if code, out, errs := j.Command("abandon", "--yes"); code != 0 {
		t.Fatalf("abandon: exit %d\n%s%s", code, out, errs)
	}
	j.Rewrite(b, strings.ReplaceAll(routing, "ID", id)+"      key: value\n")
	j.Run(0)
	if r := consume(b, id+"-out", 1)[0]; string(r.Key) != "a" {
		t.Errorf("got key %q", r.Key)
	}
}

func TestRemedyForTopicChangedUnderAPattern(t *testing.T) {
	t.Parallel()
	text := strings.NewReplacer("pipeline: counting", "pipeline: ID", "topics: [t]", "pattern: ID-i.*").Replace(e2e.CountingTopic(", group: off"))
	j, b, id := sharedJob(t, text, nil)
	b.Produce(id+"-in", "a", "a")
	j.Run(0)
	b.Drop(id + "-in")
	j.Run(0)
	b.Topic(id+"-in", 1)
	b.Produce(id+"-in", "b", "b", "b")
	j.Refused(4, "--to earliest --source lines --topic "+id+"-in")
	j.Offsets(0, "reset", "--to", "earliest", "--source", "lines", "--topic", id+"-in", "--yes")
	j.Run(0)
	j.Holds("counts", "a,2", "b,3")
}

func TestRecordsThatATopicRefusesBecomeDeadLetters(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"", "      transactions: off\n"} {
		j, b, id := sharedJob(t, routing+mode+"on_bad_record: dead_letter\ndead_letters: {kafka: {topic: ID-dead}}\n",
			map[string]string{"max.message.bytes": "2000"})
		testenv.Kafka(t).TopicNamed(t, id+"-dead", 1, nil)
		large := strings.Repeat("x", 3000)
		b.Produce(id+"-in", "a", large, "b")
		j.Run(0)
		if out := consume(b, id+"-out", 2); len(out) != 2 || string(out[0].Value)+string(out[1].Value) != "ab" {
			t.Errorf("%q: the topic has %d records, the first is %.9s", mode, len(out), out[0].Value)
		}
		if dead := consume(b, id+"-dead", 1); len(dead) != 1 || string(dead[0].Value) != large {
			t.Errorf("%q: %d dead letters, the first is %.9s", mode, len(dead), dead[0].Value)
		}
		if code, out := j.Verify(); code != 0 {
			t.Errorf("%q: replay: exit %d\n%s", mode, code, out)
		}
	}
}
