package execute

import (
	"context"
	"errors"
	"slices"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// evaluator is an expression over the columns of a frame.
type evaluator struct {
	program *scalar.Program
	in      vec.Rows
	out     vec.Column
}

func newEvaluator(f *frame, e *expr) *evaluator {
	ids := algebra.Distinct(e.Columns()...)
	program := scalar.Compile(e, func(c id) int { return slices.Index(ids, c) })
	v := &evaluator{program: program, in: vec.Rows{Cols: f.all(ids)}}
	v.out.Reset(program.Type().Type, 0)
	return v
}

// computed is an argument that a run derives from the given ones, once. It is either a constant or an expression.
type computed struct {
	constant value.Value
	*evaluator
}

// argument returns the number of the argument that has the value of an expression for which isFixed is true.
func (c *compiler) argument(e *expr) int {
	switch e.Op {
	case scalar.Parameter:
		return e.N
	case scalar.Constant:
		c.run.computed = append(c.run.computed, computed{constant: e.Value.Value})
	default:
		c.run.computed = append(c.run.computed, computed{evaluator: newEvaluator(new(frame), e)})
	}
	return c.run.given + len(c.run.computed) - 1
}

// isFixed reports whether an expression has the same value in all rows of a run.
func isFixed(e *expr) bool {
	for n := range e.Nodes() {
		if n.Op == scalar.Column || n.Op == scalar.Element {
			return false
		}
	}
	return e.Deterministic()
}

// hoisted returns an expression whose fixed parts are arguments, so that they are not computed for each row.
func (c *compiler) hoisted(e *expr) *expr {
	switch {
	case len(e.Args) == 0:
		return e
	case isFixed(e):
		return scalar.NewParameter(e.Source, c.argument(e), e.Type)
	}
	changed := *e
	changed.Args = make([]*expr, len(e.Args))
	for i, a := range e.Args {
		changed.Args[i] = c.hoisted(a)
	}
	return &changed
}

// computeArguments computes those that the run does not have yet. One that fails does so only where it is used.
func (r *run) computeArguments() error {
	r.built[0] = 0
	for _, c := range r.computed[len(r.exprs.Parameters)-r.given:] {
		a := scalar.Argument{Value: c.constant}
		if c.evaluator != nil {
			r.exprs.Errs, c.in.N = r.exprs.Errs[:0], 1
			c.program.Eval(&r.exprs, &c.in, allRows[:1], &c.out)
			a.Value = c.out.Value(0)
			if len(r.exprs.Errs) > 0 {
				a.Failure = pgerror.New(r.exprs.Errs[0].Code, r.exprs.Errs[0].Msg)
			}
		}
		r.exprs.Parameters = append(r.exprs.Parameters, a)
	}
	r.keep(&r.arguments, builtCopies*r.built[0])
	return r.progress(r.built[0] / bytesPerWork)
}

func (r *run) valueOf(argument int) (value.Value, error) {
	a := &r.exprs.Parameters[argument]
	if a.Failure != nil {
		return a.Value, Invalid(a.Failure, "")
	}
	return a.Value, nil
}

// oneRecord is scalar.Context.Records. It makes all rows of a block share one limit on memory. It is never modified.
var oneRecord [blockRows]int32

// builtCopies is how often a value that an expression has built may be in memory: in its buffer, and in a column.
const builtCopies = 2

// pieceMemory is what the expressions of a step may build for several rows together.
const pieceMemory = 4 << 20

// step filters the rows of a frame, or computes columns for them.
type step struct {
	run        *run
	frame      *frame
	evaluators []*evaluator
	filters    bool
	kept       []int32
	piece      int // how many rows it evaluates at once
	most       int // for run.keep
}

func (c *compiler) newStep(f *frame, exprs []*expr, filters bool) *step {
	s := &step{run: c.run, frame: f, filters: filters, piece: blockRows}
	for _, e := range exprs {
		s.evaluators = append(s.evaluators, newEvaluator(f, c.hoisted(e)))
	}
	return s
}

// apply evaluates the step for some rows, and passes those that remain to emit.
//
// If an evaluation fails, it is repeated for fewer rows. So large values take bounded memory, and the rows before a
// failing one are still emitted, which may be all that a LIMIT wants.
func (s *step) apply(sel []int32, emit consumer) error {
	r := s.run
	for len(sel) > 0 {
		piece := sel[:min(len(sel), s.piece)]
		kept, built := s.evaluate(piece)
		if err := r.progress(len(piece) + built/bytesPerWork); err != nil {
			return err
		}
		switch failures := r.exprs.Errs; {
		case len(failures) == 0:
		case errors.Is(failures[0].Err, scalar.ErrLimit):
			return context.Cause(r.ctx)
		case len(piece) == 1:
			return Invalid(failure(failures[0]), "")
		default:
			s.piece = len(piece) / 2
			continue
		}
		r.keep(&s.most, builtCopies*built+s.frame.n*len(s.evaluators)*value.Size)
		sel, s.piece = sel[len(piece):], min(s.piece+s.piece/8+1, blockRows)
		if len(kept) > 0 {
			if err := emit(kept); err != nil {
				return err
			}
		}
	}
	return nil
}

// evaluate returns the rows that remain, and the bytes that it has built. It stops at the first expression that fails.
func (s *step) evaluate(sel []int32) (kept []int32, built int) {
	ctx, before := &s.run.exprs, 0
	if len(sel) > 1 {
		before = scalar.MaxTotalMemory - pieceMemory
	}
	ctx.Errs, ctx.Built[0] = ctx.Errs[:0], before
	for _, e := range s.evaluators {
		e.in.N = s.frame.n
		if s.filters {
			s.kept = e.program.Filter(ctx, &e.in, sel, s.kept[:0])
			sel = s.kept
		} else {
			e.program.Eval(ctx, &e.in, sel, &e.out)
		}
		if len(sel) == 0 || len(ctx.Errs) > 0 {
			break
		}
	}
	return sel, ctx.Built[0] - before
}

// after returns the rows of an operator after the step.
func (s *step) after(in *rows) *rows {
	if len(s.evaluators) == 0 {
		return in
	}
	out := *in
	var next consumer
	apply := func(sel []int32) error { return s.apply(sel, next) }
	out.run = func(emit consumer) error {
		next = emit
		return in.run(apply)
	}
	return &out
}

// projection returns the step that computes expressions, and the column of each.
func (c *compiler) projection(f *frame, exprs []*expr) (*step, []*vec.Column) {
	isColumn := func(e *expr) bool { return e.Op == scalar.Column }
	s := c.newStep(f, slices.DeleteFunc(slices.Clone(exprs), isColumn), false)
	columns, evaluators := make([]*vec.Column, len(exprs)), s.evaluators
	for i, e := range exprs {
		if isColumn(e) {
			columns[i] = f.columns[e.Column]
		} else {
			columns[i], evaluators = &evaluators[0].out, evaluators[1:]
		}
	}
	return s, columns
}

// project adds columns to the frame of an operator, or replaces them.
func (c *compiler) project(in *rows, exprs []*expr, into []id) *rows {
	s, columns := c.projection(in.frame, exprs)
	for i, column := range columns {
		in.columns[into[i]] = column
	}
	return s.after(in)
}

func (c *compiler) filter(n *node, need []id, w want) *rows {
	in := c.input(n, need, w)
	open := slices.DeleteFunc(slices.Clone(n.Exprs), func(e *expr) bool { return slices.Contains(in.satisfied, e) })
	return c.newStep(in.frame, open, true).after(in)
}

// unnest makes a row for each element of a list.
type unnest struct {
	*frame
	run             *run
	list, element   *vec.Column
	from, to        []*vec.Column // the columns that are repeated
	parents, places []int32
}

func (c *compiler) unnest(n *node, need []id, w want) *rows {
	in, carried := c.input(n, need, w), among(n.In[0], need)
	s, lists := c.projection(in.frame, n.Exprs)
	u := &unnest{run: c.run, list: lists[0], element: newColumn(n.Into[0].Type), from: in.all(carried)}
	u.frame, u.to = newFrame(n, carried)
	u.columns[n.Into[0].ID], in = u.element, s.after(in)
	return &rows{frame: u.frame, run: func(emit consumer) error {
		return in.run(func(sel []int32) error { return u.expand(sel, emit) })
	}}
}

func (u *unnest) expand(sel []int32, emit consumer) error {
	u.parents, u.places = u.parents[:0], u.places[:0]
	for _, i := range sel {
		if u.list.IsNull(int(i)) {
			continue
		}
		span := u.list.List[i]
		for place := span.Start; place < span.Start+span.Len; place++ {
			u.parents, u.places = append(u.parents, i), append(u.places, place)
			if len(u.places) < blockRows {
				continue
			}
			if err := u.flush(emit); err != nil {
				return err
			}
		}
	}
	return u.flush(emit)
}

func (u *unnest) flush(emit consumer) error {
	if len(u.places) == 0 {
		return nil
	}
	u.element.Gather(u.list.Elems, u.places)
	for k, column := range u.to {
		column.Share(u.from[k], u.parents)
	}
	u.n, u.parents, u.places = len(u.places), u.parents[:0], u.places[:0]
	if err := u.run.progress(u.n); err != nil {
		return err
	}
	return emit(allRows[:u.n])
}

// failure is the error of an expression.
type failure scalar.RowError

func (f failure) Error() string          { return f.Msg }
func (f failure) Unwrap() error          { return f.Err }
func (f failure) SQLState() pgerror.Code { return f.Code }
