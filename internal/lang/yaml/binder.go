package yaml

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/transient"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/rules"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// binder builds the relational plan of a pipeline. It adds what is declared: sources, tables and sinks. A computation
// calls it for those, and adds its own nodes between them.
type binder struct {
	*exprReader
	d       *declaration
	b       *bind.Builder
	kept    choices
	written rel.Plan // as the file has it
	catalog catalog.Catalog
	report  plan.Report

	// optimize sets these.
	optimized *rel.Plan
	stages    *stages.Graph
}

func newBinder(r *exprReader, d *declaration, kept choices) *binder {
	return &binder{
		exprReader: r, d: d, b: bind.NewBuilder(), kept: kept,
		catalog: catalog.Catalog{
			Sources: map[string]*catalog.Source{}, Tables: map[string]*catalog.Table{}, IsTransient: transient.Is,
		},
		report: plan.Report{SinkStates: map[string][]string{}},
	}
}

// optimize rewrites a plan in which no problem was found, and cuts it into stages.
func (b *binder) optimize() {
	for _, d := range b.d.outside {
		b.ownerOf(d.name).Base().State.External = true
	}
	b.optimized = rules.Optimize(&b.written)
	b.stages = stages.Cut(b.optimized)
}

// ownerOf returns the operator that keeps a state, which must exist.
func (b *binder) ownerOf(name string) rel.Operator {
	return b.written.Operators[slices.IndexFunc(b.written.Operators, func(op rel.Operator) bool {
		return op.Base().State != nil && op.Base().State.Name == name
	})]
}

// stage returns what an operator of the written plan has become. It is valid after optimize.
func (b *binder) stage(op rel.Operator) *stages.Operator {
	return b.stages.Operators[slices.Index(b.written.Operators, op)]
}

// stateSchema returns the schema of a state. It is valid after optimize.
func (b *binder) stateSchema(name string) state.Schema {
	return stored.Of(b.stage(b.ownerOf(name))).Rows
}
