package vecop

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/plan"
)

// step is a stages.Step in one task.
type step interface {
	begin(tc *plan.TaskContext)
	// run processes the rows in sel, which it does not modify, and returns the rows for the next step. A step that
	// ends its branch returns nil.
	run(sel []int32) []int32
}

// branch is a list of steps, each of which takes the rows of the one before it.
type branch []step

// newBranches returns a branch for each of the steps that take the rows of a frame.
func (t *task) newBranches(steps []*stages.Step, f *frame) (all []branch) {
	for _, s := range steps {
		switch {
		case t.needs != nil && !t.needs(s):
		case t.stage.AfterTotal() && !s.TakesEmptyTotal():
			all = append(all, append(branch{skipVacant{t}}, t.newBranch(s, f)...))
		default:
			all = append(all, slices.Concat(t.guardUpdates(s, f, len(steps)), t.guardUnfit(s, f), t.newBranch(s, f)))
		}
	}
	return all
}

func (t *task) newBranch(s *stages.Step, f *frame) branch {
	if s.To != nil {
		return t.blamed(s, t.countedEntry(site{t, f, s.Input.Label}, s)...)
	}
	at := site{t, f, s.Node.(rel.RowStep).Own().Label}
	var first step
	switch n := s.Node.(type) { //nolint:gochecksumtype // the other nodes are operators, or no steps at all
	case *rel.Filter:
		first = &filterStep{site: at, condition: f.compile(n.Condition)}
	case *rel.Project:
		first = newProject(at, n)
	case *rel.SetTime:
		first = newSetTime(at, n)
	case *rel.GetTime:
		first = &getTimeStep{site: at, of: n, into: f.define(n.Into.ID)}
	case *rel.Unnest:
		unnest := newFlatMap(at, n)
		first, f = unnest, unnest.next
	case *rel.TableLookup:
		first = newTableLookup(at, n)
	case *rel.Peek:
		first = &peekStep{site: at, peek: n, columns: f.columns(rel.IDs(n.Shows))}
	case *rel.Write:
		return branch{newWrite(at, n)}
	case *rel.Answer:
		if n.Deferred {
			return nil
		}
		return branch{newAnswer(at, n)}
	default:
		panic(fmt.Sprintf("vecop: %T is not a step", n))
	}
	next := t.newBranches(s.Next, f)
	if len(next) == 1 {
		return append(t.blamed(s, first), next[0]...)
	}
	return append(t.blamed(s, first), &forkStep{t: t, branches: next})
}

// newEntry returns the steps that hand the rows of one path to an operator.
func (t *task) newEntry(at site, s *stages.Step) (b branch) {
	switch op := s.Node.(type) {
	case *rel.Aggregate:
		if s.To.Retracts && !stored.Retracting(s.To, op).Partial {
			return branch{newRetracting(at, s, op)}
		}
		return branch{newCombine(at, s, op)}
	case *rel.Latest:
		if op.Captured {
			return branch{newCapture(at, s)}
		}
		return branch{newUpsert(at, s, op)}
	default:
	}
	if at.f != t.root {
		b = branch{newRowLimit(at, s)}
	}
	if takesChanges(s.To.Node) {
		return append(b, newChange(at, s))
	}
	return append(b, newSend(at, s))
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

// site is the position of a step in its task: the frame of its rows, and its label. Steps embed it.
type site struct {
	t     *task
	f     *frame
	label string
}

func (*site) begin(*plan.TaskContext) {}

// eval evaluates p over the selected rows, rejects those for which it fails, and returns the others.
func (s *site) eval(p *scalar.Program, sel []int32, into *vec.Column) []int32 {
	p.Eval(s.t.evaluating(s.f, s.label), &s.f.rows, sel, into)
	return s.t.withoutFailed(s.f, sel)
}

// match appends to dst the selected rows for which a condition is true. The caller handles the failed rows.
func (s *site) match(condition *scalar.Program, sel, dst []int32) []int32 {
	return condition.Filter(s.t.evaluating(s.f, s.label), &s.f.rows, sel, dst)
}

// reject rejects the record of a row as bad.
func (s *site) reject(row int32, cause string) {
	s.t.reject(s.f.records[row], plan.RejectBad, s.label, cause)
}

// forkStep passes the same rows through several branches.
type forkStep struct {
	t        *task
	branches []branch
	built    []int // see run
}

func (s *forkStep) begin(tc *plan.TaskContext) { beginAll(s.branches, tc) }

func (s *forkStep) run(sel []int32) []int32 {
	if !s.t.expands || !s.t.stage.Updating() {
		runAll(s.branches, sel)
		return nil
	}
	// A retraction runs through only some branches, and must meet the limits exactly where its insert did. So what one
	// branch builds does not count against another.
	s.built = append(s.built[:0], s.t.ctx.Built...)
	for i := range s.branches {
		copy(s.t.ctx.Built, s.built)
		runAll(s.branches[i:i+1], sel)
	}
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

// skipVacant keeps the row of a total without input rows from the steps that could not take it back.
type skipVacant struct{ t *task }

func (skipVacant) begin(*plan.TaskContext) {}

func (s skipVacant) run(sel []int32) []int32 {
	if s.t.vacant {
		return nil
	}
	return sel
}

type filterStep struct {
	site
	condition *scalar.Program
	kept      []int32
}

func (s *filterStep) run(sel []int32) []int32 {
	s.kept = s.match(s.condition, sel, s.kept[:0])
	s.t.tc.Filtered += int64(len(sel) - len(s.kept) - len(s.t.ctx.Errs))
	s.kept = s.t.rejectFailed(s.f, s.kept)
	return s.kept
}
