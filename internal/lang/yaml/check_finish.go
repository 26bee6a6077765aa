package yaml

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/rules"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/op/vecop"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// finish optimizes the plan of a pipeline in which no problem was found. It may report problems of peeks.
func (c *typeChecker) finish() {
	for _, d := range c.m.outside {
		c.keeping(d.name).Base().State.External = true
	}
	c.fillPeeks()
	c.fillEnds()
	c.optimized = rules.Optimize(&c.written)
	c.stages = stages.Cut(c.optimized)
	c.checkPeeks()
	c.finishReport()
	c.reportSQL()
}

// stateSchema returns the schema of a state that a stream keeps. It is valid after finish.
func (c *typeChecker) stateSchema(name string) state.Schema {
	return stored.Of(c.stages.Operators[slices.Index(c.flow.Operators, c.keeping(name))]).Rows
}

// connect attaches the connectors: sources and static tables in the order of the model, and sinks sorted by name.
func (c *typeChecker) connect(sources []plan.Source, statics []plan.Static, sinks []*catalog.Sink) {
	for i, d := range c.m.sources {
		c.catalog.Sources[d.name].Connector = sources[i]
	}
	for i, d := range c.m.statics {
		c.catalog.Tables[d.name].Connector = statics[i]
	}
	c.catalog.Sinks = sinks
}

// compile returns a new physical plan, without its name, text and settings. It keeps the named copies.
func (c *typeChecker) compile(copies []string) *plan.Plan {
	p := vecop.Compile(stages.WithCopies(c.optimized, copies), &c.catalog)
	p.Streams, p.SQLColumns = sync.OnceValue(c.readableStreams), c.m.sql.columns()
	if c.keepsMembers {
		p.Correct(plan.Correction{Name: "kept-members", Since: txstate.SemanticsStableDigests})
	}
	for _, q := range p.Queries {
		q.Lines = c.m.queries[slices.IndexFunc(c.m.queries, func(d *queryDecl) bool { return d.stream.name == q.Name })].lines(q)
	}
	return p
}

// lines describe the streams and the operators for people.
func (c *typeChecker) lines() []string {
	var lines []string
	for _, s := range c.m.streams {
		lines = append(lines, s.lines()...)
	}
	lines = append(lines, c.m.sql.lines()...)
	for _, st := range c.exchanges {
		lines = append(lines, st.op.(exchangeOp).describe(c.stageOf(st)))
	}
	return lines
}

// fieldsInUse lists the fields that are decoded for the source with the given index.
func (c *typeChecker) fieldsInUse(source int) string {
	var all []string
	for _, col := range c.optimized.Sources[source].Columns {
		if col.Needed() && col.Origin != rel.FromExpr {
			all = append(all, col.Name)
		}
	}
	return cmp.Or(strings.Join(all, ", "), "none")
}
