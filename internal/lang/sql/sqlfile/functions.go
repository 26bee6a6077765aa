package sqlfile

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

// functionStatement applies a statement about a function, in the first pass. So every query calls the last version of a
// function, as it does in PostgreSQL. Nothing here is a mistake, because a function that nothing calls is ignored.
func (r *reader) functionStatement(n *ast.Node) {
	switch s := n.Node.(type) {
	case *ast.Node_CreateFunctionStmt:
		r.createFunction(s.CreateFunctionStmt)
	case *ast.Node_DefineStmt:
		if s.DefineStmt.Kind == ast.ObjectType_OBJECT_AGGREGATE {
			r.addRoutine(s.DefineStmt.Defnames, sqlexpr.NewAggregate(s.DefineStmt, r.at))
		}
	case *ast.Node_AlterFunctionStmt:
		if _, f := r.findFunction(s.AlterFunctionStmt.Func); f != nil {
			configure(f, s.AlterFunctionStmt.Actions)
		}
	case *ast.Node_RenameStmt:
		r.moveFunction(s.RenameStmt.Object, "", s.RenameStmt.Newname)
	case *ast.Node_AlterObjectSchemaStmt:
		r.moveFunction(s.AlterObjectSchemaStmt.Object, s.AlterObjectSchemaStmt.Newschema, "")
	case *ast.Node_DropStmt:
		r.dropFunctions(s.DropStmt)
	}
}

func (r *reader) createFunction(s *ast.CreateFunctionStmt) {
	if s.IsProcedure {
		return
	}
	f := sqlexpr.NewRoutine(r.File.File, s, r.at)
	r.addRoutine(s.Funcname, f)
	configure(f, s.Options)
}

// addRoutine adds a function or an aggregate, which replaces one with the same inputs.
func (r *reader) addRoutine(written []*ast.Node, f *sqlexpr.Routine) {
	f.SearchPath = r.binder.SearchPath
	name := r.newTypeName(written)
	if i := slices.IndexFunc(r.routines[name], f.HasInputsOf); i >= 0 {
		f.CreatedAt = r.routines[name][i].CreatedAt
	}
	others := slices.DeleteFunc(r.routines[name], func(old *sqlexpr.Routine) bool { return old.HasInputsOf(f) })
	r.routines[name] = append(others, f)
}

// resultSettings are the parameters of PostgreSQL that can change the result of an expression.
var resultSettings = []string{"timezone", "datestyle", "intervalstyle", "extra_float_digits", "bytea_output"}

// configure applies the options of CREATE FUNCTION or ALTER FUNCTION.
func configure(f *sqlexpr.Routine, options []*ast.Node) {
	for _, n := range options {
		option := n.GetDefElem()
		set := option.GetArg().GetVariableSetStmt()
		switch name := strings.ToLower(set.GetName()); {
		case option.Defname == "strict":
			f.Strict = option.Arg.GetBoolean().GetBoolval()
		case name == searchPath && len(set.Args) > 0:
			f.OwnPath = new(searchPathOf(set))
		case name == searchPath && set.Kind == ast.VariableSetKind_VAR_SET_CURRENT:
			f.OwnPath = new(f.SearchPath)
		case name == searchPath:
			f.OwnPath = nil
		case slices.Contains(resultSettings, name) && len(set.Args) > 0:
			f.Setting = name
		}
	}
}

// findFunction returns the function or the aggregate that a statement refers to, or nil. object may be nil.
func (r *reader) findFunction(object *ast.ObjectWithArgs) (relname.Name, *sqlexpr.Routine) {
	if object == nil {
		return relname.Name{}, nil
	}
	hasType := func(p *ast.FunctionParameter, n *ast.Node) bool {
		return sqlexpr.SameTypeName(p.ArgType, n.GetTypeName())
	}
	for _, name := range r.routines.Find(object.Objname, r.binder.SearchPath) {
		for _, f := range r.routines[name] {
			hasUnknownInputs := f.Statement == nil && f.Inputs() == nil
			if object.ArgsUnspecified || hasUnknownInputs || slices.EqualFunc(f.Inputs(), object.Objargs, hasType) {
				return name, f
			}
		}
	}
	return relname.Name{}, nil
}

// removeFunction is findFunction, but also removes the function.
func (r *reader) removeFunction(object *ast.Node) (relname.Name, *sqlexpr.Routine) {
	name, f := r.findFunction(object.GetObjectWithArgs())
	if f != nil {
		r.routines[name] = slices.DeleteFunc(r.routines[name], func(other *sqlexpr.Routine) bool { return other == f })
	}
	return name, f
}

// moveFunction gives a function another schema or another name, whichever is not empty.
func (r *reader) moveFunction(object *ast.Node, schema, name string) {
	old, f := r.removeFunction(object)
	if f == nil {
		return
	}
	moved := relname.Name{Schema: cmp.Or(schema, old.Schema), Name: cmp.Or(name, old.Name)}
	r.routines[moved] = append(r.routines[moved], f)
	if len(r.routines[old]) > 0 { // the first pass cannot tell which overload a call means
		return
	}
	for _, c := range r.callers[old] { // the queries so far keep calling it
		keepNames(c.syntax, old.Name)
		c.call.Funcname = []*ast.Node{nameNode(moved.Schema), nameNode(moved.Name)}
	}
	r.callers[moved] = append(r.callers[moved], r.callers[old]...)
	delete(r.callers, old)
}

// keepNames writes out the names that the results and the FROM items of a query have from a function.
func keepNames(query *ast.Node, function string) {
	parse.Walk(query, func(n *ast.Node) bool {
		if t := n.GetResTarget(); t != nil && t.Name == "" && sqlexpr.ColumnName(t.Val) == function {
			t.Name = function
		}
		if f := n.GetRangeFunction(); f != nil && f.Alias == nil && sqlexpr.ColumnName(f.Functions[0].GetList().Items[0]) == function {
			f.Alias = &ast.Alias{Aliasname: function}
		}
		return true
	})
}

func nameNode(name string) *ast.Node {
	return &ast.Node{Node: &ast.Node_String_{String_: &ast.String{Sval: name}}}
}

func (r *reader) dropFunctions(s *ast.DropStmt) {
	for _, n := range s.Objects {
		if s.RemoveType == ast.ObjectType_OBJECT_SCHEMA {
			maps.DeleteFunc(r.routines, func(name relname.Name, _ []*sqlexpr.Routine) bool { return name.Schema == n.GetString_().GetSval() })
		}
		name, f := r.removeFunction(n)
		if f == nil || len(r.routines[name]) > 0 || s.Behavior != ast.DropBehavior_DROP_CASCADE {
			continue
		}
		for _, c := range r.callers[name] {
			r.remove(c.query, true)
		}
	}
}

// caller is a call of a declared function in a named query.
type caller struct {
	query  *sqlquery.Relation
	syntax *ast.Node // the syntax tree of the query
	call   *ast.FuncCall
}

// noteCalls records the calls in a query. It leaves out those that a Go function or a built-in one may take.
func (r *reader) noteCalls(rel *sqlquery.Relation, query *ast.Node) {
	if len(r.routines) == 0 {
		return
	}
	for name, all := range r.callers { // order: each list is changed by itself
		r.callers[name] = slices.DeleteFunc(all, func(c caller) bool { return c.query == rel }) // which is being replaced
	}
	parse.Walk(query, func(n *ast.Node) bool {
		if call := n.GetFuncCall(); r.binder.CallsRoutine(call) && !sqlfunc.Exists(sqlexpr.FuncName(call)) {
			name := r.routines.Find(call.Funcname, r.binder.SearchPath)[0]
			r.callers[name] = append(r.callers[name], caller{rel, query, call})
		}
		return true
	})
}

// countCalled takes the functions that queries call out of the count of skipped statements.
func (r *reader) countCalled() {
	r.Skipped[skippedFunctions] -= len(r.called)
	if r.Skipped[skippedFunctions] <= 0 {
		delete(r.Skipped, skippedFunctions)
	}
}

// noteCalled records the functions that a binder has inlined.
func (r *reader) noteCalled(b *sqlexpr.Binder) {
	for _, f := range b.Called() {
		if !slices.Contains(r.called, f.Statement) {
			r.called = append(r.called, f.Statement)
		}
	}
}
