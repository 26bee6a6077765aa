package spec

import (
	"slices"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/compile/dataflow"
	"github.com/tridentd/tridentd/internal/plan"
)

// typeChecker checks the fields and types in the streams of a model, and builds the dataflow graph as it goes. It
// visits the stages in the order of the graph, and follows every path through each (check_path.go).
type typeChecker struct {
	*reporter
	m     *model
	graph *dataflow.Graph
	outer *typeChecker // of a query: that of the pipeline, whose states and tables it can look rows up in

	exchanges []*stepDecl                     // the step of each of graph.Operators
	operators map[*stepDecl]dataflow.Operator // and the reverse
	peeks     []checkedPeek

	uncorrected []string                        // the states of aggregates that take no retractions, as under the initial semantics
	producers   map[string][]*dataflow.Exchange // of the rows at the end of each stream that is read
	report      plan.Report
}

// checkTypes checks the streams and queries of a model.
func checkTypes(r *reporter, m *model, uncorrected []string) *typeChecker {
	c := &typeChecker{
		reporter: r, m: m, graph: &dataflow.Graph{IsTransient: engine.IsTransient, MemoryLimit: m.memory},
		uncorrected: uncorrected, producers: map[string][]*dataflow.Exchange{},
	}
	c.addOperators()
	for _, d := range m.statics {
		c.addTable(d)
	}
	for _, d := range m.sources {
		if !c.addSource(c.newSource(d)) && len(c.list) == 0 {
			c.add(d.at, "", "no stream begins at source %s", d.name)
		}
	}
	c.checkLaterStages()
	for _, s := range m.streams {
		if !s.aggregates() && !m.consumed(s.name) && len(c.list) == 0 {
			c.add(s.at, "end it in an aggregate, or name it under sinks",
				"stream %s ends in no state, and no other stream or sink begins at it", s.name)
		}
	}
	for _, q := range m.queries {
		c.addQuery(q)
	}
	return c
}

// addSource adds a source to the graph and checks its stage. It reports whether anything reads the source.
func (c *typeChecker) addSource(s *dataflow.Source) bool {
	c.graph.Sources = append(c.graph.Sources, s)
	s.Stage.Branches = c.consumers(s.Name, dataflow.NewEnv(s.Stage), map[string]bool{})
	return len(s.Stage.Branches) > 0
}

// checkLaterStages checks the stage after each operator.
func (c *typeChecker) checkLaterStages() {
	for _, st := range c.exchanges {
		// An operator has no input only if a problem upstream has been reported.
		if len(c.operators[st].Base().Inputs) > 0 {
			st.op.(exchangeOp).checkResults(c)
		}
	}
}

// keeping returns the operator that keeps the state of a stream; nil if there is none.
func (c *typeChecker) keeping(name string) dataflow.Operator {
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
