package steps

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/expr"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file gives the rows of updating streams an order and a time that do not depend on batches. With these, the steps
// that are defined by arrival or by watermarks turn into operators that retract.

// upstreamKey returns the key of the table or aggregate at which a path starts, and nil if it starts elsewhere.
func (p *path) upstreamKey() []rel.ColumnID { return rel.IDs(keyOfState(p.Start)) }

func keyOfState(n rel.Node) []rel.Column {
	switch op := n.(type) {
	case *rel.Latest:
		return op.Results[:len(op.Key)]
	case *rel.Aggregate:
		return op.Results[:len(op.Results)-len(op.Values)]
	default:
		return nil
	}
}

// rowOrder returns the columns that order the rows of a stage after their event time. These are the time field and the
// offset of a record, the time field and the key of a table, and the key of an aggregate. Other operators get the order
// of their inputs, and are made to carry its columns.
func (c *typeChecker) rowOrder(start rel.Node) (order []rel.Column) {
	pick := func(wanted func(rel.Column) bool) {
		if i := slices.IndexFunc(start.Defines(), wanted); i >= 0 {
			order = append(order, start.Defines()[i])
		}
	}
	switch op := start.(type) {
	case *rel.Scan:
		pick(func(col rel.Column) bool { return col.ID == op.Time })
		pick(func(col rel.Column) bool { return col.Name == "_offset" })
	case *rel.Latest:
		if x := c.times[op]; x != nil {
			pick(func(col rel.Column) bool { return col.ID == x.Column })
		}
	case rel.Shuffler:
		for side := range 2 {
			if j, joins := op.(*rel.Join); side == 1 && (!joins || !j.Pairs) {
				break
			}
			for _, columns := range c.commonOrder(op, side) {
				order = append(order, c.Builder.Carry(op, side, columns))
			}
		}
	default:
	}
	return append(order, keyOfState(start)...)
}

// commonOrder returns the leading columns of rowOrder that have the same types on all inputs of one side of an
// operator. Each element has the column of every input, which is zero for those of the other side.
func (c *typeChecker) commonOrder(op rel.Operator, side int) (common [][]rel.Column) {
	inputs, first := op.Base().Inputs, -1
	for i, in := range inputs {
		if in.Side != side {
			continue
		}
		order := c.rowOrder(c.Builder.AtInput(in).Start)
		if first < 0 {
			first = i
			for range order {
				common = append(common, make([]rel.Column, len(inputs)))
			}
		}
		for n := range common {
			if n == len(order) || i != first && order[n].Type.Type != common[n][first].Type.Type {
				common = common[:n]
				break
			}
			common[n][i] = order[n]
		}
	}
	return common
}

// orderInputs sets the order of each input of an aggregate or a table that retracts.
func (c *typeChecker) orderInputs(op rel.Operator) {
	for _, in := range op.Base().Inputs {
		in.Order = rel.IDs(c.rowOrder(c.Builder.AtInput(in).Start))
	}
}

// These hidden fields hold times of the rows that an operator receives.
const (
	timeField      = " event time"
	deadlineField  = " deadline"   // the last event time that can match in a join
	batchTimeField = " batch time" // the batch time of the row's last change
)

// exposeTimes copies the event time of each input of a rel.Shuffler to timeField, and returns the columns.
func (c *typeChecker) exposeTimes(op rel.Operator) (columns []rel.ColumnID) {
	for _, in := range op.Base().Inputs {
		columns = append(columns, c.exposeTime(in, timeField, rel.GetTime{}))
	}
	return columns
}

// exposeTime adds a step at the end of an input that defines a field with the given name.
func (c *typeChecker) exposeTime(in *rel.Input, name string, step rel.GetTime) rel.ColumnID {
	e := c.Builder.AtInput(in)
	step.Step, step.Into = e.Step(in.Label), e.Define(name, types.Time.NotNull())
	e.Node, in.From = &step, &step
	return step.Into.ID
}

// bindHidden binds an expression that the front end has written. It returns nil after a problem with one of its fields,
// which has been reported.
func bindHidden(e *bind.Env, format string, args ...any) *scalar.Expr {
	x, err := expr.Parse(fmt.Sprintf(format, args...))
	if err != nil {
		return nil
	}
	bound, errs := x.Bind(e.Scope)
	if len(errs) > 0 {
		return nil
	}
	return bound
}

// continueTimed is continueWith for an operator whose inputs may have had exposeTimes.
func (s *forwardStep) continueTimed(c *typeChecker, added ...types.Field) {
	op := c.operators[s.stepDecl].(rel.Shuffler)
	e := c.Builder.AfterShuffle(op, "", nil, added...)
	e.Drop(batchTimeField)
	if _, timed := e.Scope.Declared(timeField); timed {
		c.times[op] = bindHidden(e, "%s", bind.FieldText(timeField))
		e.Drop(timeField)
	}
	c.continueAfter(s.stepDecl, e)
}

// retractDedup replaces a dedup by the top-N that keeps the first or the last of each key's current rows.
func (c *typeChecker) retractDedup(st *stepDecl, d *rel.Dedup) {
	ttl := d.State.TTL
	top := &rel.TopN{Shuffle: d.Shuffle, Rows: 1, Order: rel.Ordering{Text: "position"}, Spaced: ttl != nil && !d.Last}
	timed := !slices.ContainsFunc(top.Inputs, func(in *rel.Input) bool { return !c.Builder.Of(in.From).Timed })
	common := c.commonOrder(top, 0)
	for i, in := range top.Inputs {
		if top.Spaced && !ttl.ByEventTime() {
			in.Order = append(in.Order, c.exposeTime(in, batchTimeField, rel.GetTime{OfBatch: true}))
		}
		if timed {
			in.Order = append(in.Order, c.exposeTime(in, timeField, rel.GetTime{}))
		}
		for _, columns := range common {
			in.Order = append(in.Order, columns[i].ID)
		}
	}
	top.Order.Descending = slices.Repeat([]bool{d.Last}, len(top.Inputs[0].Order))
	if d.Last {
		top.Order.Text += " desc"
	}
	c.flow.Operators[slices.Index(c.flow.Operators, c.operators[st])], c.operators[st] = top, top
}

// retractOver makes an OVER window in event time one that is ordered by a column with that time.
func (c *typeChecker) retractOver(st *stepDecl, o *rel.Over) {
	common := c.commonOrder(o, 0)
	for i, column := range c.exposeTimes(o) {
		o.Inputs[i].Order = []rel.ColumnID{column}
		for _, columns := range common {
			o.Inputs[i].Order = append(o.Inputs[i].Order, columns[i].ID)
		}
	}
	o.Order.Descending, o.Retention = make([]bool, 1+len(common)), c.retention(st, o)
}

// retentionField is the setting that bounds the state of a step in event time whose input is updating.
func retentionField() *setting.Field {
	return &setting.Field{
		Name: "retention", Kind: setting.Duration, Min: 1,
		Default: "7d, or none if the steps before it keep all of its input rows",
		Doc:     "With an updating input: for how long of event time a row can still change. A later change is late.",
	}
}

// retention returns the setting retention of a join, an OVER window or a lookup that retracts. Without one, its state
// is bounded only if an input has rows that are never retracted.
func (c *typeChecker) retention(st *stepDecl, op rel.Operator) time.Duration {
	if n := st.n.Get("retention"); n != nil {
		return n.Duration
	}
	for _, in := range op.Base().Inputs {
		if rows := c.Builder.Of(in.From); !rows.Updating() || slices.ContainsFunc(rows.Producers, c.leavesRows) {
			return plan.DefaultRetention
		}
	}
	return 0
}

// leavesRows reports whether an operator, or one before it, forgets results without retracting them.
func (c *typeChecker) leavesRows(op rel.Operator) bool {
	switch op := op.(type) {
	case *rel.Aggregate:
		return op.Windows != nil
	case *rel.Latest:
		return false
	default:
		return rel.Retention(op) > 0 || slices.ContainsFunc(op.Base().Inputs, func(in *rel.Input) bool {
			return slices.ContainsFunc(c.Builder.Of(in.From).Producers, c.leavesRows)
		})
	}
}

// retractIntervalJoin makes an interval join an unbounded one whose times must match, and returns the environment of
// its results. These have the times that they would have in an append-only join: the later one of a pair, and for an
// unmatched row the last at which it could match. A window after the join is therefore open for as long as a match can
// be on time.
func (s *joinStep) retractIntervalJoin(c *typeChecker) *bind.Env {
	j, alias := s.operator, cmp.Or(s.alias, " right")
	if j.Window == nil && j.Between == nil {
		j.Within, j.Between = 0, &[2]time.Duration{-j.Within, j.Within}
	}
	j.Unbounded, j.Retention = true, c.retention(s.stepDecl, j)
	c.exposeTimes(j)
	for _, in := range j.Inputs {
		deadline := rel.GetTime{Window: j.Window}
		if b := j.Between; b != nil {
			deadline.Plus = max([...]time.Duration{b[1], -b[0]}[in.Side], 0)
		}
		c.exposeTime(in, deadlineField, deadline)
	}
	e := c.Builder.AfterShuffle(j, alias, c.m.namedAfter(s.stepDecl))
	field := func(side int, name string) string { return bind.FieldText([...]string{"", alias + "."}[side] + name) }
	at := field(0, deadlineField)
	if j.Pairs {
		at = fmt.Sprintf("max(%s ?? %s, %[2]s ?? %[1]s)", field(0, timeField), field(1, timeField))
		for side, outer := range j.Outer {
			if outer {
				at = fmt.Sprintf("%s == nil ? %s : (%s)", field(1-side, timeField), field(side, deadlineField), at)
			}
		}
	}
	c.times[j] = bindHidden(e, "%s", at)
	for _, name := range []string{timeField, deadlineField} {
		e.Drop(name)
		e.Drop(alias + "." + name)
	}
	if s.alias == "" {
		e.Drop(alias)
	}
	return e
}
