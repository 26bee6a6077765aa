package sqlfile

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// typeStatement applies a statement about a type or a domain, in the first pass. It returns true if the second pass does
// not need it.
func (r *reader) typeStatement(n *ast.Node) (done bool) {
	switch s := n.Node.(type) {
	case *ast.Node_CreateEnumStmt:
		r.createEnum(s.CreateEnumStmt)
	case *ast.Node_AlterEnumStmt:
		r.alterEnum(s.AlterEnumStmt)
	case *ast.Node_CreateDomainStmt:
		r.createDomain(s.CreateDomainStmt)
	case *ast.Node_CompositeTypeStmt:
		r.createComposite(s.CompositeTypeStmt)
	case *ast.Node_AlterTableStmt:
		r.alterComposite(s.AlterTableStmt)
		return false
	case *ast.Node_CreateRangeStmt:
		name := r.newTypeName(s.CreateRangeStmt.TypeName)
		r.declareType(name, &sqlexpr.DeclaredType{Type: sqltype.Opaque(name.String())})
	case *ast.Node_RenameStmt:
		r.renameField(s.RenameStmt)
		return isType(s.RenameStmt.RenameType) && r.moveType(s.RenameStmt.Object, "", s.RenameStmt.Newname)
	case *ast.Node_AlterObjectSchemaStmt:
		move := s.AlterObjectSchemaStmt
		return isType(move.ObjectType) && r.moveType(move.Object, move.Newschema, "")
	case *ast.Node_AlterDomainStmt:
		r.alterDomain(s.AlterDomainStmt)
		return false
	case *ast.Node_CreateCastStmt:
		r.createCast(s.CreateCastStmt)
		return false
	case *ast.Node_DefineStmt:
		r.createOperator(s.DefineStmt)
		return false
	case *ast.Node_DropStmt:
		r.dropOperators(s.DropStmt)
		r.dropCasts(s.DropStmt)
		r.dropTypes(s.DropStmt)
		return false
	default:
		return false
	}
	return true
}

func isType(t ast.ObjectType) bool {
	return t == ast.ObjectType_OBJECT_TYPE || t == ast.ObjectType_OBJECT_DOMAIN
}

func (r *reader) newTypeName(list []*ast.Node) relname.Name {
	parts := append([]string{""}, parse.Names(list)...)
	return r.newName(parts[len(parts)-2], parts[len(parts)-1])
}

func (r *reader) declareType(name relname.Name, d *sqlexpr.DeclaredType) {
	if r.types[name] != nil {
		r.errorf(r.at, "declare it once, before the tables that use it", "the type %s is already declared or in use", name)
		return
	}
	d.At = r.at
	r.types[name] = d
}

func (r *reader) createEnum(s *ast.CreateEnumStmt) {
	name, labels := r.newTypeName(s.TypeName), parse.Names(s.Vals)
	if len(slices.Compact(slices.Sorted(slices.Values(labels)))) < len(labels) {
		r.errorf(r.at, "", "the enum %s has a label twice", name)
	}
	r.declareType(name, &sqlexpr.DeclaredType{Type: sqltype.Enum(name.String(), labels)})
}

// alterEnum reads ADD VALUE and RENAME VALUE.
func (r *reader) alterEnum(s *ast.AlterEnumStmt) {
	name, d := r.binder.FindType(s.TypeName)
	if d == nil || !d.Type.IsEnum() {
		r.errorf(r.at, "write CREATE TYPE ... AS ENUM before this statement", "there is no enum %s", name)
		return
	}
	labels := d.Type.Labels()
	named := s.OldVal + s.NewValNeighbor // a statement has at most one of them
	i := slices.Index(labels, named)
	switch {
	case slices.Contains(labels, s.NewVal):
		if !s.SkipIfNewValExists {
			r.errorf(r.at, "", "the enum %s has the label '%s' already", name, s.NewVal)
		}
	case named == "":
		labels = append(labels, s.NewVal)
	case i < 0:
		r.errorf(r.at, sqlexpr.SuggestSpelled(named, labels, sqlexpr.AsIs), "the enum %s has no label '%s'", name, named)
	case s.OldVal != "":
		labels[i] = s.NewVal
	case s.NewValIsAfter:
		labels = slices.Insert(labels, i+1, s.NewVal)
	default:
		labels = slices.Insert(labels, i, s.NewVal)
	}
	r.redefine(d.Type, sqltype.Enum(d.Type.Name(), labels))
}

// redefine applies the change of an enum or an opaque type to the columns and the domains that have it.
func (r *reader) redefine(old, changed sqltype.Type) {
	for _, d := range r.types { // order: each is changed by itself
		d.Type = d.Type.Redefined(old, changed)
		for i, f := range d.Fields {
			d.Fields[i].Type = f.Type.Redefined(old, changed)
		}
	}
	r.redefineInOverrides(old, changed)
	for _, rel := range r.catalog {
		for i := range rel.Columns {
			rel.Columns[i].Type = rel.Columns[i].Type.Redefined(old, changed)
		}
	}
}

// moveType gives a type another schema or another name, whichever is not empty. It returns false if there is no such type.
func (r *reader) moveType(object *ast.Node, schema, name string) bool {
	old, d := r.binder.FindType(object.GetList().GetItems())
	if d == nil {
		return false
	}
	moved := relname.Name{Schema: cmp.Or(schema, old.Schema), Name: cmp.Or(name, old.Name)}
	delete(r.types, old)
	r.declareType(moved, d)
	switch t := d.Type; {
	case t.Name() != old.String(): // a domain
	case t.IsEnum():
		r.redefine(t, sqltype.Enum(moved.String(), t.Labels()))
	case t.IsOpaque():
		r.redefine(t, sqltype.Opaque(moved.String()))
	}
	return true
}

func (r *reader) dropTypes(s *ast.DropStmt) {
	for _, n := range s.Objects {
		if isType(s.RemoveType) {
			name, _ := r.binder.FindType(n.GetTypeName().Names)
			delete(r.types, name)
		} else if s.RemoveType == ast.ObjectType_OBJECT_SCHEMA {
			maps.DeleteFunc(r.types, func(name relname.Name, _ *sqlexpr.DeclaredType) bool { return name.Schema == n.GetString_().GetSval() })
		}
	}
}

func (r *reader) createDomain(s *ast.CreateDomainStmt) {
	t, ok := r.binder.ColumnType(s.TypeName)
	if !ok {
		t = sqlfunc.Text // so that its columns cause no further mistakes
	}
	d := &sqlexpr.DeclaredType{Type: t, Misread: r.binder.MisreadType(s.TypeName)}
	if s.TypeName.ArrayBounds == nil {
		_, d.Base = r.binder.FindType(s.TypeName.Names)
	}
	name := r.newTypeName(s.Domainname)
	d.Collation = r.declaredCollation("domain "+name.String(), s.TypeName, s.CollClause)
	for _, n := range s.Constraints {
		constrain(d, name, n.GetConstraint())
	}
	r.declareType(name, d)
}

// constrain adds a constraint to a domain. A CHECK without a name gets the one that PostgreSQL would choose.
func constrain(d *sqlexpr.DeclaredType, domain relname.Name, c *ast.Constraint) {
	d.NotNull = d.NotNull || c.Contype == ast.ConstrType_CONSTR_NOTNULL
	if c.Contype != ast.ConstrType_CONSTR_CHECK {
		return
	}
	for n := 0; c.Conname == ""; n++ {
		name := domain.Name + "_check"
		if n > 0 {
			name += strconv.Itoa(n)
		}
		if !slices.ContainsFunc(d.Checks, isConstraint(name)) {
			c.Conname = name
		}
	}
	d.Checks = append(d.Checks, c)
}

func isConstraint(name string) func(*ast.Constraint) bool {
	return func(c *ast.Constraint) bool { return c.Conname == name }
}

func (r *reader) alterDomain(s *ast.AlterDomainStmt) {
	name, d := r.binder.FindType(s.TypeName)
	if d == nil {
		return
	}
	switch s.Subtype {
	case "C":
		constrain(d, name, s.Def.GetConstraint())
	case "X":
		d.Checks = slices.DeleteFunc(d.Checks, isConstraint(s.Name))
	case "O", "N":
		d.NotNull = s.Subtype == "O"
	}
}
