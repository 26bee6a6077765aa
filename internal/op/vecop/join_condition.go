package vecop

import (
	"errors"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/plan"
)

// joinCondition evaluates the condition of a join for one pair of rows at a time.
type joinCondition struct {
	compiler
	operator  *stages.Operator
	join      *rel.Join
	carried   [2][]int // by side, as indices in join.Fields
	pair      vec.Rows // has a column for each of those
	condition *scalar.Program
	ctx       scalar.Context
	matched   []int32
	namer     *rowNamer // nil until a pair fails
}

// newJoinCondition compiles the condition of a join that has one.
func (c compiler) newJoinCondition(x *stages.Operator, j *rel.Join) *joinCondition {
	t := &joinCondition{compiler: c, operator: x, join: j, carried: [2][]int{j.Carried(0), j.Carried(1)}, pair: vec.Rows{N: 1}}
	for range j.Fields {
		t.pair.Cols = append(t.pair.Cols, new(vec.Column))
	}
	t.condition = scalar.Compile(j.Condition, func(id rel.ColumnID) int {
		return slices.IndexFunc(j.Fields, func(f rel.CarriedField) bool { return f.ID == id })
	})
	t.ctx = scalar.Context{Step: j.Inputs[0].Label, Offsets: []int64{0}, Records: []int32{0}}
	return t
}

// Matches is a join.Condition.
func (t *joinCondition) Matches(c *plan.KeyContext, left, right []byte, pairs int64) (_ bool, err error) {
	for side, row := range [...][]byte{left, right} {
		for _, k := range t.carried[side] {
			var v value.Value
			if v, row, err = value.ViewBinary(row); err != nil {
				return false, err
			}
			column := t.pair.Cols[k]
			column.Reset(t.join.Fields[k].Type.Type, 1)
			if err := column.SetValue(0, v); err != nil {
				return false, err
			}
		}
	}
	t.ctx.Batch = c.Batch
	t.ctx.Errs = t.ctx.Errs[:0]
	t.ctx.Built = vec.Extend(t.ctx.Built[:0], 1)
	t.matched = t.condition.Filter(&t.ctx, &t.pair, t.ctx.Records, t.matched[:0])
	if len(t.ctx.Errs) == 0 {
		return len(t.matched) > 0, nil
	}
	switch cause := t.ctx.Errs[0].Msg; {
	case t.catalog.IsTransient != nil && t.catalog.IsTransient(t.ctx.Errs[0].Err):
		return false, batch.NewError(batch.Transient, batch.CodeUserError, t.ctx.Step, errors.New(cause), "")
	case t.operator.KeepsFailures() && pairs != 0:
		return false, t.sendFailure(c, slices.Concat(left, right), pairs, t.ctx.Errs[0])
	case pairs <= 0: // the failure was reported when the pair was added
	default:
		return false, t.reject(c, cause)
	}
	return false, nil
}

// maxPairName keeps a large value from crowding the cause out of a dead letter.
const maxPairName = 1000

// reject applies the bad-record policy to the current pair.
func (t *joinCondition) reject(c *plan.KeyContext, cause string) error {
	name := t.namePair(c.Key)
	if len(name) > maxPairName {
		name = strings.ToValidUTF8(name[:maxPairName], "") + "…"
	}
	row := plan.NameRow(name, plan.Rejected{Kind: plan.RejectBad, Step: t.ctx.Step, Cause: cause})
	if c.OnBad == plan.Stop {
		remedy := t.stopRemedy(phrase.Plain("the rows or the join's condition"), t.operator)
		return phrase.NewError(batch.Permanent, batch.CodeBadRecord, t.ctx.Step, errors.New(row.Cause), remedy)
	}
	c.Reject(row)
	return nil
}

// namePair names the rows of the current pair.
func (t *joinCondition) namePair(key []byte) string {
	if t.namer == nil {
		t.namer = newRowNamer(t.join, everyColumn)
	}
	var pair []value.Value
	for _, column := range t.pair.Cols {
		pair = append(pair, column.Value(0))
	}
	return t.namer.name(key, pair, everyColumn)
}

// sendFailure adds the current pair, whose encoded rows are content, to the join's failure state, or retracts it.
func (t *joinCondition) sendFailure(c *plan.KeyContext, content []byte, pairs int64, cause scalar.RowError) error {
	row := failing.Row{ID: failing.AppendID(nil, c.Key, content), Where: t.namePair(c.Key)}
	row.Cause = cause.Msg
	row.Code = cause.Code
	if err := c.Send(t.operator.Failures.Slot, failing.Key, row.Delta(pairs)); err != nil {
		return tooLarge(phrase.Stream(t.operator.Stream), err)
	}
	return nil
}
