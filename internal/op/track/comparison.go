package track

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/op/opstate"
)

// comparison is a condition that compares a cell of each row with a bound.
type comparison struct {
	op          string
	nullIsValue bool              // it is IS [NOT] DISTINCT FROM, and the bound is never null
	forgets     bool              // see Settings.Forgets
	forecast    *sqlfunc.Forecast // predicts how the bound moves; nil for a subquery

	// These belong to the current key.
	rows     *index.Rows
	was, is  []byte     // the cells of the bound, before the batch and after it
	unstable index.Span // has the cells whose outcomes may still change, if the operator forgets the others
	rises    bool       // the bound never goes below its present value
	nearest  [][]byte   // the stored cells that the bound can cross first

	least, greatest []byte
}

// values has the cells that are neither null nor failures.
var values = index.Span{From: enc.PrefixEnd(nullCell), To: []byte{failureMark}}

func newComparison(test *scalar.Expr, s Settings) *comparison {
	c := &comparison{op: test.Name, nullIsValue: test.N == scalar.NullIsValue, forgets: s.Forgets}
	if s.FollowsClock {
		c.forecast = sqlfunc.NewForecast(test.Args[1])
		c.forecast.KeepsCodes = s.KeepsCodes
	}
	return c
}

func (c *comparison) isEquality() bool { return c.op == "==" || c.op == "!=" }

// holds applies the operator, given how a value compares with the bound.
func (c *comparison) holds(order int) bool {
	switch c.op {
	case "<":
		return order < 0
	case "<=":
		return order <= 0
	case ">":
		return order > 0
	case ">=":
		return order >= 0
	}
	return (order == 0) == (c.op == "==")
}

// result compares a cell with a bound. For a cell that is no value or is settled, it does not depend on the bound.
func (c *comparison) result(cell, bound []byte) (sqlfunc.Result, error) {
	switch {
	case isFailure(cell), !isValue(cell) && !c.nullIsValue:
		return decodeCell(cell)
	case !isValue(cell):
		return sqlfunc.Result{Value: value.BoolOf(c.op == "!=")}, nil
	case c.isSettled(cell) && bytes.Compare(cell, c.unstable.From) < 0:
		return sqlfunc.Result{Value: value.BoolOf(c.holds(-1))}, nil
	case c.isSettled(cell):
		return sqlfunc.Result{Value: value.BoolOf(c.holds(1))}, nil
	case !isValue(bound):
		return decodeCell(bound)
	}
	return sqlfunc.Result{Value: value.BoolOf(c.holds(bytes.Compare(cell, bound)))}, nil
}

// side tells apart the positions of a value, relative to a bound, between which its outcome changes.
func (c *comparison) side(cell, bound []byte) int {
	order := bytes.Compare(cell, bound)
	switch {
	case c.isEquality():
		return order
	case c.holds(order):
		return 1
	}
	return 0
}

// flipped reports whether the move of the bound changes the outcome of a cell.
func (c *comparison) flipped(cell []byte) bool {
	if !isValue(cell) || c.isSettled(cell) || bytes.Equal(c.was, c.is) {
		return false
	}
	return !isValue(c.was) || !isValue(c.is) || c.holds(bytes.Compare(cell, c.was)) != c.holds(bytes.Compare(cell, c.is))
}

// between returns the cells whose outcomes depend on where the bound is between two values.
func (c *comparison) between(least, greatest []byte) index.Span {
	switch c.op {
	case "<", ">=":
		return index.Span{From: least, To: greatest}
	case "<=", ">":
		return index.Span{From: enc.PrefixEnd(least), To: enc.PrefixEnd(greatest)}
	}
	return index.Span{From: least, To: enc.PrefixEnd(greatest)}
}

// crossed returns the cells that are flipped.
func (c *comparison) crossed() []index.Span {
	switch order := bytes.Compare(c.was, c.is); {
	case order == 0:
		return nil
	case !isValue(c.was) || !isValue(c.is):
		return []index.Span{values}
	case c.isEquality():
		return []index.Span{c.between(c.was, c.was), c.between(c.is, c.is)}
	case order < 0:
		return []index.Span{c.between(c.was, c.is)}
	}
	return []index.Span{c.between(c.is, c.was)}
}

// settle narrows the unstable cells to those that the bound can still reach, and returns the ranges that it has
// removed.
func (c *comparison) settle(now int64) (settled []index.Span) {
	future := c.forecast.Over(now, c.forecast.LastValid(now))
	least, greatest := appendCell(nil, future.Least), appendCell(nil, future.Greatest)
	if !future.Known || !isValue(least) {
		return nil
	}
	c.rises = bytes.Equal(least, c.is)
	reachable := c.between(least, greatest)
	if bytes.Compare(reachable.From, c.unstable.From) > 0 {
		settled = append(settled, index.Span{From: c.unstable.From, To: reachable.From})
		c.unstable.From = reachable.From
	}
	if c.unstable.EndsAfter(reachable.To) {
		settled = append(settled, index.Span{From: reachable.To, To: c.unstable.To})
		c.unstable.To = reachable.To
	}
	return settled
}

// isSettled reports whether the operator no longer follows a cell, because its outcome is final.
func (c *comparison) isSettled(cell []byte) bool {
	return c.forgets && (!isValue(cell) || !c.unstable.Has(cell))
}

// neverHolds reports whether the outcome of a cell is final, and is false or null.
func (c *comparison) neverHolds(cell []byte) bool {
	if !c.isSettled(cell) {
		return false
	}
	r, err := c.result(cell, c.is)
	return err == nil && rejects(r)
}

// nextCrossing returns the time at which the bound next crosses a stored row, or sqlfunc.Never. It must follow
// findNearest.
func (c *comparison) nextCrossing(now int64) int64 {
	if len(c.nearest) == 0 {
		return sqlfunc.Never
	}
	return c.forecast.Until(now, 0, func(r sqlfunc.Range) bool {
		c.least, c.greatest = appendCell(c.least[:0], r.Least), appendCell(c.greatest[:0], r.Greatest)
		if !isValue(c.is) || !isValue(c.least) {
			return bytes.Equal(c.is, c.least)
		}
		return !slices.ContainsFunc(c.nearest, func(cell []byte) bool {
			side := c.side(cell, c.is)
			return c.side(cell, c.least) != side || c.side(cell, c.greatest) != side
		})
	})
}

// findNearest finds the stored values next to the bound, and at it. If the bound is no value, it takes any.
func (c *comparison) findNearest() {
	c.nearest = c.nearest[:0]
	addFirst := func(entries func(yield func(entry, weight []byte) bool)) {
		for entry := range entries {
			cell, _, err := splitEntry(entry)
			if err != nil {
				c.rows.Index().Fail(opstate.Corrupt(err))
			} else if isValue(cell) {
				c.nearest = append(c.nearest, bytes.Clone(cell))
			}
			break
		}
	}
	if !isValue(c.is) {
		addFirst(c.rows.Scan(nil, values.From))
		return
	}
	addFirst(c.rows.Scan(nil, c.is))
	if len(c.nearest) > 0 && bytes.Equal(c.nearest[0], c.is) {
		addFirst(c.rows.Scan(nil, enc.PrefixEnd(c.is)))
	}
	if !c.rises {
		addFirst(c.rows.Backward(nil, c.is))
	}
}
