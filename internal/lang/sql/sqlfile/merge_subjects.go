package sqlfile

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// This file finds what a statement declares and reads, from its syntax alone.

func statementsOf(f *parse.File) (all []*mergedStatement) {
	for _, raw := range f.Statements {
		text := f.Text[raw.StmtLocation : raw.StmtLocation+raw.StmtLen]
		skipped := len(blank.FindString(text))
		s := &mergedStatement{node: raw.Stmt, text: text[skipped:], subject: subjectOf(raw.Stmt), reads: readsOf(raw.Stmt)}
		s.isTable = raw.Stmt.GetCreateStmt() != nil
		s.line, s.column = f.Position(int(raw.StmtLocation) + skipped)
		all = append(all, s)
	}
	return all
}

func nameOfRange(v *ast.RangeVar) string {
	return relname.Name{Schema: cmp.Or(v.Schemaname, relname.Public), Name: v.Relname}.String()
}

func nameOfParts(parts []*ast.Node) string {
	names := append([]string{relname.Public}, parse.Names(parts)...)
	return relname.Name{Schema: names[len(names)-2], Name: names[len(names)-1]}.String()
}

func subjectOf(n *ast.Node) subject {
	switch s := n.Node.(type) {
	case *ast.Node_VariableSetStmt:
		if name := strings.ToLower(s.VariableSetStmt.Name); name != searchPath {
			return subject{aSetting, name}
		}
	case *ast.Node_CreateStmt:
		return subject{aRelation, nameOfRange(s.CreateStmt.Relation)}
	case *ast.Node_ViewStmt:
		return subject{aRelation, nameOfRange(s.ViewStmt.View)}
	case *ast.Node_CreateTableAsStmt:
		return subject{aRelation, nameOfRange(s.CreateTableAsStmt.Into.Rel)}
	case *ast.Node_InsertStmt:
		return subject{aRelation, nameOfRange(s.InsertStmt.Relation)}
	case *ast.Node_IndexStmt:
		if s.IndexStmt.Idxname != "" {
			return subject{"index of " + nameOfRange(s.IndexStmt.Relation), s.IndexStmt.Idxname}
		}
	case *ast.Node_CreateFunctionStmt:
		return subject{"function", nameOfParts(s.CreateFunctionStmt.Funcname)}
	case *ast.Node_CreateEnumStmt:
		return subject{aType, nameOfParts(s.CreateEnumStmt.TypeName)}
	case *ast.Node_CreateDomainStmt:
		return subject{aType, nameOfParts(s.CreateDomainStmt.Domainname)}
	case *ast.Node_CompositeTypeStmt:
		return subject{aType, nameOfRange(s.CompositeTypeStmt.Typevar)}
	}
	return subject{}
}

// readsOf returns the relations that must precede a statement.
func readsOf(statement *ast.Node) (names []string) {
	switch s := statement.Node.(type) {
	case *ast.Node_IndexStmt:
		return []string{nameOfRange(s.IndexStmt.Relation)}
	case *ast.Node_AlterTableStmt:
		return []string{nameOfRange(s.AlterTableStmt.Relation)}
	case *ast.Node_CreateFunctionStmt: // its body is bound where it is called
		return nil
	}
	var ranges []*ast.RangeVar
	local := map[string]bool{}
	parse.Walk(statement, func(n *ast.Node) bool {
		if v := n.GetRangeVar(); v != nil {
			ranges = append(ranges, v)
		}
		if with := n.GetCommonTableExpr(); with != nil {
			local[with.Ctename] = true
		}
		return true
	})
	for _, v := range ranges {
		if v.Schemaname != "" || !local[v.Relname] {
			names = append(names, nameOfRange(v))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// optionOf returns an option of a table or a sink as it is written, or "".
func optionOf(n *ast.Node, name string) string {
	for _, o := range optionsOf(n) {
		if def := o.GetDefElem(); def.GetDefname() == name && def.Defnamespace == "" {
			unquoted := strings.Join(parse.Names(def.Arg.GetTypeName().GetNames()), ".")
			return cmp.Or(def.Arg.GetString_().GetSval(), unquoted)
		}
	}
	return ""
}

// isSourceTable reports whether a statement declares a table that is read. namesakes has all statements of its subject.
func isSourceTable(s *mergedStatement, namesakes []*mergedStatement) bool {
	isInsert := func(o *mergedStatement) bool { return o.node.GetInsertStmt() != nil }
	return s.node.GetCreateStmt() != nil && !slices.ContainsFunc(namesakes, isInsert)
}

func readsOtherConnector(s *mergedStatement, namesakes []*mergedStatement) bool {
	return isSourceTable(s, namesakes) && cmp.Or(optionOf(s.node, "connector"), "postgres") != "postgres"
}

// IsSink reports whether the file declares a sink of that name, even one that is left out.
func (m *Merged) IsSink(name string) bool {
	all := m.declaring[subject{aRelation, name}]
	return slices.ContainsFunc(all, func(s *mergedStatement) bool {
		isTable := s.node.GetCreateStmt() != nil || s.node.GetCreateTableAsStmt().GetObjtype() == ast.ObjectType_OBJECT_TABLE
		return isTable && len(optionsOf(s.node)) > 0 && !isSourceTable(s, all)
	})
}
