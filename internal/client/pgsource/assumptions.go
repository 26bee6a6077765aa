package pgsource

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

// A query can depend on what a table does not have: further columns or another order of them if it reads whole rows,
// inheritance children if it does not say ONLY, and other names or types for the fields of a composite type. A false
// assumption is a fault. A file that differs from its database on purpose says that it is not complete, and then gets only
// a warning for an assumption that has never been true.

// The names of the assumptions in state.Assumed.
const (
	allColumns = "all_columns"
	noChildren = "no_children"
	sameFields = "same_fields"
	sameOrder  = "same_order"
)

// assumption is one that queries can make of a table.
type assumption struct {
	name   string
	made   bool
	broken *warning // nil if it is true, or is not made
}

func assumptionsOf(t receiver.Table, r *relation) []assumption {
	return []assumption{
		{name: allColumns, made: t.ReadWhole != nil, broken: undeclaredColumns(t, r)},
		{name: noChildren, made: t.ReadWithChildren != nil, broken: unreadChildren(t, r)},
		{name: sameFields, made: readsFields(t), broken: otherFields(t, r)},
		{name: sameOrder, made: t.ReadInOrder != nil, broken: otherOrder(t, r)},
	}
}

func undeclaredColumns(t receiver.Table, r *relation) *warning {
	if t.ReadWhole == nil {
		return nil
	}
	missing := slices.DeleteFunc(slices.Clone(r.AllColumns), func(name string) bool {
		isGenerated := slices.ContainsFunc(t.Generated, func(g receiver.Generated) bool { return g.Name == name })
		return isGenerated || slices.Contains(t.Columns, name)
	})
	if len(missing) == 0 {
		return nil
	}
	return &warning{
		text: fmt.Sprintf("%s has columns that are not declared (%s), so its whole rows lack them in %s",
			t.Name, strings.Join(missing, ", "), strings.Join(t.ReadWhole, ", ")),
		remedy: phrase.Plain("declare these columns, or take the row from a subquery that selects the wanted ones"),
	}
}

// reordered returns the declared columns in the database's order, or nil if that is the declared order.
func reordered(t receiver.Table, r *relation) []string {
	among := func(names, others []string) []string {
		return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !slices.Contains(others, name) })
	}
	order := among(r.AllColumns, t.Order)
	if slices.Equal(order, among(t.Order, r.AllColumns)) {
		return nil
	}
	return order
}

// otherPositions is never a fault, because a view of PostgreSQL also keeps the columns that it had when it was created.
func otherPositions(t receiver.Table, r *relation) *warning {
	if t.ReadByPosition == nil {
		return nil
	}
	order := reordered(t, r)
	if order == nil {
		return nil
	}
	return &warning{
		text: fmt.Sprintf("%s has its columns in the order (%s), but they are taken by their declared positions in %s",
			t.Name, strings.Join(order, ", "), strings.Join(t.ReadByPosition, ", ")),
		remedy: phrase.Plain("select the columns by their names"),
	}
}

func otherOrder(t receiver.Table, r *relation) *warning {
	if t.ReadInOrder == nil {
		return nil
	}
	order := reordered(t, r)
	if order == nil {
		return nil
	}
	return &warning{
		text: fmt.Sprintf("%s has its columns in the order (%s), and its whole rows have another in %s",
			t.Name, strings.Join(order, ", "), strings.Join(t.ReadInOrder, ", ")),
		remedy: phrase.Plain("declare the columns in that order, or take the row from a subquery that lists them"),
	}
}

func unreadChildren(t receiver.Table, r *relation) *warning {
	if !r.Inherited || t.ReadWithChildren == nil {
		return nil
	}
	return &warning{
		text: fmt.Sprintf("%s has inheritance children, whose rows are missing from %s",
			t.Name, strings.Join(t.ReadWithChildren, ", ")),
		remedy: phrase.Plain("write ONLY before the table's name; to include the children, declare them and use UNION ALL"),
	}
}

// noteAssumptions updates Assumed for a table, and reports whether that has changed. r may be nil.
func (s *state) noteAssumptions(t receiver.Table, r *relation) (changed bool) {
	if r == nil {
		return false
	}
	var names []string
	for _, a := range assumptionsOf(t, r) {
		if a.made && (a.broken == nil || s.hasHeld(t, a)) {
			names = append(names, a.name)
		}
	}
	if slices.Equal(names, s.Assumed[t.Source]) {
		return false
	}
	s.setAssumed(t.Source, names)
	return true
}

func (s *state) setAssumed(source string, names []string) {
	if s.Assumed == nil {
		s.Assumed = map[string][]string{}
	}
	s.Assumed[source] = names
}

func (s *state) hasHeld(t receiver.Table, a assumption) bool {
	return slices.Contains(s.Assumed[t.Source], a.name)
}

// enforces reports whether it is a fault if an assumption is false.
func (s *state) enforces(t receiver.Table, a assumption) bool { return t.Complete || s.hasHeld(t, a) }

// brokenAssumptions describes the assumptions that are false and enforced.
func (s *state) brokenAssumptions(t receiver.Table, r *relation) (all []warning) {
	for _, a := range assumptionsOf(t, r) {
		if a.broken == nil || !s.enforces(t, a) {
			continue
		}
		w := *a.broken
		if !s.hasHeld(t, a) {
			w.remedy = phrase.Of("%s; to keep these rows, set complete to false for the table", w.remedy)
		}
		all = append(all, w)
	}
	return all
}

// assumptionWarnings describes the other assumptions that are false.
func (s *state) assumptionWarnings(t receiver.Table, r *relation) (all []warning) {
	for _, a := range assumptionsOf(t, r) {
		if a.broken != nil && !s.enforces(t, a) {
			all = append(all, *a.broken)
		}
	}
	if w := otherPositions(t, r); w != nil {
		all = append(all, *w)
	}
	return all
}
