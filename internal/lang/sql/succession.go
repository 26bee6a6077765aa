package sql

import (
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/change/succession"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/plan"
)

// successions implements plan.Succession for queries that may call some Go functions.
type successions struct{ functions *scalar.Functions }

// Inherit implements plan.Succession.
func (s successions) Inherit(was, is *plan.Definition, rebuilt []string) (changed []plan.QueryPlan, err error) {
	isMarked := func(state string) bool {
		_, marked := was.MarkOf(state)
		return marked
	}
	e := s.editOf(was, is)
	for i, inherited := range succession.Inherit(e, rebuilt, isMarked) {
		q := e.Is[i]
		if reflect.DeepEqual(inherited, q.Root.Inherited) {
			continue
		}
		q.Root.Inherited = inherited
		if q.Plan, err = algebra.Marshal(q.Root); err != nil {
			return nil, err
		}
		changed = append(changed, q.QueryPlan)
	}
	return changed, nil
}

// Successors implements plan.Succession.
func (s successions) Successors(was, is *plan.Definition) []plan.Successor {
	return succession.Successors(s.editOf(was, is))
}

// editOf decodes the queries over streams of two definitions. It leaves them out if none is new or has changed.
func (s successions) editOf(was, is *plan.Definition) succession.Edit {
	before, after := was.StreamQueries(), is.StreamQueries()
	isEdited := func(q plan.QueryPlan) bool { return after[q.Name] && !slices.ContainsFunc(was.Queries, q.Equal) }
	for _, v := range was.Retired {
		before[v.Query.Name] = true
	}
	if len(before) == 0 || !slices.ContainsFunc(is.Queries, isEdited) {
		return succession.Edit{}
	}
	queries, layers := was.QueriesWithReturning()
	e := succession.Edit{Was: s.decodeQueries(queries, layers, before), Is: s.decodeQueries(is.Queries, is.Layers, after)}
	for _, v := range was.Retired {
		e.Retired = append(e.Retired, v.Operators...)
	}
	e.Retired = slices.DeleteFunc(e.Retired, func(name string) bool { return was.State(name) != nil })
	renamed := renamedStreams(was, is)
	for i, q := range e.Was {
		e.Was[i].Streams = renamed
		if v := was.RetiredView(q.Name); v != nil {
			e.Was[i].Streams = v.SourcesAfter(renamed)
		}
	}
	return e
}

// decodeQueries decodes the wanted queries. It leaves out a plan that calls a function which is gone, because
// its rows cannot be continued.
func (s successions) decodeQueries(queries, layers []plan.QueryPlan, wanted map[string]bool) (all []succession.Query) {
	decoder := &script{functions: s.functions, layers: newLayers(layers)}
	for _, q := range queries {
		if !wanted[q.Name] {
			continue
		}
		if root, err := decoder.decodePlan(q.Plan, nil); err == nil {
			all = append(all, succession.Query{QueryPlan: q, Root: root})
		}
	}
	return all
}

// renamedStreams pairs each removed stream with a new one that reads the same input.
func renamedStreams(was, is *plan.Definition) map[string]string {
	onlyIn := func(a, b *plan.Definition) []plan.Part {
		return slices.DeleteFunc(slices.Clone(a.Sources), func(p plan.Part) bool {
			return a.State(p.Name) != nil || slices.ContainsFunc(b.Sources, func(o plan.Part) bool { return o.Name == p.Name })
		})
	}
	renamed := map[string]string{}
	for _, old := range onlyIn(was, is) {
		for _, p := range onlyIn(is, was) {
			if p.Setting("input") == old.Setting("input") {
				renamed[old.Name] = p.Name
			}
		}
	}
	return renamed
}
