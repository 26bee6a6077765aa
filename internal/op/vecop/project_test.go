package vecop

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/plan"
)

const projectedColumn rel.ColumnID = 1

// funcStep is a step that calls a function.
type funcStep func(sel []int32) []int32

func (funcStep) begin(*plan.TaskContext) {}

func (f funcStep) run(sel []int32) []int32 { return f(sel) }

// projection is a branch that evaluates an expression over projectedColumn.
type projection struct {
	expr  *scalar.Expr
	skips int // how many rows at the start of each block it does not see
	built int // the bytes that its earlier steps have built for each record
}

// project runs blocks of integers through the branches of one task, and describes their results and failures. Unless
// shares is set, each branch evaluates its own expression.
func project(shares bool, branches []projection, blocks ...[]int64) (log []string) {
	t := &task{stage: new(stages.Stage), root: newFrame(nil), conversions: map[rel.ColumnID]*conversion{}}
	input := t.root.column(projectedColumn)
	for i, p := range branches {
		if !shares {
			clear(t.conversions)
		}
		id := projectedColumn + 1 + rel.ColumnID(i)
		at := site{t, t.root, fmt.Sprint("branch ", i)}
		before := func(sel []int32) []int32 {
			t.ctx.Built = slices.Repeat([]int{p.built}, len(sel))
			return sel[p.skips:]
		}
		set := newProject(at, &rel.Project{Exprs: []*scalar.Expr{p.expr}, Into: []rel.Column{{ID: id}}})
		after := func(sel []int32) []int32 {
			for _, row := range sel {
				result := t.root.column(id).Value(int(row))
				log = append(log, fmt.Sprintf("%s, row %d: %s, built %d", at.label, row, result, t.ctx.Built[row]))
			}
			return nil
		}
		t.branches = append(t.branches, branch{funcStep(before), set, funcStep(after)})
	}
	t.fork = forkStep{t: t, branches: t.branches}
	t.tc = new(plan.TaskContext)
	t.ctx.Batch = new(batch.Batch)
	for _, block := range blocks {
		t.startBlock(make([]batch.Record, len(block)))
		input.Reset(types.Int.Type, len(block))
		copy(input.Int, block)
		t.run(vec.Iota(nil, len(block)))
		for _, r := range t.rejected {
			log = append(log, fmt.Sprintf("%s, row %d fails: %s", r.step, r.record, r.cause))
		}
	}
	return log
}

func TestSharingConversionsChangesNoResultAndNoFailure(t *testing.T) {
	var b scalar.Builder
	var at scalar.Source
	column := scalar.NewColumn(at, projectedColumn, types.Int)
	hundred := scalar.NewConstant(at, types.Int.Type, value.IntOf(100))
	sum := b.Call(at, scalar.Operator("+", 2), hundred, column)
	remainder := b.Call(at, scalar.Operator("%", 2), hundred, column)
	random := b.Call(at, scalar.Operator("+", 2), column, b.Call(at, scalar.Builtin("rand")))
	text := b.Call(at, scalar.Builtin("string"), column)
	tried := &scalar.Expr{Op: scalar.Try, Type: text.Type, Args: []*scalar.Expr{text}}
	if errs := b.Errors(); len(errs) > 0 {
		t.Fatal(errs)
	}
	blocks := [][]int64{{3, 7, 11}, {13, 0, 17}, {19, 23}}
	for name, branches := range map[string][]projection{
		"successive blocks":             {{expr: sum}, {expr: sum}},
		"different expressions":         {{expr: sum}, {expr: remainder}},
		"a row fails in each branch":    {{expr: remainder}, {expr: remainder}},
		"some rows before all":          {{expr: sum, skips: 1}, {expr: sum}, {expr: sum, skips: 1}},
		"rand":                          {{expr: random}, {expr: random}},
		"each branch counts its memory": {{expr: text}, {expr: text}},
		"a caught lack of memory":       {{expr: tried, built: scalar.MaxTotalMemory}, {expr: tried}},
	} {
		got := project(true, branches, blocks...)
		want := project(false, branches, blocks...)
		if !slices.Equal(got, want) {
			t.Errorf("%s:\n got %q\nwant %q", name, got, want)
		}
	}
}

func TestBranchesShareOneEvaluationOfABlock(t *testing.T) {
	for _, c := range []struct {
		name     string
		volatile bool
		want     int
	}{
		{name: "pure", want: 1},
		{name: "volatile", volatile: true, want: 2},
	} {
		calls := 0
		count := func(_ scalar.Caller, args []*vec.Column, sel []int32, out *vec.Column) {
			calls++
			out.CopyRows(args[0], sel)
		}
		f := scalar.Unlisted(scalar.Definition{Volatile: c.volatile, Loop: func(*scalar.Expr) scalar.Loop { return count }})
		column := scalar.NewColumn(scalar.Source{}, projectedColumn, types.Int)
		first := scalar.Expr{Op: scalar.Apply, Type: types.Int, Func: f, Args: []*scalar.Expr{column}}
		second := first
		project(true, []projection{{expr: &first}, {expr: &second}}, []int64{1, 2})
		if calls != c.want {
			t.Errorf("%s: %d evaluations, want %d", c.name, calls, c.want)
		}
	}
}
