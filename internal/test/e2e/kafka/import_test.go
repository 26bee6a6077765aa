package kafka_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/pebblestate"
)

// importScenarios run on kfake and on a real broker, each with topic t to itself.
var importScenarios = map[string]func(*testing.T, *e2e.Brokers){
	"a group": importOfGroup, "storm-client": importOfStormClient, "gone": importOfWhatIsGone, "has run": importBesideAnOwnGroup, "running": importWhileRunning,
	"one topic of two": importOfOneTopic,
}

func TestImport(t *testing.T) {
	t.Parallel()
	for name, run := range importScenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(t, e2e.FakeBrokers(t))
		})
	}
}

// fillPartition writes n records to a partition of topic t: a0, a1, … in partition 0, b0, … in partition 1.
func fillPartition(b *e2e.Brokers, partition int32, n int) {
	b.T.Helper()
	recs := make([]*kgo.Record, n)
	for i := range recs {
		recs[i] = &kgo.Record{Topic: "t", Partition: partition, Value: fmt.Appendf(nil, "%c%d", 'a'+partition, i)}
	}
	b.Send(recs...)
}

func importOfGroup(t *testing.T, b *e2e.Brokers) {
	b.Topic("t", 2)
	fillPartition(b, 0, 7)
	fillPartition(b, 1, 2)
	b.CommitAs(0, 4, "")
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	out, _ := j.Offsets(0, "import", "--from", "kafka-group", "--group", "app", "--yes", "--format", "csv")
	j.Tells(out, "lines,t,0,4,3,,,group app,", "lines,t,1,0,2,,,the source's own start,")
	j.Run(0)
	if got := j.Counted(); got != "a4,1 a5,1 a6,1 b0,1 b1,1" {
		t.Errorf("counts %s", got)
	}
	if got := b.GroupHolds(ownGroup); got != 7 {
		t.Errorf("the group of the pipeline holds %d, want 7", got)
	}
	if e := j.Ledger(); len(e) < 2 || e[0].Imported != "kafka-group app" || !e[0].Reset || len(e[0].Ranges) != 2 {
		t.Errorf("ledger %+v", e)
	}
	if code, out := j.Verify(); code != 0 {
		t.Errorf("replay: exit %d\n%s", code, out)
	}
	// What another group's commit was is as it was.
	all, err := b.Admin.FetchOffsets(t.Context(), "app")
	if o, ok := all.Lookup("t", 0); err != nil || !ok || o.At != 4 {
		t.Errorf("group app holds %+v, %v", o, err)
	}
}

func importOfStormClient(t *testing.T, b *e2e.Brokers) {
	b.Topic("t", 2)
	fillPartition(b, 0, 6)
	fillPartition(b, 1, 4)
	b.CommitAs(0, 4, `{"topologyId":"words-1-1700000000","taskId":3,"threadName":"Thread-9-spout-executor[3, 3]"}`)
	b.CommitAs(1, 2, "{topic-partition=t-1, offset=2, numFails=0, thread='Thread-9'}") // the last that was processed
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	_, errs := j.Offsets(2, "import", "--from", "kafka-group", "--group", "app", "--yes")
	j.Tells(errs, "an old storm-kafka-client committed it, whose offsets have been processed already", "say --from storm-client")
	out, _ := j.Offsets(0, "import", "--from", "storm-client", "--group", "app", "--yes", "--format", "csv")
	j.Tells(out, "lines,t,0,4,2,,words-1-1700000000,group app,", "lines,t,1,3,1,,,group app,")
	j.Run(0)
	if got := j.Counted(); got != "a4,1 a5,1 b3,1" {
		t.Errorf("counts %s", got)
	}

	b.CommitAs(1, 2, "by hand")
	other := e2e.NewJob(t, b, strings.Replace(e2e.CountingTopic(""), "counting", "other", 1))
	_, errs = other.Offsets(2, "import", "--from", "storm-client", "--group", "app", "--yes")
	other.Tells(errs, "the commit isn't a KafkaSpout's", "pass --from kafka-group")
	_, errs = other.Offsets(2, "import", "--from", "storm-client", "--group", "nobody", "--yes")
	other.Tells(errs, "group nobody holds no offset of a topic that the pipeline reads")
}

func importOfWhatIsGone(t *testing.T, b *e2e.Brokers) {
	b.Topic("t", 1)
	fillPartition(b, 0, 8)
	b.DeleteBelow("t", 6)
	b.CommitAs(0, 4, "")
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	_, errs := j.Offsets(1, "import", "--from", "kafka-group", "--group", "app", "--yes")
	j.Tells(errs, "2 records were to be processed next and are gone: the earliest available offset is 6", "--skip-gone")
	out, _ := j.Offsets(0, "import", "--from", "kafka-group", "--group", "app", "--skip-gone", "--yes", "--format", "csv")
	j.Tells(out, "lines,t,0,6,2,,,group app,2 records are gone and skipped")
	j.Run(0)
	if got := j.Counted(); got != "a6,1 a7,1" {
		t.Errorf("counts %s", got)
	}
	if r := j.Ledger()[0].Ranges[0]; r.Start != 4 || r.End != 6 {
		t.Errorf("the gap in the ledger is [%d,%d)", r.Start, r.End)
	}

	b.CommitAs(0, 9, "")
	other := e2e.NewJob(t, b, strings.Replace(e2e.CountingTopic(""), "counting", "other", 1))
	_, errs = other.Offsets(1, "import", "--from", "kafka-group", "--group", "app", "--yes")
	other.Tells(errs, "it is beyond the end offset, 8")
}

// importOfOneTopic: the topics that aren't wanted from the origin begin where the source's start says, not at their beginning.
func importOfOneTopic(t *testing.T, b *e2e.Brokers) {
	b.Topic("t", 1)
	b.Topic("t-other", 1)
	fillPartition(b, 0, 6)
	b.Produce("t-other", "old0", "old1", "old2")
	b.CommitAs(0, 4, "")
	j := e2e.NewJob(t, b, strings.Replace(e2e.CountingTopic(", start: latest"), "topics: [t]", "topics: [t, t-other]", 1))
	out, _ := j.Offsets(0, "import", "--from", "kafka-group", "--group", "app", "--topic", "t", "--yes", "--format", "csv")
	j.Tells(out, "lines,t,0,4,2,,,group app,", "lines,t-other,0,3,0,,,the source's own start,")
	b.Produce("t-other", "new0")
	j.Run(0)
	if got := j.Counted(); got != "a4,1 a5,1 new0,1" {
		t.Errorf("counts %s", got)
	}

	other := e2e.NewJob(t, b, strings.Replace(e2e.CountingTopic(""), "counting", "other", 1))
	other.Put("rows.jsonl", "")
	errs := other.Must(2, "state", "import", "counts", filepath.Join(other.Dir, "rows.jsonl"), "--from", "start", "--topic", "t", "--yes")
	other.Tells(errs, "--topic has no meaning with --from start")
}

// importBesideAnOwnGroup: an empty directory isn't believed where the pipeline's group holds its txid.
func importBesideAnOwnGroup(t *testing.T, b *e2e.Brokers) {
	b.Topic("t", 1)
	fillPartition(b, 0, 3)
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	j.Run(0)
	j.Data = filepath.Join(j.Dir, "another")
	b.CommitAs(0, 1, "")
	_, errs := j.Offsets(1, "import", "--from", "kafka-group", "--group", "app", "--yes")
	j.Tells(errs, ownGroup, "it has run before")
}

func importWhileRunning(t *testing.T, b *e2e.Brokers) {
	b.Topic("t", 1)
	fillPartition(b, 0, 3)
	b.CommitAs(0, 1, "")
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	stop := j.Start()
	j.AwaitNext(3)
	_, errs := j.Offsets(1, "import", "--from", "kafka-group", "--group", "app", "--yes")
	j.Tells(errs, "pipeline counting is running")
	if code, log := stop(); code != 0 {
		t.Errorf("exit %d\n%s", code, log)
	}
}

// lengths are aggregates of lines.
type lengths struct {
	N     agg.Counter
	Bytes agg.Sum[int64]
	Mean  agg.Mean[int64]
	Last  agg.Last[string]
}

// TestImportInGo: states of a pipeline in Go begin with rows like those of a declared one, and a store that an import has left
// without having written to it takes the next.
func TestImportInGo(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write := func(name, text string) string {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	lines := write("lines.txt", "a one\nb two\na three\n")
	p := engine.New("lengths")
	byFirst := engine.GroupBy(engine.From(p, "lines", file.Paths(lines), codec.String()), func(s string) string { return s[:1] }, "first")
	engine.Aggregate(byFirst, "lengths", agg.Fields(func(a *lengths, s string) {
		a.N.Inc()
		a.Bytes.Add(int64(len(s)))
		a.Mean.Add(int64(len(s)))
		a.Last.Add(s)
	}))
	engine.Aggregate(byFirst, "joined", agg.Reduce("text", func(acc, s string) string { return acc + s }))
	j := e2e.GoJob(t, p)

	db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: j.Store(), Pipeline: "lengths", Shards: plan.DefaultShards, CreateIfMissing: true})
	if err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	state := func(want int, name, path string) string {
		t.Helper()
		var stdout, stderr e2e.LockedBuffer
		args := []string{"state", "import", "lengths", name, path, "--data", j.Data, "--from", "file", "--path", write("positions.csv", "topic,partition,next\n"+lines+",0,2\n"), "--yes"}
		if code := daemon.Execute(t.Context(), args, &stdout, &stderr, p); code != want {
			t.Fatalf("exit %d, want %d\n%s%s", code, want, stdout.String(), stderr.String())
		}
		return stderr.String()
	}
	j.Tells(state(2, "joined", write("joined.jsonl", `{"first":"a","text":"a one"}`)), "aggregate text: a custom aggregate cannot be restored from its result")
	state(0, "lengths", write("lengths.jsonl", `{"first":"a","n":1,"bytes":5,"mean":{"sum":5,"count":1},"last":"a one"}
{"first":"b","n":1,"bytes":5,"mean":{"sum":5,"count":1},"last":"b two"}
`))
	j.Run(0)
	j.Holds("lengths", "a,2,12,6,a three", "b,1,5,5,b two")
	j.Holds("joined", "a,a three")
	if code, out := j.Verify(); code != 0 {
		t.Errorf("replay: exit %d\n%s", code, out)
	}
}
