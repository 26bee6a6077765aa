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
type lineSink struct{ *sinktest.Memory }

func (lineSink) Describe() string { return "memory" }

func (lineSink) Encode(line string, r *sink.Record) error {
	r.Value = []byte(line)
	return nil
}

func (s lineSink) Open(string, string, emitter.Env) (sink.Sink, error) { return s.Memory.Open() }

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

func newUpgrade(t *testing.T) *upgrade {
	u := &upgrade{w: newWorld(t), fs: vfs.NewMem()}
	u.first, u.second = lineSink{new(sinktest.Memory)}, lineSink{new(sinktest.Memory)}
	u.w.lines.add(0, "ann", "bob")
	u.second.dieAtCommit(false)
	asIs := func(line string) []string { return []string{line} }
	if err := u.commit(1, asIs, func(c *exec.Config) { c.Build, c.Plan.KeepsInitial = "old", true }); !errors.Is(err, errDies) {
		t.Fatal(err)
	}
	u.expect("[ann]", "[]")
	return u
}

// commit starts a process that commits the line with the given number as the batch with that txid.
func (u *upgrade) commit(txid int64, f func(string) []string, set func(*exec.Config)) error {
	u.w.build = func() *engine.Pipeline {
		p := engine.New("test")
		lines := engine.FlatMap(engine.From(p, "lines", u.w.lines, codec.String()), f)
		engine.To(lines, "first", u.first)
		engine.To(lines, "second", u.second)
		return p
	}
	return u.w.driven(u.fs, func(c *exec.Config) {
		c.Build, c.Deliver, c.Logger = "new", true, hclog.New(&hclog.LoggerOptions{Output: &u.log})
		set(c)
	}, func(ctx context.Context, x *exec.Executor) error {
		p := batch.Partition{Source: "lines", Topic: "lines"}
		b := &batch.Batch{
			Txid: batch.Txid(txid), Attempt: batch.Attempt{Epoch: x.Epoch(), N: 1}, Time: clock0,
			Ranges: []batch.Range{{Partition: p, Start: txid - 1, End: txid, LeaderEpoch: batch.NoEpoch}},
		}
		if _, err := x.Plan(ctx, b, true); err != nil {
			return err
		}
		defer x.Abort([]*batch.Batch{b})
		if err := x.Process(ctx, b); err != nil {
			return err
		}
		if err := x.Record(ctx, b); err != nil {
			return err
		}
		return x.Commit(ctx, []*batch.Batch{b})
	})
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
			u, corrected := newUpgrade(t), correctedSince(txstate.CurrentSemantics)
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
			if log := u.log.String(); !strings.Contains(log, "corrections=letter-case held_by=first") {
				t.Errorf("no warning names the correction and the sink:\n%s", log)
			}
		})
	}
}

func TestARecordedBatchThatHasTheCorrectionMustNotChange(t *testing.T) {
	u := newUpgrade(t)
	if err := u.commit(1, inCapitals, correctedSince(txstate.SemanticsInitial)); batch.CodeOf(err) != batch.CodeStoreForeign {
		t.Fatal(err)
	}
	u.expect("[ann]", "[]")
}
