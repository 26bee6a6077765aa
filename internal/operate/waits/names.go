package waits

import (
	"slices"
	"sync"

	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
)

// namer finds what the user has declared downstream of an operator.
type namer struct {
	plan       *plan.Plan
	definition func() *plan.Definition
	dependents func() func(state string) map[string]bool
	downstream func() func(state string) (states, sinks []string)
}

func newNamer(p *plan.Plan) *namer {
	n := &namer{plan: p}
	n.definition = sync.OnceValue(func() *plan.Definition { return new(definition.Of(p)) })
	n.dependents = sync.OnceValue(func() func(string) map[string]bool { return n.definition().Dependents() })
	n.downstream = sync.OnceValue(func() func(string) ([]string, []string) { return p.Downstream(n.definition()) })
	return n
}

// names lists views and sinks.
type names struct{ views, sinks []string }

func (n names) isEmpty() bool { return len(n.views)+len(n.sinks) == 0 }

func (n names) except(other names) names {
	return names{
		views: without(n.views, func(name string) bool { return slices.Contains(other.views, name) }),
		sinks: without(n.sinks, func(name string) bool { return slices.Contains(other.sinks, name) }),
	}
}

// address returns the waits of a step with the names of those who wait.
//
// What the step releases may wait again in a later step, as an hour does in its day. The due time is then only a bound
// for the readers of that step. They get a wait of their own, unless the later step already knows their next result.
func (n *namer) address(s step, all []step) (addressed []Wait) {
	if len(s.waits) == 0 {
		return nil
	}
	role, unanswered := n.readersOf(s.exchange)
	direct := unanswered
	for _, later := range n.delayingAfter(s, all) {
		_, readers := n.readersOf(later.exchange)
		direct = direct.except(readers)
		if s.isInOrder && len(later.waits) > 0 {
			unanswered = unanswered.except(readers)
		}
	}
	add := func(w Wait, to names) {
		if !to.isEmpty() {
			w.Step = role
			w.Views = to.views
			w.Sinks = to.sinks
			addressed = append(addressed, w)
		}
	}
	for _, w := range s.waits {
		if !w.Exact {
			add(w, unanswered)
			continue
		}
		add(w, direct)
		w.Exact = false
		add(w, unanswered.except(direct))
	}
	return addressed
}

// delayingAfter returns the steps that can delay the results of s.
func (n *namer) delayingAfter(s step, all []step) []step {
	others := without(all, func(other step) bool { return !other.delays || other.exchange == s.exchange })
	if len(others) == 0 { // spares the definition
		return nil
	}
	owner := n.ownerOf(s.exchange)
	dependents := n.dependents()(owner)
	return without(others, func(other step) bool {
		later := n.ownerOf(other.exchange)
		return later == owner || !dependents[later]
	})
}

func (n *namer) ownerOf(e *plan.Exchange) string {
	return n.definition().Roles.Owner(e.OwnState().Schema.Name)
}

// readersOf returns Wait.Step for an exchange, and all that depend on it.
func (n *namer) readersOf(e *plan.Exchange) (role string, readers names) {
	if !n.plan.InSQL {
		owner := n.ownerOf(e)
		readers.views, readers.sinks = n.downstream()(owner)
		if n.definition().Roles.Is(owner, plan.RoleNamed) {
			readers.views = slices.Insert(readers.views, 0, owner)
		}
		return "", readers
	}
	outline := n.plan.Outline
	x := outline.InternalOf(e.Name)
	if x == nil {
		return "", readers
	}
	for _, name := range x.Serves {
		switch r := outline.Relation(name); {
		case r.Hidden:
		case r.Kind == plan.KindSink:
			readers.sinks = append(readers.sinks, name)
		default:
			readers.views = append(readers.views, name)
		}
	}
	return x.Role, readers
}
