package runaway

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// operatorOf returns the operator or the index that an exchange belongs to, or nil.
func operatorOf(p *plan.Plan, e *plan.Exchange) *plan.Internal {
	if own := e.OwnState(); own != nil { // two indexes can have one name, but not one state
		if x := p.Outline.InternalOf(own.Schema.Name); x != nil {
			return x
		}
	}
	return p.Outline.InternalOf(e.Name)
}

// reach is an operator with all that depends on it, in the order of the plan.
type reach struct {
	exchanges []string
	states    []string
}

func reachOf(p *plan.Plan, root *plan.Internal) (r reach) {
	reached := make([]bool, len(p.Exchanges))
	isReached := func(i int) bool { return reached[i] }
	listed := map[*plan.Internal]bool{}
	for i, e := range p.Exchanges {
		isOwn := e.Name == root.Name || slices.Contains(root.States, e.Name) || slices.Contains(root.Helpers, e.Name)
		reached[i] = isOwn || e.Upstream != nil && slices.ContainsFunc(e.Upstream.Exchanges, isReached)
		if !reached[i] {
			continue
		}
		r.exchanges = append(r.exchanges, e.Name)
		if x := operatorOf(p, e); x != nil && !listed[x] {
			listed[x] = true
			r.states = append(r.states, x.States...)
		}
	}
	return r
}

// isTable reports whether an operator stores the rows of a table.
func isTable(p *plan.Plan, x *plan.Internal) bool {
	return len(x.Serves) > 0 && p.Outline.Relation(x.Serves[0]).Kind == plan.KindTable
}

// isOfQuery reports whether an operator is neither a table nor an index. Those only store the rows that they are given.
func isOfQuery(p *plan.Plan, x *plan.Internal) bool {
	if len(x.States) == 0 || len(x.Serves) == 0 || isTable(p, x) || p.Roles().Is(x.States[0], plan.RoleViewIndex) {
		return false
	}
	return !slices.ContainsFunc(p.Definition.JoinIndexes, func(i plan.JoinIndex) bool { return slices.Contains(x.States, i.State) })
}

// canSuspend reports whether skipping an operator loses nothing: all that follows it can be filled from stored rows, and
// its sinks can be held.
func canSuspend(p *plan.Plan, x *plan.Internal) bool {
	if p.Cluster != nil || !isOfQuery(p, x) {
		return false
	}
	for _, name := range x.Serves {
		if sink := p.Definition.Sink(name); sink != nil && sink.State == "" {
			return false
		}
	}
	isIndex := func(name string) bool { return p.Roles().Is(name, plan.RoleViewIndex) } // it is filled from its view
	return p.FillPlanner.States(slices.DeleteFunc(reachOf(p, x).states, isIndex)) != nil
}

// Dispensable names the exchanges of the operators that have a timeout, and that none of the given states depends on.
func Dispensable(p *plan.Plan, states []string) (exchanges []string) {
	if !p.ViewTimeouts.IsSet() {
		return nil
	}
	isNeeded := func(name string) bool { return slices.Contains(states, name) }
	for _, x := range p.Outline.Internals {
		if !isOfQuery(p, x) || p.ViewTimeouts.Of(x.Serves) == 0 || slices.Contains(exchanges, x.Name) {
			continue
		}
		if r := reachOf(p, x); !slices.ContainsFunc(r.states, isNeeded) {
			exchanges = append(exchanges, r.exchanges...)
		}
	}
	return exchanges
}

// labelOf names an operator with its role, also if it has the name of its view.
func labelOf(o *plan.Outline, x *plan.Internal) string {
	if x.Role != "" && o.Relation(x.Name) != nil {
		return "the " + x.Role + " in " + o.Label(x.Name)
	}
	return o.Label(x.Name)
}

// describe names an operator with the line of its first query. o may be nil.
func describe(o *plan.Outline, operator string) string {
	x := o.InternalOf(operator)
	if x == nil || len(x.Serves) == 0 {
		return "a step of its query"
	}
	return fmt.Sprintf("%s (%s:%d)", labelOf(o, x), o.File, o.Relation(x.Serves[0]).Line)
}
