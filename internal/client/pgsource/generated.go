package pgsource

import (
	"slices"

	"github.com/tridentd/tridentd/internal/client/receiver"
)

// The pipeline computes a generated column from the expression in its file. This file checks that the database has the
// same expression. If the column is ordinary there, the pipeline adopts that and replicates it, also without follow_schema.

// generation identifies the expression of a generated column.
type generation struct {
	OID   uint32 `json:"oid"` // in pg_attrdef, which gets a new row for each change
	Type  string `json:"type"`
	Names string `json:"names"` // of the columns that the expression reads, which its text depends on
	Input string `json:"input"` // one of them that can be updated, as SQL; empty if there is none
	// Suspect says that the column was added or altered after its table was created: see generated_types.go.
	Suspect bool `json:"suspect,omitempty"`
	// Expression is empty if the column is not declared, has just been changed, or is locked: see readExpressions.
	Expression string `json:"expression,omitempty"`
}

// compareGenerated notes the generated columns that the pipeline computes differently. Those that can be lost go to
// r.Unusable, and the others to r.Miscomputed.
func (r *relation) compareGenerated(t receiver.Table) {
	r.Switches = r.switchesOf(t)
	r.Miscomputed = map[string]string{}
	for _, declared := range t.Generated {
		cause := "the database's table has no generated column of this name"
		if g, exists := r.Generations[declared.Name]; exists {
			expression := g.Expression
			if expression == "" || declared.Matches(expression, g.Type) { // the next check sees what has replaced it
				continue
			}
			cause = "it is " + g.Type + " GENERATED ALWAYS AS (" + expression + ") STORED in the database"
		}
		if t.Follows && declared.Unread {
			r.Unusable[declared.Name] = cause
		} else {
			r.Miscomputed[declared.Name] = cause
		}
	}
}

// switchesOf returns r.Switches. A column that can be lost is not worth a copy of its table.
func (r *relation) switchesOf(t receiver.Table) (all []receiver.Adoption) {
	for _, g := range t.Generated {
		canBeLost := t.Follows && g.Unread
		if !canBeLost && slices.Contains(r.Ordinary, g.Name) {
			all = append(all, g.AsOrdinary(t.Source))
		}
	}
	for _, name := range t.Columns {
		if _, isGenerated := r.Generations[name]; isGenerated && t.Types[name].Ordinary {
			all = append(all, receiver.Adoption{Source: t.Source, Column: name, Type: t.Types[name].Encode()})
		}
	}
	return all
}

// withoutSwitched returns a table without the columns of r.Switches. r may be nil.
func withoutSwitched(t receiver.Table, r *relation) receiver.Table {
	if r == nil {
		return t
	}
	for _, a := range r.Switches {
		t.Columns = slices.DeleteFunc(slices.Clone(t.Columns), func(name string) bool { return name == a.Column })
		t.Generated = slices.DeleteFunc(slices.Clone(t.Generated), func(g receiver.Generated) bool { return g.Name == a.Column })
	}
	return t
}

// awaitsSwitch reports whether a table lacks nothing but its r.Switches. r may be nil.
func (s *session) awaitsSwitch(t receiver.Table, r *relation, p *publication) bool {
	if r == nil || r.Switches == nil || s.env.Adopter == nil {
		return false
	}
	return checkTable(withoutSwitched(afterAdoption(t, r), r), r, p, s.control.version, true).faults == nil
}

// switchFault suspends a table until an element of relation.Switches has taken effect.
func switchFault(t receiver.Table, a receiver.Adoption) *receiver.Fault {
	kind := "generated"
	if a.Ordinary {
		kind = "not generated"
	}
	cause := "column " + a.Column + " of " + t.Name + " is " + kind + " in the database, which the pipeline is adopting"
	return &receiver.Fault{Cause: cause, Passing: true}
}

func (c *tableCheck) checkGenerated() {
	for _, g := range c.table.Generated {
		if c.table.Types[g.Name].Type != g.Type { // it is compared once the adoption has taken effect
			continue
		}
		if cause := c.relation.Miscomputed[g.Name]; cause != "" {
			c.refuse("declare the column exactly as the database has it, or remove it",
				"the generated column %s of %s differs from its declaration: %s", g.Name, c.table.Name, cause)
		}
	}
}
