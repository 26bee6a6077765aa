package sql

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/change/continuity"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/plan"
)

// Define implements pipeline.Computation.
func (s *script) Define(d *plan.Definition) {
	d.TimeZone, d.UnicodeCase = s.content.Locale.Zone, s.content.Locale.Unicode
	d.Collation = s.content.Locale.Collation
	d.SinkTables = map[string]string{}
	d.SinkOperators = map[string][]string{}
	d.Outlived = s.outlived
	d.Parts = s.parts
	d.Succession = successions{s.functions}
	d.Operators = &continuity.Comparer{Plan: s.binder.Optimized, Functions: s.functions}
	d.Separate = slices.DeleteFunc(slices.Clone(s.binder.Kept.Separate), func(name string) bool {
		return s.content.Definitions[name].Bound == nil
	})
	d.JoinIndexes = s.shared
	d.Layers = s.storedLayers()
	s.defineStreams(d)
	s.defineKeys(d)
	for _, op := range s.operators {
		before := s.upstream(op)
		sources := append(s.lookedUpSources(before), s.binder.Builder.Of(op).Sources...)
		def := plan.StateDefinition{
			Paths: waysFrom(sources, op.Base().Name+sharingText(before)),
			Joins: s.statesOf(before[:len(before)-1]),
		}
		id := plan.Identity{Role: plan.RoleOperator}
		if i := slices.IndexFunc(s.queries, func(q *query) bool { return op == q.view }); i >= 0 {
			def.Paths = s.queries[i].paths
			def.KeepsWindows = op.Base().Forgets == plan.UnlimitedRetention
			id.Role = plan.RoleNamed
		}
		stored.Of(s.binder.Stage(op)).Define(d, def, id)
	}
	for _, q := range s.queries {
		d.Queries = append(d.Queries, q.chosen)
		d.Flows = append(d.Flows, plan.Flow{Name: plan.QueryFlow(q.Name), Text: q.text(), Sources: d.SourcesOf(q.paths)})
		if q.sink {
			d.Sinks = append(d.Sinks, s.defineSink(d, q))
		}
	}
	sorting.Sort(d.Queries, func(a, b plan.QueryPlan) int { return strings.Compare(a.Name, b.Name) })
	s.defineIndexes(d)
	for i := range d.States {
		d.States[i].NeedsAllInput = true
	}
}

// defineStreams adds the tables and the changes of sinks to a definition.
func (s *script) defineStreams(d *plan.Definition) {
	var flows []plan.Flow
	for _, stream := range s.streams {
		before := []plan.Path{{Source: stream.from}}
		id := plan.Identity{Role: plan.RoleNamed}
		var def plan.StateDefinition
		if q := stream.query; q != nil {
			before = q.paths
			id = plan.Identity{Role: plan.RoleSink, Owner: q.Name}
			def.Joins = s.statesOf(s.operatorsOf(q))
		}
		for _, w := range before {
			def.Paths = append(def.Paths, plan.Path{Source: w.Source, Steps: slices.Concat(w.Steps, stream.steps)})
		}
		stored.Of(s.binder.Stage(stream.operator)).Define(d, def, id)
		flows = append(flows, plan.Flow{
			Name: "stream " + stream.name, Text: stream.text(), Sources: d.SourcesOf(def.Paths),
		})
	}
	d.Flows = append(flows, d.Flows...)
}

// destinationOptions name the destination of a sink. Another server or directory is noticed without an option, because
// it lacks the sink's progress.
var destinationOptions = []string{"table", "topic", "topic_by", "hash"}

func (s *script) defineSink(d *plan.Definition, q *query) plan.QuerySink {
	def := plan.QuerySink{Name: q.Name, Query: q.chosen.Query, Sources: d.SourcesOf(q.paths)}
	def.Destination = q.target.Connector
	for _, name := range destinationOptions {
		if n := q.target.Settings.Get(name); n != nil {
			def.Destination += " " + n.Text
		}
	}
	if n := q.target.Settings.Get("table"); n != nil {
		d.SinkTables[q.Name] = q.target.Connector + " " + relname.Canonical(n.Text)
	}
	d.SinkOperators[q.Name] = s.statesOf(s.operatorsOf(q))
	if q.changes == nil {
		return def
	}
	if x := s.binder.Stage(q.changes.operator); x.FillsSink() {
		e := x.Node.(*rel.Events)
		def.State, def.Upserts = e.Retained, e.State != nil
		for _, f := range e.Fields {
			def.Columns = append(def.Columns, types.StateColumns([]types.Field{f.Field})...)
		}
	}
	return def
}

func waysFrom(sources []string, step string) (all []plan.Path) {
	for _, source := range slices.Compact(slices.Sorted(slices.Values(sources))) {
		all = append(all, plan.Path{Source: source, Steps: []string{step}})
	}
	return all
}

// upstream lists the operators of queries that the rows of some nodes come from, each once and after its inputs.
func (s *script) upstream(nodes ...rel.Node) (all []rel.Operator) {
	seen := map[rel.Operator]bool{}
	var visit func(n rel.Node)
	visit = func(n rel.Node) {
		for step, ok := n.(rel.RowStep); ok; step, ok = n.(rel.RowStep) {
			n = step.Own().From
		}
		op, _ := n.(rel.Operator)
		if !s.ofQuery[op] || seen[op] {
			return
		}
		seen[op] = true
		if l, ok := op.(*rel.StateLookup); ok {
			visit(l.In)
		}
		if j, ok := op.(*rel.Join); ok && j.Shared != nil {
			visit(s.indexOf(j))
		}
		for _, in := range op.Base().Inputs {
			visit(in.From)
		}
		all = append(all, op)
	}
	for _, n := range nodes {
		visit(n)
	}
	return all
}

// operatorsOf lists the operators that a query's results come from.
func (s *script) operatorsOf(q *query) []rel.Operator {
	var nodes []rel.Node
	for _, p := range q.result.Paths {
		nodes = append(nodes, p.Node)
	}
	return s.upstream(nodes...)
}

// statesOf lists the names of all states of some operators. It is valid after Finish.
func (s *script) statesOf(operators []rel.Operator) []string {
	lists := make([][]string, len(operators))
	for i, op := range operators {
		lists[i] = s.states[op]
	}
	return slices.Concat(lists...)
}

// listStates prepares statesOf.
func (s *script) listStates() {
	s.states = map[rel.Operator][]string{}
	for _, op := range s.binder.Written.Operators {
		for _, schema := range stored.Of(s.binder.Stage(op)).All() {
			s.states[op] = append(s.states[op], schema.Name)
		}
	}
}
