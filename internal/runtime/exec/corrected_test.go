package exec_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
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
	w             *world
	fs            vfs.FS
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

func oldRelease(c *exec.Config) { c.Build, c.Plan.Choices.InitialSemantics = "old", true }

func noCorrection(*exec.Config) {}

func beforeUpgrade(t *testing.T) *upgrade {
	u := &upgrade{w: newWorld(t), fs: vfs.NewMem()}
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
	return u
}

// process runs work in a new process, whose pipeline applies f to each line.
func (u *upgrade) process(fs vfs.FS, f func(string) []string, set func(*exec.Config), work func(context.Context, *exec.Executor) error) error {
	u.w.build = func() *engine.Pipeline {
		p := engine.New("test", engine.OnBadRecord(engine.Skip))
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

func correctedSince(version txstate.Semantics) func(*exec.Config) {
	return func(c *exec.Config) { c.Plan.Correct(plan.Correction{Name: "letter-case", Since: version}) }
}

func inCapitals(line string) []string { return []string{strings.ToUpper(line)} }

func TestARecordedBatchIsFinishedAfterACorrection(t *testing.T) {
	for name, c := range map[string]struct {
		f             func(string) []string
		crashes       bool
		first, second string
	}{
		"other rows":                {inCapitals, false, "[ann BOB]", "[ANN BOB]"},
		"a crash after the sinks":   {inCapitals, true, "[ann BOB]", "[ANN BOB]"},
		"more rows":                 {func(s string) []string { return []string{s, s} }, false, "[ann bob bob]", "[ann ann bob bob]"},
		"no rows for the old batch": {func(s string) []string { return strings.Fields(strings.TrimPrefix(s, "ann")) }, false, "[ann bob]", "[bob]"},
	} {
		t.Run(name, func(t *testing.T) {
			u, corrected := beforeUpgrade(t).interrupt(asIs), correctedSince(txstate.CurrentSemantics)
			if c.crashes {
				u.second.dieAtCommit(true)
				if err := u.commit(1, c.f, corrected); !errors.Is(err, errDies) {
					t.Fatal(err)
				}
			}
			for txid := range int64(2) {
				if err := u.commit(txid+1, c.f, corrected); err != nil {
					t.Fatal(err)
				}
			}
			u.expect(c.first, c.second)
			u.expectReplay(c.f)
			if log := u.log.String(); !strings.Contains(log, "corrections=letter-case held_by=first") {
				t.Errorf("no warning names the correction and the sink:\n%s", log)
			}
		})
	}
}

// rejecting is like f, but rejects one line.
func rejecting(bad string, f func(string) []string) func(string) []string {
	return func(line string) []string {
		if line == bad {
			panic("unreadable")
		}
		return f(line)
	}
}

func TestARecordedBatchMustNotChangeWithoutACorrection(t *testing.T) {
	for name, set := range map[string]func(*exec.Config){
		"it has the correction": correctedSince(txstate.SemanticsInitial),
		"the plan reproduces the old result": func(c *exec.Config) {
			nothing := func(plan.Stored) ([]string, error) { return nil, nil }
			c.Plan.Correct(plan.Correction{Name: "letter-case", Since: txstate.CurrentSemantics, Affects: nothing})
			c.Plan.Choices.InitialSemantics = true
		},
	} {
		t.Run(name, func(t *testing.T) {
			u := beforeUpgrade(t).interrupt(asIs)
			if err := u.commit(1, inCapitals, set); batch.CodeOf(err) != batch.CodeStoreForeign {
				t.Fatal(err)
			}
			u.expect("[ann]", "[]")
		})
	}
}

// commitTwoLines is commit for a first batch of two lines.
func (u *upgrade) commitTwoLines(f func(string) []string, set func(*exec.Config)) error {
	return u.process(u.fs, f, set, func(ctx context.Context, x *exec.Executor) error {
		b := []*batch.Batch{lineBatch(x, 1)}
		b[0].Ranges[0].End = 2
		defer x.Abort(b)
		if err := recordBatch(ctx, x, b[0]); err != nil {
			return err
		}
		return x.Commit(ctx, b)
	})
}

func TestARejectedRowExcusesADifferenceOnlyIfItIsNowReadable(t *testing.T) {
	u := beforeUpgrade(t)
	u.second.dieAtCommit(false)
	if err := u.commitTwoLines(rejecting("bob", asIs), oldRelease); !errors.Is(err, errDies) {
		t.Fatal(err)
	}
	if err := u.commitTwoLines(rejecting("bob", inCapitals), noCorrection); batch.CodeOf(err) != batch.CodeStoreForeign {
		t.Fatal(err)
	}
	if err := u.commitTwoLines(asIs, noCorrection); err != nil {
		t.Fatal(err)
	}
	u.expect("[ann]", "[ann bob]")
	u.expectReplay(asIs)
	if log := u.log.String(); !strings.Contains(log, "rows=1 held_by=first") || !strings.Contains(log, "[0, 2)") {
		t.Errorf("no warning locates the row that the first sink lacks:\n%s", log)
	}
}

func TestACorrectionReachesTheBatchesRecordedWithItAcrossRestarts(t *testing.T) {
	u := beforeUpgrade(t)
	err := u.process(u.fs, rejecting("ann", asIs), oldRelease, func(ctx context.Context, x *exec.Executor) error {
		all := []*batch.Batch{lineBatch(x, 1), lineBatch(x, 2), lineBatch(x, 3)}
		defer x.Abort([]*batch.Batch{all[2], all[1], all[0]})
		return errors.Join(recordBatch(ctx, x, all[0]), recordBatch(ctx, x, all[1]), recordBatch(ctx, x, all[2]))
	})
	if err != nil {
		t.Fatal(err)
	}
	for txid := range int64(3) { // the sinks' chains of the later batches continue that of the first
		if err := u.commit(txid+1, asIs, noCorrection); err != nil {
			t.Fatal(err)
		}
	}
	u.expect("[ann bob cid]", "[ann bob cid]")
	u.expectReplay(asIs)
}

func TestTheRefusedRowsOfACorrectedBatchAreFoundAgain(t *testing.T) {
	u := beforeUpgrade(t)
	u.first.refuses, u.second.refuses = true, true
	u.interrupt(func(line string) []string { return []string{line + "!", line} })
	moved := func(line string) []string { return []string{"new", line + "!", line} }
	if err := u.commit(1, moved, correctedSince(txstate.CurrentSemantics)); err != nil {
		t.Fatal(err)
	}
	u.expect("[ann]", "[new ann]")
	u.expectReplay(moved)
}
