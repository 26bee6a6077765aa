package executor

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/verify"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/deadletter"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// causes is a dead-letter target whose records are the letters' causes.
type causes struct{}

func (causes) Describe() string { return "causes" }

func (causes) Open(string, string, emitter.Env) (sink.Sink, error) {
	return nil, errors.New("the test does not deliver")
}

func (causes) Encode(l *deadletter.Letter, r *sink.Record) error {
	r.Value = []byte(l.Cause)
	return nil
}

// rejecting makes w count the lines, except for those with the given prefix, which it rejects with the given cause.
func (w *world) rejecting(prefix, cause string, opts ...engine.PipelineOption) {
	w.build = func() *engine.Pipeline {
		p := engine.New("test", append([]engine.PipelineOption{engine.WithBatching(w.batch)}, opts...)...)
		engine.From(p, "events", w.events, codec.String())
		lines := engine.TryMap(engine.From(p, "lines", w.lines, codec.String()), func(_ *engine.Batch, s string) (string, error) {
			if strings.HasPrefix(s, prefix) {
				return "", errors.New(cause)
			}
			return s, nil
		})
		engine.Aggregate(engine.GroupBy(lines, func(string) int64 { return 0 }, "all"), "lines", agg.Count[string]("n"))
		return p
	}
}

func TestRewordedCausesDoNotChangeDigests(t *testing.T) {
	for name, opts := range map[string][]engine.PipelineOption{
		"rejected rows": {engine.OnBadRecord(engine.Skip)},
		"dead letters":  {engine.DeadLetters(causes{}), engine.WithDeadLimit(engine.DeadLimit{Count: 1000})},
	} {
		w := newWorld(t)
		w.fill(40)
		w.rejecting("ann", "the text ends too early", opts...)
		fs := vfs.NewMem()
		if err := w.drive(fs, w.split(rand.New(rand.NewPCG(1, 2))), 2, nil); err != nil {
			t.Fatal(err)
		}
		ledger := w.outcomeOf(fs).entries
		if !slices.ContainsFunc(ledger, func(e txstate.Entry) bool { return e.Counts.Rejected > 0 }) {
			t.Fatalf("%s: nothing was rejected", name)
		}

		w.rejecting("ann", "unexpected end of input", opts...)
		if err := w.drive(vfs.NewMem(), ledger, 2, nil); err != nil {
			t.Errorf("%s, new text: %v", name, err)
		}

		w.rejecting("bob", "the text ends too early", opts...)
		if err := w.drive(vfs.NewMem(), ledger, 2, nil); !isDifference(err) {
			t.Errorf("%s, other rows rejected: %v", name, err)
		}
	}
}

func isDifference(err error) bool {
	_, ok := errors.AsType[*verify.Difference](err)
	return ok
}

// With equal counts, only the digest of the location tells that another record was rejected.
func TestDigestCoversTheRejectedRecord(t *testing.T) {
	for _, policy := range []engine.PipelineOption{engine.OnBadRecord(engine.Skip), engine.DeadLetters(causes{})} {
		w, fs := newWorld(t), vfs.NewMem()
		w.lines.add(0, "ann", "bob")
		w.rejecting("ann", "no", policy)
		ledger := w.once(fs).entries
		w.rejecting("bob", "no", policy)
		if err := w.drive(vfs.NewMem(), ledger, 1, nil); !isDifference(err) {
			t.Errorf("another record is rejected: %v", err)
		}
	}
}

func TestAnotherBuildFinishesARecordedBatchOnlyWithTheSameResult(t *testing.T) {
	w, fs := newWorld(t), vfs.NewMem()
	w.fill(12)
	skip := engine.OnBadRecord(engine.Skip)
	w.rejecting("ann", "old text", skip)
	recorded := w.record(fs, 1)[0]

	w.buildID = "another"
	w.rejecting("bob", "old text", skip)
	p, err := w.start(fs)
	if err != nil {
		t.Fatal(err)
	}
	err = p.finish()
	if batch.CodeOf(err) != batch.CodeStoreForeign || batch.KindOf(err) != batch.Permanent || !strings.Contains(err.Error(), `build "test"`) {
		t.Fatalf("a different result: %v", err)
	}
	if got := w.outcomeOf(fs).snap; got.Txid != 0 || len(got.Recorded) != 1 {
		t.Fatalf("after the refusal the store is at txid %d with %d recorded batches", got.Txid, len(got.Recorded))
	}

	w.rejecting("ann", "new text", skip)
	got := w.once(fs)
	if err := got.check(w); err != nil {
		t.Fatal(err)
	}
	if e := got.entries[0]; e.Seed != recorded.Seed || e.Build != "another" {
		t.Errorf("txid 1 has seed %d and build %q; seed %d was recorded", e.Seed, e.Build, recorded.Seed)
	}
}

// memoryTable is an external state in memory.
type memoryTable struct{ *sinktest.MemoryTable }

func (memoryTable) Describe(state.Schema) (string, error) { return "memory", nil }
func (memoryTable) Expires() bool                         { return false }

func (m memoryTable) Open(string, state.Schema, emitter.Env) (sink.Table, error) {
	return m.MemoryTable.Open()
}

// The digests of a fold cover its input only, so another build can change its rows without changing them.
func TestAnotherBuildRewritesTheExternalTable(t *testing.T) {
	w, fs, table := newWorld(t), vfs.NewMem(), new(sinktest.MemoryTable)
	w.lines.add(0, "ann", "ann")
	run := func(build string, step int64) error {
		w.build = func() *engine.Pipeline {
			p := engine.New("test")
			names := engine.GroupBy(engine.From(p, "lines", w.lines, codec.String()), func(s string) string { return s }, "name")
			engine.Aggregate(names, "points", agg.Fold("n", func() int64 { return 0 }, func(n int64, _ string) int64 { return n + step }))
			engine.WriteThrough(p, "points", memoryTable{table})
			return p
		}
		return w.driven(fs, func(c *exec.Config) { c.Build, c.Delivery.Deliver = build, true }, func(ctx context.Context, x *exec.Executor) error {
			p := batch.Partition{Source: "lines", Topic: "lines"}
			b := &batch.Batch{
				Txid: 1, Attempt: batch.Attempt{Epoch: x.Epoch(), N: 1}, Time: clock0,
				Ranges: []batch.Range{{Partition: p, End: 2, LeaderEpoch: batch.NoEpoch}},
			}
			if _, err := x.Plan(ctx, b, true); err != nil {
				return err
			}
			defer x.Abort([]*batch.Batch{b})
			if err := errors.Join(x.Process(ctx, b), x.Record(ctx, b)); err != nil {
				return err
			}
			return x.Commit(ctx, []*batch.Batch{b})
		})
	}
	died := errors.New("the process dies")
	table.Fault = func(op string, done bool) error {
		if op == "commit" && done {
			return died
		}
		return nil
	}
	if err := run("old", 1); !errors.Is(err, died) || table.Held().Txid != 1 {
		t.Fatalf("the table holds txid %d after %v", table.Held().Txid, err)
	}
	table.Fault = nil
	if err := run("new", 10); err != nil {
		t.Fatal(err)
	}
	if got, want := table.Content()[`{"name":"ann"}`], `{"name":"ann","n":20}`; got != want {
		t.Errorf("the table holds %s, want %s", got, want)
	}
}

func TestLaterSemanticsAreRefused(t *testing.T) {
	w := newWorld(t)
	w.fill(5)
	entries := w.split(rand.New(rand.NewPCG(1, 2)))
	entries[0].Semantics = txstate.CurrentSemantics + 1
	err := w.drive(vfs.NewMem(), entries, 1, nil)
	if batch.CodeOf(err) != batch.CodeStoreForeign || !strings.Contains(err.Error(), "semantics version") {
		t.Errorf("error %v", err)
	}
}

// countingWire counts the outputs of later stages.
type countingWire struct {
	exchange.Wire
	later int // state stages run one at a time
}

func (c *countingWire) Send(ctx context.Context, stage exchange.Stage, out *exchange.TaskOutput) error {
	if stage.N > 0 {
		c.later++
	}
	return c.Wire.Send(ctx, stage, out)
}

func TestEncodedExchangeGivesTheSameDigests(t *testing.T) {
	w := newWorld(t)
	w.fill(100)
	entries, direct, encoded := w.split(rand.New(rand.NewPCG(5, 6))), vfs.NewMem(), vfs.NewMem()
	wire := &countingWire{Wire: exchange.Wire{Shards: w.shards}}
	err := errors.Join(w.drive(direct, entries, 3, nil), w.drive(encoded, entries, 3, func(c *exec.Config) { c.Exchange = wire }))
	if err != nil {
		t.Fatal(err)
	}
	w.same(w.outcomeOf(direct), w.outcomeOf(encoded), "through the wire format")
	if wire.later == 0 {
		t.Error("no later stage used the exchange")
	}
}
