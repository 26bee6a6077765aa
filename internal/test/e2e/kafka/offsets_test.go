package kafka_test

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/server"
)

const ownGroup = "tridentd-counting"

// offsetScenarios run on kfake and on a real broker.
var offsetScenarios = map[string]func(*testing.T, *e2e.Brokers){
	"lag of what exists": lagOfWhatExists, "lag while running": lagWhileRunning, "lag of an open transaction": lagOfOpenTransaction, "reset while stopped": resetAtRest,
	"foreign group": offsetsOfForeignGroup, "reset to a time": resetToTime, "reset of one partition": resetOfOnePartition,
	"a topic made again": resetOfNewTopic, "export": exportToGroup, "moving from a consumer": movedFromConsumer,
	"two pipelines": twoPipelines, "two sources": twoSources, "started twice": startedTwice,
}

func TestOffsets(t *testing.T) {
	t.Parallel()
	for name, run := range offsetScenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(t, e2e.FakeBrokers(t))
		})
	}
}

// lagOfWhatExists: a partition that was never read has as much lag as there is, from where it would begin.
func lagOfWhatExists(t *testing.T, b *e2e.Brokers) {
	b.Topic("t", 1)
	for range 7 {
		b.Produce("t", e2e.Times(15, "a")...)
	}
	b.DeleteBelow("t", 100)
	j := e2e.NewJob(t, b, e2e.CountingTopic(", start: earliest"))
	j.Lag(0, ",105,5,0", "not read yet")
	j.Rewrite(b, e2e.CountingTopic(", start: latest"))
	j.Lag(0, ",105,0,0")
	j.Rewrite(b, e2e.CountingTopic(`, group: other, start: "committed:latest"`))
	j.Lag(0, ",105,0,0")
	b.Commit("other", 103)
	j.Lag(0, ",105,2,0")
	b.Forget("other")

	j.Rewrite(b, e2e.CountingTopic(", start: latest"))
	j.Run(0)
	b.Produce("t", "a", "a", "a")
	j.Lag(0, "105,108,3,0")
	code, out, errs := j.Command("lag")
	if code != 0 {
		t.Errorf("exit %d\n%s", code, errs)
	}
	j.Tells(out, "held_back", "total: lag 3, held back 0, the oldest record is ")
	code, out, _ = j.Command("lag", "--format", "json")
	var rows []struct {
		Committed, End, Lag int64
		Oldest              time.Time
		Age                 float64 `json:"age_seconds"`
	}
	if err := json.Unmarshal([]byte(out), &rows); err != nil || code != 0 || len(rows) != 1 {
		t.Fatalf("exit %d, %v\n%s", code, err, out)
	}
	if r := rows[0]; r.Lag != 3 || time.Since(r.Oldest) > time.Minute || r.Age < 0 || r.Age > 60 {
		t.Errorf("%+v", r)
	}
	j.Run(0)
	j.Lag(0, "108,108,0,0")
}

// lagWhileRunning: whatever is produced and processed meanwhile, no lag is negative, and it works by the running process.
func lagWhileRunning(t *testing.T, b *e2e.Brokers) {
	b.Topic("t", 2)
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	stop := j.Start()
	j.Await("the start", func(st *server.Status) bool { return st.Ready })
	done := make(chan struct{})
	cl := b.Client
	go func() {
		defer close(done)
		for i := range 200 {
			cl.Produce(t.Context(), &kgo.Record{Topic: "t", Partition: int32(i % 2), Value: []byte("a")}, nil)
			time.Sleep(2 * time.Millisecond)
		}
	}()
	for running, looks := true, 0; running || looks < 2; looks++ {
		select {
		case <-done:
			running = false
		default:
		}
		code, out, errs := j.Command("lag", "--format", "csv")
		if code != 0 || strings.Contains(out, ",-") {
			t.Fatalf("exit %d\n%s%s", code, out, errs)
		}
	}
	if err := cl.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	j.AwaitNext(200)
	j.Lag(0, "100,100,0,0 100,100,0,0")
	if code, log := stop(); code != 0 {
		t.Errorf("exit %d\n%s", code, log)
	}
	j.Lag(0, "100,100,0,0 100,100,0,0")
}

func lagOfOpenTransaction(t *testing.T, b *e2e.Brokers) {
	b.Topic("t", 1)
	b.Produce("t", e2e.Times(5, "a")...)
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	x := b.Begin("lag-held")
	x.Produce("t", "a")
	b.Produce("t", e2e.Times(4, "a")...)
	j.Lag(0, ",5,5,5", "an open transaction holds the partition back")
	j.Run(0)
	j.Lag(0, "5,5,0,5", "an open transaction holds the partition back")
	x.End(kgo.TryAbort)
	j.Eventually(func() bool {
		_, out, _ := j.Command("lag", "--format", "csv")
		return strings.Contains(out, "lines,t,0,5,11,6,0,")
	})
	code, out, _ := j.Command("lag", "--format", "csv")
	if rows, err := csv.NewReader(strings.NewReader(out)).ReadAll(); code != 0 || err != nil || len(rows) != 2 || rows[1][7] == "" {
		t.Errorf("the time of the first record behind an aborted one isn't told: exit %d, %v\n%s", code, err, out)
	}
}

// resetAtRest: positions are changed at rest only, after an explicit choice, and the group follows also backwards.
func resetAtRest(t *testing.T, b *e2e.Brokers) {
	b.Topic("t", 1)
	b.Produce("t", e2e.Times(10, "a")...)
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	j.Offsets(2, "reset", "--to", "0") // it has never run
	stop := j.Start()
	j.AwaitNext(10)
	j.Await("the group shows it", func(*server.Status) bool { return b.GroupHolds(ownGroup) == 10 })
	_, errs := j.Offsets(1, "reset", "--to", "0", "--yes")
	j.Tells(errs, "pipeline counting is running (process ", "can only be changed offline")
	if code, log := stop(); code != 0 {
		t.Fatalf("exit %d\n%s", code, log)
	}
	j.Holds("counts", "a,10")

	before := e2e.FileContents(t, j.Store())
	out, errs := j.Offsets(2, "reset", "--to", "0", "--format", "csv")
	j.Tells(out, "lines,t,0,10,0,0,10,")
	j.Tells(errs, "10 records would be read, and count again", "nothing was changed: pass --yes")
	if changed := e2e.DifferingFiles(before, e2e.FileContents(t, j.Store())); len(changed) > 0 {
		t.Errorf("files changed without a yes: %q", changed)
	}
	for _, bad := range [][]string{{"--to", "11"}, {"--to", "-1"}, {"--to", "yesterday"}, {"--to", "0", "--topic", "other"}, {"--to", "0", "--source", "other"}, {"--to", "0", "--partition", "1"}, {}} {
		j.Offsets(2, "reset", append(bad, "--yes")...)
	}
	j.Holds("counts", "a,10")
	if got := j.Ranges(); len(got) != 1 {
		t.Errorf("ledger %q", got)
	}

	_, errs = j.Offsets(0, "reset", "--to", "0", "--yes")
	j.Tells(errs, "reset as txid 2")
	j.Lag(0, "0,10,10,0")
	_, errs = j.Offsets(0, "reset", "--to", "earliest", "--yes")
	j.Tells(errs, "nothing to change")
	stop = j.Start()
	j.AwaitNext(10)
	j.Holds("counts", "a,20")
	j.Await("the group is right", func(st *server.Status) bool {
		return b.GroupHolds(ownGroup) == 10 && len(st.Mirrors) == 1 && st.Mirrors[0].Error == nil && st.Mirrors[0].Txid == 3
	})
	if code, log := stop(); code != 0 || strings.Contains(log, "group_") {
		t.Errorf("exit %d\n%s", code, log)
	}
	if got, want := j.Ranges(), []string{"1 t/0[0,10)", "2 t/0[10,0)", "3 t/0[0,10)"}; !slices.Equal(got, want) {
		t.Errorf("ledger %q, want %q", got, want)
	}
	if code, out, errs := j.Command("replay", "--verify"); code != 0 {
		t.Errorf("replay: exit %d\n%s%s", code, out, errs)
	}

	// Backwards with nothing to read: the group goes back.
	b.DeleteBelow("t", 10)
	b.Produce("t", e2e.Times(5, "b")...)
	j.Run(0)
	j.Offsets(0, "reset", "--to", "latest", "--yes") // it stands there
	j.Offsets(0, "reset", "--to", "12", "--yes")
	j.Rewrite(b, e2e.CountingTopic(", isolation: read_committed"))
	j.Run(0)
	j.Holds("counts", "a,20", "b,8")
	if got := b.GroupHolds(ownGroup); got != 15 {
		t.Errorf("the group holds %d", got)
	}
}

// offsetsOfForeignGroup: a consumer of somebody else's in the group: both values show, and who wrote which.
func offsetsOfForeignGroup(t *testing.T, b *e2e.Brokers) {
	b.Topic("t", 1)
	b.Produce("t", e2e.Times(10, "a")...)
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	out, _ := j.Offsets(0, "show", "--format", "csv")
	if strings.Count(out, "\n") != 1 {
		t.Errorf("before the first run:\n%s", out)
	}
	j.Run(0)
	out, _ = j.Offsets(0, "show", "--format", "csv")
	j.Tells(out, "source,topic,partition,next,txid,group_next,group_txid,group_by,zookeeper_next,zookeeper_txid,zookeeper_by\nlines,t,0,10,1,10,1,,,,\n")
	b.Commit(ownGroup, 4)
	out, _ = j.Offsets(0, "show", "--format", "csv")
	j.Tells(out, "lines,t,0,10,1,4,,somebody else,,,\n")

	stop := j.Start()
	j.Await("the group is repaired", func(*server.Status) bool { return b.GroupHolds(ownGroup) == 10 })
	consumer, err := kgo.NewClient(kgo.SeedBrokers(b.Addrs...), kgo.ConsumerGroup(ownGroup), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
	if err != nil {
		t.Fatal(err)
	}
	defer consumer.Close()
	j.Await("the consumer is a member", func(*server.Status) bool {
		_, generation := consumer.GroupMetadata()
		return generation > 0
	})
	b.Produce("t", e2e.Times(5, "a")...)
	j.AwaitNext(15)
	j.Await("the refusal shows", func(st *server.Status) bool { return st.Mirrors[0].Error != nil })
	out, _ = j.Offsets(0, "show", "--format", "csv")
	j.Tells(out, "lines,t,0,15,", ",10,1,,,,\n") // the five records may have come in two batches
	consumer.Close()
	j.Await("the mirror catches up", func(*server.Status) bool { return b.GroupHolds(ownGroup) == 15 })
	if code, log := stop(); code != 0 {
		t.Errorf("exit %d\n%s", code, log)
	}
	j.Holds("counts", "a,15")
}

func resetToTime(t *testing.T, b *e2e.Brokers) {
	b.Topic("t", 1)
	day := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	for i := range 10 {
		b.Send(&kgo.Record{Topic: "t", Value: []byte("a"), Timestamp: day.Add(time.Duration(i) * time.Hour)})
	}
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	j.Run(0)
	out, _ := j.Offsets(0, "reset", "--to", day.Add(3*time.Hour).Format(time.RFC3339), "--yes", "--format", "csv")
	j.Tells(out, "lines,t,0,10,3,0,7,")
	_, errs := j.Offsets(0, "reset", "--to", day.Add(100*time.Hour).Format(time.RFC3339), "--yes")
	j.Tells(errs, "7 records would be skipped")
	j.Offsets(0, "reset", "--to", day.Add(7*time.Hour+time.Millisecond).Format(time.RFC3339Nano), "--yes")
	j.Run(0)
	j.Holds("counts", "a,12")
}

func resetOfOnePartition(t *testing.T, b *e2e.Brokers) {
	b.Topic("t", 3)
	for p := range int32(3) {
		sendTo(b, p, 4)
	}
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	j.Run(0)
	out, _ := j.Offsets(0, "reset", "--to", "1", "--topic", "t", "--partition", "1", "--yes", "--format", "csv")
	if strings.Count(out, "\n") != 2 || !strings.Contains(out, "lines,t,1,4,1,0,3,") {
		t.Errorf("\n%s", out)
	}
	// A partition that came since the last run is set, too.
	if _, err := b.Admin.CreatePartitions(t.Context(), 1, "t"); err != nil {
		t.Fatal(err)
	}
	j.Eventually(func() bool {
		_, out, _ := j.Command("lag", "--format", "csv")
		return strings.Count(out, "\n") == 5
	})
	b.Client.ForceMetadataRefresh()
	j.Eventually(func() bool {
		return b.Client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Partition: 3, Value: []byte("b")}).FirstErr() == nil
	})
	j.Offsets(0, "reset", "--to", "latest", "--partition", "3", "--yes")
	b.Send(&kgo.Record{Topic: "t", Partition: 3, Value: []byte("c")})
	j.Run(0)
	j.Holds("counts", "a,15", "c,1")
	if code, out, errs := j.Command("replay", "--verify"); code != 0 {
		t.Errorf("replay: exit %d\n%s%s", code, out, errs)
	}
}

// resetOfNewTopic: a topic made again under its name is another topic, until somebody says to go on with it.
func resetOfNewTopic(t *testing.T, b *e2e.Brokers) {
	b.Topic("t", 1)
	b.Produce("t", e2e.Times(10, "a")...)
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	j.Run(0)
	b.Drop("t")
	b.Topic("t", 1)
	b.Client.ForceMetadataRefresh()
	b.Produce("t", e2e.Times(4, "b")...)
	j.Refused(4, "deleted and recreated")
	out, _ := j.Offsets(0, "reset", "--to", "earliest", "--yes", "--format", "csv")
	j.Tells(out, "lines,t,0,10,0,0,4,it was deleted and recreated")
	j.Run(0)
	j.Holds("counts", "a,10", "b,4")
	if got := b.GroupHolds(ownGroup); got != 4 {
		t.Errorf("the group holds %d, want 4", got)
	}
	if code, _, errs := j.Command("replay", "--verify"); code != 1 {
		t.Errorf("replay of a topic that is no more: exit %d\n%s", code, errs)
	}
}

func exportToGroup(t *testing.T, b *e2e.Brokers) {
	b.Topic("t", 1)
	b.Produce("t", e2e.Times(10, "a")...)
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	j.Offsets(2, "export", "--to", "group:next")
	j.Run(0)
	_, errs := j.Offsets(0, "export", "--to", "group:next")
	j.Tells(errs, "kafka group next", "1 partitions written, as of txid 1")
	b.Commit(ownGroup, 42)
	j.Offsets(0, "export", "--to", "group")
	if own, next := b.GroupHolds(ownGroup), b.GroupHolds("next"); own != 10 || next != 10 {
		t.Errorf("the groups hold %d and %d", own, next)
	}
	// An ordinary consumer goes on there.
	b.Produce("t", "b")
	consumer, err := kgo.NewClient(kgo.SeedBrokers(b.Addrs...), kgo.ConsumerGroup("next"), kgo.ConsumeTopics("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer consumer.Close()
	fs := consumer.PollFetches(t.Context())
	if rs := fs.Records(); len(rs) != 1 || string(rs[0].Value) != "b" {
		t.Errorf("the consumer got %v, %v", rs, fs.Errors())
	}
	_, errs = j.Offsets(1, "export", "--to", "group:next")
	j.Tells(errs, "has members")
	consumer.Close()

	stop := j.Start()
	j.AwaitNext(11)
	_, errs = j.Offsets(1, "export", "--to", "group")
	j.Tells(errs, "is running and writes kafka group "+ownGroup)
	j.Offsets(1, "export", "--to", "group:"+ownGroup)
	j.Eventually(func() bool {
		var out, errs e2e.LockedBuffer
		return daemon.Execute(t.Context(), []string{"offsets", "export", j.File, "--data", j.Data, "--to", "group:next"}, &out, &errs) == 0
	})
	if got := b.GroupHolds("next"); got != 11 {
		t.Errorf("the group holds %d", got)
	}
	out, _ := j.Offsets(0, "export", "--to", "file:-")
	if code, log := stop(); code != 0 {
		t.Errorf("exit %d\n%s", code, log)
	}
	path := filepath.Join(j.Dir, "positions.json")
	j.Offsets(0, "export", "--to", "file:"+path)
	content, err := os.ReadFile(path)
	if err != nil || string(content) != out {
		t.Errorf("%v: the file holds\n%s, running it was\n%s", err, content, out)
	}
	var ps server.Positions
	if err := json.Unmarshal(content, &ps); err != nil || ps.Pipeline != "counting" || ps.Txid != 2 || len(ps.Positions) != 1 || ps.Positions[0].Next != 11 {
		t.Errorf("%v: %+v", err, ps)
	}
	j.Offsets(2, "export", "--to", "zookeeper") // the pipeline names none
	j.Offsets(2, "export", "--to", "somewhere")
	b.Forget("next")
}

// movedFromConsumer: an ordinary consumer stops, and the pipeline goes on where it stood, with what it had never committed
// by the fallback.
func movedFromConsumer(t *testing.T, b *e2e.Brokers) {
	for fallback, want := range map[string]string{"earliest": "a,7", "latest": "a,3"} {
		b.Topic("t", 2)
		for p := range int32(2) {
			sendTo(b, p, 4)
		}
		consumer, err := kgo.NewClient(kgo.SeedBrokers(b.Addrs...), kgo.ConsumerGroup("app"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		if err != nil {
			t.Fatal(err)
		}
		committed := false
		for !committed {
			fs := consumer.PollFetches(t.Context())
			if err := fs.Err(); err != nil {
				t.Fatal(err)
			}
			fs.EachRecord(func(r *kgo.Record) {
				if r.Partition == 0 && r.Offset == 0 {
					committed = true
					if err := consumer.CommitRecords(t.Context(), r); err != nil {
						t.Error(err)
					}
				}
			})
		}
		consumer.Close()
		j := e2e.NewJob(t, b, e2e.CountingTopic(fmt.Sprintf(", group: app, start: \"committed:%s\"", fallback)))
		j.Run(0)
		j.Holds("counts", want)
		if got := b.GroupHolds("app"); got != 4 {
			t.Errorf("the group holds %d, want 4", got)
		}
		b.Drop("t")
		b.Forget("app")
	}
	b.Topic("t", 1)
}

// twoPipelines read one topic: by their own groups they are apart; in one group the second one's offsets stay out, and both
// count right.
func twoPipelines(t *testing.T, b *e2e.Brokers) {
	b.Topic("t", 1)
	b.Produce("t", e2e.Times(10, "a")...)
	one := e2e.NewJob(t, b, e2e.CountingTopic(""))
	other := e2e.NewJob(t, b, strings.Replace(e2e.CountingTopic(""), "counting", "another", 1))
	one.Run(0)
	other.Run(0)
	one.Holds("counts", "a,10")
	other.Holds("counts", "a,10")
	if a, c := b.GroupHolds(ownGroup), b.GroupHolds("tridentd-another"); a != 10 || c != 10 {
		t.Errorf("the groups hold %d and %d", a, c)
	}
	b.Produce("t", e2e.Times(2, "a")...)
	other.Rewrite(b, strings.Replace(e2e.CountingTopic(", group: "+ownGroup), "counting", "another", 1))
	stop := other.Start()
	other.AwaitNext(12)
	other.Await("the refusal shows", func(st *server.Status) bool {
		return len(st.Mirrors) == 1 && st.Mirrors[0].Error != nil && strings.Contains(st.Mirrors[0].Error.Message, "belongs to pipeline counting")
	})
	out, _ := other.Offsets(0, "show", "--format", "csv")
	other.Tells(out, "lines,t,0,12,2,10,,pipeline counting,,,")
	if code, log := stop(); code != 0 {
		t.Errorf("exit %d\n%s", code, log)
	}
	if got := b.GroupHolds(ownGroup); got != 10 {
		t.Errorf("the group holds %d: another pipeline wrote over it", got)
	}
	one.Run(0)
	one.Holds("counts", "a,12")
	other.Holds("counts", "a,12")
	b.Forget("tridentd-another")
}

// twoSources of one pipeline read one topic: in one group they are refused, with groups of their own each keeps its offsets.
func twoSources(t *testing.T, b *e2e.Brokers) {
	b.Topic("t", 1)
	b.Produce("t", e2e.Times(10, "a")...)
	text := func(group string) string {
		return `pipeline: counting
sources:
  lines:
    kafka: {brokers: BROKERS, topics: [t]}
    decode: string
  others:
    kafka: {brokers: BROKERS, topics: [t]` + group + `}
    decode: string
streams:
  counts:
    from: [lines, others]
    steps:
      - group_by: [value]
      - aggregate: {n: count()}
`
	}
	j := e2e.NewJob(t, b, text(""))
	j.Refused(2, "sources lines and others would both write", "group: off")
	j.Rewrite(b, text(", group: second"))
	j.Run(0)
	j.Holds("counts", "a,20")
	if a, c := b.GroupHolds(ownGroup), b.GroupHolds("second"); a != 10 || c != 10 {
		t.Errorf("the groups hold %d and %d", a, c)
	}
	out, _ := j.Offsets(0, "show", "--format", "csv")
	if strings.Count(out, ",t,0,10,") != 2 || strings.Count(out, "by\n") != 1 || strings.Contains(out, "source ") {
		t.Errorf("\n%s", out)
	}
	_, errs := j.Offsets(2, "export", "--to", "group:third")
	j.Tells(errs, "both read topic t", "--source")
	j.Offsets(0, "export", "--to", "group:third", "--source", "others")
	j.Offsets(0, "reset", "--to", "6", "--source", "others", "--yes")
	j.Run(0)
	j.Holds("counts", "a,24")
	if a, c, d := b.GroupHolds(ownGroup), b.GroupHolds("second"), b.GroupHolds("third"); a != 10 || c != 10 || d != 10 {
		t.Errorf("the groups hold %d, %d and %d", a, c, d)
	}

	// While it runs no group that it writes is written, also not for another of its sources.
	stop := j.Start()
	j.Eventually(func() bool { st, ok := j.Status(); return ok && st.Ready })
	for source, group := range map[string]string{"lines": "second", "others": ownGroup} {
		_, errs := j.Offsets(1, "export", "--to", "group:"+group, "--source", source)
		j.Tells(errs, "is running and writes kafka group "+group)
	}
	if code, log := stop(); code != 0 {
		t.Errorf("exit %d\n%s", code, log)
	}
	j.Rewrite(b, text(", group: \"off\""))
	stop = j.Start()
	j.Eventually(func() bool { st, ok := j.Status(); return ok && st.Ready })
	_, errs = j.Offsets(1, "export", "--to", "group", "--source", "others") // which has the name of the other's
	j.Tells(errs, "is running and writes kafka group "+ownGroup)
	j.Offsets(0, "export", "--to", "group:second", "--source", "others")
	if code, log := stop(); code != 0 {
		t.Errorf("exit %d\n%s", code, log)
	}
	b.Forget("second", "third")
}

// startedTwice: the second process on one directory is refused; one on another directory is refused by the group.
func startedTwice(t *testing.T, b *e2e.Brokers) {
	b.Topic("t", 1)
	b.Produce("t", e2e.Times(10, "a")...)
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	stop := j.Start()
	j.AwaitNext(10)
	j.Await("the group shows it", func(*server.Status) bool { return b.GroupHolds(ownGroup) == 10 })
	j.Tells(j.Run(1), "in use by")
	twin := e2e.NewJob(t, b, e2e.CountingTopic(""))
	twin.Refused(4, "is empty (txid 0, no positions)", "kafka group "+ownGroup)
	b.Produce("t", "a")
	j.AwaitNext(11)
	if code, log := stop(); code != 0 {
		t.Errorf("exit %d\n%s", code, log)
	}
	j.Holds("counts", "a,11")
}

// TestLagOfDeadBroker: what can't be asked is named in time, at rest and while the pipeline runs.
func TestLagOfDeadBroker(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	lagOfDeadBroker(t, b, b.Fake.Close)
}

func lagOfDeadBroker(t *testing.T, b *e2e.Brokers, kill func()) {
	b.Topic("t", 1)
	b.Produce("t", e2e.Times(10, "a")...)
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	stop := j.Start()
	j.AwaitNext(10)
	kill()
	check := func() {
		t.Helper()
		j.Lag(1, "10,,,", b.Addrs[0])
		_, errs := j.Offsets(1, "show")
		j.Tells(errs, "consumer group "+ownGroup)
		j.Offsets(1, "reset", "--to", "earliest", "--yes")
	}
	check()
	if code, log := stop(); code != 0 {
		t.Errorf("exit %d\n%s", code, log)
	}
	check()
	j.Holds("counts", "a,10")
	if len(j.Ledger()) != 1 {
		t.Errorf("ledger %q", j.Ranges())
	}
}

// TestLagOfHangingServer: something takes connections and never answers.
func TestLagOfHangingServer(t *testing.T) {
	t.Parallel()
	for limit, args := range map[time.Duration][]string{time.Second: {"lag", "--timeout", "1s"}, 10 * time.Second: {"lag"}} {
		synctest.Test(t, func(t *testing.T) {
			j := e2e.JobWithDialer(t, testenv.DialSilent)
			began := time.Now()
			code, out, errs := j.Command(args...)
			if took := time.Since(began); code != 1 || took > limit {
				t.Errorf("%q: exit %d after %s, want 1 within %s\n%s%s", args, code, took, limit, out, errs)
			}
			j.Tells(errs, e2e.DialedBroker)
		})
	}
}

// TestOffsetsInGo: a program's own pipeline has the same commands.
func TestOffsetsInGo(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", e2e.Times(10, "a")...)
	p := engine.New("counting")
	lines := engine.From(p, "lines", kafka.New(b.Addrs...).Topics("t"), codec.String())
	engine.Aggregate(engine.GroupBy(lines, func(s string) string { return s }, "value"), "counts", agg.Count[string]("n"))
	j := e2e.GoJob(t, p)
	j.Lag(0, ",10,10,0")
	j.Run(0)
	j.Lag(0, "10,10,0,0")
	j.Offsets(0, "reset", "--to", "8", "--yes")
	j.Run(0)
	j.Holds("counts", "a,12")
	j.Offsets(0, "export", "--to", "group:next")
	out, _ := j.Offsets(0, "show", "--format", "csv")
	j.Tells(out, "lines,t,0,10,3,10,3,")
	if got := b.GroupHolds("next"); got != 10 {
		t.Errorf("the group holds %d", got)
	}
}

// TestOffsetsOfFiles: files have offsets to be set, too; the lines behind them count.
func TestOffsetsOfFiles(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, `pipeline: counting
sources:
  lines:
    file: {paths: ["*.txt"]}
    decode: string
streams:
  counts:
    from: lines
    steps:
      - group_by: [value]
      - aggregate: {n: count()}
`)
	j.Put("a.txt", e2e.Lines("x", "x", "y"))
	j.Put("b.txt", e2e.Lines("x"))
	j.Lag(0, ",3,3,0 ,1,1,0")
	j.Run(0)
	j.Put("a.txt", e2e.Lines("x", "x", "y", "y"))
	j.Lag(0, "3,4,1,0 1,1,0,0")
	out, _ := j.Offsets(0, "reset", "--to", "1", "--topic", "a.txt", "--yes", "--format", "csv")
	j.Tells(out, "lines,a.txt,0,3,1,0,2,")
	j.Run(0)
	j.Holds("counts", "x,4", "y,3")
	_, errs := j.Offsets(2, "reset", "--to", "2026-01-01T00:00:00Z", "--yes")
	j.Tells(errs, "have no time")
	if code, out, errs := j.Command("replay", "--verify"); code != 0 {
		t.Errorf("replay: exit %d\n%s%s", code, out, errs)
	}
}

// sendTo writes records to one partition of topic t.
func sendTo(b *e2e.Brokers, partition int32, n int) {
	b.T.Helper()
	for range n {
		b.Send(&kgo.Record{Topic: "t", Partition: partition, Value: []byte("a")})
	}
}

// TestResetWhileHeld: a process that has stopped for good and stays up doesn't hold the store: the choice that it asks for can
// be made beside it.
func TestResetWhileHeld(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", e2e.Times(10, "a")...)
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	j.Run(0)
	b.Produce("t", e2e.Times(10, "a")...)
	b.DeleteBelow("t", 15)
	stop := j.Start("--on-stop", "hold")
	j.Await("the stop for good", func(st *server.Status) bool { return st.Failing })
	j.Eventually(func() bool { // the process has closed the store
		db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: j.Store(), ReadOnly: true})
		return err == nil && db.Close() == nil
	})
	j.Lag(0, "10,20,5,0")
	out, _ := j.Offsets(0, "show", "--format", "csv")
	j.Tells(out, "lines,t,0,10,1,10,1,")
	j.Offsets(0, "reset", "--to", "earliest", "--yes")
	if code, log := stop(); code != 4 {
		t.Errorf("exit %d\n%s", code, log)
	}
	j.Run(0)
	j.Holds("counts", "a,15")
}
