package plandiff

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// This file says which layouts package change/relayout can convert.

// changesNothing reports whether the stored bytes are already those of the new layout.
func (w *Rewrite) changesNothing() bool {
	sameBytes := func(a, b *state.Schema) bool { return formOf(a) == formOf(b) }
	needed := maps.Clone(w.Is.Companions)
	if !w.Was.Has(plan.RoleSlides) { // it can begin empty, because its results are added to the stored rows
		delete(needed, plan.RoleSlides)
	}
	return w.KeepsBytes || w.KeepsPositions() && sameBytes(&w.Was.Rows, &w.Is.Rows) &&
		maps.EqualFunc(w.Was.Companions, needed, sameBytes) && !w.Reveals()
}

// DeletesColumns reports whether no new column takes the values of some stored one.
func (w *Rewrite) DeletesColumns() bool {
	kept := map[int]bool{}
	for _, o := range w.Origins {
		kept[o.From] = true
	}
	delete(kept, plan.Added)
	width := func(s *state.Schema) int { return len(s.Key) + len(s.Values) }
	stored := len(w.Origins) + width(&w.Was.Rows) - width(&w.Is.Rows)
	return len(kept) < stored
}

// ReplacesColumns reports whether a column of an aggregate in YAML or Go keeps its name, but not its values.
func (r *Resolution) ReplacesColumns(name string) bool {
	at := slices.IndexFunc(r.Rewrites, func(w Rewrite) bool { return w.Is.Rows.Name == name })
	if at < 0 || r.Roles.IsOperator(name) || r.Rewrites[at].Is.Rows.Kind != "aggregate" {
		return false
	}
	w := &r.Rewrites[at]
	for i, o := range w.Origins {
		if namesake := ColumnIndex(w.Was.Rows.Values, w.Is.Rows.Values[i].Name); namesake >= 0 && namesake != o.From {
			return true
		}
	}
	return false
}

func (w *Rewrite) isPossible() bool {
	switch {
	case w.changesNothing():
		return true
	case w.Reveals() && !w.Was.Has(plan.RoleSlides): // nothing can be filled from the rows of sessions anyway
		return false
	case w.KeepsColumns():
		return slices.Equal(w.Was.Rows.Key, w.Is.Rows.Key) && len(w.Was.Companions) == len(w.Is.Companions)
	case w.Origins == nil || w.Was.Has(plan.RoleInputs) != w.Is.Has(plan.RoleInputs):
		return false
	case w.Is.Rows.Kind != "aggregate":
		return !w.Is.Has(plan.RoleInputs)
	}
	return w.keepsKeys() && w.keepsCompanions() && w.keepsAccumulators()
}

// keepsKeys reports whether an aggregate has the same windows and keys. An integer may become a decimal and the
// windows may move, unless a companion has timers or further rows under the key.
func (w *Rewrite) keepsKeys() bool {
	mayWiden := len(w.Was.Companions)+len(w.Is.Companions) == 0
	fits := func(was, is state.Column) bool { return was.Type == is.Type || mayWiden && becomesDecimal(was, is) }
	was, is := &w.Was.Rows, &w.Is.Rows
	return (mayWiden || w.Delay == 0) && windowText(was.Window) == windowText(is.Window) && slices.EqualFunc(was.Key, is.Key, fits)
}

func becomesDecimal(was, is state.Column) bool { return was.Type == "int" && is.Type == "decimal" }

// keepsCompanions reports whether each companion that the aggregate needs can be made from the stored ones.
func (w *Rewrite) keepsCompanions() bool {
	for _, role := range []plan.Role{plan.RoleOpen, plan.RoleTTL} {
		if w.Was.Has(role) != w.Is.Has(role) {
			return false
		}
	}
	switch was, is := w.Was.Has(plan.RoleGroups), w.Is.Has(plan.RoleGroups); {
	case was && w.Was.groupsHoldRows(), is && w.Is.groupsHoldRows(), w.Was.groupsExpire() != w.Is.groupsExpire():
		return false
	case w.Is.Has(plan.RoleInputs):
		return slices.Equal(w.Was.inputIdentity(), w.Is.inputIdentity())
	case is && !was: // the groups of windows would need timers
		return w.Is.Rows.Window == nil
	}
	return true
}

// inputIdentity returns the columns of the copy of an aggregate's input that do not describe its arguments.
func (s *StateSchemas) inputIdentity() []state.Column {
	isArgument := func(c state.Column) bool { return slices.Contains(s.Accumulators(), c) }
	return slices.DeleteFunc(slices.Clone(s.Companions[plan.RoleInputs].Values), isArgument)
}

// groupsExpire reports whether an aggregate has groups with a TTL. Their expiry precedes the accumulators.
func (s *StateSchemas) groupsExpire() bool {
	return s.Has(plan.RoleGroups) && len(s.Companions[plan.RoleGroups].Values) > len(s.Rows.Values)
}

// groupsHoldRows reports whether the groups may keep the arguments of each row, as those of sessions, of count windows
// and of append-only rows with a TTL do.
func (s *StateSchemas) groupsHoldRows() bool {
	return len(s.Companions[plan.RoleGroups].Key) != len(s.Rows.Key) || s.groupsExpire() && !s.Has(plan.RoleInputs)
}

// Accumulators returns the columns that describe the accumulators of the groups, or nil if there are no groups.
func (s *StateSchemas) Accumulators() []state.Column {
	if !s.Has(plan.RoleGroups) {
		return nil
	}
	all := s.Companions[plan.RoleGroups].Values
	return all[len(all)-len(s.Rows.Values):]
}

// distinctType returns the type of the values that the count_distinct at a position has seen.
func (s *StateSchemas) distinctType(position int) string {
	isOther := func(c state.Column) bool { return c.Agg != aggfunc.CountDistinct.Name }
	earlier := slices.DeleteFunc(slices.Clone(s.Rows.Values[:position]), isOther)
	return s.DistinctValues().Values[len(earlier)].Type
}

func (w *Rewrite) keepsAccumulators() bool {
	for i := range w.Origins {
		if !w.keepsAccumulator(i) {
			return false
		}
	}
	return true
}

// keepsAccumulator reports whether the companions have all that the cell at a position needs to continue.
func (w *Rewrite) keepsAccumulator(i int) bool {
	o := w.Origins[i]
	fn := aggfunc.Named(w.Is.Rows.Values[i].Agg)
	was, is := w.Was.Accumulators(), w.Is.Accumulators()
	isTotal := fn == aggfunc.Count || fn == aggfunc.CountIf || fn == aggfunc.Sum || fn == aggfunc.Avg
	isRepeated := slices.ContainsFunc(w.Origins[:i], func(other plan.ColumnOrigin) bool { return other.From == o.From })
	switch isRetracted := w.Is.Has(plan.RoleInputs); {
	case o.From == plan.Added: // it must not get the retraction of an earlier row
		return !isRetracted
	case was != nil && is != nil && isTotal:
		return was[o.From] == is[i] || !isRetracted
	case was != nil && is != nil: // it has rows in the index
		return was[o.From] == is[i] && o.Convert == nil && !isRepeated
	case is != nil:
		return isTotal || fn == aggfunc.Min || fn == aggfunc.Max
	case fn == aggfunc.CountDistinct:
		hasValues := w.Was.DistinctValues() != nil && w.Is.DistinctValues() != nil
		return hasValues && w.Was.distinctType(o.From) == w.Is.distinctType(i)
	}
	return true
}
