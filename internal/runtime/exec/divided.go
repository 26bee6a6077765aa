package exec

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/runtime/verify"
	"github.com/tridentd/tridentd/internal/upgrade"
	"github.com/tridentd/tridentd/txstate"
)

// This file holds the executor's part in the sinks that the slots of a cluster deliver (ADR 0031).

// Settle waits until the slots have delivered all committed output, and notes that in the targets. It is called before
// the first batch, with opening set, and after the last one.
func Settle(ctx context.Context, x *Executor, opening bool, await deliver.Await) error {
	if err := x.reviveUnlessPlanning(ctx); err != nil {
		return x.located(err, 0)
	}
	head, _ := x.line.state()
	return x.located(x.committer.targets.Settle(ctx, head, opening, await), 0)
}

// reviveUnlessPlanning reopens a store that has failed, because settling writes to it and no batch follows that would
// reopen it. The first write after an idle time fails if Kafka has expired the ledger's transactional id.
func (x *Executor) reviveUnlessPlanning(ctx context.Context) error {
	if !x.planning.TryLock() { // Plan is running, and reopens the store itself
		return nil
	}
	defer x.planning.Unlock()
	return x.revive(ctx)
}

// leaveRecordedToMaster has the master finish the recorded batches if slots cannot: one of their sinks already holds a
// batch, or an earlier release has recorded it. The master also delivers a batch that changes the keys of a sink, because
// one slot could delete what another writes.
func leaveRecordedToMaster(x *Executor, snap *txstate.Snapshot) {
	if x.committer.targets.Rekeys() {
		x.planner.rekeyAt = snap.Txid + 1
		x.remote.LeaveToMaster(snap.Txid + 1)
	}
	for _, e := range snap.Recorded {
		deliveredTo := x.committer.targets.DeliveredTo(e.Txid)
		delivered := slices.ContainsFunc(x.plan.SlotSinks(), func(i int) bool { return slices.Contains(deliveredTo, x.plan.Sinks[i].Name) })
		if delivered || upgrade.IsEarlier(e.Semantics) || len(e.Corrected) > 0 {
			x.remote.LeaveToMaster(snap.Txid + batch.Txid(len(snap.Recorded)))
		}
	}
}

// postponeRekey makes the master deliver the next batch too, if j was supposed to change the keys of a sink but holds
// some sinks. That sink may be among them.
func (p *planner) postponeRekey(j *compute.Job) {
	if j.Txid == p.rekeyAt && len(j.HeldSinks) > 0 {
		p.rekeyAt++
		p.remote.LeaveToMaster(p.rekeyAt)
	}
}

// leaveSharedRowsToMaster has the master deliver all batches if the slots could delete a row that another sink still has.
func leaveSharedRowsToMaster(x *Executor) {
	if name := x.committer.targets.SlotsShareRows(); name != "" {
		x.remote.LeaveToMaster(math.MaxInt64)
		x.log.Warn("the master delivers all output, because a sink that the slots should deliver shares its table or topic with another",
			"sink", name, "remedy", "let the master deliver that sink, or join the two in one sink")
	}
}

// leaveRoutedKeysToMaster has the master deliver all batches if a sink writes keys to topics that its records choose.
// Only the master stores the notes by which such a sink notices that a topic has changed between two runs.
func leaveRoutedKeysToMaster(x *Executor) {
	routesKeys := func(t sinkport.Topics) bool { return t.Routed && !t.Keyless }
	if name := x.committer.targets.SlotProducer(routesKeys); name != "" {
		x.remote.LeaveToMaster(math.MaxInt64)
		x.log.Warn("the master delivers all output, because slots cannot remember the topics that a sink with keys chooses",
			"sink", name, "remedy", "give each topic its own sink, or let the master deliver that sink")
	}
}

// leaveRoutesToMaster has the master deliver all batches if checkRoutes needs records that only the slots would have.
func leaveRoutesToMaster(x *Executor) {
	routes := func(t sinkport.Topics) bool { return t.Routed }
	if name := x.committer.targets.SlotProducer(routes); name != "" && len(x.planner.patterns) > 0 {
		x.remote.LeaveToMaster(math.MaxInt64)
		x.log.Warn("the master delivers all output, to check that no pattern matches the topics that a sink chooses",
			"sink", name, "remedy", "list the topics of the sources by name, or let the master deliver that sink")
	}
}

// refusedBySlots returns the rows that the targets of the slots have refused, or nil.
func (x *Executor) refusedBySlots(f *flight) *deliver.RefusedError {
	rows := x.remote.Refused(f.job)
	if len(rows) == 0 {
		return nil
	}
	return &deliver.RefusedError{Target: rows[0].Sink, Rows: rows}
}

// checkSlotOutput fails unless an amended result has as many rows for the slots to deliver as they have prepared.
func checkSlotOutput(p *plan.Plan, was, now *compute.Result, refused *deliver.RefusedError) error {
	count := func(res *compute.Result, i int) int64 {
		if res.Outputs[i] == nil {
			return 0
		}
		return res.Outputs[i].Count
	}
	for _, i := range p.SlotSinks() {
		want := count(was, i)
		for _, row := range refused.Rows {
			if row.Sink == p.Sinks[i].Name {
				want--
			}
		}
		if count(now, i) != want && !was.Job.IsCorrected() {
			return batch.NewError(batch.Permanent, batch.CodeNotDeterministic, "commit", fmt.Errorf(
				"the batch was computed again because %w, and its output for sink %s differs", refused, p.Sinks[i].Name,
			), verify.NotDeterministicRemedy)
		}
	}
	return nil
}
