package yaml

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/plan"
)

// checkSQL is the rest of checkTypes for a file in SQL. The operators of the model are those of tables and of sinks, and
// those of the queries go between them.
func (c *typeChecker) checkSQL() {
	s, tables := c.m.sql, map[string]lower.Table{}
	for _, d := range c.m.sources {
		t := s.content.Tables[slices.IndexFunc(s.content.Tables, func(t *sqlfile.Table) bool { return t.Name == d.name })]
		tables[t.Name] = c.addSQLTable(d, t)
	}
	if len(c.list) > 0 || slices.ContainsFunc(s.queries, func(q *sqlQuery) bool { return q.root == nil }) {
		return
	}
	l := lower.New(c.b, tables)
	for _, q := range s.queries {
		if q.result = l.Query(q.root, q.columnNames(), q.label()); !q.sink {
			q.view = l.Store(q.result)
		}
		var sources []string
		for _, p := range q.result.Paths {
			if sources = append(sources, c.b.Of(p.Node).Sources...); q.sink {
				c.consumers(q.Name+queryStream, c.b.Rows(p.Node, p.Columns), map[string]bool{})
			}
		}
		if len(sources) == 0 {
			sources = []string{plan.ConstantRows}
		}
		q.ways = waysFrom(sources, "query "+q.chosen.Query)
	}
	var ofTables, ofSinks []rel.Operator
	for _, st := range c.exchanges {
		if st.stream.table {
			ofTables = append(ofTables, c.operators[st])
		} else {
			ofSinks = append(ofSinks, c.operators[st])
			st.op.(exchangeOp).checkResults(c)
		}
	}
	s.operators, c.flow.Operators = l.Operators, slices.Concat(ofTables, l.Operators, ofSinks)
}

func waysFrom(sources []string, step string) (all []plan.Path) {
	for _, source := range slices.Compact(slices.Sorted(slices.Values(sources))) {
		all = append(all, plan.Path{Source: source, Steps: []string{step}})
	}
	return all
}

// addSQLTable adds a source and, if it has a primary key, the table of its latest rows.
func (c *typeChecker) addSQLTable(d *sourceDecl, t *sqlfile.Table) lower.Table {
	source := c.newSource(d)
	table := lower.Table{Node: source.Scan, Columns: map[string]rel.Column{}}
	for _, column := range t.Columns {
		table.Columns[column.Name] = c.decodedColumn(d, source, column)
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
	if len(c.list) > 0 {
		return table
	}
	c.addSource(source)
	if stream := c.m.stream(t.Name + tableStream); stream != nil {
		st := stream.steps[0]
		st.op.(exchangeOp).checkResults(c)
		table.Node = c.operators[st]
		for _, column := range table.Node.Defines() {
			table.Columns[column.Name] = column
		}
	}
	return table
}

// decodedColumn returns the column of a source's records for a declared one.
func (c *typeChecker) decodedColumn(d *sourceDecl, source *bind.Source, column sqlquery.Column) rel.Column {
	at := c.m.sql.pos(column.At)
	decoded, ok := source.Env().Column(column.Name)
	switch {
	case d.decode.kind == "": // the format is wrong, which has been reported
	case !ok && source.Format.Plain():
		c.add(at, "name it value, and compute the others in a view", "the format %s has only the columns value and key", d.decode.kind)
	case !ok:
		c.add(at, "", "the records of %s have no field %s", d.name, column.Name)
	case decoded.Type.Type != column.Type.Decoded():
		c.add(at, "change its type", "column %s is %s, and the source gives %s", column.Name, column.Type, typeText(decoded.Type))
	}
	return decoded
}

// upstream lists the operators of queries that the rows of some nodes come from, each once and after its inputs.
func (s *sqlScript) upstream(nodes ...rel.Node) (all []rel.Operator) {
	var visit func(n rel.Node)
	visit = func(n rel.Node) {
		for step, ok := n.(rel.RowStep); ok; step, ok = n.(rel.RowStep) {
			n = step.Own().From
		}
		op, _ := n.(rel.Operator)
		if !slices.Contains(s.operators, op) || slices.Contains(all, op) {
			return
		}
		if l, ok := op.(*rel.StateLookup); ok {
			visit(l.In)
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
func (s *sqlScript) operatorsOf(q *sqlQuery) []rel.Operator {
	var nodes []rel.Node
	for _, p := range q.result.Paths {
		nodes = append(nodes, p.Node)
	}
	return s.upstream(nodes...)
}

// statesOf lists the names of all states of some operators. It is valid after finish.
func (c *typeChecker) statesOf(operators []rel.Operator) (names []string) {
	for _, op := range operators {
		for _, schema := range stored.Of(c.stages.Operators[slices.Index(c.flow.Operators, op)]).All() {
			names = append(names, schema.Name)
		}
	}
	return names
}

// defineSQL adds the queries and their states to the definition of a pipeline.
func (c *typeChecker) defineSQL(d *plan.Definition) {
	s := c.m.sql
	if s == nil {
		return
	}
	for _, op := range s.operators {
		before := s.upstream(op)
		def := plan.StateDefinition{Paths: waysFrom(c.b.Of(op).Sources, op.Base().Name), Joins: c.statesOf(before[:len(before)-1])}
		if i := slices.IndexFunc(s.queries, func(q *sqlQuery) bool { return op == q.view }); i >= 0 {
			def.Paths = s.queries[i].ways
		}
		for _, def.Schema = range stored.Of(c.stages.Operators[slices.Index(c.flow.Operators, op)]).All() {
			d.States = append(d.States, def)
		}
	}
	for _, q := range s.queries {
		d.Queries = append(d.Queries, q.chosen)
		d.Flows = append(d.Flows, plan.Flow{Name: "query " + q.Name, Text: q.text(), Sources: plan.SourcesOf(q.ways)})
		if q.sink {
			d.Sinks = append(d.Sinks, c.defineSink(q))
		}
		for i := range d.States {
			if q.sink && strings.HasPrefix(d.States[i].Schema.Name, q.Name+".changes.") {
				d.States[i].Joins = c.statesOf(s.operatorsOf(q))
			}
		}
	}
	for i := range d.States {
		d.States[i].NeedsAllInput = true
	}
}

func (c *typeChecker) defineSink(q *sqlQuery) plan.QuerySink {
	def := plan.QuerySink{Name: q.Name, Query: q.chosen.Query, Sources: plan.SourcesOf(q.ways)}
	s := c.m.sinks[slices.IndexFunc(c.m.sinks, func(s *sinkDecl) bool { return s.name == q.Name })]
	def.Destination = s.connector
	for _, name := range []string{"table", "topic", "topic_by", "hash"} { // another server or directory lacks the sink's progress
		if n := s.settings.get(name); n != nil {
			def.Destination += " " + n.text
		}
	}
	for _, x := range c.stages.Operators {
		if e, ok := x.Node.(*rel.Events); ok && x.FillsSink() && strings.HasPrefix(e.Retained, q.Name+".changes.") {
			def.State, def.Upserts = e.Retained, e.State != nil
			for _, f := range e.Fields {
				def.Columns = append(def.Columns, types.StateColumns([]types.Field{f.Field})...)
			}
		}
	}
	return def
}

// warnOfLostZeros warns if the results of a query depend on the trailing zeros that a column of type numeric drops.
func (c *typeChecker) warnOfLostZeros(q *sqlQuery) {
	if !q.computes(sqlfunc.AssumesScale) {
		return
	}
	for _, t := range c.m.sql.content.Tables {
		for _, column := range t.Columns {
			if column.Type == sqlfunc.Numeric && q.reads(t.Name, column.Name) {
				c.warn("%s can differ from PostgreSQL in the text of a number or in the last digits of a quotient, because "+
					"%s.%s drops trailing zeros; declare its scale, as in numeric(12,2)", q.label(), t.Name, column.Name)
			}
		}
	}
}

// reportSQL adds the queries to what validate reports. Operators that go by event time are the only ones whose results can
// differ from PostgreSQL's.
func (c *typeChecker) reportSQL() {
	for _, q := range c.m.sql.all() {
		kind, operators := "append-only", c.m.sql.operatorsOf(q)
		if !q.root.AppendOnly() {
			kind = "updating, " + q.keyText()
		}
		c.report.Streams = append(c.report.Streams, plan.Remark{What: q.Name, Says: kind})
		c.warnOfLostZeros(q)
		for _, op := range operators {
			if q.sink {
				c.report.SinkStates[q.Name] = append(c.report.SinkStates[q.Name], op.Base().State.Name)
			}
			if c.b.Of(op).Bounded {
				c.report.BatchDependent = append(c.report.BatchDependent, plan.Remark{
					What: q.label(), Says: "rows wait for the watermark in " + op.Base().Name + ", and " + lateByBatches,
				})
			}
		}
	}
}

// keyText says what identifies the results.
func (q *sqlQuery) keyText() string {
	var all []int
	for i := range q.Bound.Columns {
		all = append(all, i)
	}
	key, ok := lower.KeyAmong(q.root, all)
	switch {
	case q.root.Unique():
		return "a single row"
	case !ok:
		return "without a key"
	}
	var names []string
	for _, i := range key {
		names = append(names, q.Bound.Columns[i].Name)
	}
	return "keyed by (" + strings.Join(names, ", ") + ")"
}
