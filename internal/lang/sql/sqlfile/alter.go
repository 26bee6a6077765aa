package sqlfile

import (
	"cmp"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

// This file applies the statements that change a table after its CREATE TABLE. They belong to the first pass, and each
// function reports whether its statement has had an effect.

func (r *reader) alterTable(s *ast.AlterTableStmt) (applied bool) {
	if s.Objtype != ast.ObjectType_OBJECT_TABLE {
		return false
	}
	t, at := r.findTable(s.Relation), int(s.Relation.Location)
	for _, cmd := range dropsFirst(s.Cmds) {
		if t != nil {
			applied = r.alter(t, cmd, at, s.Relation.Inh) || applied
		} else if cmd.Def.GetConstraint().GetContype() == ast.ConstrType_CONSTR_PRIMARY && !s.MissingOk {
			line, _ := r.Position(at)
			r.warnf("the primary key in line %d is skipped, because no table %s is declared before it",
				line, sqlquery.Written(s.Relation))
			r.skippedKeys = append(r.skippedKeys, s.Relation)
		}
	}
	return applied
}

// refuseSkippedKeys reports each skipped primary key that may be meant for a table which has none. That table would keep
// every version of a row. Any other key belongs to a table that has been removed from a dump.
func (r *reader) refuseSkippedKeys() {
	if r.incomplete {
		return
	}
	for _, v := range r.skippedKeys {
		if meant, ok := names.Nearest(v.Relname, r.keylessTables()); ok {
			r.errorf(int(v.Location), "if the key is that of "+meant+", write the name as in its CREATE TABLE, and put this "+
				"statement after that; otherwise remove this statement", "there is no table %s before this primary key", sqlquery.Written(v))
		}
	}
}

// keylessTables returns the names, without their schemas, of the tables that have no primary key.
func (r *reader) keylessTables() (all []string) {
	for _, s := range r.Statements {
		create := s.Stmt.GetCreateStmt()
		t := r.created[create]
		if t != nil && t.Key == nil && !t.partition && slices.Contains(r.catalog, t.Relation) {
			all = append(all, create.Relation.Relname)
		}
	}
	return all
}

// dropsFirst returns the commands of an ALTER TABLE with those that drop a column or a constraint first, as PostgreSQL
// applies them.
func dropsFirst(list []*ast.Node) []*ast.AlterTableCmd {
	var drops, others []*ast.AlterTableCmd
	for _, n := range list {
		cmd := n.GetAlterTableCmd()
		if cmd.Subtype == ast.AlterTableType_AT_DropColumn || cmd.Subtype == ast.AlterTableType_AT_DropConstraint {
			drops = append(drops, cmd)
		} else {
			others = append(others, cmd)
		}
	}
	return append(drops, others...)
}

// alter applies one command of ALTER TABLE. recurse is false for ALTER TABLE ONLY.
func (r *reader) alter(t *Table, cmd *ast.AlterTableCmd, at int, recurse bool) (applied bool) {
	switch cmd.Subtype {
	case ast.AlterTableType_AT_AddConstraint:
		return r.addConstraint(t, cmd.Def.GetConstraint(), recurse)
	case ast.AlterTableType_AT_DropConstraint:
		applied = t.Key != nil && cmd.Name == t.keyName
		if applied {
			t.Key = nil
		}
		return applied
	case ast.AlterTableType_AT_SetRelOptions:
		items := cmd.Def.GetList().GetItems()
		t.with = slices.Concat(t.with, items)
		return slices.ContainsFunc(items, func(n *ast.Node) bool { return !isStorageParameter(n) })
	case ast.AlterTableType_AT_AttachPartition, ast.AlterTableType_AT_DetachPartition:
		if child := r.findTable(cmd.Def.GetPartitionCmd().GetName()); child != nil {
			t.setPartition(child, cmd.Subtype == ast.AlterTableType_AT_AttachPartition)
		}
		return false
	default:
		for i, member := range t.family(recurse) {
			applied = r.alterColumn(member, cmd, at, i > 0 || cmd.MissingOk)
		}
		return applied
	}
}

// family returns a table and, if recurse is set, all its partitions and inheriting tables.
func (t *Table) family(recurse bool) []*Table {
	all := []*Table{t}
	for i := 0; recurse && i < len(all); i++ {
		for _, child := range all[i].children {
			if !slices.Contains(all, child) {
				all = append(all, child)
			}
		}
	}
	return all
}

func (t *Table) setPartition(child *Table, attached bool) {
	child.partition = attached
	t.children = slices.DeleteFunc(t.children, func(c *Table) bool { return c == child })
	if attached {
		t.children = append(t.children, child)
	}
}

func (r *reader) addConstraint(t *Table, c *ast.Constraint, recurse bool) (applied bool) {
	for _, member := range t.family(recurse) {
		if member == t || member.partition && member.Key == nil {
			applied = r.constraint(member, c, parse.Names(c.Keys))
		}
	}
	return applied
}

// alterColumn applies a command about a column. If lenient is set, a column may be added or dropped twice.
func (r *reader) alterColumn(t *Table, cmd *ast.AlterTableCmd, at int, lenient bool) (applied bool) {
	switch def := cmd.Def.GetColumnDef(); cmd.Subtype {
	case ast.AlterTableType_AT_AddColumn:
		if !lenient || !slices.ContainsFunc(t.Columns, isColumn(def.Colname)) {
			r.addColumn(t, def)
		}
	case ast.AlterTableType_AT_DropColumn:
		if !lenient {
			r.column(t.Relation, cmd.Name, at)
		}
		t.Columns = slices.DeleteFunc(t.Columns, isColumn(cmd.Name))
		delete(t.generated, cmd.Name)
		delete(t.defaults, cmd.Name)
		if slices.Contains(t.Key, cmd.Name) {
			t.Key = nil
		}
	case ast.AlterTableType_AT_AlterColumnType:
		typ, ok := r.binder.ColumnType(def.TypeName)
		if i := r.column(t.Relation, cmd.Name, at); i >= 0 && ok {
			t.Columns[i].Type = typ
			t.Misread = cmp.Or(t.Misread, r.binder.MisreadType(def.TypeName))
			t.Columns[i].Collation = r.columnCollation(t, cmd.Name, def)
		}
	case ast.AlterTableType_AT_ColumnDefault:
		t.setDefault(cmd.Name, cmd.Def)
	case ast.AlterTableType_AT_SetExpression, ast.AlterTableType_AT_DropExpression:
		t.generated[cmd.Name] = cmd.Def
	case ast.AlterTableType_AT_SetNotNull, ast.AlterTableType_AT_DropNotNull:
		r.setNotNull(t, cmd.Name, at, cmd.Subtype == ast.AlterTableType_AT_SetNotNull)
	default:
		return false
	}
	return true
}

// noteIndex skips an index on a table. It remembers a unique one, which is a hint and may become the primary key later.
func (r *reader) noteIndex(s *ast.IndexStmt) (onTable bool) {
	t := r.findTable(s.Relation)
	if t == nil {
		return false
	}
	r.Skipped[skippedIndexes]++
	if !s.Unique {
		return true
	}
	var columns []string
	for _, n := range s.IndexParams {
		columns = append(columns, n.GetIndexElem().GetName())
	}
	t.indexes[s.Idxname] = columns
	if s.WhereClause == nil && !slices.Contains(columns, "") {
		t.noteUnique(columns)
	}
	return true
}

func (r *reader) rename(s *ast.RenameStmt) (applied bool) {
	if s.Relation == nil {
		return false
	}
	switch t := r.findTable(s.Relation); {
	case t == nil:
		return r.renameKeyIndex(s)
	case s.RenameType == ast.ObjectType_OBJECT_TABLE:
		old, _ := relname.Parse(t.Name)
		t.Name = relname.Name{Schema: old.Schema, Name: s.Newname}.String()
	case s.RenameType == ast.ObjectType_OBJECT_COLUMN:
		for _, member := range t.family(true) {
			r.renameColumn(member, s.Subname, s.Newname, int(s.Relation.Location))
		}
	case s.RenameType == ast.ObjectType_OBJECT_TABCONSTRAINT && s.Subname == t.keyName:
		t.keyName = s.Newname
	default:
		return false
	}
	return true
}

// renameKeyIndex applies a statement that renames the index of a primary key, which also renames the constraint.
func (r *reader) renameKeyIndex(s *ast.RenameStmt) (applied bool) {
	if s.RenameType != ast.ObjectType_OBJECT_INDEX && s.RenameType != ast.ObjectType_OBJECT_TABLE {
		return false
	}
	for _, rel := range r.catalog {
		t := r.tableOf[rel]
		if t == nil || t.Key == nil || t.keyName != s.Relation.Relname {
			continue
		}
		name, _ := relname.Parse(t.Name)
		if r.findTable(&ast.RangeVar{Schemaname: s.Relation.Schemaname, Relname: name.Name}) == t {
			t.keyName = s.Newname
			return true
		}
	}
	return false
}

func (r *reader) renameColumn(t *Table, old, name string, at int) {
	if slices.ContainsFunc(t.Columns, isColumn(name)) {
		r.errorf(at, "", "%s has two columns named %s", t.Name, name)
		return
	}
	if i := r.column(t.Relation, old, at); i >= 0 {
		t.Columns[i].Name = name
		t.defaults[name] = t.defaults[old]
		delete(t.defaults, old)
		t.renameInGenerated(old, name)
		t.renameInUnique(old, name)
	}
	if i := slices.Index(t.Key, old); i >= 0 {
		t.Key[i] = name
	}
}

func (r *reader) moveTable(s *ast.AlterObjectSchemaStmt) (applied bool) {
	if s.ObjectType != ast.ObjectType_OBJECT_TABLE {
		return false
	}
	t := r.findTable(s.Relation)
	if t != nil {
		t.Name = relname.Name{Schema: s.Newschema, Name: s.Relation.Relname}.String()
	}
	return t != nil
}
