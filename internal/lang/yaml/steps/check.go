package steps

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
)

// typeChecker checks the fields and types in the streams of a model, and builds the relational plan as it goes. It
// visits the sources and then the operators in the order of the plan, and follows every path from each (check_path.go).
// The typeChecker of the pipeline is its pipeline.Computation, and each query has one of its own.
type typeChecker struct {
	*pipeline.Binder // nil before Bind
	m                *model
	flow             *rel.Flow    // the flow of the pipeline or query that is being checked
	outer            *typeChecker // for a query, the pipeline's checker, which has the states and tables for lookups

	exchanges []*stepDecl                // the step of each of flow.Operators
	operators map[*stepDecl]rel.Operator // and the reverse
	times     map[rel.Node]*scalar.Expr  // computes an event time for the results of an operator that gives them none
	producers map[string][]rel.Operator  // the producers of the rows at the end of each stream that is read

	// The other fields are used only for the pipeline.
	tables     []*bind.Table
	peeks      []checkedPeek
	ends       []*streamEnd
	stateLines []string // see planStateLines
}

// Bind implements pipeline.Computation.
func (c *typeChecker) Bind(b *pipeline.Binder) {
	m := c.m
	c.Binder = b
	c.addOperators(&c.Written.Flow)
	for _, d := range m.Statics {
		c.tables = append(c.tables, c.AddStatic(d))
	}
	for _, d := range m.Sources {
		source := c.NewSource(d)
		c.refuseEventsAsRows(d)
		c.addSource(source)
		if !m.consumed(d.Name) && !m.HasCommits(d.Name) && !c.Failed() {
			c.Add(d.At, "", "no stream begins at source %s", d.Name)
		}
	}
	c.checkLaterStages()
	for _, s := range m.streams {
		if !s.aggregates() && !m.consumed(s.name) && !c.Failed() {
			c.keepForReaders(s)
		}
	}
	for _, q := range m.queries {
		c.addQuery(q)
	}
}

// addSource adds a source to the plan, and checks the paths that start at it.
func (c *typeChecker) addSource(s *bind.Source) {
	c.flow.Sources = append(c.flow.Sources, s.Scan)
	c.consumers(s.Scan.Source, s.Env(), map[string]bool{})
}

// checkLaterStages checks the paths that start at each operator.
func (c *typeChecker) checkLaterStages() {
	for _, st := range c.exchanges {
		// An operator has no input only if a problem upstream has been reported.
		if len(c.operators[st].Base().Inputs) > 0 {
			st.op.(exchangeOp).checkResults(c)
		}
	}
}

// stageOf returns the operator of a step that ends a stage. It is valid after Finish.
func (c *typeChecker) stageOf(st *stepDecl) *stages.Operator { return c.Stage(c.operators[st]) }

// keeping returns the operator that keeps the state of a stream; nil if there is none.
func (c *typeChecker) keeping(name string) rel.Operator {
	for _, st := range slices.Backward(c.exchanges) {
		if st.role == roleState && st.stream.state == name {
			return c.operators[st]
		}
	}
	if c.outer != nil {
		return c.outer.keeping(name)
	}
	return nil
}
