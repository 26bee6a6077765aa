package sqlexpr

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/relname"
)

// Uses lists what the names in one query or function body have been resolved to. PostgreSQL checks privileges for
// these objects, even if the result does not depend on them. A view that is read has Uses of its own.
type Uses struct {
	Relations []*RelationUse
	Calls     []*RoutineUse
	Types     []Resolved
}

// Resolved is the object that a name refers to.
type Resolved struct {
	Name relname.Name
	// AtRunTime says that the name is in a function body that is a string, which PostgreSQL resolves for each caller.
	AtRunTime bool
	// SearchPath is where the name was looked up. It is nil if the name was written with its schema.
	SearchPath []string
}

// RelationUse is a table or a view in FROM.
type RelationUse struct {
	Resolved
	Columns  []string
	WholeRow bool
}

// RoutineUse is a call of a declared function.
type RoutineUse struct {
	Resolved
	// DeclaredAt is the offset of the function's statement.
	DeclaredAt int
	// OwnPath is that of the Routine.
	OwnPath *[]string
	Body    Uses
}

// AddColumn records that a column is read. u may be nil.
func (u *RelationUse) AddColumn(name string) {
	if u != nil && !slices.Contains(u.Columns, name) {
		u.Columns = append(u.Columns, name)
	}
}

// RecordUses makes the Binder add to uses until restore is called. With nil, which is the default, it records nothing.
func (b *Binder) RecordUses(uses *Uses) (restore func()) {
	outer := b.uses
	b.uses = uses
	return func() { b.uses = outer }
}

// UseRelation records that v refers to the named relation. It returns nil if the Binder records nothing.
func (b *Binder) UseRelation(v *ast.RangeVar, relation string) *RelationUse {
	if b.uses == nil {
		return nil
	}
	name, _ := relname.Parse(relation)
	use := &RelationUse{Resolved: b.resolved(name, v.Schemaname != "")}
	b.uses.Relations = append(b.uses.Relations, use)
	return use
}

// useRoutine records a call, and returns the Uses for its body. It returns nil if the Binder records nothing.
func (b *Binder) useRoutine(in *invocation) *Uses {
	if b.uses == nil {
		return nil
	}
	use := &RoutineUse{DeclaredAt: in.at, OwnPath: in.OwnPath}
	for _, name := range b.Routines.Find(in.written, b.SearchPath) {
		if slices.Contains(b.Routines[name], in.Routine) {
			use.Resolved = b.resolved(name, len(in.written) > 1)
		}
	}
	b.uses.Calls = append(b.uses.Calls, use)
	return &use.Body
}

func (b *Binder) useType(written *ast.TypeName, name relname.Name) {
	if b.uses != nil {
		b.uses.Types = append(b.uses.Types, b.resolved(name, len(written.Names) > 1))
	}
}

func (b *Binder) resolved(name relname.Name, qualified bool) Resolved {
	r := Resolved{Name: name}
	if in := b.current(); in != nil && in.Statement.SqlBody == nil {
		// The defaults of parameters and the constraints of domains were resolved when they were created.
		inDefault := in.args == nil
		inConstraint := len(b.checking) > in.constraints
		r.AtRunTime = !inDefault && !inConstraint
	}
	switch {
	case qualified:
	case b.SearchPath == nil:
		r.SearchPath = []string{relname.Public}
	default:
		r.SearchPath = b.SearchPath
	}
	return r
}
