package sqlfunc

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// This file has the relational operations on lists, with which the planner computes a subquery within one row. A list
// holds only single values, so several values, or another list, are encoded as one tuple. A null list has no rows.

var (
	tupleOf = helper("tuple(any) bytea", withNulls(func(values list) (value.Value, error) {
		return newTuple(values...), nil
	}))

	// The parameter of tupleField is the index of the field.
	tupleField = helper("tuple_field(bytea) any?", perCall(func(call *scalar.Expr) kernel {
		index, _ := strconv.Atoi(call.Name) // TupleField has written it
		var all list
		return fn1(func(tuple value.Value) (_ value.Value, err error) {
			if all, err = appendFields(all[:0], tuple); err != nil {
				return value.Value{}, err
			}
			return all[index], nil
		})
	}))

	numberRows = helper("number_rows(any[]) bytea[]", pure1(func(all list) list {
		tuples := make(list, len(all))
		for i, element := range all {
			tuples[i] = newTuple(element, value.IntOf(int64(i+1)))
		}
		return tuples
	}))

	concatRows = helper("concat_rows(bytea[]) any[]", onTuples(func(tuples []list) (all list) {
		for _, t := range tuples {
			all = append(all, elements(t[0])...)
		}
		return all
	}))

	padRows = helper("pad_rows(bytea[]) bytea[]", withNulls(func(args list) (list, error) {
		if len(elements(args[0])) == 0 {
			return list{value.NullValue()}, nil
		}
		return args[0].List(), nil
	}))

	groupRows = helper("group_rows(bytea[]) bytea[]", onTuples(groupTuples))

	// The parameter of rankRows is the name of the ranking function, and then "asc" or "desc" for each sort key.
	rankRows = helper("rank_rows(bytea[]) bytea[]", perCall(func(call *scalar.Expr) kernel {
		words := strings.Fields(call.Name)
		return onTuples(func(tuples []list) list { return rankTuples(tuples, words[0], words[1:]) })
	}))
)

// Tuple returns the values as one value, which is never null.
func Tuple(values ...*scalar.Expr) *scalar.Expr { return tupleOf.node(values...) }

// TupleField returns a field of a Tuple, counted from 0.
func TupleField(tuple *scalar.Expr, index int, t vec.Type) *scalar.Expr {
	return tupleField.call(strconv.Itoa(index), t, []*scalar.Expr{tuple})
}

// SelectRows returns the value of body for each element of a list. body reads the element as the given column.
func SelectRows(rows *scalar.Expr, element scalar.ColumnID, body *scalar.Expr) *scalar.Expr {
	if body.Column == element {
		return rows
	}
	return lambda(scalar.Select, vec.ListOf(body.Type.Kind), rows, element, body)
}

// FilterRows returns the elements of a list that satisfy a condition, which reads the element as the given column.
func FilterRows(rows *scalar.Expr, element scalar.ColumnID, condition *scalar.Expr) *scalar.Expr {
	if isTruth(condition, true) {
		return rows
	}
	return lambda(scalar.Where, rows.Type.Type, rows, element, condition)
}

func lambda(name string, t vec.Type, rows *scalar.Expr, element scalar.ColumnID, body *scalar.Expr) *scalar.Expr {
	e := node(scalar.Lambda, t, body.Text, rows, asElement(body, element, 0))
	e.Name = name
	e.N = 1
	e.Type.Nullable = true
	return e
}

// asElement replaces a column by the element of a lambda. depth counts the lambdas between that one and e.
func asElement(e *scalar.Expr, column scalar.ColumnID, depth int) *scalar.Expr {
	if e.Column == column {
		return &scalar.Expr{Op: scalar.Element, Type: e.Type, N: depth, Source: e.Source}
	}
	bound := *e
	bound.Args = slices.Clone(e.Args)
	for i, a := range e.Args {
		if e.Op == scalar.Lambda && i == 1 {
			depth++
		}
		bound.Args[i] = asElement(a, column, depth)
	}
	return &bound
}

// NumberRows returns the tuple (element, position from 1) for each element of a list.
func NumberRows(rows *scalar.Expr) *scalar.Expr { return numberRows.node(rows) }

// ConcatRows takes a list of tuples that each hold a list of type t, and returns the elements of all those.
func ConcatRows(lists *scalar.Expr, t vec.Type) *scalar.Expr {
	return concatRows.call("", t, []*scalar.Expr{lists})
}

// PadRows returns a list of tuples, or a list of one null if it has none.
func PadRows(tuples *scalar.Expr) *scalar.Expr { return padRows.node(tuples) }

// FirstRow returns the first element of a list, or null.
func FirstRow(rows *scalar.Expr) *scalar.Expr { return RowAt(rows, integer(1).X) }

// RowAt returns the element of a list at a position from 1, or null.
func RowAt(rows, position *scalar.Expr) *scalar.Expr {
	return elementAt.call("", types.Of(rows.Type.Elem).Type, []*scalar.Expr{rows, position})
}

// GroupRows takes tuples (row, keys...), and returns a tuple (list of rows, keys...) for each distinct key.
func GroupRows(tuples *scalar.Expr) *scalar.Expr { return groupRows.node(tuples) }

// RankRows takes tuples (row, sort keys...), and returns the tuples (row, rank). Null is the least key. ranking is
// row_number, rank or dense_rank.
func RankRows(tuples *scalar.Expr, ranking string, descending []bool) *scalar.Expr {
	words := []string{ranking}
	for _, d := range descending {
		if d {
			words = append(words, "desc")
		} else {
			words = append(words, "asc")
		}
	}
	return rankRows.typed(strings.Join(words, " "), rankRows.result, tuples)
}

// CombinesRows reports whether the node itself aggregates, groups or ranks the elements of a list.
func CombinesRows(e *scalar.Expr) bool {
	f := byFunc[e.Func]
	return f == aggregateRows || f == aggregateNumerics || f == groupRows || f == rankRows
}

func newTuple(values ...value.Value) value.Value {
	var encoded []byte
	for _, v := range values {
		encoded = value.AppendBinary(encoded, v)
	}
	return value.BytesOf(encoded)
}

// appendFields appends the fields of a tuple, which share its memory.
func appendFields(all list, tuple value.Value) (list, error) {
	for encoded := tuple.Bytes(); len(encoded) > 0; {
		v, rest, err := value.ViewBinary(encoded)
		if err != nil {
			return nil, err
		}
		all = append(all, v)
		encoded = rest
	}
	return all, nil
}

// onTuples is the kernel of a function of a list of tuples.
func onTuples(f func(tuples []list) list) kernel {
	return fn1(func(encoded list) (list, error) {
		tuples, err := decodeTuples(encoded)
		if err != nil {
			return nil, err
		}
		return f(tuples), nil
	})
}

func decodeTuples(encoded list) (tuples []list, err error) {
	tuples = make([]list, len(encoded))
	for i, t := range encoded {
		if t.IsNull() { // the row has failed already
			return nil, errNull
		}
		if tuples[i], err = appendFields(nil, t); err != nil {
			return nil, err
		}
	}
	return tuples, nil
}

func groupTuples(tuples []list) (groups list) {
	byKey := func(a, b list) int { return slices.CompareFunc(a[1:], b[1:], value.Compare) }
	slices.SortStableFunc(tuples, byKey)
	for len(tuples) > 0 {
		first := tuples[0]
		var members list
		for len(tuples) > 0 && byKey(first, tuples[0]) == 0 {
			members = append(members, tuples[0][0])
			tuples = tuples[1:]
		}
		first[0] = value.ListOf(members)
		groups = append(groups, newTuple(first...))
	}
	return groups
}

func rankTuples(tuples []list, ranking string, directions []string) list {
	byKey := func(a, b list) int {
		for i, direction := range directions {
			order := value.Compare(a[1+i], b[1+i])
			if direction == "desc" {
				order = -order
			}
			if order != 0 {
				return order
			}
		}
		return 0
	}
	slices.SortStableFunc(tuples, byKey)
	ranked := make(list, len(tuples))
	rank := 0
	for i, t := range tuples {
		switch {
		case ranking != "row_number" && i > 0 && byKey(tuples[i-1], t) == 0:
		case ranking == "dense_rank":
			rank++
		default:
			rank = i + 1
		}
		ranked[i] = newTuple(t[0], value.IntOf(int64(rank)))
	}
	return ranked
}
