package scalar_test

import (
	"encoding/json"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// These tests cover what all expressions share. The single functions are tested with their syntax, in internal/lang/expr.

type expr = scalar.Expr

// The columns of testRows.
var (
	x    = scalar.NewColumn(scalar.Source{Text: "x"}, 1, types.Int)
	y    = scalar.NewColumn(scalar.Source{Text: "y"}, 2, types.Int)
	word = scalar.NewColumn(scalar.Source{Text: "word"}, 3, types.String)
)

func testRows(t *testing.T) *vec.Rows {
	t.Helper()
	null, n, s := value.NullValue(), value.IntOf, value.StringOf
	rows := &vec.Rows{N: 4}
	for i, values := range [][]value.Value{
		{n(7), n(-7), null, n(math.MaxInt64)},
		{n(2), n(0), n(3), n(1)},
		{s("12"), s("né"), null, s("")},
	} {
		c := new(vec.Column)
		c.Reset([]*expr{x, y, word}[i].Type.Type, 0)
		for _, v := range values {
			if err := c.AppendValue(v); err != nil {
				t.Fatal(err)
			}
		}
		rows.Cols = append(rows.Cols, c)
	}
	return rows
}

// builder is a scalar.Builder for nodes without a source.
type builder struct{ scalar.Builder }

func (b *builder) op(l *expr, name string, r *expr) *expr {
	return b.Call(scalar.Source{}, scalar.Operator(name, 2), l, r)
}

func (b *builder) call(name string, args ...*expr) *expr {
	return b.Call(scalar.Source{}, scalar.Builtin(name), args...)
}

func (b *builder) compare(l *expr, name string, r *expr) *expr {
	return b.Compare(scalar.Source{}, name, l, r)
}

func (b *builder) list(elements ...*expr) *expr { return b.List(scalar.Source{}, elements, false) }

func number(n int64) *expr {
	return scalar.NewConstant(scalar.Source{}, types.Int.Type, value.IntOf(n))
}

func text(s string) *expr {
	return scalar.NewConstant(scalar.Source{}, types.String.Type, value.StringOf(s))
}

// threeValued returns a node with SQL's meaning.
func threeValued(e *expr) *expr {
	c := *e
	c.N, c.Type.Nullable = scalar.ThreeValued, true
	return &c
}

func compile(e *expr) *scalar.Program {
	return scalar.Compile(e, func(id scalar.ColumnID) int { return int(id) - 1 })
}

// results returns the JSON of a program's value for each selected row, or "fails".
func results(t *testing.T, p *scalar.Program, sel ...int32) (all []string) {
	t.Helper()
	var ctx scalar.Context
	var out vec.Column
	p.Eval(&ctx, testRows(t), sel, &out)
	if sel == nil {
		sel = []int32{0, 1, 2, 3}
	}
	failures := ctx.Errs
	for _, row := range sel {
		if len(failures) > 0 && failures[0].Row == row && out.IsNull(int(row)) {
			all, failures = append(all, "fails"), failures[1:]
		} else {
			all = append(all, string(value.AppendJSON(nil, out.Value(int(row)))))
		}
	}
	if len(failures) > 0 {
		t.Errorf("failures are repeated, out of order, or of rows that are not selected or not null: %v", failures)
	}
	return all
}

func reread(t *testing.T, e *expr, functions *scalar.Functions) (*expr, error) {
	t.Helper()
	stored, err := json.Marshal(e)
	if err != nil {
		t.Fatal(err)
	}
	read := new(expr)
	if err := json.Unmarshal(stored, read); err != nil {
		t.Fatal(err)
	}
	return read, functions.Link(read)
}

// Each expression is read from its stored form, and evaluated for all rows, for each row alone, and as a filter.
func TestEvaluation(t *testing.T) {
	var b builder
	var none scalar.Source
	remainder, nonzero := b.op(x, "%", y), b.compare(y, "!=", number(0))
	isOdd := b.compare(remainder, "==", number(1))
	scaled := b.Lambda(none, "map", b.list(number(1), y), 1, func(element types.Type) *expr {
		return b.op(&expr{Op: scalar.Element, Type: element}, "*", y)
	})
	cases := map[string]struct {
		e    *expr
		want string
	}{
		"an overflow fails its row":      {b.op(x, "+", y), "9 -7 null fails"},
		"a row fails once":               {b.op(remainder, "+", remainder), "2 fails null 0"},
		"a conversion fails its row":     {b.call("int", word), "12 fails fails fails"},
		"an int is widened":              {b.op(y, "*", scalar.NewConstant(none, types.Float.Type, value.FloatOf(0.25))), "0.5 0 0.75 0.25"},
		"a text is built":                {b.op(word, "+", text("!")), `"12!" "né!" null "!"`},
		"a comparison is never null":     {b.compare(x, "<", y), "false true false false"},
		"in SQL it is":                   {threeValued(b.compare(x, "<", y)), "false true null false"},
		"a list is searched":             {b.In(none, x, b.list(number(7), y)), "true false false false"},
		"in SQL with null":               {threeValued(b.In(none, x, b.list(number(7), number(8)))), "true false null false"},
		"and guards its right side":      {b.Logic(none, scalar.And, "&&", nonzero, isOdd), "true false false false"},
		"or guards its right side":       {b.Logic(none, scalar.Or, "||", b.Not(none, "!", nonzero), isOdd), "true true false false"},
		"a condition guards a branch":    {b.If(none, nonzero, remainder, y), "1 0 null 0"},
		"a default is only for null":     {b.OrElse(none, x, b.op(number(7), "%", y)), "7 -7 1 9223372036854775807"},
		"a default hides no failure":     {b.OrElse(none, remainder, y), "1 fails 3 0"},
		"an index beyond the list fails": {b.Member(none, b.list(x, y), y, false), "fails -7 fails 1"},
		"unless it is optional":          {b.Member(none, b.list(x, y), y, true), "null -7 null 1"},
		"a lambda reads its row":         {scaled, "[2,4] [0,0] [3,9] [1,1]"},
	}
	if mistakes := b.Errors(); len(mistakes) > 0 {
		t.Fatal(mistakes)
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			e, err := reread(t, c.e, nil)
			if err != nil || !e.Equal(c.e) {
				t.Fatalf("the stored expression is read as another one (%v)", err)
			}
			p, want := compile(e), strings.Fields(c.want)
			if got := results(t, p); !slices.Equal(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
			var passing []int32
			for row := range int32(len(want)) {
				if got := results(t, p, row)[0]; got != want[row] {
					t.Errorf("row %d alone is %s, want %s", row, got, want[row])
				}
				if want[row] == "true" {
					passing = append(passing, row)
				}
			}
			if e.Type.Kind != vec.Bool {
				return
			}
			if got := p.Filter(new(scalar.Context), testRows(t), nil, nil); !slices.Equal(got, passing) {
				t.Errorf("the rows %v pass the filter, want %v", got, passing)
			}
		})
	}
}

func TestOnlyDeterministicCallsAreComputedInAdvance(t *testing.T) {
	var b builder
	if e := b.op(number(6), "*", b.call("len", text("abc"))); !e.Equal(number(18)) {
		t.Errorf("6 * len(abc) is a %s", e.Op)
	}
	if e := b.op(number(6), "*", b.call("rand")); e.Op == scalar.Constant || e.Deterministic() {
		t.Errorf("6 * rand() is a deterministic %s", e.Op)
	}
}

func TestEachMistakeIsReportedOnceAndInOrder(t *testing.T) {
	var b builder
	at := func(offset int) scalar.Source { return scalar.Source{Start: offset, At: offset} }
	second := b.Call(at(20), scalar.Builtin("lower"))
	first := b.Call(at(10), scalar.Builtin("len"), word, word)
	e := b.Call(at(15), scalar.Operator("*", 2), first, b.Call(at(25), scalar.Operator("+", 2), second, y))
	var offsets []int
	for _, mistake := range b.Errors() {
		offsets = append(offsets, mistake.Offset)
	}
	if e.Op != scalar.Invalid || !slices.Equal(offsets, []int{10, 20}) {
		t.Errorf("the expression is a %q, with mistakes at %v: %v", e.Op, offsets, b.Errors())
	}
}

func TestRewriteLeavesTheOriginalUnchanged(t *testing.T) {
	var b builder
	e := b.op(x, "-", b.op(y, "*", x))
	rewritten := e.Rewrite(func(n *expr) *expr {
		if n.Column == x.Column {
			n.Column = y.Column
		}
		return n
	})
	if !rewritten.Equal(b.op(y, "-", b.op(y, "*", y))) || rewritten.Equal(e) {
		t.Errorf("the result reads the columns %v", rewritten.Columns())
	}
	if got := e.Columns(); !slices.Equal(got, []scalar.ColumnID{1, 2, 1}) {
		t.Errorf("the original reads the columns %v", got)
	}
}

func TestAGoFunctionFailsOnlyItsRowAndIsLinkedByName(t *testing.T) {
	errOne := errors.New("one is too few")
	share, err := scalar.NewCustom("share", func(n int64) (int64, error) {
		if n == 1 {
			return 0, errOne
		}
		return 6 / n, nil // panics for 0
	}, scalar.Pure)
	if err != nil {
		t.Fatal(err)
	}
	functions, err := scalar.NewFunctions([]*scalar.Custom{share})
	if err != nil {
		t.Fatal(err)
	}
	call := new(scalar.Builder).Call(scalar.Source{}, functions.Lookup("share"), y)
	if _, err := reread(t, call, nil); err == nil || !strings.Contains(err.Error(), "there is no function share()") {
		t.Errorf("without the function: %v", err)
	}
	e, err := reread(t, call, functions)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := results(t, compile(e)), strings.Fields("3 fails 2 fails"); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	var ctx scalar.Context
	compile(e).Eval(&ctx, testRows(t), []int32{3}, new(vec.Column))
	if len(ctx.Errs) != 1 || !errors.Is(ctx.Errs[0].Err, errOne) {
		t.Errorf("the failure lacks the function's error: %v", ctx.Errs)
	}
}

func TestARowThatBuildsTooMuchFailsAlone(t *testing.T) {
	var b builder
	e := b.call("replace", word, text("a"), text(strings.Repeat("b", 1<<13)))
	rows := testRows(t)
	rows.Cols[2].Str[1] = []byte(strings.Repeat("a", 1<<13))
	if cost := e.Cost(func(scalar.ColumnID) float64 { return 1 << 13 }); cost.Memory < scalar.MaxMemory {
		t.Errorf("the estimate is %v bytes, although the row builds 64 MiB", cost.Memory)
	}
	var ctx scalar.Context
	var out vec.Column
	compile(e).Eval(&ctx, rows, []int32{0, 1, 3}, &out)
	if len(ctx.Errs) != 1 || ctx.Errs[0].Row != 1 || !errors.Is(ctx.Errs[0].Err, scalar.ErrTooLarge) {
		t.Errorf("the failures are %v, want ErrTooLarge for row 1", ctx.Errs)
	}
	if got := out.Value(0).String(); got != "12" {
		t.Errorf("row 0 is %s", got)
	}
}
