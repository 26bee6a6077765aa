package kafka_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

// reinjected has two streams that fail on a text that is no number, if the filter reads it as one.
const reinjected = `pipeline: %s
dead_letters: {%s}
sources:
  lines: {kafka: {brokers: ["%s"], topics: [%s]}, decode: string}
streams:
  counts:
    from: lines
    steps: [{filter: %[5]s, on_bad_record: dead_letter}, {group_by: [value]}, {aggregate: {n: count()}}]
  total:
    from: lines
    steps: [{filter: %[5]s, on_bad_record: dead_letter}, {aggregate: {n: count()}}]
tests:
  - name: letters
    batches:
      - records: {lines: [a]}
        expect: {rejected: [{value: a, dead: true}, {value: a, dead: true}]}
`

// TestReinject sends a record that has two letters back: once, as it was, and so that the mended pipeline counts it.
func TestReinject(t *testing.T) {
	t.Parallel()
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.ListenFn(func(network, _ string) (net.Listener, error) { return net.Listen(network, "127.0.0.1:0") }))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(fake.Close)
	for name, target := range map[string]string{"files": "file: {dir: dead}", "table": "sqlite: {path: dead.db, table: dead}"} {
		t.Run(name, func(t *testing.T) { reinject(t, newGroupWorld(t, fake.ListenAddrs(), 2, ""), target) })
	}
}

func reinject(t *testing.T, w *groupWorld, target string) {
	define := func(filter string) {
		if err := os.WriteFile(w.file, fmt.Appendf(nil, reinjected, w.pipeline, target, w.brokers[0], w.topic, filter), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	says := func(n int, want, command string, flags ...string) {
		t.Helper()
		if code, out, errs := w.command(append([]string{command, w.file}, flags...)...); code != 0 || strings.Count(out+errs, want) != n {
			t.Fatalf("%s %v: exit %d, want %d of %q:\n%s%s", command, flags, code, n, want, out, errs)
		}
	}
	bad := &kgo.Record{
		Topic: w.topic, Partition: 1, Key: []byte("\x00\xff"), Value: []byte("a"), Timestamp: time.Now().Add(-time.Hour).Truncate(time.Millisecond),
		Headers: []kgo.RecordHeader{{Key: "h", Value: []byte{0xfe}}},
	}
	holds := func(topic string, partition int32, offset int64) {
		t.Helper()
		cl, err := kgo.NewClient(kgo.SeedBrokers(w.brokers...), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().At(offset)}}))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		got := cl.PollFetches(ctx).Records()
		if len(got) != 1 {
			t.Fatalf("topic %s: %d records from offset %d on", topic, len(got), offset)
		}
		content := func(r *kgo.Record) []any { return []any{r.Key, r.Value, r.Headers, r.Timestamp.UnixMilli()} }
		if !reflect.DeepEqual(content(got[0]), content(bad)) {
			t.Errorf("topic %s: %v, want %v", topic, content(got[0]), content(bad))
		}
	}
	if err := w.cl.ProduceSync(t.Context(), bad).FirstErr(); err != nil {
		t.Fatal(err)
	}
	define("int(value) > 0")
	says(1, "ok    letters", "test")
	says(1, "nothing to send", "deadletters", "--reinject", "--yes")
	w.run(0)
	says(1, "final state equal", "replay", "--data", w.data, "--verify")
	says(1, "1 record was sent", "deadletters", "--reinject", "--yes")
	holds(w.topic, 1, 1)
	says(1, "1 record was sent", "deadletters", "--reinject", "--yes", "--into", w.topic+"-other")
	holds(w.topic+"-other", 0, 0)
	define("len(value) > 0")
	if code, _, errs := w.command("migrate", w.file, "--data", w.data, "--accept"); code != 0 {
		t.Fatalf("migrate: exit %d\n%s", code, errs)
	}
	w.run(0)
	w.counted(1)
	says(2, "is no integer", "deadletters")
}
