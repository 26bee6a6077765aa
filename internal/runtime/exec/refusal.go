package exec

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// A database's refusal of a row is an input of the batch (ADR 0020). This file applies the refusals in a batch's record
// while the batch is computed. The executor adds refusals to the record.

// refusals returns the rows of the batch that a database has refused. Those of one sink and task are in order.
func (j *job) refusals() []txstate.Refusal {
	if j.record == nil {
		return nil
	}
	return j.record.Refusals
}

// heedsRefusals reports whether refusals apply under a policy. A batch that stops on a refusal never records it, so a
// recorded one meets Stop only in a replay with a changed policy. That must not fail on what a database once said.
func (j *job) heedsRefusals(policy plan.OnBad) bool { return policy != plan.Stop || j.amending }

// recordDigest identifies a sink's record in a refusal.
func recordDigest(r *sink.Record) uint64 {
	return digest(seedOutput).nullable(r.Key).nullable(r.Value).sum()
}

// outlet is the output of one task for one sink.
type outlet struct {
	sink string
	task batch.Partition
}

// byOutlet groups the refusals of sinks.
func byOutlet(all []txstate.Refusal) map[outlet][]txstate.Refusal {
	groups := map[outlet][]txstate.Refusal{}
	for _, r := range all {
		if r.Sink != "" {
			o := outlet{r.Sink, r.Task}
			groups[o] = append(groups[o], r)
		}
	}
	return groups
}

// refusedIn returns a task's plan.TaskContext.Refused, or nil if the batch has no refusals. A refusal applies only to
// the very record that it was made for, so a replay with a changed pipeline cannot reject another row in its place.
func (p *program) refusedIn(j *job, tc *plan.TaskContext) func(int, *sink.Record) (string, bool) {
	if len(j.refusals()) == 0 {
		return nil
	}
	seen := make([]int64, len(p.plan.Sinks))
	var left [][]txstate.Refusal // by sink: the refusals that the task has not reached
	return func(i int, r *sink.Record) (string, bool) {
		if left == nil { // a later stage sets its partition when it begins
			groups := j.record.outlets()
			for _, s := range p.plan.Sinks {
				left = append(left, groups[outlet{s.Name, tc.Partition}])
			}
		}
		index := seen[i]
		seen[i]++
		if len(left[i]) == 0 || left[i][0].Index != index {
			return "", false
		}
		refusal := &left[i][0]
		left[i] = left[i][1:]
		return refusal.Cause, refusal.Digest == recordDigest(r) && j.heedsRefusals(tc.OnBad)
	}
}

// outlets returns the record's refusals of sinks, grouped. It is safe for concurrent use.
func (r *record) outlets() map[outlet][]txstate.Refusal {
	r.group.Do(func() { r.grouped = byOutlet(r.Refusals) })
	return r.grouped
}

// refusedStateRows returns one task for each external state with refused rows, which rejects those rows. It fails
// under the policy Stop. It does not depend on Plan.Outside, which a replay need not have.
func (p *program) refusedStateRows(j *job) (tasks []task, _ error) {
	for _, r := range j.refusals() {
		if r.State == "" || !j.heedsRefusals(p.onBad) {
			continue
		}
		name, cause := outsideName(r.State), "key "+r.Key+": "+r.Cause
		if p.onBad == plan.Stop {
			return nil, refusedError(name, cause)
		}
		at := stagePartition(name, 0)
		if len(tasks) == 0 || tasks[len(tasks)-1].Partition != at {
			out := &exchange.TaskOutput{Partition: at, Sinks: make([][]sink.Record, len(p.plan.Sinks))}
			tasks = append(tasks, task{TaskOutput: out, policy: p.onBad, persist: make([]any, len(p.plan.Persists))})
		}
		row := plan.Rejected{Kind: plan.RejectBad, Step: name, Cause: cause, Key: []byte(r.Key)}
		if r.Value != "" {
			row.Value = []byte(r.Value)
		}
		t := tasks[len(tasks)-1]
		t.Rejected = append(t.Rejected, row)
	}
	return tasks, nil
}

// remedyRefused is the remedy for a refused row that stops the pipeline.
const remedyRefused = "change the table so that it accepts the row and start again, " +
	"or set on_bad_record: skip or dead_letter"

func refusedError(op, cause string) error {
	return batch.NewError(batch.Permanent, batch.CodeBadRecord, op, errors.New(cause), remedyRefused)
}

// bookkeeping reports whether a state is one of the engine's own that refusals change.
func bookkeeping(name string) bool {
	return name == RejectedState || name == rejectedAgesState || name == SinksState || name == DeadState
}

// resultDigests returns the digests that do not depend on refusals.
func resultDigests(res *result) []txstate.StateDigest {
	return slices.DeleteFunc(res.stateDigests(), func(d txstate.StateDigest) bool { return bookkeeping(d.State) })
}

// outsideName is how errors and rejected rows name the table of an external state.
func outsideName(state string) string { return "state " + state }

// rebase corrects the bookkeeping of a batch that was computed before an earlier one was amended.
func (s *stages) rebase(ctx context.Context, outdated *result, committed carry) (*result, error) {
	res := *outdated
	res.carry.amendments, res.overlays = committed.amendments, maps.Clone(res.overlays) // later batches read the original
	res.sets = slices.DeleteFunc(slices.Clone(res.sets), func(w *state.WriteSet) bool { return bookkeeping(w.State) })
	out := &stateOutput{tasks: res.tasks, writes: res.writes}
	if err := s.expireRejected(ctx, res.job, past{carry: committed}, out); err != nil {
		return nil, err
	}
	res.writes = out.writes
	s.assembleRejected(&res, out.expiredRejected)
	if err := s.assembleTally(&res, committed.tally); err != nil {
		return nil, err
	}
	if err := s.assembleSinks(&res, committed.given); err != nil {
		return nil, err
	}
	slices.SortFunc(res.sets, byState)
	return &res, nil
}
