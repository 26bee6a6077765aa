package yaml

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/expr"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
)

// source adds the settings of a table that is read.
func (s *sqlScript) source(root *option, g *field, t *sqlfile.Table) {
	of := g.child("sources").item
	c := s.connector(t.Options, of, t.Name, t.At)
	if c == nil {
		return
	}
	entry := root.below(t.At, "sources", t.Name)
	entry.below(t.At, c.name)
	format, hasFormat := s.single(t.Options, "format")
	groups := append([]optionGroup{
		group(c, entry, []string{c.name}), group(of, entry, nil, "decode", "time"),
		group(of.child("time"), entry, []string{"time"}, "field", "expr"),
	}, formatGroups(of, entry, "decode", format.Text)...)
	if t.Key != nil {
		table := root.below(t.At, "states", t.Name, "latest")
		groups = append(groups, group(latestField(), table, nil, "from", "key", "fields", "history"))
		implyTable(table, t)
	}
	s.route(t.Options, []string{"connector", "format", sqlfile.EventTime}, groups...)
	switch v, timed := s.single(t.Options, sqlfile.EventTime); {
	case t.Time != "":
		entry.below(v.At, "time", "field").imply(t.Time)
	case entry.find("time") != nil:
		if o := entry.find("time").children[0]; !timed {
			s.add(s.pos(o.at), "add event_time = 'column'", "%s needs an event time", o.key)
		}
		entry.children = slices.DeleteFunc(entry.children, func(c *option) bool { return c.key == "time" })
	}
	if format.Text == "debezium" {
		s.describeChanges(entry, t, format.At)
	}
	if format.Text != "string" && format.Text != "bytes" {
		declareTypes(entry, t)
	}
	if hasFormat && entry.find("decode") == nil {
		entry.below(format.At, "decode").values = []sqlfile.Literal{format}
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
	table.below(t.At, "key").imply(key...)
	if fields != nil {
		table.below(t.At, "fields").imply(fields...)
	}
}

// fieldExpression returns the expression that reads a field, whatever its name.
func fieldExpression(name string) string {
	if x, err := expr.Parse(name); err == nil && checkFieldName(name) == nil {
		if field, _ := x.Name(); field == name {
			return name
		}
	}
	return bind.FieldText(name)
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
func (s *sqlScript) describeChanges(entry *option, t *sqlfile.Table, at int) {
	var dates []string
	events := t.Key == nil && !t.Broken
	for _, c := range t.Columns {
		if events = events && c.Name != catalog.OpField; c.Type.Is(sqlexpr.Date) {
			dates = append(dates, c.Name)
		}
	}
	if dates != nil {
		entry.below(at, "decode", "debezium", "dates").imply(dates...)
	}
	if events {
		s.add(s.pos(t.At), "declare that of the source's table; to read the events themselves, add the column _op text",
			"%s has change events, so it needs a PRIMARY KEY", t.Name)
	}
}

// declareColumns tells the declaration which columns its sources and sinks have.
func (s *sqlScript) declareColumns(d *declaration) {
	for _, source := range d.sources {
		t := s.table(source.name)
		for _, c := range t.Columns {
			source.sqlColumns = append(source.sqlColumns, catalog.SQLColumn{Name: c.Name, Type: c.Type, Stored: t.Key != nil})
		}
	}
	for _, t := range d.tables {
		source := d.source(t.name)
		for _, x := range t.key {
			source.named = append(source.named, x.e.Fields()...)
		}
		source.named = append(source.named, t.named()...)
	}
	for _, target := range d.sinks {
		target.sqlTypes = s.sinkTypes(target.name)
	}
}

// table returns the statement that declares a source.
func (s *sqlScript) table(source string) *sqlfile.Table {
	return s.content.Tables[slices.IndexFunc(s.content.Tables, func(t *sqlfile.Table) bool { return t.Name == source })]
}
