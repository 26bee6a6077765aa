package vecop

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/dataflow"
	"github.com/tridentd/tridentd/internal/compile/expr"
	"github.com/tridentd/tridentd/internal/plan"
)

// step is a dataflow.Step in one task.
type step interface {
	begin(tc *plan.TaskContext)
	// run processes the rows in sel, which it does not modify, and returns the rows for the next step. A step that
	// ends its branch returns nil.
	run(sel []int32) []int32
}

func (t *task) newStep(s dataflow.Step) step {
	switch s := s.(type) {
	case *dataflow.Filter:
		return &filterStep{site: t.site(s.Site), condition: compiled(expr.CompileFilter(s.Condition, s.Scope))}
	case *dataflow.Set:
		return t.newSet(s)
	case *dataflow.FlatMap:
		return t.newFlatMap(s)
	case *dataflow.TableLookup:
		return t.newTableLookup(s)
	case *dataflow.Peek:
		return t.newPeek(s)
	case *dataflow.Fork:
		return forkStep(t.newBranches(s.Branches))
	case *dataflow.Combine:
		if s.To.Retracts() {
			return t.newRetracting(s)
		}
		return t.newCombine(s)
	case *dataflow.Upsert:
		if s.To.Captured {
			return t.newCapture(s)
		}
		return t.newUpsert(s)
	case *dataflow.Send:
		if takesChanges(s.To) {
			return t.newChange(s)
		}
		return t.newSend(s)
	case *dataflow.Write:
		return t.newWrite(s)
	case *dataflow.Answer:
		return t.newAnswer(s)
	}
	panic(fmt.Sprintf("vecop: unknown step %T", s))
}

// branch is a dataflow.Branch in one task.
type branch []step

func (t *task) newBranches(branches []dataflow.Branch) []branch {
	all := make([]branch, len(branches))
	for i, b := range branches {
		if t.needs != nil && !t.needs(b) {
			continue
		}
		for _, s := range b {
			if send, ok := s.(*dataflow.Send); ok && send.Frame != t.stage.Root {
				all[i] = append(all[i], t.newRowLimit(send))
			}
			all[i] = append(all[i], t.newStep(s))
		}
	}
	return all
}

func beginAll(branches []branch, tc *plan.TaskContext) {
	for _, b := range branches {
		for _, s := range b {
			s.begin(tc)
		}
	}
}

// runAll passes the same rows through each branch.
func runAll(branches []branch, sel []int32) {
	for _, b := range branches {
		rows := sel
		for i := 0; i < len(b) && len(rows) > 0; i++ {
			rows = b[i].run(rows)
		}
	}
}

// site is a dataflow.Site in one task. Steps embed it.
type site struct {
	t     *task
	f     *frame
	label string
}

func (t *task) site(s dataflow.Site) site { return site{t: t, f: t.frame(s.Frame), label: s.Label} }

func (*site) begin(*plan.TaskContext) {}

// eval evaluates p over the selected rows, rejects those for which it fails, and returns the others.
func (s *site) eval(p *expr.Program, sel []int32, into *vec.Column) []int32 {
	p.Eval(s.t.evaluating(s.f, s.label), &s.f.rows, sel, into)
	return s.t.withoutFailed(s.f, sel)
}

// match appends to dst the selected rows for which a condition is true. The caller handles the failed rows.
func (s *site) match(condition *expr.Program, sel, dst []int32) []int32 {
	return condition.Filter(s.t.evaluating(s.f, s.label), &s.f.rows, sel, dst)
}

// reject rejects the record of a row as bad.
func (s *site) reject(row int32, cause string) {
	s.t.reject(s.f.records[row], plan.RejectBad, s.label, cause)
}

type forkStep []branch

func (s forkStep) begin(tc *plan.TaskContext) { beginAll(s, tc) }

func (s forkStep) run(sel []int32) []int32 {
	runAll(s, sel)
	return nil
}

// lateRows diverts the late rows of a step to other branches.
type lateRows struct {
	branches []branch
	rows     []int32
}

// take keeps a late row for flush. It returns false if no branch takes late rows.
func (l *lateRows) take(row int32) bool {
	if len(l.branches) > 0 {
		l.rows = append(l.rows, row)
	}
	return len(l.branches) > 0
}

func (l *lateRows) flush() {
	runAll(l.branches, l.rows)
	l.rows = l.rows[:0]
}

type filterStep struct {
	site
	condition *expr.Program
	kept      []int32
}

func (s *filterStep) run(sel []int32) []int32 {
	s.kept = s.match(s.condition, sel, s.kept[:0])
	s.t.tc.Filtered += int64(len(sel) - len(s.kept) - len(s.t.ctx.Errs))
	s.kept = s.t.rejectFailed(s.f, s.kept)
	return s.kept
}

type setStep struct {
	site
	programs []*expr.Program
	in       vec.Rows // the frame's rows without the columns that the step computes
	into     []*vec.Column
}

func (t *task) newSet(d *dataflow.Set) *setStep {
	s := &setStep{site: t.site(d.Site)}
	s.in.Cols, s.into = slices.Clone(s.f.rows.Cols), s.f.columns(d.Into)
	for i, x := range d.Exprs {
		s.programs = append(s.programs, compiled(expr.Compile(x, d.Scope)))
		s.in.Cols[d.Into[i]] = nil
	}
	return s
}

func (s *setStep) run(sel []int32) []int32 {
	s.in.N = s.f.rows.N
	for i, p := range s.programs {
		p.Eval(s.t.evaluating(s.f, s.label), &s.in, sel, s.into[i])
		sel = s.t.withoutFailed(s.f, sel)
	}
	return sel
}
