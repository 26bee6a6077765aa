package exec

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

// A database's refusal of a row is an input of the batch (ADR 0020). This file applies the refusals in a batch's record
// while the batch is computed. amend.go adds refusals to the record.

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

// withoutRefused returns the changes of an external state as its table receives them. A row that the table has refused
// is deleted instead, so that readers never see an outdated value. A refused deletion is left out. A table that
// would lose other data with the row fails instead of refusing it.
func withoutRefused(out *sink.Output, state string, all []txstate.Refusal) *sink.Output {
	type change struct {
		key     string
		deletes bool
	}
	refused := map[change]bool{}
	for _, r := range all {
		if r.State == state {
			refused[change{r.Key, r.Value == ""}] = true
		}
	}
	if len(refused) == 0 {
		return out
	}
	kept := *out
	kept.Parts, kept.Count = nil, 0
	for _, part := range out.Parts {
		records := make([]sink.Record, 0, len(part.Records))
		for _, r := range part.Records {
			if refused[change{string(r.Key), false}] {
				r.Value = nil
			}
			if r.Value != nil || !refused[change{string(r.Key), true}] {
				records = append(records, r)
			}
		}
		kept.Parts = append(kept.Parts, sink.Part{Partition: part.Partition, Records: records})
		kept.Count += int64(len(records))
	}
	return &kept
}

// mergeRefusals returns the refusals of both lists in the order of the ledger: by destination, task, index and key.
func mergeRefusals(a, b []txstate.Refusal) []txstate.Refusal {
	all := slices.Concat(a, b)
	slices.SortStableFunc(all, func(a, b txstate.Refusal) int {
		return cmp.Or(cmp.Compare(a.State, b.State), cmp.Compare(a.Sink, b.Sink), a.Task.Compare(b.Task),
			cmp.Compare(a.Index, b.Index), cmp.Compare(a.Key, b.Key))
	})
	return all
}
