package sqlfile

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/plan"
)

// divided is a file whose script is kept apart from its settings and options.
type divided struct {
	script   plan.Script
	settings string
	options  map[string]string // by plan.ScriptPart.OptionsOf
}

// divide separates a file into its script, its settings and the options of its statements. It returns the zero value if
// the options could not be matched to their statements again.
func (f *File) divide() divided {
	if f.Merged != nil { // the store has the import apart from the script
		return f.withoutImport().divide()
	}
	r := &reader{File: f}
	r.isDump = slices.ContainsFunc(f.Statements, func(s *ast.RawStmt) bool { return isForDatabase(s.Stmt) })
	d := divided{options: map[string]string{}}
	var settings strings.Builder
	for _, s := range f.Statements {
		if !r.isInScript(s.Stmt) {
			if s.Stmt.GetVariableSetStmt() != nil {
				settings.WriteString(f.Text[s.StmtLocation:s.StmtLocation+s.StmtLen] + ";\n")
			}
			continue
		}
		pieces := f.SplitAtOptions(s, f.withUsedStrings(s.Stmt))
		if pieces == nil {
			return divided{}
		}
		isView := s.Stmt.GetCreateTableAsStmt() != nil && s.Stmt.GetCreateTableAsStmt().Objtype == ast.ObjectType_OBJECT_MATVIEW
		for _, p := range pieces {
			if isView || ignoresDrift(s.Stmt.GetViewStmt()) { // these options are no secrets, and a later file need not have them
				d.script = append(d.script, plan.ScriptPart{Text: p.Text + p.Options})
				continue
			}
			if other, repeated := d.options[p.Subject]; repeated && other != p.Options {
				return divided{}
			}
			d.options[p.Subject] = p.Options
			d.script = append(d.script, plan.ScriptPart{Text: p.Text, OptionsOf: p.Subject})
		}
	}
	d.settings = settings.String()
	return d
}

// ignoresDrift reports whether a plain view has the option IgnoreDrift. v may be nil.
func ignoresDrift(v *ast.ViewStmt) bool {
	return slices.ContainsFunc(v.GetOptions(), func(n *ast.Node) bool { return n.GetDefElem().Defname == IgnoreDrift })
}

// withoutImport returns what divide needs of the file's own statements.
func (f *File) withoutImport() *File {
	own := &File{File: f.Merged.own, withDefaults: f.withDefaults}
	for _, s := range own.Statements {
		function := s.Stmt.GetCreateFunctionStmt()
		isIt := func(c *ast.CreateFunctionStmt) bool { return nameOfParts(c.Funcname) == nameOfParts(function.Funcname) }
		if function != nil && slices.ContainsFunc(f.called, isIt) {
			own.called = append(own.called, function)
		}
	}
	return own
}

// isInScript reports whether a statement can affect the tables and queries of its file.
func (r *reader) isInScript(n *ast.Node) bool {
	switch s := n.Node.(type) {
	case *ast.Node_VariableSetStmt:
		name := strings.ToLower(s.VariableSetStmt.Name)
		return name == searchPath || localeSetters[name] != nil
	case *ast.Node_InsertStmt:
		return !r.isData(s.InsertStmt)
	case *ast.Node_DefineStmt:
		return s.DefineStmt.Kind == ast.ObjectType_OBJECT_OPERATOR
	case *ast.Node_CreateFunctionStmt: // the others are ignored, and may hold passwords
		return slices.Contains(r.called, s.CreateFunctionStmt)
	case *ast.Node_CreateStmt, *ast.Node_CreateTableAsStmt, *ast.Node_ViewStmt, *ast.Node_IndexStmt,
		*ast.Node_CreateSchemaStmt, *ast.Node_CreateEnumStmt, *ast.Node_CreateDomainStmt, *ast.Node_AlterEnumStmt,
		*ast.Node_AlterDomainStmt, *ast.Node_AlterTableStmt, *ast.Node_AlterObjectSchemaStmt, *ast.Node_RenameStmt,
		*ast.Node_CompositeTypeStmt, *ast.Node_CreateRangeStmt, *ast.Node_DropStmt, *ast.Node_AlterFunctionStmt,
		*ast.Node_CreateCastStmt:
		return true
	}
	return false
}

// withUsedStrings returns the parts of a statement whose strings can affect a result. The script has no others, because a
// dump can have keys and passwords in defaults, indexes and the settings of functions.
func (f *File) withUsedStrings(statement *ast.Node) (used []*ast.Node) {
	usesDefaults := f.usesDefaults(statement)
	isDomain := statement.GetCreateDomainStmt() != nil || statement.GetAlterDomainStmt() != nil
	parse.Walk(statement, func(n *ast.Node) bool {
		var isUsed bool
		switch s := n.Node.(type) {
		case *ast.Node_ViewStmt, *ast.Node_CreateTableAsStmt, *ast.Node_InsertStmt, *ast.Node_SelectStmt,
			*ast.Node_ReturnStmt, *ast.Node_FunctionParameter, *ast.Node_CreateEnumStmt, *ast.Node_AlterEnumStmt:
			isUsed = true
		case *ast.Node_VariableSetStmt:
			isUsed = n == statement || strings.EqualFold(s.VariableSetStmt.Name, searchPath)
		case *ast.Node_Constraint:
			kind := s.Constraint.Contype
			isUsed = kind == ast.ConstrType_CONSTR_GENERATED || isDomain && kind == ast.ConstrType_CONSTR_CHECK ||
				usesDefaults && kind == ast.ConstrType_CONSTR_DEFAULT
		case *ast.Node_AlterTableCmd:
			kind := s.AlterTableCmd.Subtype
			isUsed = kind == ast.AlterTableType_AT_SetExpression || usesDefaults && kind == ast.AlterTableType_AT_ColumnDefault
		}
		if isUsed {
			used = append(used, n)
		}
		return !isUsed
	})
	return used
}

// Script returns the script of a valid file, or nil if that cannot be separated from its options.
func (f *File) Script() plan.Script { return f.divide().script }

// TextOf returns a file that has the statements of a script, and the settings and options of f.
func (f *File) TextOf(script plan.Script) (string, error) {
	own := f.divide()
	var text strings.Builder
	text.WriteString(own.settings)
	for _, part := range script {
		options, ok := own.options[part.OptionsOf]
		if !ok && part.OptionsOf != "" {
			return "", fmt.Errorf("the file no longer has the options of %q", part.OptionsOf)
		}
		text.WriteString(part.Text + options)
	}
	return text.String(), nil
}
