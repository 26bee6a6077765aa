package steps

import (
	"slices"
	"strings"
	"sync"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
)

// Finish implements pipeline.Computation. It may report problems of peeks.
func (c *typeChecker) Finish() {
	c.fillPeeks()
	c.fillEnds()
	c.loadLookedUpFirst()
	c.Optimize()
	c.checkPeeks()
	c.finishReport()
}

// Customs implements pipeline.Computation.
func (c *typeChecker) Customs() (all []*scalar.Custom) {
	for _, s := range c.m.streams {
		for _, st := range s.steps {
			all = append(all, st.customs()...)
		}
	}
	return all
}

// customs lists the Go functions that a step calls.
func (st *stepDecl) customs() (all []*scalar.Custom) {
	for _, x := range st.exprs {
		all = append(all, x.Parsed.Customs()...)
	}
	for _, e := range st.arguments() {
		all = append(all, e.Customs()...)
	}
	return all
}

// versions returns the function versions to append to the text of a step, so that a new version of a Go function
// changes the steps that call it.
func (st *stepDecl) versions() string { return scalar.Versions(st.customs()) }

const lostColumnRemedy = "if it was renamed, set renamed: {%[1]s: NEW_NAME} under decode.debezium of source %[2]s; " +
	"if it was dropped, set dropped: [%[1]s] there to read it as null"

// Describe implements pipeline.Computation.
func (c *typeChecker) Describe(pl *plan.Plan) pipeline.Description {
	pl.Streams, pl.SpellMigration = sync.OnceValue(c.readableStreams), spellMigration
	for _, q := range pl.Queries {
		i := slices.IndexFunc(c.m.queries, func(d *queryDecl) bool { return d.stream.name == q.Name })
		q.Lines = c.m.queries[i].lines(q)
	}
	d := pipeline.Description{Policies: c.m.stepPolicies(), LostColumnRemedy: lostColumnRemedy}
	var text strings.Builder
	for _, s := range c.m.streams {
		text.WriteString(s.text())
		d.Lines = append(d.Lines, s.lines()...)
		for _, st := range s.steps {
			if op := c.operators[st]; op != nil && hasOneKey(st, op) {
				d.OneSlot = append(d.OneSlot, op.Base().Name)
			}
		}
	}
	d.Text = text.String()
	for _, st := range c.exchanges {
		d.Lines = append(d.Lines, st.op.(exchangeOp).describe(c.stageOf(st)))
	}
	return d
}

// hasOneKey reports whether the operator of a step sends all rows to the same key.
func hasOneKey(st *stepDecl, op rel.Operator) bool {
	switch op := op.(type) {
	case *rel.Repartition:
		return op.Tasks == 1
	case *rel.Limit:
		limit, ok := st.op.(*limitStep)
		return ok && limit.by == nil
	case *rel.Aggregate, *rel.TopN, *rel.Over, *rel.Sort:
		return len(op.Base().Key) == 0
	case *rel.Latest, *rel.Join, *rel.Dedup, *rel.Events, *rel.StateLookup, *rel.LateRows, *rel.Track, *rel.View,
		*rel.JoinIndex:
	}
	return false
}

// Define implements pipeline.Computation.
func (c *typeChecker) Define(d *plan.Definition) {
	var streams []plan.Flow
	for _, s := range c.m.streams {
		streams = append(streams, plan.Flow{
			Name: "stream " + s.name, Text: s.text(), Sources: plan.SourcesOf(c.m.ways(s)),
		})
	}
	d.Flows = append(streams, d.Flows...)
	d.SinkSources = map[string][]string{}
	for _, s := range c.m.Sinks {
		for _, from := range s.From {
			d.SinkSources[s.Name] = append(d.SinkSources[s.Name], plan.SourcesOf(c.m.waysOf(from.Text))...)
		}
		if c.updatesKeyedTopic(s) {
			d.KeyedSinks = append(d.KeyedSinks, s.Name)
		}
	}
	c.defineStates(d)
}

// updatesKeyedTopic reports whether a sink replaces rows in a topic by key, and has no state with those rows. It either
// gets the new values of an updating stream, or upserts rows that never change.
func (c *typeChecker) updatesKeyedTopic(s *decl.Sink) bool {
	isUpdating := func(from *setting.Node) bool { return len(c.producers[from.Text]) > 0 }
	switch {
	case !s.HasUpsertKey() || s.Table:
		return false
	case s.Changes == nil:
		return slices.ContainsFunc(s.From, isUpdating)
	}
	return s.Deletes != nil && !slices.ContainsFunc(s.Changes.From, isUpdating)
}

// spellMigration returns the declaration of a migration, in one line.
func spellMigration(m *plan.Migration) string {
	rename := func(r plan.Rename) string {
		if r.Kind != "" {
			return `"` + r.String() + `"`
		}
		return r.String()
	}
	var parts []string
	for _, s := range decl.MigrationSettings(m, rename) {
		value := strings.Join(s.Values, ", ")
		if len(s.Values) > 1 {
			value = "[" + value + "]"
		}
		parts = append(parts, s.Key+": "+value)
	}
	return "migration: {" + strings.Join(parts, ", ") + "}"
}
