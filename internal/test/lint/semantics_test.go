package lint

import (
	"go/ast"
	"go/constant"
	"go/types"
	"slices"
	"testing"
)

// oneMeaning are the operators, planners, front ends and decoders. They compute every batch in the same way, so they
// have no use for a semantics version.
var oneMeaning = []string{
	"agg/", "codec/", "connect/debezium", "connect/schema", "emitter/", "engine", "spec/", "window/",
	"internal/compile/", "internal/format/", "internal/lang/", "internal/op/", "internal/plan/",
	"internal/runtime/watermark", "internal/runtime/paging",
}

// knowVersions may name a particular semantics version: the package that declares them, the codec of ledger entries,
// the upgrade, and the helpers of tests.
var knowVersions = []string{"txstate", "pebblestate", "internal/upgrade", "internal/test"}

func TestResultsDependOnNoSemanticsVersion(t *testing.T) {
	eachPackage(t, oneMeaning, semanticsValues)
}

func TestOnlyTheUpgradeNamesSemanticsVersions(t *testing.T) {
	tr := loadTree(t)
	for _, p := range tr.ours {
		lacksTypes := p.ImportPath == uncompiled || slices.Contains(p.Imports, "C")
		if lacksTypes || within(p.name(), knowVersions...) || within(p.name(), tools...) {
			continue
		}
		c, err := tr.checkPackage(p)
		if err != nil {
			t.Errorf("%s: %v", p.name(), err)
			continue
		}
		for _, f := range particularVersions(c) {
			t.Error(f)
		}
	}
}

// semanticsValues finds every value of the type txstate.Semantics.
func semanticsValues(c *checked) (found []finding) {
	c.eachVersion(func(e ast.Expr, _ constant.Value) {
		const text = "a semantics version: correct the result for all batches, and add a step to package upgrade"
		found = append(found, finding{c.fset.Position(e.Pos()), text})
	})
	return found
}

// particularVersions finds the constants of that type, except for txstate.CurrentSemantics and for zero, which stands
// for it.
func particularVersions(c *checked) (found []finding) {
	c.eachVersion(func(e ast.Expr, value constant.Value) {
		name, isNamed := e.(*ast.SelectorExpr)
		if value == nil || constant.Sign(value) == 0 || isNamed && name.Sel.Name == "CurrentSemantics" {
			return
		}
		found = append(found, finding{c.fset.Position(e.Pos()), "a particular semantics version: ask package upgrade"})
	})
	return found
}

// eachVersion calls visit with each expression of the type txstate.Semantics, and with its value if that is constant.
func (c *checked) eachVersion(visit func(ast.Expr, constant.Value)) {
	for _, file := range c.files {
		for n := range ast.Preorder(file) {
			e, isExpr := n.(ast.Expr)
			if !isExpr {
				continue
			}
			if tv := c.info.Types[e]; tv.IsValue() && isSemantics(tv.Type) {
				visit(e, tv.Value)
			}
		}
	}
}

func isSemantics(t types.Type) bool {
	named, ok := types.Unalias(t).(*types.Named)
	return ok && named.String() == module+"/txstate.Semantics"
}

const semanticsValuesSample = `package sample

import (
	"github.com/tridentd/tridentd/internal/upgrade"
	"github.com/tridentd/tridentd/txstate"
)

type stored struct{ Upgraded txstate.Semantics }

func f(e *txstate.Entry, s stored) bool {
	_ = txstate.CurrentSemantics // want
	_ = uint32(s.Upgraded) // want
	_ = e.Txid
	return upgrade.IsEarlier(e.Semantics) // want
}
`

const particularVersionsSample = `package sample

import "github.com/tridentd/tridentd/txstate"

func f(e *txstate.Entry) bool {
	_ = e.Semantics < txstate.Semantics8 // want
	_ = e.Semantics < 3 // want
	_ = e.Semantics == txstate.CurrentSemantics-1 // want
	return e.Semantics == 0 || e.Semantics > txstate.CurrentSemantics
}
`
