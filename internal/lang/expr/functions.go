package expr

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

var customName = regexp.MustCompile(`^[a-zA-Z][a-zA-Z0-9_]*$`)

// keywords cannot name a function, because they mean something else in an expression.
var keywords = []string{
	"nil", "true", "false", "not", "and", "or", "in", "let", "if", "else", "contains", "startsWith", "endsWith", "matches",
	"coalesce",
}

// NewCustom is scalar.NewCustom for a name that expressions can call.
func NewCustom(name string, f any, purity scalar.Purity) (*scalar.Custom, error) {
	switch builtin := scalar.Builtin(name); {
	case !customName.MatchString(name):
		return nil, fmt.Errorf("function %s: a name is made of letters, digits and _, and begins with a letter", name)
	case builtin != nil && builtin.Reserved(), isAggregate(name), slices.Contains(keywords, name):
		return nil, fmt.Errorf("function %s: the name is reserved in expressions", name)
	}
	return scalar.NewCustom(name, f, purity)
}

func isAggregate(name string) bool {
	_, ok := aggregates[name]
	return ok
}

// Parser parses expressions that may call Go functions besides the built-in ones.
type Parser struct{ Functions *scalar.Functions }

// Parse is like the function Parse.
func (p Parser) Parse(src string) (*Expr, error) {
	e, err := Parse(src)
	if err == nil {
		e.functions = p.Functions
	}
	return e, err
}

// ParseAggregate is like the function ParseAggregate.
func (p Parser) ParseAggregate(src string) (*Aggregate, error) { return p.parseCall(src, aggregates) }

// ParseOver is ParseAggregate for a function of an OVER window, which may also be lag(x) or lag(x, n).
func (p Parser) ParseOver(src string) (*Aggregate, error) { return p.parseCall(src, overFunctions) }

func (p Parser) parseCall(src string, forms map[string]*aggfunc.Func) (*Aggregate, error) {
	a, err := parseCall(src, forms)
	if err == nil {
		for _, e := range a.Args {
			e.functions = p.Functions
		}
	}
	return a, err
}

// Customs lists the Go functions that e calls. One may occur more than once.
func (e *Expr) Customs() (all []*scalar.Custom) {
	e.calls(func(name string) {
		if c := e.functions.Custom(name); c != nil {
			all = append(all, c)
		}
	})
	return all
}

// BatchFunctions lists the built-in functions that e calls whose results depend on the batch.
func (e *Expr) BatchFunctions() (names []string) {
	e.calls(func(name string) {
		if f := scalar.Builtin(name); f != nil && !f.Deterministic() {
			names = append(names, name)
		}
	})
	return names
}
