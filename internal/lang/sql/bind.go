package sql

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/plan"
)

// stream is an operator that the declaration implies next to those of the queries: the table of a source that has a
// primary key, or the changes that a sink takes. Plan text describes it as a stream.
type stream struct {
	name, from string
	label      string   // names it in errors and rejected rows
	steps      []string // their plan text
	operator   rel.Operator
	query      *query // the query whose results the stream takes; nil for a table
}

// Bind implements pipeline.Computation. The operators of the queries go between those of the tables and those of the
// sinks.
func (s *script) Bind(b *pipeline.Binder) {
	s.binder = b
	b.Builder.FlatNames = true
	s.checkReservedNames()
	tables := map[string]lower.Table{}
	for _, d := range b.Decl.Sources {
		t := s.table(d.Name)
		tables[d.Name] = s.deduplicated(t, s.addSource(d, t))
	}
	if s.Failed() || slices.ContainsFunc(s.queries, func(q *query) bool { return q.root == nil }) {
		return
	}
	l := lower.New(b.Builder, tables)
	l.WindowRetention = s.windowRetention
	for _, d := range s.dedups {
		l.Operators = append(l.Operators, d.operator)
	}
	for _, q := range s.queries {
		s.addQuery(l, q)
	}
	s.shared = l.ShareInputs(b.Kept.Joins)
	slices.SortFunc(s.streams, func(a, b *stream) int { return strings.Compare(a.name, b.name) })
	var ofTables, ofSinks []rel.Operator
	for _, stream := range s.streams {
		if stream.query == nil {
			ofTables = append(ofTables, stream.operator)
			continue
		}
		ofSinks = append(ofSinks, stream.operator)
		target := stream.query.target
		b.AddWrite(target, b.AfterEvents(stream.operator.(*rel.Events), target.Changes.Op))
	}
	s.operators, b.Written.Operators = l.Operators, slices.Concat(ofTables, l.Operators, ofSinks)
	s.ofQuery = map[rel.Operator]bool{}
	for _, op := range s.operators {
		s.ofQuery[op] = true
	}
	for _, q := range s.queries {
		q.paths = s.pathsOf(q)
	}
	s.loadLookedUpFirst()
}

// addQuery adds a view or a sink to the plan.
func (s *script) addQuery(l *lower.Lowerer, q *query) {
	b := s.binder
	q.result = l.Query(q.root, q.columnNames(), q.label())
	if q.sink {
		q.target = b.Decl.Sinks[slices.IndexFunc(b.Decl.Sinks, func(d *decl.Sink) bool { return d.Name == q.Name })]
	} else {
		q.view = l.Store(q.result)
	}
	if q.sink && q.target.Changes != nil {
		q.changes = newChangesStream(q)
		s.streams = append(s.streams, q.changes)
	}
	for _, p := range q.result.Paths {
		switch {
		case q.changes != nil:
			s.addChangesInput(q, b.Builder.Rows(p.Node, p.Columns))
		case q.sink:
			b.AddWrite(q.target, b.Builder.Rows(p.Node, p.Columns))
		}
	}
}

// pathsOf returns a path from each source that a query depends on.
func (s *script) pathsOf(q *query) []plan.Path {
	sources := s.lookedUpSources(s.operatorsOf(q))
	for _, p := range q.result.Paths {
		sources = append(sources, s.binder.Builder.Of(p.Node).Sources...)
	}
	if len(sources) == 0 {
		s.checkConstantInput(q)
		sources = []string{plan.ConstantRows}
	}
	return waysFrom(sources, plan.QueryStep(q.chosen))
}

// newChangesStream returns the stream that turns the results of a sink's query into events.
func newChangesStream(q *query) *stream {
	c := q.target.Changes
	stream := &stream{name: c.Stream, from: q.Name + queryStream, label: q.label(), query: q}
	if c.Hidden != nil {
		stream.steps = []string{decl.AssignmentsText("set", c.Hidden)}
		for i := range c.Hidden {
			stream.steps[0] += pipeline.Versions(&c.Hidden[i])
		}
	}
	stream.steps = append(stream.steps, pipeline.EventsText(c.Op, c.Key))
	x := rel.Exchange{Name: c.Stream + "." + strconv.Itoa(len(stream.steps)), Stream: c.Stream, Forgets: q.result.Forgets}
	stream.operator = &rel.Events{
		Shuffle: rel.Shuffle{Exchange: x}, NeedsKey: c.NeedsKey, FillsSink: true, Retained: c.Stream + ".events",
		ChecksKey: q.checksKey(),
	}
	return stream
}

// addChangesInput ends one path of a sink's query at the operator that makes its events.
func (s *script) addChangesInput(q *query, e *bind.Env) {
	b, c := s.binder, q.target.Changes
	if c.Hidden != nil {
		b.SetFields(e, q.label(), c.Hidden)
	}
	e.DefineMembers(q.label(), c.Key.Texts())
	b.CheckOperationField(c.Op, e, c.Settings.KeyAt)
	b.AddEventsInput(q.changes.operator.(*rel.Events), c.Key, e, e.Exit(q.label()), c.Settings.KeyAt)
}

// addSource adds a source and, if its rows change, the table that holds them.
func (s *script) addSource(d *decl.Source, t *sqlfile.Table) lower.Table {
	source := s.binder.NewSource(d)
	table := lower.Table{Node: source.Scan, Columns: map[string]rel.Column{}}
	for _, column := range t.Columns {
		table.Columns[column.Name] = s.decodedColumn(d, source, column)
		if column.Name != t.Time {
			continue
		}
		// Windows must go by the value that queries see.
		table.Time = table.Columns[column.Name]
		if x := sqlquery.Converted(column, table.Time.ID); x.Op != scalar.Column && !t.Changes() {
			source.ComputeTime(x)
			table.Time = source.Scan.Columns.Find(source.Scan.Time).Column
		}
	}
	if s.Failed() {
		return table
	}
	if t.GeneratedTime != nil {
		generateTime(t, source, &table)
	}
	s.binder.Written.Sources = append(s.binder.Written.Sources, source.Scan)
	if i := slices.IndexFunc(s.binder.Decl.Tables, func(t *decl.Table) bool { return t.Name == d.Name }); i >= 0 {
		table.Node = s.addTable(s.binder.Decl.Tables[i], source)
		for _, column := range table.Node.Defines() {
			table.Columns[column.Name] = column
		}
	}
	return table
}

// addTable adds the operator that keeps the latest row of each primary key of a source. Its state has the source's
// name.
func (s *script) addTable(t *decl.Table, source *bind.Source) *rel.Latest {
	b, e := s.binder, source.Env()
	stream := &stream{name: t.Name + tableStream, from: t.Name, label: "table " + t.Name, steps: []string{t.Text()}}
	l := pipeline.NewTable(t, rel.Exchange{Name: stream.name, Stream: stream.name, State: &rel.State{Name: t.Name}})
	l.State.TTL = t.TTL.Check(s.Reporter)
	if timed := e.Rows().Timed; l.State.TTL.ByEventTime() && !timed {
		b.NeedsSourceTime(pipeline.TTLInEventTime.Spell(b.Speller), t.Settings.KeyAt, source)
	}
	s.keepHistory(l, t, e.Rows().Timed)
	e.DefineMembers(stream.label, t.Named())
	b.AddTableInput(l, t, e, e.Exit(stream.label), nil) // the table lists all its columns
	b.AfterTable(l)
	stream.operator = l
	s.streams = append(s.streams, stream)
	return l
}

// decodedColumn returns the column of a source's records for a declared one.
func (s *script) decodedColumn(d *decl.Source, source *bind.Source, column sqlquery.Column) rel.Column {
	at := s.pos(column.At)
	decoded, ok := source.Env().Column(column.Name)
	switch {
	case d.Decode.Kind == "": // the format is wrong, which has been reported
	case !ok && source.Format.Plain():
		s.Add(at, "name it value, and compute the others in a view",
			"the format %s has only the columns value and key", d.Decode.Kind)
	case !ok:
		s.Add(at, "", "the records of %s have no field %s", d.Name, column.Name)
	case decoded.Type.Type != column.Type.Decoded():
		s.Add(at, "change its type",
			"column %s is %s, and the source gives %s", column.Name, column.Type, pipeline.TypeText(decoded.Type))
	}
	return decoded
}
