package pipeline

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/usercode"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/rules"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Binder builds the relational plan of a pipeline. Its methods add the declared sources, tables and sinks. A
// Computation calls these methods, and adds its own nodes in between.
type Binder struct {
	*decl.ExprReader
	Decl    *decl.Declaration
	Builder *bind.Builder
	Kept    Choices
	Written rel.Plan // the plan as the file states it, before optimization
	Catalog catalog.Catalog
	Report  plan.Report

	// Optimize sets these.
	Optimized *rel.Plan
	Stages    *stages.Graph

	needUpserts []string // see checkDeletes
}

func newBinder(r *decl.ExprReader, d *decl.Declaration, kept Choices) *Binder {
	return &Binder{
		ExprReader: r, Decl: d, Builder: bind.NewBuilder(), Kept: kept,
		Catalog: catalog.Catalog{
			Sources: map[string]*catalog.Source{}, Tables: map[string]*catalog.Table{}, IsTransient: usercode.IsTransient,
		},
		Report: plan.Report{SinkStates: map[string][]string{}},
	}
}

// Optimize applies the rewrite rules to the written plan, and cuts the result into stages. The plan must have no
// errors.
func (b *Binder) Optimize() {
	for _, d := range b.Decl.ExternalStates {
		b.ownerOf(d.Name).Base().State.External = true
	}
	b.Optimized = rules.Optimize(&b.Written)
	b.Stages = stages.Cut(b.Optimized)
}

// ownerOf returns the operator that keeps a state, which must exist.
func (b *Binder) ownerOf(name string) rel.Operator {
	return b.Written.Operators[slices.IndexFunc(b.Written.Operators, func(op rel.Operator) bool {
		return op.Base().State != nil && op.Base().State.Name == name
	})]
}

// Stage returns the operator in Stages that corresponds to an operator in Written. It is valid after Optimize.
func (b *Binder) Stage(op rel.Operator) *stages.Operator {
	return b.Stages.Operators[slices.Index(b.Written.Operators, op)]
}

// stateSchema returns the schema of a state. It is valid after Optimize.
func (b *Binder) stateSchema(name string) state.Schema {
	return stored.Of(b.Stage(b.ownerOf(name))).Rows
}
