package pgsource

import (
	"cmp"
	"fmt"
	"slices"
)

// This file finds the views whose rows depend on row-level security. A view reads its tables as its owner, unless it is
// security_invoker. Its functions run as the reader in either case, unless they are SECURITY DEFINER.

// anyReader is the role of whoever reads a view. No table exempts it.
const anyReader uint32 = 0

// restrictionOf returns SchemaView.Restriction. v.Needs does not include the needs of its functions yet.
func (s *Schema) restrictionOf(v *SchemaView) string {
	if t := s.restrictedTable(v.Needs, anyReader); t != nil && v.SecurityInvoker {
		return fmt.Sprintf("it is security_invoker, and %s has row-level security", t.Name)
	}
	if t := s.restrictedTable(v.Needs, v.Owner); t != nil {
		return fmt.Sprintf("its owner is subject to the row-level security of %s", t.Name)
	}
	caller := anyReader
	if v.Materialized { // REFRESH runs as the owner
		caller = v.Owner
	}
	return s.restrictionOfCalls(v.Needs.Functions, caller, map[call]bool{})
}

// call is a function that a role calls.
type call struct{ function, role uint32 }

// restrictionOfCalls is restrictionOf for some functions, and those that they call.
func (s *Schema) restrictionOfCalls(functions []uint32, caller uint32, seen map[call]bool) string {
	for _, oid := range functions {
		f := s.Function(oid)
		if f == nil || seen[call{oid, caller}] {
			continue
		}
		seen[call{oid, caller}] = true
		role := cmp.Or(f.Definer, caller)
		needs := s.namedIn(f.Body)
		needs.Add(f.Needs)
		if t := s.restrictedTable(needs, role); t != nil {
			return fmt.Sprintf("it calls %s, which is subject to the row-level security of %s", f.Name, t.Name)
		}
		if restriction := s.restrictionOfCalls(needs.Functions, role, seen); restriction != "" {
			return restriction
		}
	}
	return ""
}

// restrictedTable returns a needed table whose policies apply to a role, or nil.
func (s *Schema) restrictedTable(n Needs, role uint32) *SchemaTable {
	for _, t := range s.Tables {
		if !t.HasPolicies || slices.Contains(t.Exempt, role) {
			continue
		}
		isRead := slices.ContainsFunc(n.Reads, func(read ColumnName) bool { return read.Name == t.Name })
		if isRead || slices.Contains(n.Mentions, t.Name) {
			return t
		}
	}
	return nil
}
