package yaml

import (
	"errors"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/expr"
)

// exprDecl is an expression and the field that takes its value.
type exprDecl struct {
	name string
	n    *node
	e    *expr.Expr
}

// exprReader parses the settings that are expressions or names of fields, and reports their mistakes.
type exprReader struct {
	*reporter
	parser expr.Parser // knows the functions of Go that expressions may call
}

// exprs parses the expression in n and appends it to list.
func (r *exprReader) exprs(list []exprDecl, name string, n *node) []exprDecl {
	e, err := r.parser.Parse(n.text)
	if err != nil {
		r.parseError(n, err)
		e = unknown() // so that uses of the field are not reported as well
	}
	return append(list, exprDecl{name: name, n: n, e: e})
}

// unknown stands in for an expression that does not parse. Any field can take its value.
func unknown() *expr.Expr {
	e, err := expr.Parse("nil")
	if err != nil {
		panic(err)
	}
	return e
}

// parseError reports why the text of n does not parse.
func (r *exprReader) parseError(n *node, err error) {
	errs, ok := errors.AsType[scalar.Errors](err)
	if !ok {
		r.add(n.at, "", "%v", err)
		return
	}
	r.exprError(n, errs)
}

// exprError reports the mistakes that package expr found in the text of n.
func (r *exprReader) exprError(n *node, errs scalar.Errors) {
	for _, e := range errs {
		r.add(n.place(e.Offset), e.Hint, "%s", e.Msg)
	}
}

// settable reports whether a step may set a field, and adds a problem if it may not.
func (r *exprReader) settable(name string, at pos) bool {
	if catalog.IsProperty(name) {
		r.add(at, "", "%s is a property of the record and can't be set", name)
		return false
	}
	return true
}

// listedTwice reports whether item i of a list repeats an earlier one, and adds a problem if it does.
func (r *exprReader) listedTwice(list []*node, i int) bool {
	twice := slices.ContainsFunc(list[:i], named(list[i].text))
	if twice {
		r.add(list[i].at, "", "%s is listed twice", list[i].text)
	}
	return twice
}

// expressionsText writes expressions for plan text.
func expressionsText(list []exprDecl) string {
	var parts []string
	for _, x := range list {
		parts = append(parts, x.e.String())
	}
	return strings.Join(parts, ", ")
}

// assignmentsText describes, for plan text, a step that sets fields.
func assignmentsText(step string, list []exprDecl) string {
	var parts []string
	for _, x := range list {
		parts = append(parts, x.name+" = "+x.e.String())
	}
	return step + " " + strings.Join(parts, ", ")
}
