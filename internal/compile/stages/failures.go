package stages

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
)

// Failures is the exchange that keeps the updating rows on which the steps before an operator fail, and the pairs on
// which the condition of a join fails. See package failing.
type Failures struct {
	Slot int // the index of the exchange, which follows the exchanges of all operators
	// Stops is set for a view or sink that has the exchange only because of Upstream. Its own failing rows stop the run.
	Stops bool
	// Upstream lists, for a view or sink, the earlier operators whose failing rows also fail it.
	Upstream []*Operator
}

// Guard belongs to a lookup in current rows under fail_view. See plan.LookupGuard.
type Guard struct {
	// Upstream lists the operators whose failing rows the looked-up state lacks. It can end with that state's own.
	Upstream []*Operator
	// Streams names the sources of the rows that look the state up, and Tables those of the state.
	Streams, Tables []string
	// Stops says that a row which fails after the lookup stops the run, because one of those sources has that policy.
	Stops bool
}

// trackFailures decides which operators have Failures or a Guard.
func (g *Graph) trackFailures(d *rel.Deriver) {
	g.FailsViews = slices.ContainsFunc(g.Sources, func(s *Stage) bool { return s.Scan.FailsViews })
	guarded := map[*Operator]bool{} // the states that lookups read
	for _, x := range slices.Backward(g.Operators) {
		if x.Next == nil {
			x.Revocable = x.isResult() || guarded[x]
		} else {
			x.Revocable = x.isResult() || x.Next.isRevocable()
		}
		if g.FailsViews && x.looksUpCurrentRows() {
			guarded[x.In] = true
		}
	}
	if !g.FailsViews && !slices.ContainsFunc(g.Operators, (*Operator).checksKey) {
		return
	}
	for _, x := range g.Operators {
		keeps := x.checksKey() || g.FailsViews && !g.stopsFor(d.Of(x.Node).Sources)
		f := &Failures{Stops: !x.MayFailViews() || !keeps}
		if x.isResult() {
			f.Upstream = g.failingBefore(x)
		}
		if !f.Stops || len(f.Upstream) > 0 {
			x.Failures = f
		}
		if g.FailsViews && x.looksUpCurrentRows() {
			x.Guard = g.guardOf(x, d)
		}
	}
	g.numberFailures()
}

func (x *Operator) looksUpCurrentRows() bool {
	l, ok := x.Node.(*rel.StateLookup)
	return ok && !l.AsOf()
}

func (g *Graph) guardOf(lookup *Operator, d *rel.Deriver) *Guard {
	guard := &Guard{
		Upstream: g.failingBefore(lookup.In),
		Streams:  d.Of(lookup.Node).Sources,
		Tables:   d.Of(lookup.In.Node).Sources,
	}
	guard.Stops = g.stopsFor(guard.Streams) || g.stopsFor(guard.Tables)
	return guard
}

func (g *Graph) numberFailures() {
	slot := g.failureSlot
	for _, x := range g.Operators {
		if x.Failures != nil {
			x.Failures.Slot = slot
			slot++
		}
	}
}

// TolerateFailures makes all computed operators of a fill keep their failing rows. It returns the operators that did
// not keep them before.
func (g *Graph) TolerateFailures(d *Fill) (changed []*Operator) {
	for _, x := range d.Computed {
		if x.Retracted && !x.KeepsFailures() && !x.IsJoinIndex() {
			x.Failures = new(Failures)
			changed = append(changed, x)
		}
	}
	g.numberFailures()
	return changed
}

// MayFailViews reports whether the policy fail_view can apply to the operator's rows.
func (x *Operator) MayFailViews() bool {
	return x.Retracted && x.Revocable && (x.State != nil || x.FillsSink())
}

// KeepsFailures reports whether a row that fails on its way to the operator goes to its Failures.
func (x *Operator) KeepsFailures() bool { return x.Failures != nil && !x.Failures.Stops }

// checksKey returns rel.Events.ChecksKey.
func (x *Operator) checksKey() bool {
	e, ok := x.Node.(*rel.Events)
	return ok && e.ChecksKey
}

// isResult reports whether the operator has the rows of a view, or of a sink that can be held.
func (x *Operator) isResult() bool {
	_, view := x.Node.(*rel.View)
	return view || x.FillsSink()
}

// isRevocable reports whether all that follows from the stage's rows is taken back with them.
func (s *Stage) isRevocable() bool {
	for step := range s.All() {
		isOutput := step.To == nil && len(step.Next) == 0
		if isOutput || step.To != nil && !step.To.Revocable && !step.To.IsJoinIndex() {
			return false
		}
	}
	return s.Updating()
}

// stopsFor reports whether a failing row of one of the named sources stops the run.
func (g *Graph) stopsFor(sources []string) bool {
	return slices.ContainsFunc(g.Sources, func(s *Stage) bool {
		return !s.Scan.FailsViews && slices.Contains(sources, s.Scan.Source)
	})
}

// failingBefore lists the operators upstream of x whose failing rows fail views, in the order of the plan.
func (g *Graph) failingBefore(x *Operator) (all []*Operator) {
	upstream := map[*Operator]bool{x: true}
	for _, op := range slices.Backward(g.Operators[:x.Index+1]) {
		if !upstream[op] {
			continue
		}
		for _, s := range op.Feeders {
			upstream[s.After] = true
		}
		if op.In != nil {
			upstream[op.In] = true
		}
		if op.KeepsFailures() {
			all = append(all, op)
		}
	}
	slices.Reverse(all)
	return all
}
