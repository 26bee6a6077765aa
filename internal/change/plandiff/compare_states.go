package plandiff

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

func (c *comparison) states() {
	for _, name := range namesOf(c.was.States, c.is.States, func(s plan.StateDefinition) string { return s.Schema.Name }) {
		w, i := c.was.State(name), c.is.State(name)
		c.types(name)
		c.maps(name)
		switch {
		case c.was.Roles.Is(name, plan.RoleFailures), c.is.Roles.Is(name, plan.RoleFailures):
			// A failure state is added and removed with the setting on_bad_record, and otherwise follows its owner.
		case w == nil && c.is.Roles.Is(name, plan.RoleSlides) && c.was.State(c.is.Roles.Owner(name)) != nil:
			// It can begin empty, because its results are added to the rows of its owner.
		case w == nil:
			d := Difference{Kind: State, Name: name, Aspect: "added", Is: schemaText(&i.Schema), States: []string{name}, Means: "it begins empty, with what comes from now on"}
			if wouldMiss(&c.was, &c.is, i) {
				d.Need, d.Means = Rebuild, "it must cover the input that has been read so far"
			}
			if i.IndexOf != "" {
				d.Is = "an index of view " + i.IndexOf
			}
			if like := c.removedLike(i); like != "" && sinkWith(&c.is, c.is.Roles.Owner(name)) == nil { // the destination may be another one
				d.Need, d.Like = Rename, like
				d.Means = fmt.Sprintf("it looks like %s, which is gone", like)
			}
			c.add(d)
		case i == nil:
			c.add(Difference{Kind: State, Name: name, Aspect: "removed", Was: schemaText(&w.Schema), States: []string{name}, Means: "its rows are kept, and nothing changes them any more"})
		default:
			c.schema(c.withoutEditedColumns(w, i))
			c.keyedRetention(w, i)
			c.openWindows(w, i)
			c.operator(w, i)
			c.retraction(name)
			c.history(name)
			c.paths(w, i)
			c.versions(w, i)
		}
	}
}

// wouldMiss reports whether a new state must be filled, because it needs all input and some has been read.
func wouldMiss(was, is *plan.Definition, s *plan.StateDefinition) bool {
	if !s.NeedsAllInput && !mustBeginComplete(was, is, s.Schema.Name) {
		return false
	}
	isStored := func(name string) bool { return was.State(name) != nil }
	return slices.ContainsFunc(s.Paths, underWayIn(was, is)) || slices.ContainsFunc(s.Joins, isStored)
}

// underWayIn returns a function that reports whether the old pipeline has had the input of a path of the new one.
func underWayIn(was, is *plan.Definition) func(plan.Path) bool {
	return func(w plan.Path) bool {
		isConstant := w.Source == plan.ConstantRows && part(is.Sources, w.Source) == nil
		return isConstant || part(was.Sources, w.Source) != nil
	}
}

// openWindows reports a state that begins or ceases to hide its open windows. An operator in SQL may begin to, because
// nobody reads the rows that it has of them.
func (c *comparison) openWindows(was, is *plan.StateDefinition) {
	name := is.Schema.Name
	if was.HidesOpen == is.HidesOpen || is.HidesOpen && c.is.Roles.IsOperator(name) {
		return
	}
	text := map[bool]string{false: "shown", true: "hidden"}
	c.add(Difference{
		Kind: State, Name: name, Aspect: "open windows", Was: text[was.HidesOpen], Is: text[is.HidesOpen], States: []string{name},
		Need: Rebuild, Means: "they are stored in another way",
	})
}

// retraction reports an aggregate that starts or stops taking retractions. Its results alone cannot be continued.
func (c *comparison) retraction(name string) {
	text := func(d *plan.Definition) string {
		if d.Companion(name, plan.RoleGroups) != nil {
			return "the current rows"
		}
		return "all rows and updates"
	}
	if was, is := text(&c.was), text(&c.is); was != is {
		c.add(Difference{
			Kind: State, Name: name, Aspect: "what it aggregates", Was: was, Is: is, States: []string{name}, Need: Rebuild,
			Means: "its results cannot be continued",
		})
	}
}

// history reports a table in YAML or Go that gains a history. Its stored rows have no times, so they cannot become versions.
func (c *comparison) history(table string) {
	history := c.is.Companion(table, plan.RoleHistory)
	if history == nil || history.NeedsAllInput || c.was.Companion(table, plan.RoleHistory) != nil {
		return
	}
	c.add(Difference{
		Kind: State, Name: table, Aspect: "it now has a history", States: []string{table}, Need: Rebuild,
		Means: "as-of lookups would not find its stored rows",
	})
}

// removedLike returns the name of a removed state that has the same steps and stored form as s, or "".
func (c *comparison) removedLike(s *plan.StateDefinition) string {
	for i := range c.was.States {
		w := &c.was.States[i]
		isAlike := len(s.Paths) > 0 && slices.EqualFunc(w.Paths, s.Paths, c.looksAlike) // far cheaper than the rest
		if isAlike && c.is.State(w.Schema.Name) == nil && sameForm(&w.Schema, &s.Schema) {
			return w.Schema.Name
		}
	}
	return ""
}

// looksAlike is samePath, but also takes a new source for the removed one that it looks like.
func (c *comparison) looksAlike(was, is plan.Path) bool {
	return (was.Source == is.Source || was.Source == c.like[is.Source]) && slices.Equal(was.Steps, is.Steps)
}
