package decl

import (
	"errors"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/expr"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// Expr is an expression and the field that takes its value.
type Expr struct {
	Name   string
	Node   *setting.Node
	Parsed *expr.Expr
}

// ExprReader parses the settings that are expressions or names of fields, and reports their mistakes.
type ExprReader struct {
	*diag.Reporter
	Parser expr.Parser // knows the functions of Go that expressions may call
}

// AppendExpr parses the expression in n and appends it to list.
func (r *ExprReader) AppendExpr(list []Expr, name string, n *setting.Node) []Expr {
	e, err := r.Parser.Parse(n.Text)
	if err != nil {
		r.ParseError(n, err)
		e = unknown() // so that uses of the field are not reported as well
	}
	return append(list, Expr{Name: name, Node: n, Parsed: e})
}

// unknown stands in for an expression that does not parse. Any field can take its value.
func unknown() *expr.Expr {
	e, err := expr.Parse("nil")
	if err != nil {
		panic(err)
	}
	return e
}

// ParseError reports why the text of n does not parse.
func (r *ExprReader) ParseError(n *setting.Node, err error) {
	errs, ok := errors.AsType[scalar.Errors](err)
	if !ok {
		r.Add(n.At, "", "%v", err)
		return
	}
	r.ExprError(n, errs)
}

// ExprError reports the mistakes that package expr found in the text of n.
func (r *ExprReader) ExprError(n *setting.Node, errs scalar.Errors) {
	for _, e := range errs {
		r.Add(n.Place(e.Offset), e.Hint, "%s", e.Msg)
	}
}

// Settable reports whether a step may set a field, and adds a problem if it may not.
func (r *ExprReader) Settable(name string, at diag.Pos) bool {
	if catalog.IsProperty(name) {
		r.Add(at, "", "%s is a property of the record and can't be set", name)
		return false
	}
	return true
}

// ListedTwice reports whether item i of a list repeats an earlier one, and adds a problem if it does.
func (r *ExprReader) ListedTwice(list []*setting.Node, i int) bool {
	twice := slices.ContainsFunc(list[:i], setting.HasText(list[i].Text))
	if twice {
		r.Add(list[i].At, "", "%s is listed twice", list[i].Text)
	}
	return twice
}

// ExpressionsText writes expressions for plan text.
func ExpressionsText(list []Expr) string {
	var parts []string
	for _, x := range list {
		parts = append(parts, x.Parsed.String())
	}
	return strings.Join(parts, ", ")
}

// AssignmentsText describes, for plan text, a step that sets fields.
func AssignmentsText(step string, list []Expr) string {
	var parts []string
	for _, x := range list {
		parts = append(parts, x.Name+" = "+x.Parsed.String())
	}
	return step + " " + strings.Join(parts, ", ")
}
