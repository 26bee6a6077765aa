package stages

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
)

// Fill says how some operators follow from the stored results of others, without the sources.
type Fill struct {
	Computed []*Operator
	Stored   []*Operator

	windows []*Step // the entries of Computed that take closed windows
}

// FillOf returns the Fill of the operators with the named states. It returns false unless that gives what reading
// all input again would: each of them depends only on the current results of its producers, and these are stored.
// Otherwise the Fill covers the inputs for which Inflow.IsOfRows is true.
func (g *Graph) FillOf(states []string) (d Fill, ok bool) {
	for _, x := range g.Operators {
		if slices.Contains(states, x.Owner()) {
			d.Computed = append(d.Computed, x)
		}
	}
	for _, x := range d.Computed { // a join must see its shared side only as far as the fill has come
		if x.Shared != nil && !slices.Contains(d.Computed, x.Shared) {
			d.Computed = append(d.Computed, x.Shared)
		}
	}
	ok = len(d.Computed) > 0
	for _, x := range d.Computed {
		ok = ok && x.followsFromResults()
		for _, in := range x.Inflows() {
			if in.IsOfRows() {
				d.add(in)
			}
		}
	}
	return d, ok
}

func (d *Fill) add(in Inflow) {
	if !in.isUpdating() {
		d.windows = append(d.windows, in.entry())
	}
	if from := in.From.After; !slices.Contains(d.Computed, from) && !slices.Contains(d.Stored, from) {
		d.Stored = append(d.Stored, from)
	}
}

// Owner names the state to which the operator's others belong. It is empty if the operator stores nothing.
func (x *Operator) Owner() string {
	switch {
	case x.State != nil:
		return x.State.Name
	case x.Retractor != nil:
		return x.Retractor.Name
	}
	return ""
}

// FillOfCopies returns the Fill of the named copies alone. Each copy must belong to an operator that can also work
// without a copy. The state of a windowed producer lacks the windows that it has dropped, but those are never
// retracted.
func (g *Graph) FillOfCopies(copies []string) (d Fill) {
	for _, x := range g.Operators {
		if x.Retractor == nil || x.NeedsCopy != "" || !slices.Contains(copies, x.Retractor.Name) {
			continue
		}
		d.Computed = append(d.Computed, x)
		for _, p := range x.Producers {
			if !slices.Contains(d.Stored, p) {
				d.Stored = append(d.Stored, p)
			}
		}
	}
	return d
}

// FillsSink reports whether an operator keeps all rows of a sink in SQL: see rel.Events.
func (x *Operator) FillsSink() bool {
	e, ok := x.Node.(*rel.Events)
	return ok && e.FillsSink && !slices.ContainsFunc(x.Entries, func(s *Step) bool { return !s.Rows.Updating() })
}

// StoresResults reports whether all results of an operator that have not been retracted follow from its state.
func (x *Operator) StoresResults() bool {
	if x.State == nil || rel.Retention(x.Node) > 0 {
		return false
	}
	switch op := x.Node.(type) {
	case *rel.Aggregate:
		return op.Windows == nil
	case *rel.Join:
		return op.Unbounded
	case *rel.Over:
		return !op.ByEventTime()
	case *rel.TopN:
		return op.Closes == nil && op.Ends == nil
	case *rel.Latest:
		return true
	case *rel.Track:
		return !x.ForgetsSettledRows()
	default:
		return false
	}
}

// ForgetsSettledRows reports whether an operator is a rel.Track that drops the rows whose outcomes can no longer change.
func (x *Operator) ForgetsSettledRows() bool {
	t, ok := x.Node.(*rel.Track)
	return ok && t.FollowsClock() && !x.Retracted
}

// Reaches reports whether a step is the given node, or leads to it within its stage.
func (s *Step) Reaches(n rel.Node) bool {
	return s.Node == n || s.To == nil && slices.ContainsFunc(s.Next, func(next *Step) bool { return next.Reaches(n) })
}

// Needs reports whether a step leads stored results to a computed operator.
func (d *Fill) Needs(s *Step) bool {
	if s.To != nil {
		return slices.Contains(d.Computed, s.To) && s.Rows.Updating() || slices.Contains(d.windows, s)
	}
	return slices.ContainsFunc(s.Next, d.Needs)
}
