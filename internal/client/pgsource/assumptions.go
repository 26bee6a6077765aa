package pgsource

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

// A query can depend on what a table does not have: further columns if it reads whole rows, and inheritance children if
// it does not say ONLY. A file may leave those out on purpose, so an assumption that has never been true gets only a
// warning. Under follow_schema, one that ceases to be true suspends the table.

// The names of the assumptions in state.Assumed.
const (
	allColumns = "all_columns"
	noChildren = "no_children"
)

// assumption is one that some queries make of a table.
type assumption struct {
	name    string
	readers receiver.Readers
	broken  *warning // nil if it is true
}

func assumptionsOf(t receiver.Table, r *relation) []assumption {
	return []assumption{
		{name: allColumns, readers: t.ReadWhole, broken: undeclaredColumns(t, r)},
		{name: noChildren, readers: t.ReadWithChildren, broken: unreadChildren(t, r)},
	}
}

func undeclaredColumns(t receiver.Table, r *relation) *warning {
	if t.ReadWhole.Queries == nil {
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
			t.Name, strings.Join(missing, ", "), strings.Join(t.ReadWhole.Queries, ", ")),
		remedy: phrase.Plain("declare these columns, or take the row from a subquery that selects the wanted ones"),
	}
}

func unreadChildren(t receiver.Table, r *relation) *warning {
	if !r.Inherited || t.ReadWithChildren.Queries == nil {
		return nil
	}
	return &warning{
		text: fmt.Sprintf("%s has inheritance children, whose rows are missing from %s",
			t.Name, strings.Join(t.ReadWithChildren.Queries, ", ")),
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
		if t.Follows && a.readers.Maintained && (a.broken == nil || s.enforces(t, a)) {
			names = append(names, a.name)
		}
	}
	if slices.Equal(names, s.Assumed[t.Source]) {
		return false
	}
	if s.Assumed == nil {
		s.Assumed = map[string][]string{}
	}
	s.Assumed[t.Source] = names
	return true
}

// enforces reports whether a table is suspended while an assumption is false.
func (s *state) enforces(t receiver.Table, a assumption) bool {
	return t.Follows && a.readers.Maintained && slices.Contains(s.Assumed[t.Source], a.name)
}

// brokenAssumption returns the fault for an assumption that has ceased to be true, or nil.
func (s *state) brokenAssumption(t receiver.Table, r *relation) *receiver.Fault {
	for _, a := range assumptionsOf(t, r) {
		if a.broken != nil && s.enforces(t, a) {
			return &receiver.Fault{Cause: a.broken.text, Remedy: a.broken.remedy.String()}
		}
	}
	return nil
}

// assumptionWarnings describes the other assumptions that are false.
func (s *state) assumptionWarnings(t receiver.Table, r *relation) (all []warning) {
	for _, a := range assumptionsOf(t, r) {
		if a.broken != nil && !s.enforces(t, a) {
			all = append(all, *a.broken)
		}
	}
	return all
}
