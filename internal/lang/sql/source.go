package sql

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/connectors"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/expr"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

// source adds the settings of a table that is read.
func (s *script) source(root *option, g *setting.Field, t *sqlfile.Table) {
	of := g.Child("sources").Item
	c := s.connector(t.Options, of, t.Name, t.At)
	if c == nil {
		return
	}
	entry := root.below(t.At, "sources", t.Name)
	entry.below(t.At, c.Name)
	format, hasFormat := s.single(t.Options, "format")
	groups := append([]optionGroup{
		group(c, entry, []string{c.Name}), group(of, entry, nil, "decode", "time"),
		group(of.Child("time"), entry, []string{"time"}, "field", "expr"),
	}, formatGroups(of, entry, "decode", format.Text)...)
	if t.Changes() {
		table := root.below(t.At, "states", t.Name, "latest")
		groups = append(groups, group(decl.LatestField(), table, nil, "from", "key", "fields"))
		implyTable(table, t)
	}
	own := []string{"connector", "format", sqlfile.EventTime, sqlfile.ComputeGenerated}
	if needsTombstoneKeys(t, c.Name, format.Text) {
		own = append(own, tombstoneKeysOption)
		s.declareTombstoneKeys(t)
	}
	if v, ok := s.single(t.Options, "history"); ok && !t.Changes() {
		own = append(own, "history")
		s.Add(s.pos(v.At), "declare its PRIMARY KEY", "history needs a primary key, and %s has none", t.Name)
	}
	s.route(withoutOwnZones(t, optionsByColumn(t)), own, groups...)
	s.chooseSerializer(entry.find("decode_key"), t)
	implyCSVKey(entry.find("decode_key"), t)
	if t.Duplicates {
		s.checkKeyless(t, root.find("states", t.Name, "latest"))
	}
	switch v, timed := s.single(t.Options, sqlfile.EventTime); {
	case t.Time != "":
		entry.below(v.At, "time", "field").imply(t.Time)
	case entry.find("time") != nil:
		o := entry.find("time").children[0]
		if !timed {
			s.Add(s.pos(o.at), "add event_time = 'column'", "%s needs an event time", o.key)
		}
		entry.children = slices.DeleteFunc(entry.children, func(c *option) bool { return c.key == "time" })
	}
	if format.Text == "debezium" {
		describeChanges(entry, t, format.At)
	}
	if format.Text == decl.Serialized {
		s.chooseValueSerializer(entry, t, format.At)
	}
	if format.Text == "csv" && !connectors.TraitsOf(c.Name).CSV {
		implyCSVColumns(entry, t, format.At)
	}
	if format.Text != "string" && format.Text != "bytes" {
		if format.Text != "debezium" && c.Name != "postgres" { // a database always sends the offset
			declareZones(entry, t, s.content.Locale.Zone)
		}
		declareTypes(entry, t)
	}
	if hasFormat && entry.find("decode") == nil {
		entry.below(format.At, "decode").values = []sqlfile.Literal{format}
	}
}

// implyFailView makes fail_view the default policy of a pipeline that replicates a table, because a reader that has
// stopped makes the database keep its log.
func (s *script) implyFailView(root *option) {
	for _, t := range s.content.Tables {
		if root.find("sources", t.Name, "postgres") != nil {
			root.below(t.At, "on_bad_record").imply(decl.FailView)
		}
	}
}

// implyTable sets the key and the fields of a table of latest values. It stores all its columns.
func implyTable(table *option, t *sqlfile.Table) {
	var key, fields []string
	for _, name := range t.Key {
		key = append(key, fieldExpression(name))
	}
	for _, c := range t.Columns {
		fields = append(fields, c.Name)
	}
	table.below(t.At, "from").imply(t.Name)
	if key != nil {
		table.below(t.At, "key").imply(key...)
	}
	if fields != nil {
		table.below(t.At, "fields").imply(fields...)
	}
}

// fieldExpression returns the expression that reads a field, whatever its name.
func fieldExpression(name string) string {
	if x, err := expr.Parse(name); err == nil && setting.CheckFieldName(name) == nil {
		if field, _ := x.Name(); field == name {
			return name
		}
	}
	return bind.FieldText(name)
}

// declareZones makes the file's time zone that of each timestamptz that is written without an offset. A column for
// which the options give a unit holds numbers, which need no zone.
func declareZones(entry *option, t *sqlfile.Table, zone string) {
	for _, c := range t.Columns {
		if zone == "" || !c.Type.Elem().Is(sqlfunc.Timestamptz) || catalog.IsProperty(c.Name) {
			continue
		}
		if declared := entry.below(c.At, "types", c.Name); declared.values == nil {
			declared.below(c.At, "zone").imply(zone)
		}
	}
}

// declareTypes sets the types that the columns are decoded as, unless the options say more about one.
func declareTypes(entry *option, t *sqlfile.Table) {
	for _, c := range t.Columns {
		if !catalog.IsProperty(c.Name) && c.Name != catalog.OpField {
			entry.below(c.At, "types", c.Name).imply(c.Type.Decoded().Kind.String())
		}
	}
}

// describeChanges completes the settings of a source of change events.
func describeChanges(entry *option, t *sqlfile.Table, at int) {
	var dates []string
	for _, c := range t.Columns {
		if c.Type.Is(sqlfunc.Date) {
			dates = append(dates, c.Name)
		}
	}
	if dates != nil {
		entry.below(at, "decode", "debezium", "dates").imply(dates...)
	}
}

// checkKeyless refuses what a table that follows changes can do only with a primary key. table holds its settings.
func (s *script) checkKeyless(t *sqlfile.Table, table *option) {
	const hint = "declare the table's PRIMARY KEY; to read the events themselves, add the column _op text"
	for _, o := range t.Options {
		on, err := setting.ParseBool(o.Values[0].Text)
		flattens := o.Path[len(o.Path)-1] == "flattened" && (on || err != nil) // a variable may be true
		if flattens {
			s.Add(s.pos(o.At), hint, "%s has no primary key, so it needs whole old rows, which flattened events lack", t.Name)
		} else if table.find(o.Path[0]) != nil && o.Path[0] != "fields" && o.Path[0] != "from" {
			s.Add(s.pos(o.At), hint, "%s needs a primary key, and %s has none", o.Name(), t.Name)
			table.children = slices.DeleteFunc(table.children, func(c *option) bool { return c.key == o.Path[0] })
		}
	}
	for _, c := range t.Columns {
		switch {
		case catalog.IsProperty(c.Name):
			s.Add(s.pos(c.At), hint, "%s has no primary key, so its rows are known by their values, and no old row has %s",
				t.Name, c.Name)
		case types.Index(rel.CopyKey(), c.Name) >= 0:
			s.Add(s.pos(c.At), hint, "the column name %s is reserved in a table without a primary key", c.Name)
		}
	}
}

// hasLocalTime reports whether the event time of a table, read or computed, is a local time of the pipeline's zone.
func (s *script) hasLocalTime(t *sqlfile.Table) bool {
	isLocalTime := func(c sqlquery.Column) bool { return c.Name == t.Time && !c.Type.Is(sqlfunc.Timestamptz) }
	return s.content.Locale.Zone != "" && slices.ContainsFunc(slices.Concat(s.shownColumns(t), t.ComputedColumns), isLocalTime)
}

// declareColumns tells the declaration which columns its sources and sinks have.
func (s *script) declareColumns(d *decl.Declaration) {
	for _, source := range d.Sources {
		t := s.table(source.Name)
		source.TimeDigest = timeDigest(t)
		if !slices.Contains(s.keptEmptyTexts, t.Name) {
			source.Decode.UseNullsOfSQL(allowsNullRows(t))
		}
		for _, c := range t.Columns {
			source.SQLColumns = append(source.SQLColumns, catalog.SQLColumn{
				Name: c.Name, Type: c.Type, NotNull: c.NotNull, Stored: t.Changes(), Default: t.Defaults[c.Name],
				DefaultsToNull: t.DefaultsToNull(c.Name), Zone: s.readingZone(source, c),
			})
		}
		if source.Time != nil && s.hasLocalTime(t) {
			source.Time.Zone = s.content.Locale.Location()
		}
	}
	for _, t := range d.Tables {
		source := d.Source(t.Name)
		t.Duplicates = s.table(t.Name).Duplicates
		for _, x := range t.Key {
			source.Named = append(source.Named, x.Parsed.Fields()...)
		}
		source.Named = append(source.Named, t.Named()...)
		s.checkRemoveReadsInput(t)
	}
	for _, target := range d.Sinks {
		target.SQLTypes = s.sinkTypes(target.Name)
	}
}

// allowsNullRows reports whether a record of only nulls is a valid row of a table.
func allowsNullRows(t *sqlfile.Table) bool {
	isRequired := func(c sqlquery.Column) bool { return c.NotNull && !catalog.IsProperty(c.Name) }
	return t.Time == "" && !slices.ContainsFunc(t.Columns, isRequired)
}

// table returns the statement that declares a source.
func (s *script) table(source string) *sqlfile.Table {
	return s.content.Tables[slices.IndexFunc(s.content.Tables, func(t *sqlfile.Table) bool { return t.Name == source })]
}
