package pipeline

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/expr"
)

// Func is a Go function that expressions in a pipeline file can call by name.
type Func struct {
	custom *scalar.Custom
	err    error
}

// Function implements spec.Function.
func Function(name string, f any, purity scalar.Purity) Func {
	c, err := expr.NewCustom(name, f, purity)
	return Func{c, err}
}

// Version is documented at spec.Func.
func (f Func) Version(version string) Func {
	if f.custom != nil {
		f.custom = f.custom.WithVersion(version)
	}
	return f
}

// Versions returns the versions of the Go functions that the expressions call, as scalar.Versions formats them. It
// skips nil expressions.
func Versions(exprs ...*decl.Expr) string { return scalar.Versions(calledBy(exprs...)) }

func calledBy(exprs ...*decl.Expr) (called []*scalar.Custom) {
	for _, x := range exprs {
		if x != nil {
			called = append(called, x.Parsed.Customs()...)
		}
	}
	return called
}

// functions validates o.Functions. It returns the valid functions, and a problem for each invalid one.
func (o *Options) functions(file string) (*scalar.Functions, diag.Problems) {
	var all []*scalar.Custom
	var wrong diag.Problems
	for _, f := range o.Functions {
		switch {
		case f.err != nil:
			wrong = append(wrong, diag.Problem{File: file, Msg: f.err.Error()})
		case f.custom == nil:
			wrong = append(wrong, diag.Problem{File: file, Msg: "a function that wasn't made by spec.Function"})
		default:
			all = append(all, f.custom)
		}
	}
	fs, err := scalar.NewFunctions(all)
	if err != nil {
		wrong = append(wrong, diag.Problem{File: file, Msg: err.Error()})
	}
	return fs, wrong
}

// Customs lists the user's Go functions that the pipeline calls, sorted by name.
func (p *Pipeline) Customs() []*scalar.Custom {
	all := p.customsInText()
	for _, s := range p.Decl.Sinks {
		all = append(all, calledBy(s.Record.Exprs()...)...)
	}
	return sortedCustoms(all)
}

// customsInText is Customs for the plan's text. A function that only a decl.Record calls is listed only if it has a
// version, so that the other plans of earlier releases keep their hashes.
func (p *Pipeline) customsInText() []*scalar.Custom {
	all := p.Computation.Customs()
	for _, s := range p.Decl.Sources {
		all = append(all, calledBy(s.TimeExpr)...)
	}
	lacksVersion := func(c *scalar.Custom) bool { return scalar.Versions([]*scalar.Custom{c}) == "" }
	for _, s := range p.Decl.Sinks {
		all = append(all, calledBy(s.Key, s.Remove)...)
		all = append(all, slices.DeleteFunc(calledBy(s.Record.Exprs()...), lacksVersion)...)
	}
	return sortedCustoms(all)
}

func sortedCustoms(all []*scalar.Custom) []*scalar.Custom {
	slices.SortFunc(all, func(a, b *scalar.Custom) int { return strings.Compare(a.Name(), b.Name()) })
	return slices.Compact(all)
}

// noteUnreplayable adds a note for each function that depends on external data, because a replay may get other results
// from it.
func (p *Pipeline) noteUnreplayable() {
	for _, c := range p.Customs() {
		if c.Purity() == scalar.Outside {
			p.Decl.Notes = append(p.Decl.Notes, "not replayable: "+c.Name()+"() depends on external data, so a replay may produce a different result")
		}
	}
}
