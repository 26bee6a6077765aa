package sqlexpr

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// A call of a Routine is replaced by its body. A plan therefore knows no functions, and changing one changes the digests
// of exactly the queries that call it.

// RoutineScope is a Scope in which a Routine can be called.
type RoutineScope interface {
	// Isolate calls bind while the scope has no names but those of Binder.NamedArgument.
	Isolate(bind func())
	// Computed returns an argument in the form in which a subquery should read it.
	Computed(v sqlfunc.Value) sqlfunc.Value
	// FirstValue binds a subquery with one column. Its result is that of the first row, or null.
	FirstValue(link *ast.SubLink) sqlfunc.Value
}

// maxInvocations bounds the time for functions that each call the next one several times.
const maxInvocations = 20_000

// inRoutine calls bind for syntax that is part of a function, and reports whether it has no mistake.
func (b *Binder) inRoutine(in *invocation, s Scope, bind func()) (ok bool) {
	scope, ok := s.(RoutineScope)
	b.invoked++
	switch {
	case !ok:
		b.Errorf(pgerror.FeatureNotSupported, in.calledAt, "write its expression instead", "%s cannot be called here", in.name)
		return false
	case slices.ContainsFunc(b.invocations, func(outer *invocation) bool { return outer.Routine == in.Routine }):
		b.Errorf(pgerror.FeatureNotSupported, in.calledAt, "write it with WITH RECURSIVE",
			"%s calls itself, which is not supported", in.name)
		return false
	case b.invoked > maxInvocations:
		b.Errorf(pgerror.StatementTooComplex, in.calledAt, "call them less often", "the query inlines too many functions")
		return false
	}
	caller, depth := b.File, len(b.invocations)
	b.invocations = append(b.invocations, in)
	defer b.searching(b.bodyPath())()
	b.Within(in.file, b.Locale, b.Types, func() { scope.Isolate(bind) }, func(m *parse.Error) {
		ok = false
		if depth > 0 {
			return
		}
		// The mistake belongs to the query: without a call, the function would be ignored.
		line, _ := in.file.Position(m.Offset)
		where := fmt.Sprintf("line %d", line)
		if caller != in.file {
			where += " of the pipeline"
			m.Cause = nil
		}
		m.Offset = in.calledAt
		m.Msg = fmt.Sprintf("in function %s (%s): %s", in.name, where, m.Msg)
	})
	b.invocations = b.invocations[:depth]
	return ok
}

// bodyPath returns the search path for the body of the current function. PostgreSQL reads a body that is a string when
// it runs, so that has the path which the function or its nearest caller sets.
func (b *Binder) bodyPath() []string {
	current := b.current()
	for _, in := range slices.Backward(b.invocations) {
		if in.OwnPath != nil && current.Statement.SqlBody == nil {
			return *in.OwnPath
		}
	}
	return current.SearchPath
}

// callerPath returns the search path that PostgreSQL may use instead of SearchPath. If no function sets a path, it reads
// a body that is a string with the path of the calling query, and not with that of CREATE FUNCTION.
func (b *Binder) callerPath() []string {
	current := b.current()
	setsPath := func(in *invocation) bool { return in.OwnPath != nil }
	if current == nil || current.Statement.SqlBody != nil || slices.ContainsFunc(b.invocations, setsPath) {
		return b.SearchPath
	}
	return b.invocations[0].calledIn
}

// inBody is inRoutine for the body.
func (b *Binder) inBody(in *invocation, s Scope, bind func(body *ast.SelectStmt)) (ok bool) {
	b.noteCalled(in.Routine)
	defer b.RecordUses(b.useRoutine(in))()
	in.constraints = len(b.checking)
	return b.inRoutine(in, s, func() {
		body, m := in.body()
		if m != nil {
			b.Errorf(m.Code, m.Offset, m.Hint, "%s", m.Msg)
			return
		}
		bind(body)
	})
}

func (b *Binder) noteCalled(r *Routine) {
	if !slices.Contains(b.called, r) {
		b.called = append(b.called, r)
	}
}

// runs returns the condition under which the body is evaluated.
func (in *invocation) runs() *scalar.Expr {
	var terms []*scalar.Expr
	for _, v := range in.args {
		if in.Strict {
			terms = append(terms, sqlfunc.NotNull(v.X))
		}
	}
	return sqlfunc.And(terms...)
}

// inlineValue returns the result of a call in an expression.
func (b *Binder) inlineValue(in *invocation, s Scope) (v sqlfunc.Value) {
	if in.result() == nil || in.Statement.ReturnType.GetSetof() {
		return b.Errorf(pgerror.FeatureNotSupported, in.calledAt, "call it in FROM, as in FROM t, "+in.name+"(…) AS s",
			"%s returns rows, which is not allowed here", in.name)
	}
	defer b.dropGuards(len(b.guards))
	runs := in.runs()
	b.guards = append(b.guards, guard{s, runs, sqlfunc.IsTrue})
	ok := b.inBody(in, s, func(body *ast.SelectStmt) { v = b.asSignature(in, b.bodyValue(in, body, s), in.result(), s) })
	if !ok || v.Bad() || !b.affordable(v, in.calledAt) {
		return sqlfunc.Value{}
	}
	b.locate(v.X, in.calledAt)
	return IfValue(runs, v, sqlfunc.Null(v.Type))
}

// locate sets where the failing constants of an expression are reported.
func (b *Binder) locate(e *scalar.Expr, at int) {
	if b.nodes[e].at == at {
		return
	}
	b.nodes[e] = nodeInfo{at: at, size: b.size(e, at)}
	for _, arg := range e.Args {
		b.locate(arg, at)
	}
}

func (b *Binder) bodyValue(in *invocation, body *ast.SelectStmt, s Scope) sqlfunc.Value {
	if n := b.soleExpression(body); n != nil {
		if t := b.signatureType(in.Routine, in.result()); n.GetRowExpr() != nil && b.composite(t) != nil {
			return b.rowAs(n, t, s)
		}
		return b.bind(n, s)
	}
	scope := s.(RoutineScope) // inRoutine has checked that
	for i, v := range in.args {
		in.args[i] = scope.Computed(v)
	}
	link := &ast.SubLink{SubLinkType: ast.SubLinkType_EXPR_SUBLINK, Subselect: selectNode(body), Location: int32(in.at)}
	if in.isPLpgSQL() { // in PL/pgSQL, a second row is an error
		return s.Subquery(link)
	}
	return scope.FirstValue(link)
}

func selectNode(s *ast.SelectStmt) *ast.Node {
	return &ast.Node{Node: &ast.Node_SelectStmt{SelectStmt: s}}
}

// soleExpression returns x for the query SELECT x, if x needs no query of its own. Otherwise it returns nil.
func (b *Binder) soleExpression(s *ast.SelectStmt) *ast.Node {
	if len(s.TargetList) != 1 || !parse.Equal(selectNode(s), selectNode(selectOf(s.TargetList[0]))) {
		return nil
	}
	x := s.TargetList[0].GetResTarget().Val
	if HasCall(x, func(call *ast.FuncCall) bool { return call.Over != nil || b.CallsAggregate(call) || b.CallsSet(call) }) {
		return nil
	}
	return x
}

// RoutineRows is the body of a function that is called in FROM.
type RoutineRows struct {
	Query *ast.SelectStmt
	// Set is false if the call has exactly one row: the first of Query, or else one of nulls.
	Set bool
	// Runs is false where Query counts as empty, because an argument of a strict function is null.
	Runs *scalar.Expr
}

// RoutineInFrom binds a call in FROM for which CallsRoutine is true. If the function returns rows, bind gets its body
// and returns the results. table returns nulls for the columns of a table or a view, or no columns if there is none of
// that name. The Row is empty after a mistake.
func (b *Binder) RoutineInFrom(
	call *ast.FuncCall, s Scope, table func(name []*ast.Node) Row, bind func(RoutineRows) []sqlfunc.Value,
) (row Row) {
	in, other := b.invoke(call, s)
	name, _ := lastName(call.Funcname)
	switch {
	case in == nil && other.Bad():
		return Row{}
	case in == nil:
		return Row{Names: []string{name}, Values: []sqlfunc.Value{other}}
	}
	ok := b.inBody(in, s, func(body *ast.SelectStmt) {
		values := bind(RoutineRows{Query: body, Set: in.Statement.ReturnType.GetSetof(), Runs: in.runs()})
		if values != nil && !anyBad(values...) {
			row = b.asResults(in, values, table, s)
		}
	})
	if !ok {
		return Row{}
	}
	return row
}

// asResults converts the results of a body to the columns that its function declares.
func (b *Binder) asResults(in *invocation, values []sqlfunc.Value, table func([]*ast.Node) Row, s Scope) (row Row) {
	outputs := in.outputs()
	if n := in.result(); n != nil {
		t := b.signatureType(in.Routine, n)
		switch {
		case b.composite(t) != nil && len(values) == 1 && values[0].Type == t:
			return b.fields(values[0], in.at)
		case b.composite(t) != nil:
			row = b.fields(sqlfunc.Null(t), in.at)
		case t.IsOpaque():
			row = table(n.Names)
		}
		if outputs == nil {
			outputs = []*ast.FunctionParameter{{Name: in.name, ArgType: n}}
		}
	}
	if declared := cmp.Or(len(row.Values), len(outputs)); declared != len(values) {
		b.Errorf(pgerror.InvalidFunctionDefinition, in.at, "list them in RETURNS TABLE (…)",
			"the body has %d columns, and %d are declared", len(values), declared)
		return Row{}
	}
	if row.Values != nil {
		for i, v := range values {
			row.Values[i] = b.Cast(v, row.Values[i].Type, sqlfunc.Assignment, in.at)
		}
		return row
	}
	for i, p := range outputs {
		row.Names = append(row.Names, cmp.Or(p.Name, fmt.Sprint("column", i+1)))
		row.Values = append(row.Values, b.asSignature(in, values[i], p.ArgType, s))
	}
	return row
}
