package fill

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// loadWorld is a fill of a plan with a join, whose first stage counts the rows of one table.
type loadWorld struct {
	vfs.FS
	t    *testing.T
	host *pebblestate.DB
	step *Operators
	free atomic.Uint64
	want map[string]int

	inLoad   func(*plan.TaskContext) error // called for each row of the load
	warnings int

	mu  sync.Mutex
	got map[string]int
}

func (w *loadWorld) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: w.free.Load()}, nil
}

func newLoadWorld(t *testing.T) *loadWorld {
	w := &loadWorld{FS: vfs.NewMem(), t: t, want: map[string]int{}, got: map[string]int{}}
	w.free.Store(1 << 40)
	var err error
	w.host, err = pebblestate.Open(t.Context(), pebblestate.Options{FS: w, Dir: "data", Pipeline: "p", CreateIfMissing: true})
	w.must(err)
	t.Cleanup(func() { w.must(w.host.Close()) })
	w.insert(3 * probeRows)

	named := func(name string) *plan.State { return &plan.State{Schema: state.Schema{Name: name, Kind: "opaque"}} }
	table := &plan.Exchange{Name: "table", Kind: &plan.Fold{State: named("table")}}
	join := &plan.Process{State: named("join"), Index: named("sides"), IndexOnly: true}
	join.NewOperator = func() plan.Operator { return nil } // no row reaches it
	p := &plan.Plan{Name: "p"}
	p.Sources = []*plan.Source{{ID: "table", Results: table, NewTask: func() plan.Task { return &countingTask{w: w} }}}
	p.Exchanges = []*plan.Exchange{
		{Name: "table", Kind: new(plan.Lookup), Next: func() plan.StageTask { return &countingTask{w: w} }},
		{Name: "join", Kind: join},
	}
	env := &Env{Host: w.host, Memory: exec.NewBudget(0, 0, 0), Progress: func(string) {}}
	env.Warnf = func(string, ...any) { w.warnings++ }
	w.step, err = NewOperators(t.Context(), env, p, "view", func(name string) Input { return Input{Store: w.host, State: name} })
	w.must(err)
	t.Cleanup(func() { w.must(w.step.Close()) })
	return w
}

func (w *loadWorld) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *loadWorld) insert(n int) {
	set := &state.WriteSet{State: "table", Shards: make([][]state.Write, w.host.Shards())}
	for range n {
		key := fmt.Appendf(nil, "%06d", len(w.want))
		row := fmt.Appendf(nil, "%300d", len(w.want)) // so that a part has several chunks
		shard := state.ShardOf(key, len(set.Shards))
		set.Shards[shard] = append(set.Shards[shard], state.Write{Op: state.Set, Key: key, Value: row})
		w.want[string(key)+string(row)] = 1
	}
	_, last := w.host.Ledger()
	commit := pebblestate.Commit{Entry: txstate.Entry{Txid: last + 1}, Sets: []*state.WriteSet{set}}
	w.must(w.host.Commit(w.t.Context(), []pebblestate.Commit{commit}))
}

// fill runs two rounds, and returns the number of batches in the first.
func (w *loadWorld) fill() batch.Txid {
	w.must(w.step.Round(w.t.Context(), time.Unix(1, 0), nil))
	_, batches := w.step.Store().Ledger()
	w.insert(10)
	w.must(w.step.Round(w.t.Context(), time.Unix(2, 0), nil))
	if !maps.Equal(w.got, w.want) {
		w.t.Errorf("%d different rows have arrived, want each of %d once", len(w.got), len(w.want))
	}
	return batches
}

// countingTask is both the source and the stage after it.
type countingTask struct {
	w  *loadWorld
	tc *plan.TaskContext
}

func (c *countingTask) Begin(tc *plan.TaskContext) error {
	c.tc = tc
	return nil
}

func (*countingTask) End() error { return nil }

func (c *countingTask) Process(chunk *batch.Chunk) error {
	for _, r := range chunk.Records {
		if err := c.tc.Out[0].Add(r.Key, r.Value); err != nil {
			return err
		}
	}
	return nil
}

func (c *countingTask) Row(key, row []byte) error {
	if c.w.inLoad != nil && c.w.step.scans.Load() != nil {
		return c.w.inLoad(c.tc)
	}
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	c.w.got[string(key)+string(row[1:])]++
	return nil
}

func workUntilCancelled(tc *plan.TaskContext) error {
	for {
		tc.Meter.Check()
		time.Sleep(time.Millisecond)
	}
}

func TestAJoinIsFilledInOneBatch(t *testing.T) {
	if batches := newLoadWorld(t).fill(); batches != 1 {
		t.Errorf("the first round has %d batches", batches)
	}
}

func TestACautiousFillUsesPieces(t *testing.T) {
	w := newLoadWorld(t)
	w.step.feeder.env.Cautious = true
	if batches := w.fill(); batches < 2 {
		t.Errorf("the first round has %d batches", batches)
	}
}

func TestPiecesStaySmallOnceMemoryHasBeenShort(t *testing.T) {
	const rowsPerPiece = 300
	pieces := func(pressed bool) batch.Txid {
		w := newLoadWorld(t)
		f := w.step.feeder
		f.env.Cautious = true
		f.env.Memory.Records = rowsPerPiece * (piecesInFlight + 1)
		f.pressed = func() bool { return pressed && f.last == 1 }
		return w.fill() - 1 // the last batch has no rows
	}
	usual, small := pieces(false), pieces(true)
	if want := 1 + (usual-1)*pressedShare; usual != 3*probeRows/rowsPerPiece || small != want {
		t.Errorf("the fill has %d pieces, and %d after a shortage in the first one; want %d", usual, small, want)
	}
}

func TestALoadThatDoesNotFitIsRepeatedInPieces(t *testing.T) {
	for _, code := range []batch.Code{batch.CodeBatchTooLarge, batch.CodeStoreFull, ""} {
		w := newLoadWorld(t)
		w.inLoad = func(tc *plan.TaskContext) error {
			if code != "" {
				return batch.NewError(batch.Permanent, code, "process", errors.New("no room"), "")
			}
			w.free.Store(1 << 39)
			return workUntilCancelled(tc)
		}
		if batches := w.fill(); batches < 2 {
			t.Errorf("%q: the first round has %d batches", code, batches)
		}
		if w.warnings != 1 {
			t.Errorf("%q: there are %d warnings", code, w.warnings)
		}
	}
}

// Closing the store would fail if an iterator were left open.
func TestALoadCanBeCancelledWithinAScan(t *testing.T) {
	w := newLoadWorld(t)
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	cause := errors.New("the file has changed again")
	w.inLoad = func(tc *plan.TaskContext) error {
		cancel(cause)
		return workUntilCancelled(tc)
	}
	if err := w.step.Round(ctx, time.Unix(1, 0), nil); !errors.Is(err, cause) {
		t.Errorf("got %v, want %v", err, cause)
	}
}

func TestACancelledFillStopsWritingItsTables(t *testing.T) {
	w := newLoadWorld(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	inPause := func() time.Duration {
		cancel()
		return 0
	}
	env := &Env{Host: w.host, Yielder: &Yielder{BatchAge: inPause, credit: maxCredit}}
	staged, err := env.Stage(ctx)
	w.must(err)
	set := &state.WriteSet{State: "view", Shards: make([][]state.Write, w.host.Shards())}
	for i := range 50_000 {
		key := fmt.Appendf(nil, "%06d", i)
		shard := state.ShardOf(key, len(set.Shards))
		set.Shards[shard] = append(set.Shards[shard], state.Write{Op: state.Set, Key: key, Value: key})
	}
	err = staged.Commit(ctx, []pebblestate.Commit{{Entry: txstate.Entry{Txid: 1}, Sets: []*state.WriteSet{set}}})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("the commit has ended with %v", err)
	}
	w.must(staged.Close())
	w.insert(1)
	if found, err := w.host.DiscardStaged(); found || err != nil {
		t.Errorf("the host has rows of the fill: %t, %v", found, err)
	}
}
