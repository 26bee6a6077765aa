package sqlfunc_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/test/answers"
	"github.com/tridentd/tridentd/internal/test/interpret"
)

const (
	expressionFiles = "testdata/expr_*.answers"
	queryFiles      = "testdata/query_*.answers"
)

// literals is the scope of an expression without columns. With asColumns, it replaces each literal that has a type by a
// column of its rows, so that nothing is computed in advance. The first row is null, and the second has the literals.
type literals struct {
	sqlexpr.Scope // nil: a question has no column, aggregate or subquery
	t             *testing.T
	asColumns     bool
	rows          vec.Rows
}

func (*literals) Other(*ast.Node) (sqlfunc.Value, bool) { return sqlfunc.Value{}, false }

func (s *literals) Bound(n *ast.Node, v sqlfunc.Value) sqlfunc.Value {
	isLiteral := n.GetAConst() != nil || n.GetTypeCast().GetArg().GetAConst() != nil
	if !s.asColumns || !isLiteral || v.Bad() || v.Type == sqlfunc.Unknown {
		return v
	}
	v.X, v.Text = s.column(v.X), s.column(v.Text)
	return v
}

func (s *literals) column(e *scalar.Expr) *scalar.Expr {
	if e == nil || e.Op != scalar.Constant {
		return e
	}
	c := new(vec.Column)
	c.Reset(e.Type.Type, 0)
	c.AppendNull()
	if err := c.AppendValue(e.Value.Value); err != nil {
		s.t.Fatal(err)
	}
	s.rows.Cols = append(s.rows.Cols, c)
	return scalar.NewColumn(e.Source, scalar.ColumnID(len(s.rows.Cols)), types.Type{Type: c.Type, Nullable: true})
}

func evaluate(t *testing.T, question string, asColumns bool) (answers.Result, error) {
	f, mistakes := parse.Parse("test.sql", []byte("SELECT "+question))
	if len(mistakes) > 0 {
		t.Fatalf("%s: %s", question, mistakes[0].Msg)
	}
	binder, scope := &sqlexpr.Binder{File: f}, &literals{t: t, asColumns: asColumns, rows: vec.Rows{N: 2}}
	v := binder.Value(f.Statements[0].Stmt.GetSelectStmt().TargetList[0].GetResTarget().Val, scope)
	if mistakes := binder.Errors(); len(mistakes) > 0 {
		return answers.Result{}, mistakes[0]
	}
	text, err := sqlfunc.Cast(v, sqlfunc.Text, sqlfunc.Explicit)
	if err != nil {
		t.Fatalf("%s: %v", question, err)
	}
	var ctx scalar.Context
	var out vec.Column
	scalar.Compile(text.X, func(id scalar.ColumnID) int { return int(id) - 1 }).Eval(&ctx, &scope.rows, nil, &out)
	for _, failure := range ctx.Errs {
		if !sqlfunc.CanFail(text.X) {
			t.Errorf("%s fails, although CanFail says that it cannot", question)
		}
		if failure.Row == 1 {
			return answers.Result{}, pgerror.New(failure.Code, failure.Msg)
		}
	}
	if out.IsNull(1) {
		return answers.Value(interpret.TypeName(v.Type), nil), nil
	}
	return answers.Value(interpret.TypeName(v.Type), new(out.Value(1).String())), nil
}

func TestExpressionsOverConstants(t *testing.T) {
	answers.Check(t, expressionFiles, func(question string) (answers.Result, error) { return evaluate(t, question, false) })
}

func TestExpressionsOverColumns(t *testing.T) {
	answers.Check(t, expressionFiles, func(question string) (answers.Result, error) { return evaluate(t, question, true) })
}

func TestAggregatesAndSets(t *testing.T) {
	script, err := os.ReadFile(answers.TablesFile)
	if err != nil {
		t.Fatal(err)
	}
	db, err := interpret.Open(string(script))
	if err != nil {
		t.Fatal(err)
	}
	answers.Check(t, queryFiles, db.Query)
}

func TestEveryFunctionHasAnAnswer(t *testing.T) {
	called := map[string]bool{
		"any_value":   true,                            // PostgreSQL 15 lacks it
		"like_escape": true, "similar_to_escape": true, // the parser calls these for ESCAPE and SIMILAR TO
	}
	questions := strings.Join(answers.Questions(t, "testdata/*.answers"), "\n")
	for _, m := range regexp.MustCompile(`(\w+)\(`).FindAllStringSubmatch(questions, -1) {
		called[m[1]] = true
	}
	for _, name := range slices.Concat(sqlfunc.Names(), sqlfunc.AggregateNames(), sqlfunc.SetNames()) {
		if !called[name] {
			t.Errorf("no question in testdata calls %s", name)
		}
	}
}
