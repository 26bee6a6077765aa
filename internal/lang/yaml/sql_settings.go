package yaml

import (
	"cmp"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/token"

	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/lang/expr"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
)

// This file translates SET statements and the options of tables into the settings of a YAML file, with the positions that
// they have in the SQL file. The parser of YAML's grammar then checks them.

// setting is a part of that YAML file. It has either values or children.
type setting struct {
	key      string
	at       int
	values   []sqlfile.Literal
	children []*setting
}

// find returns the setting at a path, or nil.
func (s *setting) find(path ...string) *setting {
	if len(path) == 0 {
		return s
	}
	if i := slices.IndexFunc(s.children, func(c *setting) bool { return c.key == path[0] }); i >= 0 {
		return s.children[i].find(path[1:]...)
	}
	return nil
}

// below returns the setting at a path, and creates it at the given offset if necessary.
func (s *setting) below(at int, path ...string) *setting {
	for _, key := range path {
		if s.find(key) == nil {
			s.children = append(s.children, &setting{key: key, at: at})
		}
		s = s.find(key)
	}
	return s
}

// imply gives a setting values, unless the file sets it.
func (s *setting) imply(values ...string) {
	if s.values != nil || s.children != nil {
		return
	}
	for _, v := range values { // they are names, in which ${ means nothing
		s.values = append(s.values, sqlfile.Literal{Text: strings.ReplaceAll(v, "${", "$${"), At: s.at})
	}
}

// put adds an option below a setting.
func (s *sqlScript) put(to *setting, o sqlfile.Option) {
	for i := range o.Path {
		if have := to.find(o.Path[:i+1]...); have != nil && (have.values != nil || i == len(o.Path)-1) {
			s.add(s.pos(o.At), "remove one of them", "%s is given twice; the first is in line %d", have.key, s.pos(have.at).line)
			return
		}
	}
	to.below(o.At, o.Path...).values = o.Values
}

// declaredBySQL has the sections of YAML, and the setting of PostgreSQL, that a file in SQL has other means for.
var declaredBySQL = map[string]string{
	"sources": "use CREATE TABLE ... WITH (...)", "states": "use CREATE TABLE with a PRIMARY KEY", "streams": "use CREATE VIEW",
	"sinks": "use CREATE TABLE ... WITH (...) AS SELECT", "queries": "query a materialized view",
	"tests": "write them in NAME_test.yaml, next to this file", "timezone": "it is always UTC; use AT TIME ZONE in a query",
}

// settings returns the file's settings as the parser of YAML would.
func (s *sqlScript) settings(tree *treeParser) *node {
	g, root := grammar(), new(setting)
	for _, o := range s.content.Settings {
		if instead, ok := declaredBySQL[o.Path[0]]; ok {
			s.add(s.pos(o.At), instead, "%s cannot be set", o.Path[0])
		} else {
			s.put(root, o)
		}
	}
	if root.find("pipeline") == nil {
		name := strings.TrimSuffix(filepath.Base(s.file), filepath.Ext(s.file))
		if err := checkName(name); err != nil {
			s.add(pos{}, "write SET pipeline = 'name';", "the pipeline cannot be named after the file: %v", err)
			name = "unnamed"
		}
		root.below(0, "pipeline").imply(name)
	}
	for _, t := range s.content.Tables {
		s.source(root, g, t)
	}
	for _, q := range s.queries {
		if q.sink {
			s.sink(root, g, q)
		} else if err := checkName(q.Name); err != nil {
			s.add(s.pos(q.At), "", "%s: %v", quoteKey(q.Name), err)
		}
	}
	s.checkPurpose()
	g.child("sources").required = false // checkPurpose has reported it
	n := tree.value(g, "the file", s.yaml(root, g), pos{})
	nameStreams(n)
	return n
}

// checkPurpose checks that the pipeline reads and does something.
func (s *sqlScript) checkPurpose() {
	keyed := slices.ContainsFunc(s.content.Tables, func(t *sqlfile.Table) bool { return t.Key != nil })
	switch {
	case len(s.list) > 0:
	case len(s.content.Tables) == 0:
		s.add(pos{}, "declare one: CREATE TABLE name (columns) WITH (connector = ...);", "the pipeline has no table to read")
	case len(s.queries) == 0 && !keyed:
		s.add(pos{}, "add CREATE MATERIALIZED VIEW name AS SELECT ...;", "there is no materialized view and no sink: the pipeline would do nothing")
	}
}

// nameStreams gives the implied streams their names, which the grammar would refuse.
func nameStreams(root *node) {
	if states := root.get("states"); states != nil {
		for i, name := range states.keys {
			states.keys[i], states.values[name+tableStream] = name+tableStream, states.values[name]
		}
	}
	if sinks := root.get("sinks"); sinks != nil {
		for _, name := range sinks.keys {
			if from := sinks.get(name).get("from"); from != nil {
				from.list[0].text += queryStream
			}
		}
	}
}

// nameTables gives the state of each table the table's own name, which in YAML would clash with its source.
func (s *sqlScript) nameTables(m *model) {
	for _, stream := range m.streams {
		if name, ok := strings.CutSuffix(stream.name, tableStream); ok && s != nil {
			stream.state, stream.steps[0].label = name, "table "+name
		}
	}
}

// yaml returns the syntax tree of a setting. f is its grammar, or nil if it is unknown.
func (s *sqlScript) yaml(n *setting, f *field) ast.Node {
	at := func(text string, offset int) *token.Token {
		p := s.pos(offset)
		return &token.Token{Type: token.SingleQuoteType, Value: text, Position: &token.Position{Line: p.line, Column: p.column}}
	}
	if n.values == nil {
		m := ast.Mapping(at("{", n.at), false)
		for _, c := range n.children {
			m.Values = append(m.Values, ast.MappingValue(at(":", c.at), ast.String(at(c.key, c.at)), s.yaml(c, f.member(c.key))))
		}
		return m
	}
	list := ast.Sequence(at("[", n.values[len(n.values)-1].At), true)
	for _, v := range n.values {
		items := []string{v.Text}
		if f != nil && f.kind == kindList && v.At != n.at && (f.item.kind == kindRef || f.name == "topics") {
			items = splitNames(v.Text)
		}
		for _, item := range items {
			list.Values = append(list.Values, ast.String(at(item, v.At)))
		}
	}
	if len(list.Values) == 1 {
		return list.Values[0]
	}
	return list
}

// splitNames splits a list at its commas, unless it has a variable, whose default may have one.
func splitNames(list string) []string {
	if strings.Contains(list, "${") {
		return []string{list}
	}
	names := strings.Split(list, ",")
	for i, name := range names {
		names[i] = strings.TrimSpace(name)
	}
	return names
}

// member returns the grammar of what a mapping has under a key; nil if that is unknown. f may be nil.
func (f *field) member(key string) *field {
	switch {
	case f == nil:
		return nil
	case f.kind == kindMap:
		return f.item
	case f.enumOr != nil:
		return f.enumOr.child(key)
	}
	return f.child(key)
}

// optionGroup is a set of options, and the setting that they go below.
type optionGroup struct {
	names []string
	to    func(at int) *setting
}

// group returns the options of a part of the grammar, which may be nil. They go below a path.
func group(f *field, parent *setting, path []string, except ...string) optionGroup {
	g := optionGroup{to: func(at int) *setting { return parent.below(at, path...) }}
	for _, c := range cmp.Or(f, new(field)).fields {
		if !c.registered && !slices.Contains(except, c.name) {
			g.names = append(g.names, c.name)
		}
	}
	return g
}

// route puts each option into the first group that has it. The caller reads those named own.
func (s *sqlScript) route(options []sqlfile.Option, own []string, groups ...optionGroup) {
	known := slices.Clone(own)
	for _, g := range groups {
		known = append(known, g.names...)
	}
	for _, o := range options {
		switch i := slices.IndexFunc(groups, func(g optionGroup) bool { return slices.Contains(g.names, o.Path[0]) }); {
		case slices.Contains(own, o.Name()):
		case i >= 0:
			s.put(groups[i].to(o.At), o)
		default:
			s.add(s.pos(o.At), cmp.Or(nearest(o.Path[0], known), "known: "+strings.Join(known, ", ")), "unknown option %s", quoteKey(o.Name()))
		}
	}
}

// option returns the value of an option that has at most one.
func (s *sqlScript) option(options []sqlfile.Option, name string) (v sqlfile.Literal, ok bool) {
	i := slices.IndexFunc(options, func(o sqlfile.Option) bool { return o.Name() == name })
	if i < 0 {
		return v, false
	}
	if values := options[i].Values; len(values) > 1 {
		s.add(s.pos(values[1].At), "remove one of them", "%s is given twice", name)
	}
	return options[i].Values[0], true
}

// connector returns the grammar of the connector that the options select; nil after a mistake.
func (s *sqlScript) connector(options []sqlfile.Option, of *field, name string, at int) *field {
	v, ok := s.option(options, "connector")
	switch c, known := of.child(v.Text), of.operators(); {
	case checkName(name) != nil:
		s.add(s.pos(at), "", "%s: %v", quoteKey(name), checkName(name))
	case !ok:
		s.add(s.pos(at), "add WITH (connector = '...'), with one of "+strings.Join(known, ", "), "table %s needs a connector", name)
	case c == nil || !c.operator:
		s.add(s.pos(v.At), cmp.Or(nearest(v.Text, known), "known: "+strings.Join(known, ", ")), "there is no connector %s for a %s", v.Text, of.name)
	default:
		return c
	}
	return nil
}

// formatGroups returns the options of a format, which go below the setting decode or encode. They can be written with the
// format's name in front, as in debezium.format.
func formatGroups(of *field, entry *setting, key, format string) []optionGroup {
	options := of.child(key).member(format)
	if options == nil {
		return nil
	}
	return []optionGroup{
		group(options, entry, []string{key, format}, "format"),
		{[]string{format}, func(at int) *setting { return entry.below(at, key) }},
	}
}

// source adds the settings of a table that is read.
func (s *sqlScript) source(root *setting, g *field, t *sqlfile.Table) {
	of := g.child("sources").item
	c := s.connector(t.Options, of, t.Name, t.At)
	if c == nil {
		return
	}
	entry := root.below(t.At, "sources", t.Name)
	entry.below(t.At, c.name)
	format, hasFormat := s.option(t.Options, "format")
	groups := append([]optionGroup{
		group(c, entry, []string{c.name}), group(of, entry, nil, "decode", "time"),
		group(of.child("time"), entry, []string{"time"}, "field", "expr"),
	}, formatGroups(of, entry, "decode", format.Text)...)
	if t.Key != nil {
		table := root.below(t.At, "states", t.Name, "latest")
		groups = append(groups, group(latestField(), table, nil, "from", "key", "fields", "history"))
		describeTable(table, t)
	}
	s.route(t.Options, []string{"connector", "format", sqlfile.EventTime}, groups...)
	switch v, timed := s.option(t.Options, sqlfile.EventTime); {
	case t.Time != "":
		entry.below(v.At, "time", "field").imply(t.Time)
	case entry.find("time") != nil:
		if o := entry.find("time").children[0]; !timed {
			s.add(s.pos(o.at), "add event_time = 'column'", "%s needs an event time", o.key)
		}
		entry.children = slices.DeleteFunc(entry.children, func(c *setting) bool { return c.key == "time" })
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

// describeTable sets the key and the fields of a table of latest values. It stores all its columns.
func describeTable(table *setting, t *sqlfile.Table) {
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
	return "$env[" + strconv.Quote(name) + "]"
}

// declareTypes sets the types that the columns are decoded as, unless the options say more about one.
func declareTypes(entry *setting, t *sqlfile.Table) {
	for _, c := range t.Columns {
		if !catalog.IsProperty(c.Name) && c.Name != catalog.OpField {
			entry.below(c.At, "types", c.Name).imply(c.Type.Decoded().Kind.String())
		}
	}
}

// describeChanges completes the settings of a source of change events.
func (s *sqlScript) describeChanges(entry *setting, t *sqlfile.Table, at int) {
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
