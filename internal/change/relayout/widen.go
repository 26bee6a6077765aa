package relayout

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/op/aggregate"
	"github.com/tridentd/tridentd/internal/op/join"
	"github.com/tridentd/tridentd/internal/op/over"
	"github.com/tridentd/tridentd/internal/op/topn"
	"github.com/tridentd/tridentd/internal/plan"
)

// wideningSteps converts the integers that plan.Layout.Widened lists, and applies plan.Layout.Delay. op is the operator
// after the migration.
func wideningSteps(w *plandiff.Rewrite, op plan.Operator) ([]Step, error) {
	rows, index := &w.Is.Rows, w.Is.Companions[plan.RoleIndex]
	keyColumns := len(rows.Key)
	sides := [2]plan.RewriteValue{widenValues(w.Widened[0]), widenValues(w.Widened[1])}
	ofIndex := func(convert func(key, val []byte) (_, _ []byte, _ error)) Step {
		return Step{From: index.Name, To: *index, Row: convert}
	}
	switch op := op.(type) {
	case *join.Unbounded:
		return []Step{ofIndex(join.RewriteUnbounded(keyColumns, sides))}, nil
	case over.Rewriter:
		edit := overEdit(op, w.Widened[0])
		edit.KeyColumns = keyColumns
		edit.Delay = w.Delay
		values := ofValues(rows, func(val []byte) ([]byte, error) { return op.RewriteValue(edit, val) })
		values.Packed = true
		return []Step{values, ofIndex(func(key, val []byte) (_, _ []byte, _ error) { return op.RewriteIndexRow(edit, key, val) })}, nil
	case topn.Rewriter:
		values := ofValues(rows, func(val []byte) ([]byte, error) { return op.RewriteValue(sides[0], val) })
		values.Packed = true
		keys := ofKeys(index, func(key []byte) ([]byte, error) { return op.RewriteIndexKey(sides[0], keyColumns, key) })
		return []Step{values, keys}, nil
	}
	if !join.IsInterval(op) {
		return nil, fmt.Errorf("the rows of %T cannot be converted", op)
	}
	return []Step{{From: rows.Name, To: *rows, Value: join.RewriteInterval(keyColumns, sides), Packed: true}}, nil
}

func toDecimal(v value.Value) (value.Value, error) { return Widened(v, vec.Decimal.String()), nil }

// widenValues returns the conversion of a row whose integers at some ascending positions become decimals.
func widenValues(positions []int) plan.RewriteValue {
	return func(row []byte) (converted []byte, _ error) {
		for i := 0; len(positions) > 0 && i <= positions[len(positions)-1] && len(row) > 0; i++ {
			v, rest, err := value.ViewBinary(row)
			if err != nil {
				return nil, err
			}
			if slices.Contains(positions, i) {
				converted = value.AppendBinary(converted, Widened(v, vec.Decimal.String()))
			} else {
				converted = append(converted, row[:len(row)-len(rest)]...)
			}
			row = rest
		}
		return append(converted, row...), nil
	}
}

// overEdit returns the conversions for a window function whose rows are widened at some positions.
func overEdit(op over.Rewriter, positions []int) *over.Edit {
	calls := op.Calls()
	isWidened := make([]bool, len(calls))
	var ofArguments []int
	at := 0
	for i, f := range calls {
		if f.Args > 0 && slices.Contains(positions, op.SortValues()+at) {
			isWidened[i] = true
			ofArguments = append(ofArguments, at)
		}
		at += f.Args
	}
	return &over.Edit{
		Row: widenValues(positions), Arguments: widenValues(ofArguments),
		Cell: func(i int, cell []byte) ([]byte, error) {
			if !isWidened[i] {
				return cell, nil
			}
			return widenCell(calls[i], cell)
		},
		Accumulator: func(i int, saved []byte) ([]byte, error) {
			if !isWidened[i] {
				return saved, nil
			}
			return widenSum(calls[i], saved)
		},
	}
}

// widenCell converts the result of a sum or a lag of integers to that of a call on decimals.
func widenCell(is aggfunc.Call, cell []byte) (_ []byte, err error) {
	empty := aggcell.AppendFirst(nil, value.NullValue())
	if !is.LooksBack {
		if empty, err = aggregate.SavedResult(is, nil); err != nil {
			return nil, err
		}
	}
	values := []func([]byte) ([]byte, error){onEncoded(toDecimal)}
	return aggcell.EmptyCells{empty}.Rewrite(cell, aggcell.Edit{Origins: []int{0}, Values: values})
}

// widenSum is widenCell for the accumulator of a sum.
func widenSum(is aggfunc.Call, saved []byte) ([]byte, error) {
	was := is
	was.Type = vec.Int.String()
	cell, err := aggregate.SavedResult(was, saved)
	if err == nil {
		cell, err = widenCell(is, cell)
	}
	if err != nil {
		return nil, err
	}
	return aggregate.SavedFrom(is, cell)
}
