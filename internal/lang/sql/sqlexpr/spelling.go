package sqlexpr

import (
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// This file sets what the message of a failing expression says about it. No plan or result depends on that.

// spelledAs gives the result of an aggregate, a window function or a subquery a text that its author recognizes, in
// place of that of the columns from which it is computed.
func spelledAs(v sqlfunc.Value, text string) sqlfunc.Value {
	if v.Bad() || v.X.Op == scalar.Parameter { // a parameter's text is its name in a plan
		return v
	}
	v.X = withText(v.X, text)
	if v.Text != nil && v.Text.Op != scalar.Parameter { // arithmetic on a numeric of varying scale reads this form
		v.Text = withText(v.Text, text)
	}
	return v
}

func withText(e *scalar.Expr, text string) *scalar.Expr {
	c := *e
	c.Text = scalar.Cut(text)
	return &c
}

// spellCall writes a call, with an ellipsis for each argument that is more than a column.
func spellCall(call *ast.FuncCall) string {
	var args []string
	for _, arg := range call.Args {
		var path []string
		for _, field := range arg.GetColumnRef().GetFields() {
			path = append(path, field.GetString_().GetSval())
		}
		if len(path) == 0 || slices.Contains(path, "") {
			path = []string{"…"}
		}
		args = append(args, strings.Join(path, "."))
	}
	list := strings.Join(args, ", ")
	switch {
	case call.AggStar:
		list = "*"
	case call.AggDistinct:
		list = "DISTINCT " + list
	}
	text := FuncName(call) + "(" + list + ")"
	if call.AggFilter != nil {
		text += " FILTER (…)"
	}
	return text
}

// InView returns e with the name of a view in the operations that have none yet.
func InView(e *scalar.Expr, view string) *scalar.Expr {
	if e == nil || len(e.Args) == 0 || e.View != "" {
		return e
	}
	c := *e
	c.View, c.Args = view, slices.Clone(e.Args)
	for i, arg := range c.Args {
		c.Args[i] = InView(arg, view)
	}
	return &c
}
