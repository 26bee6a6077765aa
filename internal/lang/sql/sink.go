package sql

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/connectors"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

// sink adds the settings of a table that a query writes.
func (s *script) sink(root *option, g *setting.Field, q *query) {
	of := g.Child("sinks").Item
	c := s.connector(q.Options, of, q.Name, q.At)
	if c == nil {
		return
	}
	s.checkOwnTable(q)
	entry := root.below(q.At, "sinks", q.Name)
	target := entry.below(q.At, c.Name)
	format, hasFormat := s.single(q.Options, "format")
	s.route(q.Options, append([]string{"connector", "format"}, sqlfile.EmitOptions()...), append([]optionGroup{
		group(c, entry, []string{c.Name}), group(of, entry, nil, "from", "encode"),
	}, formatGroups(of, entry, "encode", format.Text)...)...)
	if hasFormat && entry.find("encode") == nil {
		entry.below(format.At, "encode").values = append(entry.below(format.At, "encode").values, format)
	}
	entry.below(q.At, "from").imply(q.Name)
	w := sqlSink{script: s, q: q, entry: entry, target: target, kind: c.Name, key: c.Child("key")}
	columns := []string{"unknown"} // after a mistake in the query, the sink is checked without its rows
	if q.root != nil {
		columns = q.columnNames()
	} else if _, key, _ := q.keyOptions(); key != nil && q.upsertsIntoDatabase() {
		columns = slices.Clone(key)
	}
	if op := entry.find("changes", "op"); op != nil && op.values != nil {
		columns = slices.Insert(columns, 0, op.values[0].Text)
	}
	if c := entry.find("changes"); c != nil && len(c.values) == 1 && c.values[0].Text == decl.NewValues {
		s.Add(s.pos(c.at), "remove the option, or write changes.op = 'op'",
			"sink %s: %s is only for YAML, because a sink in SQL gets all changes of its query", q.Name, decl.NewValues)
	}
	w.isTable = connectors.TraitsOf(c.Name).Rows == connectors.AsColumns
	writesCells := c.Name == "kafka" && format.Text == "csv"
	if w.isTable {
		target.below(q.At, "columns").imply(columns...)
	} else if !writesCells && format.Text != "string" && format.Text != "bytes" && format.Text != decl.Serialized {
		entry.below(q.At, "fields").imply(columns...)
	}
	if q.Key != nil && (w.isTable || c.Name == "kafka") {
		w.setKey(q.Key)
	}
	switch {
	case q.root == nil:
		if w.isTable && w.key.Required {
			w.setKey(columns)
		}
	case q.root.AppendOnly(), entry.find("changes", "op") != nil:
		w.listKeyColumns()
	case w.isTable || c.Name == "kafka":
		w.upsert()
	default:
		s.Add(s.pos(q.At),
			"add the option changes.op = 'op' to write each insert and delete as a row, or use a materialized view"+
				q.finalAlternative(),
			"the rows of sink %s can change, and the connector %s cannot replace or delete a row", q.Name, c.Name)
	}
	if writesCells {
		w.implyCells(columns)
	}
	w.chooseSerializer()
	w.chooseValueSerializer()
}

// addOmittedSinks adds the settings of the sinks that an import leaves out, so that they are checked. Their keys cannot
// be checked without their columns. A command that uses no sink skips those whose variables are missing.
func (s *script) addOmittedSinks(root *option, g *setting.Field, env func(string) (string, bool)) {
	lacksVariable := func(o sqlfile.Option) bool {
		return slices.ContainsFunc(o.Values, func(v sqlfile.Literal) bool { return setting.LacksSinkVariable(v.Text, env) })
	}
	for _, omitted := range s.content.OmittedSinks {
		if slices.ContainsFunc(omitted.Options, lacksVariable) {
			continue
		}
		q := *omitted
		q.Options = slices.DeleteFunc(slices.Clone(q.Options), func(o sqlfile.Option) bool { return o.Name() == "key" })
		s.sink(root, g, &query{Query: &q, sink: true})
	}
}

func (s *script) omittedSinks() (names []string) {
	for _, q := range s.content.OmittedSinks {
		names = append(names, q.Name)
	}
	return names
}

// sqlSink is a sink while its settings are being completed.
type sqlSink struct {
	*script
	q             *query
	entry, target *option
	kind          string         // the name of the connector
	key           *setting.Field // the connector's setting of that name; nil if it has none
	isTable       bool           // its key is a list of columns, and not an expression
}

// setKey sets the key of the connector, unless the options do.
func (w sqlSink) setKey(columns []string) {
	key := w.target.below(w.q.At, "key")
	switch {
	case w.isTable:
		key.imply(columns...)
	case w.isPlainKey(columns):
		key.imply(fieldExpression(columns[0]))
	default:
		var members []string
		for _, c := range columns {
			members = append(members, strconv.Quote(c)+": "+fieldExpression(c))
		}
		key.imply("{" + strings.Join(members, ", ") + "}")
	}
}

// listKeyColumns lets a Kafka sink that appends have several columns in its option key, like one that upserts.
func (w sqlSink) listKeyColumns() {
	_, written, _ := w.q.keyOptions()
	isExpression := func(name string) bool { return !slices.Contains(w.q.columnNames(), name) }
	if w.kind == "kafka" && len(written) > 1 && !slices.ContainsFunc(written, isExpression) {
		w.target.below(w.q.At, "key").values = nil
		w.setKey(written)
	}
}

// isPlainKey reports whether the key of a record is the value of its only column, and not an object. That cannot be an
// array.
func (w sqlSink) isPlainKey(columns []string) bool {
	return len(columns) == 1 && !w.q.typesByName()[columns[0]].Array
}

// checkNullsOfKey refuses a key that is written as JSON if it may hold both SQL's null and JSON's. Two rows would then
// replace each other.
func (q *query) checkNullsOfKey(connector string, key []string, columns []sqlquery.Column) *sqlfunc.Mistake {
	allowsNulls := len(key) > 1 && connector != "sqlite" && connector != "iceberg"
	for _, c := range columns {
		hasBothNulls := c.Type.Elem() == sqlfunc.JSONB && (c.Type.Array || allowsNulls && !c.NotNull)
		if hasBothNulls && connector != "postgres" && slices.Contains(key, c.Name) {
			return &sqlfunc.Mistake{
				Msg: fmt.Sprintf("column %s is in the key of sink %s, and the connector %s writes SQL's null and "+
					"JSON's null in it alike", c.Name, q.Name, connector),
				Hint: "cast it to text, also in GROUP BY",
			}
		}
	}
	return nil
}

// upsert makes the sink replace and delete rows by a key that identifies them and cannot be null.
func (w sqlSink) upsert() {
	q, names := w.q, w.q.columnNames()
	w.entry.below(q.At, "changes").imply("upsert")
	written, at := q.Key, q.At
	if key := w.target.find("key"); key != nil && key.at != q.At {
		written, at = nil, key.at
		for _, v := range key.values {
			written = append(written, splitNames(v.Text)...)
		}
		isExpression := slices.ContainsFunc(written, func(name string) bool { return !slices.Contains(names, name) })
		if !w.isTable && !isExpression && len(written) > 0 && !w.isPlainKey(written) {
			key.values = nil
			w.setKey(written)
		}
	}
	key, mistake := q.provenKey(w.kind, written)
	if mistake != nil {
		w.Add(w.pos(at), mistake.Hint, "%s", mistake.Msg)
	} else if key != nil {
		w.setKey(key)
		q.usedKey = key
	}
	if w.target.find("key") == nil { // after a mistake, so that it is not reported again
		w.setKey(names[:1])
	}
}

// provenKey returns the key that planWithKey has chosen. If there is none, it is keyInPlan.
func (q *query) provenKey(connector string, written []string) ([]string, *sqlfunc.Mistake) {
	if q.madeKey != nil {
		return q.madeKey, nil
	}
	if q.keptKey != nil { // planWithKey has proven it
		return q.keptKey, nil
	}
	return q.keyInPlan(connector, written)
}

// keyInPlan is upsertKey for whichever plan of the sink shows the key.
func (q *query) keyInPlan(connector string, written []string) ([]string, *sqlfunc.Mistake) {
	key, mistake := q.upsertKey(q.root, q.Bound.Columns, written)
	if mistake != nil {
		if root := q.planForKeys(); root != nil {
			key, mistake = q.upsertKey(root, q.ForKeys.Columns, written)
		}
		if mistake == nil {
			mistake = q.checkNullsOfKey(connector, slices.Concat(key, written), q.ForKeys.Columns) // one of the two is nil
		}
	}
	if mistake == nil && connector == "iceberg" {
		mistake = q.checkIcebergKey(slices.Concat(key, written))
	}
	return key, mistake
}

// checkIcebergKey refuses a key with a type that cannot identify a row in Iceberg.
func (q *query) checkIcebergKey(key []string) *sqlfunc.Mistake {
	types := q.typesByName()
	for _, name := range key {
		if t := types[name]; t.Array || t == sqlfunc.Float4 || t == sqlfunc.Float8 {
			return &sqlfunc.Mistake{
				Msg:  fmt.Sprintf("column %s is in the key of sink %s, and a key in Iceberg cannot have the type %s", name, q.Name, t),
				Hint: "remove the option key, or cast the column to numeric(p, s) or text",
			}
		}
	}
	return nil
}

// planForKeys returns a plan that shows the keys with an interval, a jsonb or an array; nil if there is none. See
// sqlquery.BindForKeys.
func (q *query) planForKeys() *algebra.Node {
	if q.ForKeys == nil {
		return nil
	}
	root, err := planner.Plan(q.ForKeys.Root, q.ForKeys.IDs)
	if err != nil {
		return nil
	}
	return root
}

// upsertKey checks the key that the user has written for a sink or, if that is nil, derives and returns one. root is a
// plan of the sink's query, with the given columns.
func (q *query) upsertKey(root *algebra.Node, columns []sqlquery.Column, written []string) ([]string, *sqlfunc.Mistake) {
	var all, notNull, given []int
	for i, c := range columns {
		all = append(all, i)
		if c.NotNull {
			notNull = append(notNull, i)
		}
		if slices.Contains(written, c.Name) {
			given = append(given, i)
		}
	}
	named := func(indices []int) (names []string) {
		for _, i := range indices {
			names = append(names, columns[i].Name)
		}
		return names
	}
	refuse := func(hint, format string, args ...any) ([]string, *sqlfunc.Mistake) {
		return nil, &sqlfunc.Mistake{Msg: fmt.Sprintf(format, args...), Hint: hint}
	}
	derived, derivedOK := lower.WholeKeyAmong(root, notNull)
	someKey, unique := lower.WholeKeyAmong(root, all)
	if len(someKey) == 0 { // any column identifies a single row
		someKey, _ = lower.KeyAmong(root, all)
	}
	key := strings.Join(named(someKey), ", ")
	switch {
	case !unique:
		return refuse("select the primary keys of the tables or all columns of GROUP BY, or add the option changes.op = 'op'",
			"the rows of sink %s can change, and no columns of its query are known to identify them", q.Name)
	case written != nil && (len(given) == 0 || !lower.Identifies(root, given)):
		return refuse("use "+key, "the key of sink %s is not known to identify the rows of its query", q.Name)
	case written != nil: // the sink rejects a row whose key is null
		return nil, nil
	case root.Unique() && len(derived) == 0:
		return refuse("add 1 AS id to the query, and the option key = 'id'", "sink %s has a single row, and needs a key", q.Name)
	case derivedOK:
		if minimal, _ := lower.KeyAmong(root, notNull); !slices.Equal(minimal, derived) && !root.Unique() {
			q.minimalKey = named(minimal)
		}
		return named(derived), nil
	}
	return refuse("declare it NOT NULL, filter out the nulls, or add the option key = '"+key+"' to make a null a bad record",
		"sink %s replaces rows by their key (%s), which can be null", q.Name, key)
}

// declareForms sets what the sinks need for their sinkport.Form.
func (s *script) declareForms(d *decl.Declaration) {
	for _, target := range d.Sinks {
		q := s.queries[slices.IndexFunc(s.queries, func(q *query) bool { return q.Name == target.Name })]
		target.Locale = s.content.Locale
		target.MinimalKey = q.minimalKey
		target.ByteaKey = q.byteaKey
		target.OmittedKey = q.omittedKey
		if q.Bound != nil {
			target.ScaleLimits = q.Bound.ScaleLimits()
		}
	}
}

// sinkTypes returns the types of the columns that a sink writes, by name.
func (s *script) sinkTypes(sink string) map[string]sqlfunc.Type {
	return s.queries[slices.IndexFunc(s.queries, func(q *query) bool { return q.Name == sink })].typesByName()
}

// typesByName returns the types of a query's columns. It returns nil if the query is not bound.
func (q *query) typesByName() map[string]sqlfunc.Type {
	if q.Bound == nil {
		return nil
	}
	types := map[string]sqlfunc.Type{}
	for _, c := range q.Bound.Columns {
		types[c.Name] = c.Type
	}
	return types
}
