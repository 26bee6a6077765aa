package plan

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/state"
)

// A front end declares the roles of its states, and the store records them. This file infers them where a released format
// has no place for them: in the stores of d8447103 and earlier, in ledger entries, and in a state.Schema alone.
//
// The schema makes that unambiguous. Only a table or a view in SQL can have a dot in a name that the user chose. Its
// state is of the kind "rows", which a companion never is.

var (
	// operatorName matches what package lower calls an operator: its kind, and a digest of what it computes.
	operatorName  = regexp.MustCompile(`^(?:dedup|distinct|groups|join|lookup|over|shared|top|track|versions)\.[0-9a-f]{16}$`)
	viewIndexName = regexp.MustCompile(`^index\.[0-9a-f]{16}$`)
	sinkName      = regexp.MustCompile(`(?s)^(.+)\.(?:changes\.events|sink)$`)
	joinName      = regexp.MustCompile(`^(.+)\.join(?:\.\d+)?$`)
)

// IsEngineState reports whether a state has RoleEngine. No front end lets another name begin with an underscore.
func IsEngineState(name string) bool { return strings.HasPrefix(name, "_") }

// StoredIdentity returns the identity of one stored state. It takes the versions of a lookup by time for a table; only
// Roles.Covering can distinguish those.
func StoredIdentity(s state.Schema) Identity {
	switch {
	case IsEngineState(s.Name):
		return Identity{Role: RoleEngine}
	case s.Kind == "rows" || !strings.Contains(s.Name, "."):
		return Identity{Role: RoleNamed}
	}
	return generatedIdentity(s.Name)
}

// generatedIdentity returns the identity of a state whose name a front end has generated.
func generatedIdentity(name string) Identity {
	for _, role := range CompanionRoles {
		if owner, ok := strings.CutSuffix(name, suffixes[role]); ok {
			return Identity{Role: role, Owner: owner}
		}
	}
	if m := sinkName.FindStringSubmatch(name); m != nil {
		return Identity{Role: RoleSink, Owner: m[1]}
	}
	if m := joinName.FindStringSubmatch(name); m != nil {
		return Identity{Role: RoleJoin, Owner: m[1]}
	}
	switch {
	case operatorName.MatchString(name):
		return Identity{Role: RoleOperator}
	case viewIndexName.MatchString(name):
		return Identity{Role: RoleViewIndex}
	}
	stream, _, _ := strings.Cut(name, ".")
	return Identity{Role: RoleStep, Owner: stream}
}

// inferRoles returns the identities of the states of a store.
func inferRoles(stored []state.Schema) Roles {
	all := make(Roles, len(stored))
	for _, s := range stored {
		all[s.Name] = StoredIdentity(s)
	}
	for _, s := range stored {
		// The versions of a lookup by time are the only operator that stores rows as a table does.
		if id := all[s.Name]; id.Role == RoleHistory && operatorName.MatchString(id.Owner) {
			all[id.Owner] = Identity{Role: RoleOperator}
		}
	}
	return all
}

// Covering returns all, with inferred identities for those of the states that it lacks.
func (all Roles) Covering(states []state.Schema) Roles {
	var unknown []state.Schema
	for _, s := range states {
		if _, known := all[s.Name]; !known {
			unknown = append(unknown, s)
		}
	}
	if unknown == nil && all != nil {
		return maps.Clone(all)
	}
	return inferRoles(unknown).With(all)
}

// RecoverRoles completes the Roles of a definition that has been read from a store. stored may list further states of
// that store, which earlier pipelines have left.
func (d *Definition) RecoverRoles(stored []state.Schema) {
	stored = slices.Clip(stored)
	for _, s := range d.States {
		if _, known := d.Roles[s.Schema.Name]; !known {
			stored = append(stored, s.Schema)
		}
	}
	d.Roles = d.Roles.Covering(stored)
}

// LedgerRoles returns the identities of the states that one ledger entry names. The states may be gone, and an entry has
// no schemas, so the result is good only for deciding what to show. A state counts as a companion if its owner is named
// too, and it has no companion of its own, as each view in SQL has.
func LedgerRoles(names []string) Roles {
	all, owners := Roles{}, map[string]bool{}
	for _, name := range names {
		all[name] = StoredIdentity(state.Schema{Name: name})
		if all.IsCompanion(name) {
			owners[all.Owner(name)] = true
		}
	}
	for _, name := range names {
		id := all[name]
		mayBeRelation := id.Owner != "" && len(relname.Split(name)) == 2
		if mayBeRelation && (owners[name] || !slices.Contains(names, id.Owner)) {
			all[name] = Identity{Role: RoleNamed}
		}
	}
	return all
}
