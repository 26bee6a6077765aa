package spec

import (
	"cmp"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/dataflow"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// finish completes the graph of a pipeline in which no problem was found. It may report problems of peeks.
func (c *typeChecker) finish() {
	for _, d := range c.m.outside {
		c.keeping(d.name).Base().State.Shared = true
	}
	c.graph.Finish()
	c.resolvePeeks()
	c.finishReport()
	for i, q := range c.graph.Queries {
		q.Lines = c.m.queries[i].lines(q)
	}
}

// stateSchema returns the schema of a state that a stream keeps. It is valid after finish.
func (c *typeChecker) stateSchema(name string) state.Schema {
	return c.keeping(name).Base().State.Schema
}

// connect attaches the connectors: sources and static tables in the order of the model, and sinks sorted by name.
func (c *typeChecker) connect(sources []plan.Source, statics []plan.Static, sinks []plan.Sink) {
	for i, s := range c.graph.Sources {
		s.Connector = sources[i]
	}
	for i, t := range c.graph.Tables {
		t.Connector = statics[i]
	}
	c.graph.Sinks = sinks
}

// lines describe the streams and the operators for people.
func (c *typeChecker) lines() []string {
	var lines []string
	for _, s := range c.m.streams {
		lines = append(lines, s.lines()...)
	}
	for _, st := range c.exchanges {
		lines = append(lines, st.op.(exchangeOp).describe())
	}
	return lines
}

// fieldsInUse lists the fields that are decoded for the source with the given index.
func (c *typeChecker) fieldsInUse(source int) string {
	var all []string
	for _, col := range c.graph.Sources[source].Stage.Root.Columns {
		if col.Needed() && (col.Origin == dataflow.FromValue || col.Origin == dataflow.FromRecord) {
			all = append(all, col.Name)
		}
	}
	return cmp.Or(strings.Join(all, ", "), "none")
}
