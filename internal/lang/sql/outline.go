package sql

import (
	"cmp"
	"path/filepath"
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/plan"
)

// outline returns plan.Plan.Outline, for a plan that has its indexes.
func (s *script) outline(pl *plan.Plan) *plan.Outline {
	o := &plan.Outline{File: filepath.Base(s.File), Relations: s.relations()}
	for _, r := range o.Relations { // a view follows what it reads
		explainUnreadable(o, r)
	}
	serves := map[rel.Operator][]string{}
	for _, r := range o.Relations {
		for _, name := range append([]string{r.Name}, r.Parts...) {
			for _, op := range s.operatorsFor(name) {
				serves[op] = slices.Compact(append(serves[op], r.Name))
			}
		}
	}
	bounded := s.boundedSpellings()
	for _, op := range s.binder.Written.Operators {
		o.Internals = append(o.Internals, &plan.Internal{
			Name: op.Base().Name, Role: s.roleOf(op), States: s.statesOf([]rel.Operator{op}), Serves: serves[op],
			Bounded: bounded[op],
		})
	}
	for _, q := range s.queries {
		for _, x := range pl.Indexes[q.Name] {
			if o.InternalOf(x.State) == nil { // equal indexes share their state
				o.Internals = append(o.Internals, &plan.Internal{
					Name: "index " + x.Name, Role: "index " + x.Name, States: []string{x.State},
					Serves: []string{cmp.Or(q.partOf, q.Query).Name},
				})
			}
		}
	}
	addHelpers(o, pl.Exchanges)
	s.describeCosts(o)
	return o
}

// addHelpers sets plan.Internal.Helpers. A helper precedes the exchange of its operator.
func addHelpers(o *plan.Outline, exchanges []*plan.Exchange) {
	internalOf := map[string]*plan.Internal{}
	for _, x := range slices.Backward(o.Internals) { // the first with a name counts
		internalOf[x.Name] = x
		for _, state := range x.States {
			internalOf[state] = x
		}
	}
	var helpers []string
	for _, e := range exchanges {
		switch x := internalOf[e.Name]; {
		case e.Helper && x == nil:
			helpers = append(helpers, e.Name)
		case !e.Helper && x != nil:
			x.Helpers = helpers
			helpers = nil
		}
	}
}

// relations describes the tables, views and sinks, in the order of the file.
func (s *script) relations() (all []*plan.Relation) {
	offsets := map[*plan.Relation]int{}
	add := func(name string, kind plan.RelationKind, at int, columns []sqlquery.Column, key []string) *plan.Relation {
		r := &plan.Relation{Name: name, Kind: kind, Stored: kind == plan.KindMaterializedView}
		if d, ok := s.content.Definitions[name]; ok {
			at = d.At
			r.Query = s.content.QueryAfter(d.At)
			r.Reads = d.Reads
		}
		r.Line, _ = s.content.Position(at)
		for _, c := range columns {
			r.Columns = append(r.Columns, plan.RelationColumn{
				Name: c.Name, Type: c.Type.String(), PrimaryKey: slices.Contains(key, c.Name),
			})
		}
		all = append(all, r)
		offsets[r] = at
		return r
	}
	for _, t := range s.content.Tables {
		r := add(t.Name, plan.KindTable, t.At, s.shownColumns(t), t.Key)
		r.Stored, r.Connector = t.Changes(), connectorOf(t.Options)
	}
	for _, t := range s.unused {
		r := add(t.Name, plan.KindTable, t.At, t.Columns, t.Key)
		r.Connector = connectorOf(t.Options)
		r.Unreadable = "is not stored, because no view or sink reads it"
		r.Remedy = plan.RemedyStoreAll
	}
	for _, v := range s.content.Declarations.Relations {
		if columns, plain := s.content.Declarations.Results[v.Name]; plain {
			add(v.Name, plan.KindView, v.At, columns, nil)
		}
	}
	for _, q := range s.content.Views {
		s.describeParts(add(q.Name, plan.KindMaterializedView, q.At, q.Bound.Columns, nil))
	}
	for _, q := range s.content.Sinks {
		add(q.Name, plan.KindSink, q.At, q.Bound.Columns, q.Key).Connector = connectorOf(q.Options)
	}
	slices.SortFunc(all, func(a, b *plan.Relation) int { return cmp.Compare(offsets[a], offsets[b]) })
	return all
}

// connectorOf returns the connector that valid options select.
func connectorOf(options []sqlfile.Option) string {
	i := slices.IndexFunc(options, func(o sqlfile.Option) bool { return o.Name() == "connector" })
	return options[i].Values[0].Text
}

// explainUnreadable sets Unreadable and Remedy if an ad hoc query cannot read a relation.
func explainUnreadable(o *plan.Outline, r *plan.Relation) {
	switch {
	case r.Stored, r.OnRead != "", r.Unreadable != "":
	case r.Kind == plan.KindTable:
		r.Unreadable = "has no primary key, so its rows pass through the views and are not stored"
		r.Remedy = "to keep them, declare a PRIMARY KEY, or add CREATE MATERIALIZED VIEW name AS SELECT * FROM " +
			sqlquery.Spelling(r.Name)
	case r.Kind == plan.KindSink:
		r.Unreadable = "is a sink, whose rows are sent to its connector and are not stored"
		r.Remedy = "read them there, or add a materialized view with the same query"
	default:
		if table := unstoredInput(o, r); table != nil {
			r.Unreadable = "is a plain view over " + table.Name + ", whose rows are not stored because it has no primary key"
			r.Remedy = "declare " + r.Name + " with CREATE MATERIALIZED VIEW, or give " + table.Name + " a PRIMARY KEY"
		}
	}
}

// unstoredInput returns a table without stored rows that a plain view needs, or nil.
func unstoredInput(o *plan.Outline, view *plan.Relation) *plan.Relation {
	pending, seen := slices.Clone(view.Reads), map[string]bool{}
	for i := 0; i < len(pending); i++ {
		switch r := o.Relation(pending[i]); {
		case r == nil || r.Stored || r.OnRead != "" || seen[r.Name]:
		case r.Kind == plan.KindTable:
			return r
		default:
			pending = append(pending, r.Reads...)
			seen[r.Name] = true
		}
	}
	return nil
}

// operatorsFor lists the operators that the named relation needs, apart from those of the tables that it reads.
func (s *script) operatorsFor(name string) (all []rel.Operator) {
	for _, stream := range s.streams {
		if stream.query == nil && stream.from == name {
			all = append(all, stream.operator)
		}
	}
	i := slices.IndexFunc(s.queries, func(q *query) bool { return q.Name == name })
	if i < 0 {
		return all
	}
	q := s.queries[i]
	all = s.operatorsOf(q)
	switch {
	case q.view != nil:
		all = append(all, q.view)
	case q.changes != nil:
		all = append(all, q.changes.operator)
	}
	return all
}

// roleOf returns plan.Internal.Role.
func (s *script) roleOf(op rel.Operator) string {
	if !s.ofQuery[op] {
		return ""
	}
	switch op := op.(type) {
	case *rel.Join:
		if tables := slices.Compact(slices.Sorted(slices.Values(s.binder.Builder.Of(op).Sources))); len(tables) > 1 {
			return "join of " + phrase.And(tables)
		}
		return "join"
	case *rel.JoinIndex:
		return "join index of " + s.binder.Builder.Of(op).Sources[0]
	case *rel.Aggregate:
		if len(op.Key) == 0 && op.Windows == nil {
			return "aggregate"
		}
		return "GROUP BY"
	case *rel.Dedup:
		if op.OfSource {
			return "deduplication of " + op.Stream
		}
		return "DISTINCT"
	case *rel.TopN:
		if len(op.Key) == 0 {
			return "ORDER BY with LIMIT"
		}
		return "ranking"
	case *rel.Over:
		return "window function"
	case *rel.Latest:
		if op.History == 0 {
			return "copy for lookups"
		}
		return "lookup by time"
	case *rel.StateLookup:
		if !op.AsOf() {
			return "lookup"
		}
		return "lookup by time"
	case *rel.Track:
		if op.FollowsClock() {
			return "condition on now()"
		}
		return "comparison with a subquery"
	default:
		return ""
	}
}
