package vecop

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// setStep computes columns.
type setStep struct {
	site
	in          vec.Rows // the frame's rows without the columns that the step computes
	assignments []assignment
}

type assignment struct {
	program *scalar.Program
	into    *vec.Column

	// If shared is set, into refers to the memory of own, or of another step's own.
	shared *conversion
	own    *vec.Column
}

// conversion is an expression over one column that several branches may have. Each view, for example, converts the
// columns of a table to their declared types. Once one branch has evaluated it for a whole block, the others take that
// result.
type conversion struct {
	expr   *scalar.Expr
	result *vec.Column // nil at first
	pass   int         // the task.pass to which result belongs
}

func newSet(at site, exprs []*scalar.Expr, into ...*vec.Column) *setStep {
	s := &setStep{site: at}
	for i, x := range exprs {
		s.assignments = append(s.assignments, assignment{program: s.f.compile(x), into: into[i]})
	}
	s.in.Cols = slices.Clone(s.f.rows.Cols)
	for i, c := range s.in.Cols {
		if slices.Contains(into, c) {
			s.in.Cols[i] = nil
		}
	}
	return s
}

func newProject(at site, n *rel.Project) *setStep {
	var into []*vec.Column
	for _, c := range n.Into {
		into = append(into, at.f.define(c.ID))
	}
	s := newSet(at, n.Exprs, into...)
	for i, x := range n.Exprs {
		if shared := at.conversionOf(x); shared != nil {
			s.assignments[i].shared = shared
			s.assignments[i].own = new(vec.Column)
		}
	}
	return s
}

// conversionOf returns nil if the result of an expression is not shared. Only the first expression over each column is.
func (s *site) conversionOf(x *scalar.Expr) *conversion {
	columns := slices.Compact(x.Columns())
	if s.f != s.t.root || len(columns) != 1 || !isShareable(x) {
		return nil
	}
	first := s.t.conversions[columns[0]]
	if first == nil {
		first = &conversion{expr: x}
		s.t.conversions[columns[0]] = first
	} else if !first.expr.Equal(x) {
		return nil
	}
	return first
}

// isShareable reports whether an expression gives the same result as any other that is Equal to it.
func isShareable(x *scalar.Expr) bool {
	for n := range x.Nodes() {
		// Try gives null in a branch that has reached the memory limit of a record.
		if n.Op == scalar.Try {
			return false
		}
	}
	return x.Deterministic() && !x.Volatile() && !x.CallsGo()
}

func (s *setStep) run(sel []int32) []int32 {
	s.in.N = s.f.rows.N
	for i := range s.assignments {
		a := &s.assignments[i]
		ctx := s.t.evaluating(s.f, s.label)
		if a.shared == nil {
			a.program.Eval(ctx, &s.in, sel, a.into)
		} else {
			*a.into = *s.convert(ctx, a, sel)
		}
		sel = s.t.withoutFailed(s.f, sel)
	}
	return sel
}

// convert returns the result of an assignment that has a conversion.
func (s *setStep) convert(ctx *scalar.Context, a *assignment, sel []int32) *vec.Column {
	if a.shared.result != nil && a.shared.pass == s.t.pass {
		return a.shared.result
	}
	built := ctx.AllBuilt
	a.program.Eval(ctx, &s.in, sel, a.own)
	// Each branch must report its own failures, and count what it builds against the limits of a record.
	if len(sel) == s.in.N && len(ctx.Errs) == 0 && ctx.AllBuilt == built {
		a.shared.result = a.own
		a.shared.pass = s.t.pass
	}
	return a.own
}
