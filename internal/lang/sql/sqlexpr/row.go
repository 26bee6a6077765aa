package sqlexpr

import (
	"fmt"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// A whole row has no type. It can be an argument of the functions that build JSON, and becomes JSON at once. It
// can also be counted, and tested for null.

// Row is the row of a table or a subquery in FROM.
type Row struct {
	Names  []string
	Values []sqlfunc.Value
	// Present is false where an outer join has found no row. It is nil if there always is one.
	Present *scalar.Expr
	// Table is empty unless this is the whole row of a table or a view.
	Table string
	// PlacedBy names, for each column of a whole row, the table whose order decides its position. A name may be empty.
	PlacedBy []string
}

// AssumeOrder notes that a result depends on the order of the columns of some tables. kind is SameOrder or
// SamePositions. It ignores empty names.
func (b *Binder) AssumeOrder(kind AssumptionKind, tables ...string) {
	for _, table := range tables {
		if table != "" {
			b.Assume(Assumption{Kind: kind, Of: table})
		}
	}
}

// RowScope is a Scope that has whole rows.
type RowScope interface {
	// Row returns the row that t or t.* refers to. ok is false if the name means a column, or nothing.
	Row(ref *ast.ColumnRef) (_ Row, ok bool)
	// RowWitness returns a value that is null exactly where an outer join has not found that row.
	RowWitness(ref *ast.ColumnRef) (_ sqlfunc.Value, ok bool)
	// RowKey returns a column of that row's primary key. ok is also false if it has none.
	RowKey(ref *ast.ColumnRef) (_ sqlfunc.Value, ok bool)
}

// rowTypes has the type to which each function converts a row.
var rowTypes = map[string]sqlfunc.Type{
	"to_json": sqlfunc.JSON, "row_to_json": sqlfunc.JSON, "array_to_json": sqlfunc.JSON, "json_build_array": sqlfunc.JSON,
	"json_build_object": sqlfunc.JSON, "json_agg": sqlfunc.JSON, "json_object_agg": sqlfunc.JSON,
	"to_jsonb": sqlfunc.JSONB, "jsonb_build_array": sqlfunc.JSONB, "jsonb_build_object": sqlfunc.JSONB,
	"jsonb_agg": sqlfunc.JSONB, "jsonb_object_agg": sqlfunc.JSONB,
}

// MayTakeRows reports whether a whole row can be an argument of a call.
func MayTakeRows(call *ast.FuncCall) bool {
	_, ok := rowTypes[FuncName(call)]
	return ok || FuncName(call) == "array_agg"
}

// arguments binds the arguments of a call. types holds their types before any conversion. hasRow reports whether an
// argument is a whole row.
func (b *Binder) arguments(call *ast.FuncCall, s Scope) (all []sqlfunc.Value, types []argumentType, hasRow bool) {
	if v, ok := b.countedRow(call, s); ok {
		return []sqlfunc.Value{v}, []argumentType{{typ: anyRow}}, false
	}
	t, takesRows := rowTypes[FuncName(call)]
	if inherited, ok := b.arraysOfRows[call]; ok {
		t, takesRows = inherited, true
	}
	if !takesRows {
		all = b.bindAll(call.Args, s)
		return all, argumentTypes(all...), false
	}
	for _, n := range call.Args {
		if inner := n.GetFuncCall(); inner != nil && FuncName(inner) == "array_agg" {
			if b.arraysOfRows == nil {
				b.arraysOfRows = map[*ast.FuncCall]sqlfunc.Type{}
			}
			b.arraysOfRows[inner] = t
		}
		if row, ok := b.row(n, t, s); ok {
			all = append(all, b.rowJSON(row, t, false, position(n)))
			types = append(types, argumentType{anyRow, row.Table})
			hasRow = true
			continue
		}
		v := b.bind(n, s)
		written := v.Type
		if _, mayListRows := b.arraysOfRows[n.GetFuncCall()]; mayListRows && written == t.ArrayOf() {
			written = anyRow.ArrayOf()
		}
		types = append(types, argumentType{typ: written})
		hasRow = hasRow || b.hasFields(v)
		all = append(all, b.withObjects(v, t, position(n)))
	}
	return all, types, hasRow
}

// isArgument reports whether a node is the bare name of a parameter of the current function.
func (b *Binder) isArgument(n *ast.Node) bool {
	if len(n.GetColumnRef().GetFields()) != 1 {
		return false
	}
	_, ok := b.NamedArgument(n.GetColumnRef())
	return ok
}

// countedRow returns a value to count in place of the row in count(t.*). A row counts even if all its columns are null.
func (b *Binder) countedRow(call *ast.FuncCall, s Scope) (_ sqlfunc.Value, ok bool) {
	rows, hasRows := s.(RowScope)
	if !hasRows || FuncName(call) != "count" || len(call.Args) != 1 || call.AggDistinct || b.isArgument(call.Args[0]) {
		return sqlfunc.Value{}, false
	}
	return rows.RowWitness(call.Args[0].GetColumnRef())
}

// rowNullTest binds t IS NULL, which is true if all columns are null, or t IS NOT NULL, which is true if none is.
func (b *Binder) rowNullTest(e *ast.NullTest, s Scope) (_ sqlfunc.Value, ok bool) {
	rows, hasRows := s.(RowScope)
	if !hasRows || b.isArgument(e.Arg) {
		return sqlfunc.Value{}, false
	}
	ref, isNull := e.Arg.GetColumnRef(), e.Nulltesttype == ast.NullTestType_IS_NULL
	test := func(v sqlfunc.Value) sqlfunc.Value {
		if v.Bad() {
			return v
		}
		return negateIf(!isNull, sqlfunc.Value{X: sqlfunc.IsNull(v.X), Type: sqlfunc.Bool})
	}
	if isNull {
		if key, ok := rows.RowKey(ref); ok {
			return test(key), true
		}
	}
	row, ok := rows.Row(ref)
	if !ok || len(row.Values) == 0 {
		return sqlfunc.Value{}, false
	}
	var terms []sqlfunc.Value
	for _, v := range row.Values {
		terms = append(terms, test(v))
	}
	return combine(sqlfunc.And, terms...), true
}

// row binds t, t.* or ROW(…). The rows within it become values of the type t.
func (b *Binder) row(n *ast.Node, t sqlfunc.Type, s Scope) (row Row, ok bool) {
	if rows, hasRows := s.(RowScope); hasRows && n.GetColumnRef() != nil {
		return rows.Row(n.GetColumnRef())
	}
	if cast := n.GetTypeCast(); cast.GetArg().GetRowExpr() != nil && cast.TypeName.ArrayBounds == nil {
		if _, d := b.FindType(cast.TypeName.Names); d != nil && !d.isConstrained() { // skips converting through text
			return b.typedRow(cast.Arg, d.Type, s)
		}
	}
	for _, arg := range n.GetRowExpr().GetArgs() {
		fields := arg.GetColumnRef().GetFields()
		switch inner, isRow := b.row(arg, t, s); {
		case !isRow:
			row.Values = append(row.Values, known(b.bind(arg, s)))
		case fields != nil && fields[len(fields)-1].GetAStar() != nil:
			b.AssumeOrder(SameOrder, inner.PlacedBy...)
			row.Values = append(row.Values, inner.Values...)
		default:
			row.Values = append(row.Values, b.rowJSON(inner, t, false, position(arg)))
		}
	}
	for i := range row.Values {
		row.Names = append(row.Names, fmt.Sprint("f", i+1))
	}
	return row, n.GetRowExpr() != nil
}

func (b *Binder) rowJSON(row Row, t sqlfunc.Type, breaks bool, at int) sqlfunc.Value {
	if t == sqlfunc.JSON { // a jsonb sorts its members
		b.AssumeOrder(SameOrder, row.PlacedBy...)
	}
	members := make([]sqlfunc.Value, len(row.Values))
	for i, v := range row.Values {
		members[i] = b.Call("to_"+t.Name(), at, b.withObjects(v, t, at))
	}
	if anyBad(members...) {
		return sqlfunc.Value{}
	}
	v := sqlfunc.RowJSON(t, row.Names, members, breaks)
	if row.Present == nil {
		return v
	}
	return IfValue(row.Present, v, sqlfunc.Null(t))
}

func (b *Binder) rowToJSON(call *ast.FuncCall, s Scope) sqlfunc.Value {
	at := int(call.Location)
	var row Row
	ok := len(call.Args) == 1 || len(call.Args) == 2
	if ok {
		row, ok = b.row(call.Args[0], sqlfunc.JSON, s)
	}
	types := []argumentType{{anyRow, row.Table}, {typ: sqlfunc.Bool}}
	if !ok {
		args := b.bindAll(call.Args, s)
		if len(args) == 0 || len(args) > 2 || args[0].Bad() || b.composite(args[0].Type) == nil {
			return b.Call("row_to_json", at, args...) // which says what is wrong
		}
		row = b.fields(args[0], at)
		row.Present = sqlfunc.HasFields(args[0])
		types = argumentTypes(args...)
	}
	if isRecord := ok && row.Table == "" && call.Args[0].GetTypeCast() == nil; !isRecord { // which the built-in one fits exactly
		b.checkOverloads(call, types[:len(call.Args)])
	}
	plain := b.rowJSON(row, sqlfunc.JSON, false, at)
	if len(call.Args) == 1 {
		return plain
	}
	choice := b.bind(call.Args[1], s)
	if anyBad(plain, choice) {
		return sqlfunc.Value{}
	}
	return b.at(at)(sqlfunc.Pretty(choice, b.rowJSON(row, sqlfunc.JSON, true, at), plain))
}
