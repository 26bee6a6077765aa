package executor

import (
	"slices"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/state"
)

// runCollector is a task that collects the runs of its deltas.
type runCollector struct {
	plan.StageTask
	out  []*plan.Deltas
	runs *[]*spill.Run
}

func (c *runCollector) Begin(tc *plan.TaskContext) error {
	c.out = tc.Out
	return c.StageTask.Begin(tc)
}

func (c *runCollector) End() error {
	err := c.StageTask.End()
	for _, d := range c.out {
		*c.runs = append(*c.runs, d.Runs()...)
	}
	return err
}

func isReadable(r *spill.Run) (readable bool) {
	defer func() { _ = recover() }()
	return r.Parts() != nil
}

func TestABatchFreesWhatItHasSpilledAfterItsLastUse(t *testing.T) {
	pl := parsed(t, "small.sql", sharingTable+"CREATE MATERIALIZED VIEW a AS SELECT k, max(n) FROM t GROUP BY k;")
	var deltas, rows, readRows []*spill.Run
	for _, e := range pl.Exchanges {
		if build := e.Next; build != nil {
			e.Next = func() plan.StageTask { return &runCollector{StageTask: build(), runs: &deltas} }
		}
	}
	collect := func(runs *[]*spill.Run, reads bool) func(*exec.Config) {
		return func(cfg *exec.Config) {
			cfg.Hooks.ReadsSpilled = reads
			cfg.Hooks.OnWrites = func(_ batch.Txid, sets []*state.WriteSet) {
				view := sets[slices.IndexFunc(sets, func(s *state.WriteSet) bool { return s.State == "a" })]
				for shard := range view.Shards {
					*runs = append(*runs, view.Spilled.(*spill.Writes).Runs(shard)...)
				}
			}
		}
	}
	plain := newStepper(t, pl, frozenClock, largeBatches(1), collect(&rows, false))
	reading := newStepper(t, pl, frozenClock, largeBatches(1), collect(&readRows, true))
	sharingPair{plain, reading}.change(0, false)
	plain.step()
	reading.step()

	expect := func(what string, runs []*spill.Run, readable bool) {
		isWrong := func(r *spill.Run) bool { return isReadable(r) != readable }
		if len(runs) == 0 || slices.ContainsFunc(runs, isWrong) {
			t.Errorf("%d runs of %s: want some, and that each is readable: %t", len(runs), what, readable)
		}
	}
	expect("deltas", deltas, false)
	expect("rows", rows, false)
	expect("rows that a hook reads", readRows, true)
}
