package plandiff

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// In YAML and Go, each aggregate of a state has a name and one cell. This file matches them by their names.

// editAggregates keeps the rows of the states whose aggregates have been added, removed, replaced, widened or reordered.
// It returns a difference for each.
func (r *resolver) editAggregates() (all []Difference) {
	for i := range r.is.States {
		is := &r.is.States[i]
		name := is.Schema.Name
		was := r.was.State(name)
		if was == nil || !hasOtherAggregates(was, is) || r.remade(name) || r.editsGoValues(name) {
			continue
		}
		e := aggregatesEdit{was: *was, is: *is, before: aggregateStep(was), after: aggregateStep(is)}
		k := &Continuation{rewrite: Rewrite{Was: schemasOf(&r.was, name), Is: schemasOf(&r.is, name)}}
		k.rewrite.Origins = e.origins()
		if k.rewrite.Origins == nil || !k.rewrite.isPossible() {
			continue
		}
		all = append(all, e.difference(k.rewrite.Origins))
		r.keep(k)
		r.adoptAggregateTypes(name)
		r.editSinksOf(&e)
		if e.keepsArguments(k.rewrite.Origins) {
			r.replaceStep(e.was.Paths, LastStep(is))
		}
	}
	return all
}

// hasOtherAggregates reports whether two versions of a state have built-in aggregates by the same key, but other cells.
func hasOtherAggregates(was, is *plan.StateDefinition) bool {
	a, b := &was.Schema, &is.Schema
	if was.HidesOpen != is.HidesOpen {
		return false
	}
	if is.NeedsAllInput || a.Kind != "aggregate" || b.Kind != "aggregate" || isIdentical(a, b) {
		return false
	}
	hasCustom := slices.ContainsFunc(a.Values, isCustom) || slices.ContainsFunc(b.Values, isCustom)
	return !hasCustom && slices.Equal(columnNames(a.Key), columnNames(b.Key)) && !sameForm(a, b)
}

// editsGoValues reports whether the edit of a state is one of its Go types, which reshape handles.
func (r *resolver) editsGoValues(name string) bool {
	return slices.ContainsFunc(typeEdits(&r.was, &r.is, name), func(e *TypeEdit) bool {
		return len(e.Changes) > 0 && !e.replacesAggregates() && e.Was.Name == e.Is.Name
	})
}

// replacesAggregates reports whether the type is a list of aggregates, of which some are gone or have other functions.
func (e *TypeEdit) replacesAggregates() bool {
	return e.Is.GoName == "" && e.Is.Fixed == "" && e.Has(shape.NeedsFunction)
}

// adoptAggregateTypes gives the previous definition the Go types of a state's new aggregates.
func (r *resolver) adoptAggregateTypes(name string) {
	if r.was.Types.States[name] == nil {
		return
	}
	types := slices.Clone(r.is.Types.States[name])
	for _, e := range typeEdits(&r.was, &r.is, name) {
		if len(e.Changes) == 0 { // the stored shape also remembers the fields that were removed
			types.Named(e.Is.Name).Shape = e.Was.Shape
		}
	}
	r.was.Types.States[name] = types
}

// editSinksOf rewrites the stored rows of the sinks in YAML that take the changes of an edited state directly. A new column
// is null in them, because the sink has not received it.
func (r *resolver) editSinksOf(e *aggregatesEdit) {
	for _, is := range r.is.States {
		name := is.Schema.Name
		was := r.was.State(name)
		if was == nil || !r.roles.Is(name, plan.RoleSink) || r.is.Types.States[name] != nil || r.remade(name) {
			continue
		}
		steps := stepsAfter(&e.is, &is)
		isDirect := len(steps) == 1 || len(steps) == 2 && hasComputedKey(&is, &e.is) && !r.isStateful(steps[0])
		sameKeys := slices.Equal(was.Schema.Key, is.Schema.Key) && slices.Equal(e.was.Schema.Key, e.is.Schema.Key)
		if isDirect && sameKeys && slices.Equal(stepsAfter(&e.was, was), steps) && !isIdentical(&was.Schema, &is.Schema) {
			w := Rewrite{Was: schemasOf(&r.was, name), Is: schemasOf(&r.is, name)}
			w.Origins = leadingOrigins(was.Schema.Values, is.Schema.Values)
			r.keep(&Continuation{rewrite: w})
		}
	}
}

// stepsAfter returns the steps from a state to one that reads nothing else. It returns nil for any other state.
func stepsAfter(producer, reader *plan.StateDefinition) []string {
	if len(producer.Paths) == 0 || len(reader.Paths) == 0 {
		return nil
	}
	all := reader.Paths[0].Steps
	steps := all[min(len(all), len(producer.Paths[0].Steps)):]
	follows := func(own, before plan.Path) bool {
		return own.Source == before.Source && slices.Equal(own.Steps, slices.Concat(before.Steps, steps))
	}
	if !slices.EqualFunc(reader.Paths, producer.Paths, follows) {
		return nil
	}
	return steps
}

// hasComputedKey reports whether a sink needs a step to compute its key, as one that upserts into Kafka does.
func hasComputedKey(sink, producer *plan.StateDefinition) bool {
	hasKey := len(sink.Schema.Key) > 0 && ColumnIndex(sink.Schema.Values, sink.Schema.Key[0].Name) >= 0
	return hasKey && ColumnIndex(columnsOf(&producer.Schema), sink.Schema.Key[0].Name) < 0
}

// isStateful reports whether a step of the new pipeline has a state.
func (r *resolver) isStateful(step string) bool {
	return slices.ContainsFunc(r.is.States, func(s plan.StateDefinition) bool { return LastStep(&s) == step })
}

// leadingOrigins matches two lists of columns by name, without the columns with which both end.
func leadingOrigins(was, is []state.Column) (all []plan.ColumnOrigin) {
	for len(was) > 0 && len(is) > 0 && was[len(was)-1] == is[len(is)-1] {
		was = was[:len(was)-1]
		is = is[:len(is)-1]
	}
	for _, c := range is {
		all = append(all, plan.ColumnOrigin{From: slices.IndexFunc(was, func(old state.Column) bool {
			return old == c || old.Name == c.Name && becomesDecimal(old, c)
		})})
	}
	return all
}

// replaceStep replaces the last step of some paths, wherever the previous definition has or continues them.
func (r *resolver) replaceStep(edited []plan.Path, step string) {
	for i := range r.was.States {
		paths := slices.Clone(r.was.States[i].Paths)
		for j, p := range paths {
			for _, start := range edited {
				n := len(start.Steps)
				if p.Source == start.Source && n <= len(p.Steps) && slices.Equal(p.Steps[:n], start.Steps) &&
					r.hasStep(r.was.States[i].Schema.Name, step) {
					paths[j].Steps = slices.Concat(p.Steps[:n-1], []string{step}, p.Steps[n:])
				}
			}
		}
		r.was.States[i].Paths = paths
	}
}

// hasStep reports whether a step leads to a state of the new pipeline.
func (r *resolver) hasStep(name, step string) bool {
	s := r.is.State(name)
	return s != nil && slices.ContainsFunc(s.Paths, func(p plan.Path) bool { return slices.Contains(p.Steps, step) })
}

// aggregatesEdit has two versions of a state, and the steps that declare their aggregates.
type aggregatesEdit struct {
	was, is       plan.StateDefinition
	before, after plantext.Aggregate
}

// LastStep returns the step that writes a state, or "" if its definition has none.
func LastStep(s *plan.StateDefinition) string {
	if len(s.Paths) == 0 || len(s.Paths[0].Steps) == 0 {
		return ""
	}
	steps := s.Paths[0].Steps
	return steps[len(steps)-1]
}

func aggregateStep(s *plan.StateDefinition) plantext.Aggregate {
	return plantext.ParseAggregate(LastStep(s), s.Schema.Values)
}

// origins matches the aggregates. It returns nil if one keeps its function, but cannot keep its values, or if none stays.
func (e *aggregatesEdit) origins() (all []plan.ColumnOrigin) {
	for i := range e.is.Schema.Values {
		from := e.predecessor(i)
		if from != plan.Added && !e.holdsValues(from, i) {
			return nil
		}
		all = append(all, plan.ColumnOrigin{From: from})
	}
	if !slices.ContainsFunc(all, func(o plan.ColumnOrigin) bool { return o.From != plan.Added }) {
		return nil
	}
	return all
}

// predecessor returns the position of the aggregate with the same name and function as the one at position i, or else
// that of a removed one with the same call.
func (e *aggregatesEdit) predecessor(i int) int {
	c := e.is.Schema.Values[i]
	isCount := func(c state.Column) bool { return c.Agg == aggfunc.Count.Name || c.Agg == aggfunc.CountIf.Name }
	for at, old := range e.was.Schema.Values {
		if old.Name == c.Name && (old.Agg == c.Agg || isCount(old) && isCount(c)) {
			return at
		}
	}
	for at, old := range e.was.Schema.Values {
		if call := e.before.Calls[at]; call != "" && call == e.after.Calls[i] && ColumnIndex(e.is.Schema.Values, old.Name) < 0 {
			return at
		}
	}
	return plan.Added
}

// holdsValues reports whether the cell at position to can hold the values of the stored one at position from.
func (e *aggregatesEdit) holdsValues(from, to int) bool {
	was, is := e.was.Schema.Values[from], e.is.Schema.Values[to]
	if becomesDecimal(was, is) {
		widened := []*aggfunc.Func{aggfunc.Sum, aggfunc.Min, aggfunc.Max, aggfunc.First, aggfunc.Last}
		return slices.Contains(widened, aggfunc.Named(is.Agg))
	}
	knowsKinds := len(e.was.Cells) > from && len(e.is.Cells) > to
	return was.Type == is.Type && (!knowsKinds || e.was.Cells[from] == e.is.Cells[to])
}

// keepsArguments reports whether the two steps differ only in which aggregates they have.
func (e *aggregatesEdit) keepsArguments(origins []plan.ColumnOrigin) bool {
	for i, o := range origins {
		if o.From != plan.Added && e.before.Calls[o.From] != e.after.Calls[i] {
			return false
		}
	}
	return LastStep(&e.was) != "" && e.before.Options == e.after.Options
}

func (e *aggregatesEdit) difference(origins []plan.ColumnOrigin) Difference {
	was, is := &e.was.Schema, &e.is.Schema
	d := Difference{
		Kind: State, Name: is.Name, States: []string{is.Name}, Aspect: "its aggregates",
		Was: schemaText(was), Is: schemaText(is), KeepsRetractions: true,
	}
	var kept []int
	var effects []string
	for i, o := range origins {
		if o.From == plan.Added {
			effects = append(effects, is.Values[i].Name+" counts from now on")
			continue
		}
		kept = append(kept, o.From)
		if old := was.Values[o.From].Name; old != is.Values[i].Name {
			effects = append(effects, is.Values[i].Name+" gets the values of "+old)
		}
	}
	if len(kept) == len(origins) {
		d.Order = kept
	}
	if len(effects) > 0 || !slices.IsSorted(kept) {
		d.Need = Accept
		d.Means = "accepted, "
	}
	for at, c := range was.Values {
		if !slices.Contains(kept, at) {
			effects = append(effects, "the stored values of "+c.Name+" are deleted")
		}
	}
	if len(effects) > 0 {
		d.Means += strings.Join(effects, ", ") + ", and the other columns keep their values"
		return d
	}
	if d.Need == Accept {
		d.Aspect = "order of columns"
	}
	d.Means += "each column keeps its values"
	return d
}
