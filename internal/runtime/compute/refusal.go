package compute

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// A database's refusal of a row is an input of the batch (ADR 0020). This file applies the refusals in a batch's record
// while the batch is computed. The executor adds refusals to the record.

// Refusals returns the rows of the batch that a database has refused. Those of one sink and task are in order.
func (j *Job) Refusals() []txstate.Refusal {
	if j.Record == nil {
		return nil
	}
	return j.Record.Refusals
}

// heedsRefusals reports whether refusals apply under a policy. A batch that stops on a refusal never records it, so a
// recorded refusal occurs under Stop only in a replay with a changed policy. Such a replay must not fail because a
// database refused a row in the past.
func (j *Job) heedsRefusals(policy plan.OnBad) bool { return policy != plan.Stop || j.Amending }

// RecordDigest identifies a sink's record in a refusal.
func RecordDigest(r *sink.Record) uint64 {
	return digest(seedOutput).nullable(r.Key).nullable(r.Value).sum()
}

// Outlet is the output of one task for one sink.
type Outlet struct {
	Sink string
	Task batch.Partition
}

// ByOutlet groups the refusals of sinks.
func ByOutlet(all []txstate.Refusal) map[Outlet][]txstate.Refusal {
	groups := map[Outlet][]txstate.Refusal{}
	for _, r := range all {
		if r.Sink != "" {
			o := Outlet{r.Sink, r.Task}
			groups[o] = append(groups[o], r)
		}
	}
	return groups
}

// refusedIn returns a task's plan.TaskContext.Refused, or nil if the batch has no refusals. A refusal applies only to
// the very record that it was made for, so a replay with a changed pipeline cannot reject another row in its place.
func (p *Program) refusedIn(j *Job, tc *plan.TaskContext) func(int, *sink.Record) (string, bool) {
	if len(j.Refusals()) == 0 {
		return nil
	}
	seen := make([]int64, len(p.plan.Sinks))
	var left [][]txstate.Refusal // by sink: the refusals that the task has not reached
	return func(i int, r *sink.Record) (string, bool) {
		if left == nil { // a later stage sets its partition when it begins
			groups := j.Record.outlets()
			for _, s := range p.plan.Sinks {
				left = append(left, groups[Outlet{s.Name, tc.Partition}])
			}
		}
		index := seen[i]
		seen[i]++
		if len(left[i]) == 0 || left[i][0].Index != index {
			return "", false
		}
		refusal := &left[i][0]
		left[i] = left[i][1:]
		return refusal.Cause, refusal.Digest == RecordDigest(r) && j.heedsRefusals(tc.OnBad)
	}
}

// outlets returns the record's refusals of sinks, grouped. It is safe for concurrent use.
func (r *Record) outlets() map[Outlet][]txstate.Refusal {
	r.group.Do(func() { r.grouped = ByOutlet(r.Refusals) })
	return r.grouped
}

// refusedStateRows returns one task for each external state with refused rows, which rejects those rows. It fails
// under the policy Stop. It does not depend on Plan.ExternalStates, which a replay need not have.
func (p *Program) refusedStateRows(j *Job) (tasks []Task, _ error) {
	for _, r := range j.Refusals() {
		if r.State == "" || !j.heedsRefusals(p.OnBad) {
			continue
		}
		name := OutsideName(r.State)
		row := plan.NameRow("key "+r.Key, plan.Rejected{Kind: plan.RejectBad, Step: name, Cause: r.Cause, Key: []byte(r.Key)})
		if p.OnBad == plan.Stop {
			return nil, refusedError(name, row.Cause)
		}
		at := stagePartition(name, 0)
		if len(tasks) == 0 || tasks[len(tasks)-1].Partition != at {
			out := &exchange.TaskOutput{Partition: at}
			tasks = append(tasks, Task{TaskOutput: out, Policy: p.OnBad})
		}
		if r.Value != "" {
			row.Value = []byte(r.Value)
		}
		t := tasks[len(tasks)-1]
		t.Rejected = append(t.Rejected, row)
	}
	return tasks, nil
}

// RemedyRefused is the remedy for a refused row that stops the pipeline.
var RemedyRefused = phrase.Of("change the table or topic so that it accepts the row and start again, or %s", remedy.SkipBad)

func refusedError(op, cause string) error {
	return phrase.NewError(batch.Permanent, batch.CodeBadRecord, op, errors.New(cause), RemedyRefused)
}

// Bookkeeping reports whether a state is one of the engine's own that refusals change.
func Bookkeeping(name string) bool {
	return name == RejectedState || name == rejectedAgesState || name == SinksState || name == DeadState
}

// ResultDigests returns the digests that do not depend on refusals.
func ResultDigests(res *Result) (all []txstate.StateDigest) {
	for _, s := range res.Sets {
		if !Bookkeeping(s.State) {
			all = append(all, txstate.StateDigest{State: s.State, Writes: s.Writes, Digest: s.Digest})
		}
	}
	return append(all, res.maps...)
}

// OutsideName is how errors and rejected rows name the table of an external state.
func OutsideName(state string) string { return "state " + state }

// Rebase corrects the bookkeeping of a batch that was computed before an earlier one was amended.
func (s *Stages) Rebase(ctx context.Context, outdated *Result, committed Carry) (*Result, error) {
	res := *outdated
	res.Carry.Amendments, res.Overlays = committed.Amendments, maps.Clone(res.Overlays) // later batches read the original
	res.Sets = slices.DeleteFunc(slices.Clone(res.Sets), func(w *state.WriteSet) bool { return Bookkeeping(w.State) })
	out := &stateOutput{tasks: res.Tasks, Writes: res.Writes}
	if err := s.expireRejected(ctx, res.Job, Past{Carry: committed}, out); err != nil {
		return nil, err
	}
	res.Writes = out.Writes
	s.assembleRejected(&res, out.expiredRejected)
	if err := s.assembleTally(&res, committed.tally); err != nil {
		return nil, err
	}
	if err := s.assembleSinks(&res, committed.Given); err != nil {
		return nil, err
	}
	slices.SortFunc(res.Sets, byState)
	return &res, nil
}
