package compute

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// A dependency that plan.Upstream omits does harm only in a large batch or a cluster, and only on some schedules. A
// build with invariants finds it in any batch.

// assertSendsDownstream checks that the tasks after an exchange have deltas only for exchanges that wait for it.
func (p *Program) assertSendsDownstream(sender int, tasks []Task) {
	if !invariant.Enabled {
		return
	}
	all := p.plan.Exchanges
	for _, t := range tasks {
		for _, d := range t.Deltas {
			invariant.Check(p.waitsFor(d.To, sender), "%s does not wait for its sender %s", all[d.To].Name, all[sender].Name)
		}
	}
}

// assertReadsUpstream checks that an exchange waits for the one that writes a state, if that is an earlier one.
func (p *Program) assertReadsUpstream(reader int, name string) {
	if !invariant.Enabled {
		return
	}
	all := p.plan.Exchanges
	isRead := func(st *plan.State) bool { return st.Schema.Name == name }
	for writer := reader; writer >= 0; writer-- {
		if slices.ContainsFunc(StatesOf(all[writer]), isRead) {
			invariant.Check(writer == reader || p.waitsFor(reader, writer), "%s does not wait for state %s", all[reader].Name, name)
			return
		}
	}
}

// assertingUpstream adds assertReadsUpstream to the plan.TaskContext.State of an exchange.
func (p *Program) assertingUpstream(reader int, read func(string) state.Reader) func(string) state.Reader {
	if !invariant.Enabled {
		return read
	}
	return func(name string) state.Reader {
		p.assertReadsUpstream(reader, name)
		return read(name)
	}
}

// waitsFor reports whether an exchange waits for an earlier one, directly or through others.
func (p *Program) waitsFor(exchange, earlier int) bool {
	reached := []int{exchange}
	for i := 0; i < len(reached); i++ {
		upstream := p.plan.Exchanges[reached[i]].Upstream
		if upstream == nil || slices.Contains(upstream.Exchanges, earlier) {
			return true
		}
		for _, from := range upstream.Exchanges {
			if from > earlier && !slices.Contains(reached, from) {
				reached = append(reached, from)
			}
		}
	}
	return false
}
