package yaml

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/plan"
)

// sqlStream is an operator that the declaration implies next to those of the queries: the table of a source that has a
// primary key, or the changes that a sink takes. Plan text describes it as a stream.
type sqlStream struct {
	name, from string
	label      string   // names it in errors and rejected rows
	steps      []string // their plan text
	operator   rel.Operator
	query      *sqlQuery // whose results it takes; nil for a table
}

// Bind implements computation. The operators of the queries go between those of the tables and those of the sinks.
func (s *sqlScript) Bind(b *binder) {
	s.binder = b
	tables := map[string]lower.Table{}
	for _, d := range b.d.sources {
		tables[d.name] = s.addSource(d, s.table(d.name))
	}
	if s.failed() || slices.ContainsFunc(s.queries, func(q *sqlQuery) bool { return q.root == nil }) {
		return
	}
	l := lower.New(b.b, tables)
	for _, q := range s.queries {
		s.addQuery(l, q)
	}
	slices.SortFunc(s.streams, func(a, b *sqlStream) int { return strings.Compare(a.name, b.name) })
	var ofTables, ofSinks []rel.Operator
	for _, stream := range s.streams {
		if stream.query == nil {
			ofTables = append(ofTables, stream.operator)
			continue
		}
		ofSinks = append(ofSinks, stream.operator)
		target := stream.query.target
		b.addWrite(target, b.afterEvents(stream.operator.(*rel.Events), target.changes.op))
	}
	s.operators, b.written.Operators = l.Operators, slices.Concat(ofTables, l.Operators, ofSinks)
}

// addQuery adds a view or a sink to the plan.
func (s *sqlScript) addQuery(l *lower.Lowerer, q *sqlQuery) {
	b := s.binder
	q.result = l.Query(q.root, q.columnNames(), q.label())
	if q.sink {
		q.target = b.d.sinks[slices.IndexFunc(b.d.sinks, func(d *sinkDecl) bool { return d.name == q.Name })]
	} else {
		q.view = l.Store(q.result)
	}
	if q.sink && q.target.changes != nil {
		q.changes = newChangesStream(q)
		s.streams = append(s.streams, q.changes)
	}
	var sources []string
	for _, p := range q.result.Paths {
		sources = append(sources, b.b.Of(p.Node).Sources...)
		switch {
		case q.changes != nil:
			s.addChangesInput(q, b.b.Rows(p.Node, p.Columns))
		case q.sink:
			b.addWrite(q.target, b.b.Rows(p.Node, p.Columns))
		}
	}
	if len(sources) == 0 {
		sources = []string{plan.ConstantRows}
	}
	q.ways = waysFrom(sources, "query "+q.chosen.Query)
}

// newChangesStream returns the stream that turns the results of a sink's query into events.
func newChangesStream(q *sqlQuery) *sqlStream {
	c := q.target.changes
	stream := &sqlStream{name: c.stream, from: q.Name + queryStream, label: q.label(), query: q}
	if c.hidden != nil {
		stream.steps = []string{assignmentsText("set", c.hidden)}
	}
	stream.steps = append(stream.steps, eventsText(c.op, c.key))
	x := rel.Exchange{Name: c.stream + "." + strconv.Itoa(len(stream.steps)), Stream: c.stream}
	stream.operator = &rel.Events{
		Shuffle: rel.Shuffle{Exchange: x}, NeedsKey: c.needsKey, FillsSink: true, Retained: c.stream + ".events",
	}
	return stream
}

// addChangesInput ends one path of a sink's query at the operator that makes its events.
func (s *sqlScript) addChangesInput(q *sqlQuery, e *bind.Env) {
	b, c := s.binder, q.target.changes
	if c.hidden != nil {
		b.setFields(e, q.label(), c.hidden)
	}
	e.DefineMembers(q.label(), c.key.texts())
	b.checkOperationField(c.op, e, c.settings.keyAt)
	b.addEventsInput(q.changes.operator.(*rel.Events), c.key, e, e.Exit(q.label()), c.settings.keyAt)
}

// addSource adds a source and, if it has a primary key, the table of its latest rows.
func (s *sqlScript) addSource(d *sourceDecl, t *sqlfile.Table) lower.Table {
	source := s.binder.newSource(d)
	table := lower.Table{Node: source.Scan, Columns: map[string]rel.Column{}}
	for _, column := range t.Columns {
		table.Columns[column.Name] = s.decodedColumn(d, source, column)
		if column.Name != t.Time {
			continue
		}
		// Windows must go by the value that queries see.
		table.Time = table.Columns[column.Name]
		if x := sqlquery.Converted(column, table.Time.ID); x.Op != scalar.Column && t.Key == nil {
			source.ComputeTime(x)
			table.Time = source.Scan.Columns.Find(source.Scan.Time).Column
		}
	}
	if s.failed() {
		return table
	}
	s.binder.written.Sources = append(s.binder.written.Sources, source.Scan)
	if i := slices.IndexFunc(s.binder.d.tables, func(t *tableDecl) bool { return t.name == d.name }); i >= 0 {
		table.Node = s.addTable(s.binder.d.tables[i], source)
		for _, column := range table.Node.Defines() {
			table.Columns[column.Name] = column
		}
	}
	return table
}

// addTable adds the operator that keeps the latest row of each primary key of a source. Its state has the source's name.
func (s *sqlScript) addTable(t *tableDecl, source *bind.Source) *rel.Latest {
	b, e := s.binder, source.Env()
	stream := &sqlStream{name: t.name + tableStream, from: t.name, label: "table " + t.name, steps: []string{t.text()}}
	l := newTable(t, rel.Exchange{Name: stream.name, Stream: stream.name, State: &rel.State{Name: t.name}})
	l.State.TTL = t.ttl.check(s.reporter)
	if timed := e.Rows().Timed; l.State.TTL.ByEventTime() && !timed {
		b.needsSourceTime(ttlInEventTime, t.settings.keyAt, source)
	}
	e.DefineMembers(stream.label, t.named())
	b.addTableInput(l, t, e, e.Exit(stream.label), nil) // the table lists all its columns
	b.afterTable(l)
	stream.operator = l
	s.streams = append(s.streams, stream)
	return l
}

// decodedColumn returns the column of a source's records for a declared one.
func (s *sqlScript) decodedColumn(d *sourceDecl, source *bind.Source, column sqlquery.Column) rel.Column {
	at := s.pos(column.At)
	decoded, ok := source.Env().Column(column.Name)
	switch {
	case d.decode.kind == "": // the format is wrong, which has been reported
	case !ok && source.Format.Plain():
		s.add(at, "name it value, and compute the others in a view", "the format %s has only the columns value and key", d.decode.kind)
	case !ok:
		s.add(at, "", "the records of %s have no field %s", d.name, column.Name)
	case decoded.Type.Type != column.Type.Decoded():
		s.add(at, "change its type", "column %s is %s, and the source gives %s", column.Name, column.Type, typeText(decoded.Type))
	}
	return decoded
}
