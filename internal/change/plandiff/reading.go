package plandiff

import (
	"github.com/tridentd/tridentd/internal/plan"
)

// Mismatch says what a difference between two definitions means to a reader who has the new one, while the store still
// has the rows of the old one. A greater value allows less.
type Mismatch uint8

// The kinds of Mismatch.
const (
	// Matches means that the stored rows are those of the reader's definition.
	Matches Mismatch = iota
	// OneSided means that only one definition has the state, which does not affect its rows. It has been removed, or
	// has been added and begins empty.
	OneSided
	// AsStored means that the rows can be listed, because they describe themselves. The reader's streams, queries and
	// plain views must not compute from them: the result would belong to neither version.
	AsStored
	// NotComputed means that the store has no rows that the reader could use.
	NotComputed
)

// Mismatches returns the states whose definitions differ in a way that concerns readers. migrates says that a declared
// migration is pending, which may fill a state that would otherwise begin empty.
func Mismatches(was, is plan.Definition, migrates bool) map[string]Mismatch {
	roles := was.Roles.With(is.Roles)
	all := map[string]Mismatch{}
	for _, d := range Compare(was, is) {
		for _, name := range d.States {
			owner := roles.Owner(name)
			isPrivate := roles.Is(owner, plan.RoleOperator) || roles.Is(owner, plan.RoleSink)
			if isPrivate || name != owner && d.Need == Nothing {
				continue
			}
			if m := mismatchOf(&d, was.State(name), is.State(name), migrates); m > all[owner] {
				all[owner] = m
			}
		}
	}
	return all
}

// mismatchOf returns the effect of a difference on one state. Either of its definitions may be nil.
func mismatchOf(d *Difference, was, is *plan.StateDefinition, migrates bool) Mismatch {
	switch {
	case is == nil:
		return OneSided
	case was == nil && (is.NeedsAllInput || migrates || d.Need != Nothing):
		return NotComputed
	case was == nil:
		return OneSided
	case d.Need == Nothing && (d.Type == nil || !d.Type.isUnreadable()):
		return Matches
	case is.NeedsAllInput && (d.Kind == State || d.Retypes):
		return NotComputed // the types of SQL come from the reader's file
	}
	return AsStored
}
