package dataflow

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/expr"
)

// Derivation says how some aggregates follow from the stored rows of others, without the sources.
type Derivation struct {
	Computed []*Aggregate
	Stored   []*Aggregate
}

// Derive returns the Derivation of the named states. It returns false unless that gives what reading all input again
// would: the states are all those of some aggregates that retract exactly, and these are fed only by aggregates without
// windows, through steps that depend on nothing but the row.
func (g *Graph) Derive(states []string) (d Derivation, ok bool) {
	covered := 0
	for _, op := range g.Operators {
		if a, ok := op.(*Aggregate); ok && a.Retractor != nil && slices.Contains(states, a.State.Name) {
			d.Computed, covered = append(d.Computed, a), covered+len(a.Schemas())
		}
	}
	if covered != len(states) {
		return d, false
	}
	for _, a := range d.Computed {
		if !a.dependsOnlyOnRows() {
			return d, false
		}
		for _, in := range a.Inputs {
			from, ok := in.After.(*Aggregate)
			if !ok || from.State == nil || from.Windows != nil || !d.pure(in.Branches) {
				return d, false
			}
			if !slices.Contains(d.Computed, from) && !slices.Contains(d.Stored, from) {
				d.Stored = append(d.Stored, from)
			}
		}
	}
	return d, len(d.Stored) > 0
}

func (a *Aggregate) dependsOnlyOnRows() bool {
	return a.State.TTL == nil && !slices.ContainsFunc(a.Values, func(v Value) bool {
		return !v.Call.Fn.Retracts || usesBatch(v.Call.Args...)
	})
}

func usesBatch(all ...*expr.Expr) bool {
	return slices.ContainsFunc(all, func(e *expr.Expr) bool { return len(e.BatchFunctions()) > 0 })
}

// Needs reports whether a branch leads to a computed aggregate.
func (d *Derivation) Needs(b Branch) bool {
	switch last := b[len(b)-1].(type) {
	case *Fork:
		return slices.ContainsFunc(last.Branches, d.Needs)
	case *Combine:
		return slices.Contains(d.Computed, last.To)
	default:
		return false
	}
}

// pure reports whether the needed branches pass changes through steps that depend on nothing but the row.
func (d *Derivation) pure(branches []Branch) bool {
	impure := func(s Step) bool {
		switch s := s.(type) {
		case *Filter:
			return usesBatch(s.Condition)
		case *Set:
			return usesBatch(s.Exprs...)
		case *FlatMap:
			return usesBatch(s.List)
		case *Fork:
			return !d.pure(s.Branches)
		case *Combine:
			return !s.Updating
		case *Peek:
			return false
		default:
			return true
		}
	}
	return !slices.ContainsFunc(branches, func(b Branch) bool { return d.Needs(b) && slices.ContainsFunc(b, impure) })
}
