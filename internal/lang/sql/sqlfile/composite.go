package sqlfile

import (
	"cmp"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

func (r *reader) createComposite(s *ast.CompositeTypeStmt) {
	name := r.newName(s.Typevar.Schemaname, s.Typevar.Relname)
	d := &sqlexpr.DeclaredType{Type: sqltype.Opaque(name.String())}
	for _, n := range s.Coldeflist {
		def := n.GetColumnDef()
		d.Fields = append(d.Fields, r.newField(d, def.Colname, def.TypeName))
	}
	r.declareType(name, d)
}

func (r *reader) newField(of *sqlexpr.DeclaredType, name string, n *ast.TypeName) sqlexpr.Field {
	of.Misread = cmp.Or(of.Misread, r.binder.MisreadType(n))
	return r.binder.NewField(name, n)
}

// findField returns a declared type or nil, and the index of one of its fields or -1.
func (r *reader) findField(v *ast.RangeVar, field string) (*sqlexpr.DeclaredType, int) {
	name := []*ast.Node{nameNode(v.Relname)}
	if v.Schemaname != "" {
		name = slices.Insert(name, 0, nameNode(v.Schemaname))
	}
	_, d := r.binder.FindType(name)
	if d == nil {
		return nil, -1
	}
	return d, slices.IndexFunc(d.Fields, func(f sqlexpr.Field) bool { return f.Name == field })
}

// alterComposite reads ADD ATTRIBUTE, ALTER ATTRIBUTE and DROP ATTRIBUTE.
func (r *reader) alterComposite(s *ast.AlterTableStmt) {
	if s.Objtype != ast.ObjectType_OBJECT_TYPE {
		return
	}
	for _, cmd := range dropsFirst(s.Cmds) {
		d, i := r.findField(s.Relation, cmd.Name)
		switch def := cmd.Def.GetColumnDef(); {
		case d != nil && cmd.Subtype == ast.AlterTableType_AT_AddColumn:
			d.Fields = append(d.Fields, r.newField(d, def.Colname, def.TypeName))
		case i >= 0 && cmd.Subtype == ast.AlterTableType_AT_AlterColumnType:
			d.Fields[i] = r.newField(d, cmd.Name, def.TypeName)
		case i >= 0 && cmd.Subtype == ast.AlterTableType_AT_DropColumn:
			d.Fields = slices.Delete(d.Fields, i, i+1)
		}
	}
}

func (r *reader) renameField(s *ast.RenameStmt) {
	if s.RenameType != ast.ObjectType_OBJECT_ATTRIBUTE {
		return
	}
	if d, i := r.findField(s.Relation, s.Subname); i >= 0 {
		d.Fields[i].Name = s.Newname
	}
}
