package exec

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/coordinator"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
)

// Under fail_view, a sink is held while its query fails on a row, because the query's results lack that row. Holds are
// decided before a batch runs, so the batch in which the first row fails runs again. Once a batch has removed the last
// failing row, the next batch corrects the sink.
//
// Invariant: a recorded batch holds every sink for which it leaves a failing row.

const remedyFailingSink = "correct or delete the row, or change the sink's query"

// loadFailures reads compute.Carry.Failing, unless it is known. The master of a cluster can read the slots only after Open.
func (p *planner) loadFailures(ctx context.Context) error {
	head, _ := p.line.state()
	if head.Failing != nil || len(p.holds.failures)+len(p.guards.all) == 0 {
		return nil
	}
	all := map[string]*failing.Error{}
	if head.Txid > 0 {
		if err := p.readFailures(ctx, p.guards.failureStates(), all); err != nil {
			return err
		}
	}
	for last, err := range p.db().Store().Entries(ctx, head.Txid, head.Txid) {
		// By the invariant, an ordinary batch of this plan that held no sink has left no failing row, so there is
		// nothing to read.
		if err == nil && (len(last.HeldSinks)+len(last.Migrated) > 0 || last.Reset || last.Plan != p.cfg.PlanSum) {
			err = p.readFailures(ctx, p.holds.failureStates(), all)
		}
		if err != nil {
			return err
		}
	}
	p.line.setFailing(all)
	if p.cfg.Hooks.OnWaiting != nil { // a bounded run may be waiting only for the changes of a held sink
		p.cfg.Hooks.OnWaiting()
	}
	return nil
}

// failureStates names the failure states that the sinks depend on.
func (h *sinkHolds) failureStates() (names []string) {
	for _, s := range h.sinks {
		names = append(names, h.failures[s.Name]...)
	}
	return names
}

func (p *planner) readFailures(ctx context.Context, names []string, all map[string]*failing.Error) error {
	if len(names) == 0 {
		return nil
	}
	snap, err := p.db().Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	for _, name := range names {
		if _, stored := snap.Schema(name); !stored {
			continue
		}
		if all[name], _, err = failing.Read(ctx, snap, name); err != nil {
			return err
		}
	}
	return nil
}

// carryFailures applies the writes of a result to its compute.Carry.Failing.
func (x *Executor) carryFailures(res *compute.Result) error {
	if res.Carry.Failing == nil {
		return nil
	}
	for _, set := range res.Sets {
		if !x.plan.Roles().Is(set.State, plan.RoleFailures) {
			continue
		}
		unchanged := []byte{0} // no stored value counts zero rows
		val, err := res.ValueAfter(set.State, failing.Key, unchanged)
		if err != nil {
			return err
		}
		if slices.Equal(val, unchanged) {
			continue
		}
		res.Carry.Failing = maps.Clone(res.Carry.Failing)
		if len(val) == 0 {
			delete(res.Carry.Failing, set.State)
		} else if res.Carry.Failing[set.State], err = failing.Decode(set.State, val); err != nil {
			return err
		}
	}
	return nil
}

// failureOf returns the rows on which the query of a sink fails after some batch, or nil.
func (h *sinkHolds) failureOf(sink string, after *compute.Carry) *failing.Error {
	for _, name := range h.failures[sink] {
		if failed := after.Failing[name]; failed != nil {
			return failed
		}
	}
	return nil
}

// isHeldByFailure reports whether a sink, or one that is tied to it, must be held after a batch because its query
// fails, is suspended or lacks a view.
func (h *sinkHolds) isHeldByFailure(sink string, after *compute.Carry) bool {
	return h.now().LacksView(sink) || slices.ContainsFunc(h.now().Group(sink), func(tied string) bool {
		return h.failureOf(tied, after) != nil || after.Suspended.Of(tied) != nil
	})
}

// checkFailingSinks interrupts a batch that leaves a failing row for a sink which it does not hold.
func (x *Executor) checkFailingSinks(res *compute.Result) (err error) {
	h, j := &x.planner.holds, res.Job
	if j.Record != nil {
		return nil
	}
	for _, s := range h.sinks {
		failed := h.failureOf(s.Name, &res.Carry)
		if failed == nil || slices.Contains(j.HeldSinks, s.Name) {
			continue
		}
		if !x.cfg.Delivery.Deliver { // a test, whose batches run only once
			return failingSinkError(s.Name, failed)
		}
		h.step(lifecycle.Foreseen{Txid: j.Txid, Sink: s.Name, Detail: failed.Error()})
		err = x.runAgain(j.Txid, coordinator.ErrInterrupted)
	}
	return err
}

// FailingSink returns an error if the last commit has left a sink without its rows, because its query fails or lacks a
// view.
func (x *Executor) FailingSink(ctx context.Context) error {
	if err := x.planner.loadFailures(ctx); err != nil {
		return x.located(err, 0)
	}
	head, _ := x.line.state()
	for _, s := range x.planner.holds.sinks {
		if failed := x.planner.holds.failureOf(s.Name, &head.Carry); failed != nil {
			return x.located(failingSinkError(s.Name, failed), 0)
		}
	}
	if omitted := omittedSinks(x.plan); len(omitted) > 0 {
		sink := slices.Min(slices.Collect(maps.Keys(omitted))) // order: a minimum
		return x.located(batch.NewError(batch.Permanent, batch.CodeConfiguration, "",
			fmt.Errorf("sink %s is held, because %s", sink, omitted[sink]),
			"restore what it reads, correct its statement, or remove it from the file"), 0)
	}
	return nil
}

func failingSinkError(sink string, failed *failing.Error) error {
	return batch.NewError(batch.Permanent, batch.CodeBadRecord, "",
		fmt.Errorf("sink %s is held, because its query fails: %w", sink, failed), remedyFailingSink)
}
