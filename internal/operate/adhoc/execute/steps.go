package execute

import (
	"context"
	"math"
	"slices"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// evaluator is an expression over the columns of a frame.
type evaluator struct {
	expr    *expr
	ids     []id // of in
	program *scalar.Program
	in      vec.Rows
	out     vec.Column
}

func newEvaluator(f *frame, e *expr) *evaluator {
	ids := algebra.Distinct(e.Columns()...)
	v := &evaluator{expr: e, ids: ids, in: vec.Rows{Cols: f.all(ids)}}
	v.compile()
	return v
}

// compile makes a new program, and drops all buffers of the previous one.
func (v *evaluator) compile() {
	v.program = scalar.Compile(v.expr, func(c id) int { return slices.Index(v.ids, c) })
	v.out = *newColumn(v.program.Type().Type)
}

// builder is the scalar.Memory of some expressions.
type builder struct {
	account
	columns int   // the bytes of their columns
	built   int   // by the current evaluation
	most    int   // that it may build
	err     error // why the budget has refused
}

const computedValues = "the values that it computes"

// begin makes the builder that of the following evaluations.
func (b *builder) begin(most int) {
	b.most = most
	b.run.stop.Memory = b
}

// Build implements scalar.Memory.
func (b *builder) Build(n int) bool {
	b.built += n
	if b.built > b.most {
		return false
	}
	b.err = b.pin(b.columns+b.built, computedValues)
	return b.err == nil
}

// Expect implements scalar.Memory. The size is only a bound, so a query does not fail for it.
func (b *builder) Expect(n int) bool {
	if n > b.most-b.built {
		return false
	}
	r := b.run
	size := r.held - b.held + b.columns + b.built + n
	if !r.memory.TryReserve(size) {
		r.leaveTurn()
		b.err = r.memory.Reserve(r.ctx, min(size, r.memory.Size()+r.reader.Room()), computedValues)
	}
	return b.err == nil
}

// end releases the memory that Expect has reserved and the evaluation has not used. It returns an error if the memory
// budget or a cancellation has stopped an evaluation.
func (b *builder) end() error {
	r := b.run
	r.memory.Shrink(r.held + reservationStep)
	if r.stop.Reached() {
		return context.Cause(r.ctx)
	}
	return b.err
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
		const recent = 64 // ORDER BY and GROUP BY repeat the results, whose values may be large
		for i := max(len(c.run.computed)-recent, 0); i < len(c.run.computed); i++ {
			if known := c.run.computed[i].evaluator; known != nil && known.expr.Equal(e) {
				return c.run.given + i
			}
		}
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
	e = e.Rewrite(c.withLookup)
	if c.hoistBelow(e) {
		return c.asArgument(e)
	}
	return e
}

// withLookup returns a faster form of x = ANY (array) for a fixed array, and any other node as it is.
func (c *compiler) withLookup(e *expr) *expr {
	x, array, isAny := sqlfunc.AsAnyEquality(e)
	if !isAny || !isFixed(array) || !sqlfunc.IsHashable(x) {
		return e
	}
	for n := range x.Nodes() {
		if n.Op == scalar.Element { // x cannot be moved out of the test of an element
			return e
		}
	}
	return sqlfunc.AnyAsLookup(e, x, scalar.NewParameter(array.Source, c.argument(array), array.Type))
}

// hoistBelow reports whether an expression isFixed. If not, it replaces the fixed parts in place.
func (c *compiler) hoistBelow(e *expr) bool {
	var fixed []int
	for i, a := range e.Args {
		if c.hoistBelow(a) {
			fixed = append(fixed, i)
		}
	}
	if len(fixed) == len(e.Args) && isFixed(&expr{Op: e.Op, Func: e.Func}) {
		return true
	}
	for _, i := range fixed {
		e.Args[i] = c.asArgument(e.Args[i])
	}
	return false
}

func (c *compiler) asArgument(e *expr) *expr {
	if len(e.Args) == 0 {
		return e
	}
	return scalar.NewParameter(e.Source, c.argument(e), e.Type)
}

// computeArguments evaluates the computed arguments that the run does not have yet. If an expression fails, its error
// is stored in the argument, and raised only when that argument is used.
func (r *run) computeArguments() error {
	before := r.arguments.built
	r.arguments.begin(math.MaxInt)
	for _, c := range r.computed[len(r.exprs.Parameters)-r.given:] {
		a := scalar.Argument{Value: c.constant}
		if c.evaluator != nil {
			r.exprs.Errs, c.in.N = r.exprs.Errs[:0], 1
			c.program.Eval(&r.exprs, &c.in, allRows[:1], &c.out)
			if err := r.arguments.end(); err != nil {
				return err
			}
			a.Value = c.out.Value(0)
			if len(r.exprs.Errs) > 0 {
				a.Failure = pgerror.New(r.exprs.Errs[0].Code, r.exprs.Errs[0].Msg)
			}
		}
		r.exprs.Parameters = append(r.exprs.Parameters, a)
	}
	return r.progress((r.arguments.built - before) / bytesPerWork)
}

func (r *run) valueOf(argument int) (value.Value, error) {
	a := &r.exprs.Parameters[argument]
	if a.Failure != nil {
		return a.Value, Invalid(a.Failure, "")
	}
	return a.Value, nil
}

// oneRecord is scalar.Context.Records. It makes all rows of a block share one limit on memory. It is never modified.
var oneRecord [maxBlockRows]int32

// step filters the rows of a frame, or computes columns for them.
type step struct {
	run        *run
	frame      *frame
	evaluators []*evaluator
	filters    bool
	kept       []int32
	piece      int  // how many rows it evaluates at once
	rowByRow   bool // an expression has an effect, or sees one
	nodes      int  // of its expressions
	memory     builder
	compiledAt int // run.built when the evaluators were compiled
}

func (c *compiler) newStep(f *frame, exprs []*expr, filters bool) *step {
	s := &step{run: c.run, frame: f, filters: filters, piece: maxBlockRows, memory: builder{account: c.account()}}
	for _, e := range exprs {
		e = c.hoisted(e)
		s.evaluators = append(s.evaluators, newEvaluator(f, e))
		for n := range e.Nodes() {
			s.nodes++
			s.rowByRow = s.rowByRow || n.IsVolatileCall() && len(n.Args) > 0
		}
	}
	c.run.nodes += s.nodes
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
		if s.rowByRow {
			piece = sel[:1]
		}
		kept, err := s.evaluate(piece)
		if err != nil {
			return err
		}
		const nodesPerWork = 32
		if err := r.progress(len(piece)*(1+s.nodes/nodesPerWork) + s.memory.built/bytesPerWork); err != nil {
			return err
		}
		switch failures := r.exprs.Errs; {
		case len(failures) == 0:
		case len(piece) == 1:
			return Invalid(failure(failures[0]), "")
		default:
			s.piece = len(piece) / 2
			continue
		}
		sel = sel[len(piece):]
		if s.memory.built < r.pieceBytes()/2 {
			s.piece = min(s.piece+s.piece/8+1, maxBlockRows)
		}
		if len(kept) > 0 {
			if err := emit(kept); err != nil {
				return err
			}
		}
	}
	return nil
}

// pieceBytes is what the expressions of a step may build for several rows together.
func (r *run) pieceBytes() int { return 4 * r.blockBytes }

// dropStale frees the values of earlier evaluations once they may be many. The columns of a program keep them in the rows
// that later evaluations have not selected, also if another step has built them.
func (s *step) dropStale() {
	const perNode = 4 << 10 // so that compiling takes little time compared with building
	if s.run.built-s.compiledAt >= 2*s.run.pieceBytes()+perNode*s.nodes {
		s.recompile()
	}
}

// release frees large values at the end of the input, because later operators may still have work to do.
func (s *step) release() {
	if s.memory.built > maxBlockBytes {
		s.recompile()
		s.memory.built = 0
		s.memory.close()
	}
}

func (s *step) recompile() {
	s.compiledAt = s.run.built
	for _, e := range s.evaluators {
		e.compile()
	}
}

// evaluate returns the rows that remain. It stops at the first expression that fails, which is then in run.exprs.Errs.
func (s *step) evaluate(sel []int32) (kept []int32, _ error) {
	s.dropStale()
	s.memory.built = 0
	s.memory.columns = s.frame.n * s.nodes * cellBytes
	if err := s.memory.pin(s.memory.columns, computedValues); err != nil {
		return nil, err
	}
	most := math.MaxInt
	if len(sel) > 1 {
		most = s.run.pieceBytes()
	}
	s.memory.begin(most)
	ctx := &s.run.exprs
	ctx.Errs = ctx.Errs[:0]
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
	s.run.built += s.memory.built
	return sel, s.memory.end()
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
		defer s.release()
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
	return c.watchFilter(n, c.newStep(in.frame, open, true).after(in))
}

// failure is the error of an expression.
type failure scalar.RowError

func (f failure) Error() string          { return f.Msg }
func (f failure) Unwrap() error          { return f.Err }
func (f failure) SQLState() pgerror.Code { return f.Code }
