package definition

import (
	"slices"

	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file prepares the edited queries over streams to keep their rows: see plan.Succession.

// inheriting returns a plan whose queries over streams fit the stored rows. p has been compiled with the given choices.
func (c *Change) inheriting(p *plan.Plan, choices plan.Choices, rebuilt []string) (*plan.Plan, error) {
	if !p.InSQL || !c.HasCommitted {
		return p, nil
	}
	is := p.Definition
	changed, err := is.Succession.Inherit(&c.Was, is, rebuilt)
	if err != nil || len(changed) == 0 {
		return p, err
	}
	isChanged := func(q plan.QueryPlan) bool {
		return slices.ContainsFunc(changed, func(o plan.QueryPlan) bool { return o.Name == q.Name })
	}
	choices.QueryPlans = slices.Concat(slices.DeleteFunc(slices.Clone(is.Queries), isChanged), changed, is.Layers)
	return p.Compile(choices)
}

// strandedReaders names the queries whose stored plans in p would go on with the old operators of an edited view over
// a stream. They would no longer read that view's rows, so they need new plans.
func (c *Change) strandedReaders(p *plan.Plan, rebuilt []string) (readers []string) {
	ofStreams := c.Was.StreamQueries()
	for _, h := range p.QueryHistory {
		if !ofStreams[h.Name] || !slices.ContainsFunc(p.Definition.Queries, c.Was.Query(h.Name).Equal) {
			continue
		}
		own := operatorsOf(p.Definition, h.Name)
		isLeftBehind := func(view string) bool {
			was, is := c.Was.Query(view), p.Definition.Query(view)
			if !ofStreams[view] || is == nil || p.HasQuery(*was) || slices.Contains(rebuilt, view) {
				return false
			}
			return includes(own, operatorsOf(&c.Was, view)) && !includes(own, operatorsOf(p.Definition, view))
		}
		if slices.ContainsFunc(h.Views, isLeftBehind) {
			readers = append(readers, h.Name)
		}
	}
	return readers
}

// operatorsOf names the operators before a view or a sink.
func operatorsOf(d *plan.Definition, query string) []string {
	states := d.SinkOperators[query]
	if view := d.State(query); view != nil {
		states = view.Joins
	}
	return slices.DeleteFunc(slices.Clone(states), d.Roles.IsCompanion)
}

func includes(all, some []string) bool {
	return !slices.ContainsFunc(some, func(name string) bool { return !slices.Contains(all, name) })
}

// withSuccessors returns the definition of c.Plan with its Successors.
func (c *Change) withSuccessors(is plan.Definition) plan.Definition {
	if is.Succession == nil || !c.HasCommitted {
		return is
	}
	is.Successors = is.Succession.Successors(&c.Was, &is)
	if len(is.Successors) > 0 {
		c.noteStoredInput(&is)
	}
	return is
}

// noteStoredInput sets plan.Successor.FollowsFromRows.
func (c *Change) noteStoredInput(is *plan.Definition) {
	operators := map[string]plan.FillOperator{}
	for _, x := range c.Plan.RowFiller.Operators() {
		operators[x.Name] = x
	}
	whole := c.wholeWindows(is, new(plandiff.Resolution))
	for i, s := range is.Successors {
		var x plan.FillOperator
		if s.States != nil {
			x = operators[s.States[0]]
		} else if own := stateOfQuery(is, s.Query); own != nil {
			x = operators[own.Schema.Name]
		}
		isGone := func(producer string) bool {
			results := operators[producer].Results
			isInView := slices.ContainsFunc(x.Views[producer], func(view string) bool { return c.readsWhole(s.Query, view) })
			hasWindows := results == plan.RetainedWindows && (slices.Contains(whole, producer) || c.needsOnlyRetained(is, x, whole))
			return !isInView && results != plan.AllResults && !hasWindows
		}
		needsPast := x.FromRows == plan.NeverFromRows || len(x.Past)+len(x.Sources) > 0
		is.Successors[i].FollowsFromRows = !needsPast && !slices.ContainsFunc(x.Rows, isGone)
	}
}

// readsWhole reports whether a query reads a stored view that lacks no input. Any other may have less history than the query.
func (c *Change) readsWhole(query, view string) bool {
	return c.Was.State(view) != nil && c.Was.Marks[view].Kind != plan.Partial && slices.ContainsFunc(c.Plan.QueryHistory, func(h plan.QueryHistory) bool {
		return h.Name == query && slices.Contains(h.Views, view)
	})
}

// WithSeparate plans the change again with another plan.Choices.Separate. It returns c.Plan if that has no effect.
func (c *Change) WithSeparate(separate, rebuilt []string) (*plan.Plan, error) {
	other := *c
	other.Was.Separate = separate
	p, err := other.keepingQueries(rebuilt)
	if err != nil || slices.Equal(p.Choices.Separate, c.Plan.Choices.Separate) {
		return c.Plan, err
	}
	return p, nil
}

// restoreLogical compiles the stored statements to get the relational plan that release 8657f48b and earlier ones did
// not always store. If that fails, edited queries cannot keep their rows until the stored version has been started once.
func (c *Change) restoreLogical() {
	ofStreams := c.Was.StreamQueries()
	isRemoved := func(q plan.QueryPlan) bool { return ofStreams[q.Name] && c.Is.Query(q.Name) == nil }
	isNeeded := len(c.Is.Successors) > 0 || slices.ContainsFunc(c.Was.Queries, isRemoved)
	if c.Was.Logical != nil || !isNeeded {
		return
	}
	if stored := c.compileStored(); stored != nil {
		c.Was.Logical = stored.Logical
	}
}

// compileStored compiles the stored statements with their stored plans. It returns nil if that is not possible.
func (c *Change) compileStored() *plan.Plan {
	if c.Was.Script == nil || c.Plan.Versions.Compile == nil {
		return nil
	}
	stored, err := c.Plan.Versions.Compile(c.Was.Script)
	if err == nil {
		stored, err = stored.Compile(plan.Choices{QueryPlans: slices.Concat(c.Was.Queries, c.Was.Layers), Joins: c.joinLayout(nil)})
	}
	if err != nil {
		return nil
	}
	return stored
}
