package executor

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/txstate"
)

// lineSink keeps strings in memory.
type lineSink struct {
	*sinktest.Memory
	refuses bool
}

func (lineSink) Describe() string { return "memory" }

func (lineSink) Encode(line string, r *sink.Record) error {
	r.Value = []byte(line)
	return nil
}

func (s lineSink) Open(string, string, emitter.Env) (sink.Sink, error) {
	opened, err := s.Memory.Open()
	if s.refuses {
		opened = refusingBang{opened}
	}
	return opened, err
}

// refusingBang refuses the lines that end with an exclamation mark.
type refusingBang struct{ sink.Sink }

func (s refusingBang) Screen(ctx context.Context, out *sink.Output, _ int) (refused []sink.Refusal, _ error) {
	index := 0
	for _, part := range out.Parts {
		for _, r := range part.Records {
			if strings.HasSuffix(string(r.Value), "!") {
				refused = append(refused, sink.Refusal{Index: index, Cause: "too loud"})
			}
			index++
		}
	}
	if len(refused) > 0 {
		return refused, nil
	}
	return nil, s.Prepare(ctx, out)
}

// upgrade is a pipeline whose first batch an old release has delivered to the sink first, but not to the sink second.
type upgrade struct {
	version       txstate.Semantics // of the old release
	w             *world
	fs            vfs.FS
	policy        engine.Policy
	first, second lineSink
	log           strings.Builder
}

var errDies = errors.New("the process dies")

// dieAtCommit makes a sink fail just before or just after it has committed.
func (s lineSink) dieAtCommit(after bool) {
	s.Fault = func(op string, done bool) error {
		if op == "commit" && done == after {
			s.Fault = nil
			return errDies
		}
		return nil
	}
}

func asIs(line string) []string { return []string{line} }

func oldRelease(c *exec.Config) { c.Build = "old" }

func thisRelease(*exec.Config) {}

func beforeUpgrade(t *testing.T) *upgrade {
	u := &upgrade{version: txstate.Semantics9, policy: engine.Skip, w: newWorld(t), fs: vfs.NewMem()}
	u.first, u.second = lineSink{Memory: new(sinktest.Memory)}, lineSink{Memory: new(sinktest.Memory)}
	u.w.lines.add(0, "ann", "bob", "cid")
	return u
}

// interrupt leaves the first batch, as the old release computes it with f, in the first sink only.
func (u *upgrade) interrupt(f func(string) []string) *upgrade {
	u.second.dieAtCommit(false)
	if err := u.commit(1, f, oldRelease); !errors.Is(err, errDies) {
		u.w.t.Fatal(err)
	}
	u.age()
	return u
}

// age gives the recorded batches the version of the old release.
func (u *upgrade) age() {
	u.withStore(func(ctx context.Context, db *pebblestate.DB, snap txstate.Snapshot) error {
		err := db.ForgetRecorded(ctx)
		for _, e := range snap.Recorded {
			e.Semantics = u.version
			if u.version < txstate.Semantics3 { // its digests follow other formulas
				e.States = []txstate.StateDigest{{State: "private", Writes: 1, Digest: 1}}
			}
			err = errors.Join(err, db.Store().Record(ctx, e))
		}
		return err
	})
}

func (u *upgrade) withStore(f func(context.Context, *pebblestate.DB, txstate.Snapshot) error) {
	t := u.w.t
	t.Helper()
	db, err := u.w.open(u.fs)
	if err != nil {
		t.Fatal(err)
	}
	snap, err := db.Store().Load(t.Context())
	if err == nil {
		err = f(t.Context(), db, snap)
	}
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
}

func (u *upgrade) recorded() (all []txstate.Entry) {
	u.withStore(func(_ context.Context, _ *pebblestate.DB, snap txstate.Snapshot) error {
		all = snap.Recorded
		return nil
	})
	return all
}

// process runs work in a new process, whose pipeline applies f to each line.
func (u *upgrade) process(fs vfs.FS, f func(string) []string, set func(*exec.Config), work func(context.Context, *exec.Executor) error) error {
	u.w.build = func() *engine.Pipeline {
		p := engine.New("test", engine.OnBadRecord(u.policy))
		lines := engine.FlatMap(engine.From(p, "lines", u.w.lines, codec.String()), f)
		engine.To(lines, "first", u.first)
		engine.To(lines, "second", u.second)
		return p
	}
	return u.w.driven(fs, func(c *exec.Config) {
		c.Build, c.Delivery.Deliver, c.Logger = "new", true, hclog.New(&hclog.LoggerOptions{Output: &u.log})
		set(c)
	}, work)
}

// lineBatch is the batch of the line with the given number, which is also its txid.
func lineBatch(x *exec.Executor, txid int64) *batch.Batch {
	p := batch.Partition{Source: "lines", Topic: "lines"}
	return &batch.Batch{
		Txid: batch.Txid(txid), Attempt: batch.Attempt{Epoch: x.Epoch(), N: 1}, Time: clock0,
		Ranges: []batch.Range{{Partition: p, Start: txid - 1, End: txid, LeaderEpoch: batch.NoEpoch}},
	}
}

func recordBatch(ctx context.Context, x *exec.Executor, b *batch.Batch) error {
	if _, err := x.Plan(ctx, b, true); err != nil {
		return err
	}
	if err := x.Process(ctx, b); err != nil {
		return err
	}
	return x.Record(ctx, b)
}

// commit starts a process that commits one batch.
func (u *upgrade) commit(txid int64, f func(string) []string, set func(*exec.Config)) error {
	return u.process(u.fs, f, set, func(ctx context.Context, x *exec.Executor) error {
		b := []*batch.Batch{lineBatch(x, txid)}
		defer x.Abort(b)
		if err := recordBatch(ctx, x, b[0]); err != nil {
			return err
		}
		return x.Commit(ctx, b)
	})
}

// expectReplay replays the ledger with f in another store, which must find no difference.
func (u *upgrade) expectReplay(f func(string) []string) {
	t := u.w.t
	t.Helper()
	db, err := u.w.open(u.fs)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	err = u.process(vfs.NewMem(), f, func(c *exec.Config) { c.Delivery.Deliver = false }, func(ctx context.Context, x *exec.Executor) error {
		_, err := x.DriveWith(ctx, db.Store().Entries(ctx, 1, 3), exec.DriveOptions{Pending: 1})
		if last := x.Point().Txid; err == nil && last == 0 {
			t.Error("nothing was replayed")
		}
		return err
	})
	if err != nil {
		t.Errorf("replay: %v", err)
	}
}

func (u *upgrade) expect(first, second string) {
	u.w.t.Helper()
	for s, want := range map[lineSink]string{u.first: first, u.second: second} {
		records, err := s.Records(u.w.t.Context())
		var lines []string
		for _, r := range records {
			lines = append(lines, string(r.Value))
		}
		if got := fmt.Sprint(lines); err != nil || got != want {
			u.w.t.Fatalf("a sink holds %s, want %s (%v)", got, want, err)
		}
	}
}

func inCapitals(line string) []string { return []string{strings.ToUpper(line)} }

func twice(line string) []string { return []string{line, line} }

func withoutAnn(line string) []string { return strings.Fields(strings.TrimPrefix(line, "ann")) }

// rejecting is like f, but rejects one line.
func rejecting(bad string, f func(string) []string) func(string) []string {
	return func(line string) []string {
		if line == bad {
			panic("unreadable")
		}
		return f(line)
	}
}

// finish commits the first n batches with this release, each in a process of its own.
func (u *upgrade) finish(n int64, f func(string) []string) {
	u.w.t.Helper()
	for txid := range n {
		if err := u.commit(txid+1, f, thisRelease); err != nil {
			u.w.t.Fatal(err)
		}
	}
}

// expectRefusal checks that the first batch fails with both remedies, and that its record stays as it was.
func (u *upgrade) expectRefusal(f func(string) []string, set func(*exec.Config), code batch.Code) {
	t := u.w.t
	t.Helper()
	before := u.recorded()
	err := u.commit(1, f, set)
	if batch.CodeOf(err) != code || batch.KindOf(err) != batch.Permanent {
		t.Fatalf("got %v, want the code %s", err, code)
	}
	for _, want := range []string{"previous release", "keep-output", fmt.Sprint("semantics version ", u.version)} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("the error lacks %q: %v", want, err)
		}
	}
	if after := u.recorded(); !reflect.DeepEqual(after, before) {
		t.Errorf("the record has changed:\n was %+v\n now %+v", before, after)
	}
}

func TestASinkThatHoldsAnEarlierBatchIsSkipped(t *testing.T) {
	for _, version := range []txstate.Semantics{txstate.SemanticsInitial, txstate.Semantics9} {
		u := beforeUpgrade(t)
		u.version = version
		u.interrupt(asIs).finish(2, asIs)
		u.expect("[ann bob]", "[ann bob]")
		u.expectReplay(asIs)
	}
}

func TestOtherOutputForASinkThatHoldsAnEarlierBatchIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		version txstate.Semantics
		f       func(string) []string
	}{
		"other rows":             {txstate.Semantics9, inCapitals},
		"more rows":              {txstate.Semantics9, twice},
		"no rows":                {txstate.Semantics9, withoutAnn},
		"more rows of version 2": {txstate.SemanticsStableDigests, twice},
	} {
		t.Run(name, func(t *testing.T) {
			u := beforeUpgrade(t)
			u.version = c.version
			u.interrupt(asIs).expectRefusal(c.f, thisRelease, batch.CodeSinkDiffers)
			u.expect("[ann]", "[]")
		})
	}
}

func TestKeepOutputLetsARefusedBatchFinish(t *testing.T) {
	u := beforeUpgrade(t).interrupt(asIs)
	u.expectRefusal(inCapitals, thisRelease, batch.CodeSinkDiffers)
	u.withStore(func(ctx context.Context, db *pebblestate.DB, _ txstate.Snapshot) error {
		_, err := exec.KeepOutput(ctx, u.w.pipeline(), db, exec.KeepOptions{
			Approve: func(deliver.Keeping, []*deliver.ExtraRows) error { return nil },
			Now:     func() time.Time { return clock0 },
		})
		return err
	})
	u.finish(2, inCapitals)
	u.expect("[ann BOB]", "[ANN BOB]")
	u.expectReplay(inCapitals)
}

func TestAnEarlierBatchThatNowStopsIsRefused(t *testing.T) {
	u := beforeUpgrade(t)
	u.policy = engine.Stop
	u.interrupt(asIs).expectRefusal(rejecting("ann", asIs), thisRelease, batch.CodeBadRecord)
	u.expect("[ann]", "[]")
}

func TestAnEarlierBatchNeedsItsInput(t *testing.T) {
	u := beforeUpgrade(t).interrupt(asIs)
	u.w.lines = newWorld(t).lines
	u.w.lines.add(0, "amy")
	err := u.commit(1, asIs, thisRelease)
	if batch.CodeOf(err) != batch.CodeUnreplayable || strings.Contains(err.Error(), "previous release") {
		t.Errorf("got %v", err)
	}
}

// recordThree leaves three batches that the old release has recorded, and that no sink has.
func (u *upgrade) recordThree(f func(string) []string) {
	err := u.process(u.fs, f, oldRelease, func(ctx context.Context, x *exec.Executor) error {
		all := []*batch.Batch{lineBatch(x, 1), lineBatch(x, 2), lineBatch(x, 3)}
		defer x.Abort([]*batch.Batch{all[2], all[1], all[0]})
		return errors.Join(recordBatch(ctx, x, all[0]), recordBatch(ctx, x, all[1]), recordBatch(ctx, x, all[2]))
	})
	if err != nil {
		u.w.t.Fatal(err)
	}
	u.age()
}

func TestEarlierBatchesThatNoSinkHoldsMayDiffer(t *testing.T) {
	for want, f := range map[string]func(string) []string{
		"[ANN BOB CID]": inCapitals, "[ann ann bob bob cid cid]": twice, "[bob cid]": withoutAnn,
	} {
		u := beforeUpgrade(t)
		u.recordThree(asIs)
		u.finish(3, f)
		u.expect(want, want)
		u.expectReplay(f)
	}
}

// The sink then holds the batch under its recorded chain, but has the new rows.
func TestAnEarlierBatchIsFinishedAfterACrashBetweenItsSinks(t *testing.T) {
	u := beforeUpgrade(t)
	u.recordThree(asIs)
	u.second.dieAtCommit(false)
	if err := u.commit(1, inCapitals, thisRelease); !errors.Is(err, errDies) {
		t.Fatal(err)
	}
	u.expect("[ANN]", "[]")
	u.finish(3, inCapitals)
	u.expect("[ANN BOB CID]", "[ANN BOB CID]")
	u.expectReplay(inCapitals)
}

// The previous release cannot open a store in which this one has committed a batch.
func TestABatchBehindAFinishedOneIsNotLeftToThePreviousRelease(t *testing.T) {
	u := beforeUpgrade(t)
	u.policy = engine.Stop
	u.recordThree(asIs)
	stops := rejecting("bob", asIs)
	u.finish(1, stops)
	err := u.commit(2, stops, thisRelease)
	if err == nil || !strings.Contains(err.Error(), "keep-output") || strings.Contains(err.Error(), "previous release") {
		t.Errorf("got %v", err)
	}
}

func upserting(c *exec.Config) {
	c.Plan.SinkTraits = map[string]plan.SinkTraits{"first": {Rows: "first.rows"}}
}

// Writing ANN would leave the row of ann in the destination.
func TestOtherOutputForASinkThatUpsertsIsRefused(t *testing.T) {
	u := beforeUpgrade(t).interrupt(asIs)
	u.expectRefusal(inCapitals, upserting, batch.CodeSinkDiffers)
	u.expect("[ann]", "[]")
}

// An upgrade holds back the sinks that it corrects. The correction knows only the keys of the committed batches.
func TestAHeldSinkThatHasAnEarlierBatchIsRefused(t *testing.T) {
	u := beforeUpgrade(t).interrupt(asIs)
	u.withStore(func(ctx context.Context, db *pebblestate.DB, snap txstate.Snapshot) error {
		snap.Recorded[0].HeldSinks = []string{"first"}
		return pebblestate.ReplaceRecorded(ctx, db, snap.Recorded[0])
	})
	u.expectRefusal(withoutAnn, upserting, batch.CodeSinkDiffers)
	u.expect("[ann]", "[]")
}

func TestABatchOfThisReleaseMustNotChange(t *testing.T) {
	u := beforeUpgrade(t)
	u.version = txstate.CurrentSemantics
	if err := u.interrupt(asIs).commit(1, inCapitals, thisRelease); batch.CodeOf(err) != batch.CodeStoreForeign {
		t.Fatal(err)
	}
	u.expect("[ann]", "[]")
}

func TestTheRefusedRowsOfAnEarlierBatchAreFoundAgain(t *testing.T) {
	u := beforeUpgrade(t)
	u.first.refuses, u.second.refuses = true, true
	u.first.dieAtCommit(false)
	if err := u.commit(1, func(line string) []string { return []string{line + "!", line} }, oldRelease); !errors.Is(err, errDies) {
		t.Fatal(err)
	}
	u.age()
	moved := func(line string) []string { return []string{"new", line + "!", line} }
	u.finish(1, moved)
	u.expect("[new ann]", "[new ann]")
	u.expectReplay(moved)
}
