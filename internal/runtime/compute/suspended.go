package compute

import (
	"slices"

	"github.com/tridentd/tridentd/internal/runtime/runaway"
	"github.com/tridentd/tridentd/state"
)

// skips reports whether a batch leaves an exchange out. The deltas that it has been sent are discarded.
func (p *Program) skips(j *Job, exchange int) bool {
	name := p.plan.Exchanges[exchange].Name
	return j.Suspended.Skips(name) || p.plan.Skipped[name]
}

// withoutSuspended removes the timer hints of suspended operators, so that their timers start no batch.
func (p *Program) withoutSuspended(wakes Wakes, suspended *runaway.Set) Wakes {
	if suspended == nil {
		return wakes
	}
	edited := p.EditWakes(wakes)
	for _, st := range p.Operators {
		if suspended.States().Has(st.Schema.Name) {
			edited.Set(st.Schema.Name, Never)
		}
	}
	return edited.Finished()
}

// assembleSuspended writes runaway.State, if the batch is the first to skip an operator.
func (p *Program) assembleSuspended(res *Result) {
	now := res.Job.Suspended
	if now == nil || slices.Equal(now.Causes(), res.Carry.Suspended.Causes()) {
		return
	}
	var rows rowLog
	for key, row := range now.States().Rows() {
		rows.put(p.Shards, key, row)
	}
	res.add(writeSetOf(runaway.State, rows.lastWrites()))
	res.Schemas = []state.Schema{runaway.Schema()}
	res.Carry.Suspended = now
	res.Carry.Wakes = p.withoutSuspended(res.Carry.Wakes, now)
}
