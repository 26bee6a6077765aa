// The race detector keeps several bytes of its own for each one, so that a process's memory says nothing under it.

//go:build !race

package engine_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	osexec "os/exec"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
)

// slowDisk lets all writes together have no more than rate bytes a second.
type slowDisk struct {
	vfs.FS
	rate   int64
	staged atomic.Bool // a table has been made to be ingested

	mu   sync.Mutex
	free time.Time // when the disk has written what it was given
}

func (d *slowDisk) wait(n int) {
	d.mu.Lock()
	if now := time.Now(); d.free.Before(now) {
		d.free = now
	}
	d.free = d.free.Add(time.Duration(int64(n) * int64(time.Second) / d.rate))
	until := d.free
	d.mu.Unlock()
	time.Sleep(time.Until(until))
}

func (d *slowDisk) slow(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return &slowFile{f, d}, nil
}

func (d *slowDisk) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if strings.HasPrefix(d.PathBase(name), "staged") {
		d.staged.Store(true)
	}
	return d.slow(d.FS.Create(name, c))
}

func (d *slowDisk) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return d.slow(d.FS.ReuseForWrite(from, to, c))
}

type slowFile struct {
	vfs.File
	disk *slowDisk
}

func (f *slowFile) Write(p []byte) (int, error) {
	f.disk.wait(len(p))
	return f.File.Write(p)
}

func (f *slowFile) WriteAt(p []byte, at int64) (int, error) {
	f.disk.wait(len(p))
	return f.File.WriteAt(p, at)
}

// slowSink takes 20,000 records a second, and keeps nothing but their number.
type slowSink struct {
	upper
	sink.Sink
	records int64
}

func (s *slowSink) Open(string, string, emitter.Env) (_ sink.Sink, err error) {
	s.Sink, err = new(sinktest.Memory).Open()
	return s, err
}

func (s *slowSink) Prepare(ctx context.Context, out *sink.Output) error {
	time.Sleep(time.Duration(out.Count) * time.Second / 20_000)
	s.records += out.Count
	return s.Sink.Prepare(ctx, &sink.Output{Txid: out.Txid, Epoch: out.Epoch, Chain: out.Chain})
}

// slowVar tells the process whose memory is watched what is slow in it.
const slowVar = "TRIDENTD_TEST_SLOW"

// A source that is always ahead, rows that are all different, and a disk or a sink that takes a fraction of what comes: the process, with everything that it is, stays
// within its limit, and every record is there in the end.
func TestMemoryLimit(t *testing.T) {
	const limit = 160 << 20
	if slow := os.Getenv(slowVar); slow != "" {
		drainSlowly(t, limit, slow)
		return
	}
	t.Parallel()
	cases := []string{"disk", "disk, small rows", "disk, tables", "sink"}
	if testing.Short() {
		cases = cases[:1]
	}
	for _, slow := range cases {
		t.Run(slow, func(t *testing.T) { staysWithin(t, limit, slow) })
	}
}

func staysWithin(t *testing.T, limit int64, slow string) {
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := osexec.Command(exe, "-test.run=^TestMemoryLimit$", "-test.v", "-test.count=1")
	cmd.Env = append(os.Environ(), slowVar+"="+slow, "GOGC=100")
	out, err := cmd.CombinedOutput()
	if err != nil || !bytes.Contains(out, []byte("--- PASS: TestMemoryLimit")) {
		t.Fatalf("%v\n%s", err, out)
	}
	_, rest, found := strings.Cut(string(out), "peak ")
	if !found {
		t.Fatalf("no peak in\n%s", out)
	}
	peak, err := strconv.ParseInt(strings.Fields(rest)[0], 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("at most %d MiB", peak>>20)
	if peak > limit {
		t.Errorf("the process had %d MiB, its limit is %d", peak>>20, limit>>20)
	}
}

func drainSlowly(t *testing.T, limit int64, slow string) {
	debug.SetMemoryLimit(exec.HeapLimit(limit)) // as the command run does
	size, count := 512, int64(120_000)
	p := engine.New("slow", engine.WithMemoryLimit(limit))
	disk := &slowDisk{FS: vfs.Default, rate: 80 << 20}
	switch slow {
	case "disk, small rows": // which take many times their size
		size, count = 32, 400_000
	case "disk, tables": // a batch has so many keys that it goes past the memtables, which hold others back
		size, count, disk.rate = 32, 1_000_000, 4<<20
		p = engine.New("slow", engine.WithMemoryLimit(limit), engine.WithBatching(engine.Batching{MaxPending: 1}))
	}
	in := engine.From(p, "in", gen.New(gen.Config{MaxBytes: int64(size), Count: count, Partitions: 2, Make: func(rng *batch.Rand, partition int32, offset int64, rec *batch.Record) {
		rec.Value = fmt.Appendf(rec.Value, "%032x", uint64(offset)*2+uint64(partition))
		for len(rec.Value) < size {
			rec.Value = append(rec.Value, byte(' '+rng.IntN(64)))
		}
	}}), codec.String())
	var out slowSink
	id := func(s string) string { return s[:32] }
	switch slow {
	case "sink":
		engine.To[string](in, "out", &out)
	case "disk, tables":
		engine.Aggregate(engine.GroupBy(in, id, "id"), "rows", agg.Count[string]("n"))
	default:
		engine.Aggregate(engine.GroupBy(in, id, "id"), "rows", agg.LastOf("row", func(s string) string { return s }))
	}
	engine.Aggregate(engine.GroupBy(in, func(string) string { return "all" }, "what"), "counts", agg.Count[string]("n"))
	o := engine.Options{DataDir: t.TempDir(), UntilCaughtUp: true}
	h, err := engine.Start(context.Background(), p, engine.StoreOn(o, disk))
	if err != nil {
		t.Fatal(err)
	}
	if err := h.Wait(); err != nil {
		t.Fatal(err)
	}
	if slow == "disk, tables" && !disk.staged.Load() {
		t.Error("no batch was written as a table")
	}
	db, err := pebblestate.Open(context.Background(), pebblestate.Options{Dir: h.Dir(), Pipeline: "slow", ReadOnly: true, CacheBytes: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	snap, err := db.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	all, err := engine.ReadSnapshot[string, int64](context.Background(), snap, "counts")
	if err := errors.Join(err, snap.Close(), db.Close()); err != nil {
		t.Fatal(err)
	}
	if all["all"] != count || slow == "sink" && out.records != count {
		t.Errorf("%d records are counted and %d sent, want %d", all["all"], out.records, count)
	}
	peak, err := testenv.PeakMemory()
	if err != nil {
		t.Fatal(err)
	}
	fmt.Printf("peak %d\n", peak)
}
