package sql

import (
	"cmp"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
)

// This file turns the statements SET and CREATE TABLE into settings.

// declaredBySQL maps each section of the grammar that SET cannot change to a hint that says what to write instead.
var declaredBySQL = map[string]string{
	"sources": "use CREATE TABLE ... WITH (...)", "states": "use CREATE TABLE with a PRIMARY KEY",
	"streams": "use CREATE VIEW",
	"sinks":   "use CREATE TABLE ... WITH (...) AS SELECT", "queries": "query a materialized view",
	"tests": "write them in NAME_test.yaml, next to this file",
}

// grammar returns a new grammar of the settings that a file's statements amount to.
func grammar() *setting.Field {
	// SQL has statements in place of these sections. Their names stay known, so that declaredBySQL can explain that.
	g := decl.Grammar(&setting.Field{Name: "streams"}, &setting.Field{Name: "queries"}, &setting.Field{Name: "tests"})
	g.Fields = append(g.Fields, &setting.Field{Name: "tridentd", Kind: setting.Object, Fields: []*setting.Field{
		{Name: "max_staleness", Kind: setting.Duration, Doc: "The default of the readers' setting of that name."},
		{
			Name: "search_path", Kind: setting.List, Item: &setting.Field{Kind: setting.String},
			Doc: "The search path with which the readers' sessions begin.",
		},
	}})
	g.Fields = append(g.Fields, viewTimeoutField(), windowRetentionField())
	allowAnyName(g)
	allowPostgresOptions(g)
	source, sink := g.Child("sources").Item, g.Child("sinks").Item
	source.NameInSQL = "table"
	source.Fields = append(source.Fields, dedupField())
	source.Child("decode").NameInSQL = "format"
	sink.Child("encode").NameInSQL = "format"
	for _, policy := range []*setting.Field{g.Child("on_bad_record"), g.Child("sources").Item.Child("on_bad_record")} {
		policy.Enum = append(policy.Enum, decl.FailView)
	}
	return g
}

// settable returns the parts of the grammar that SET takes.
func settable(g *setting.Field) []*setting.Field {
	return slices.DeleteFunc(slices.Clone(g.Fields), func(f *setting.Field) bool { return declaredBySQL[f.Name] != "" })
}

// settings returns the file's checked settings.
func (s *script) settings(env func(string) (string, bool)) *setting.Node {
	g, root := grammar(), new(option)
	known := []string{"timezone", "search_path"} // which package sqlfile reads
	for _, f := range settable(g) {
		known = append(known, f.Name)
	}
	for _, o := range s.content.Settings {
		switch instead, declared := declaredBySQL[o.Path[0]]; {
		case declared:
			s.Add(s.pos(o.At), instead, "%s cannot be set", o.Path[0])
		case g.Child(o.Path[0]) == nil:
			s.Add(s.pos(o.At), cmp.Or(diag.Nearest(o.Path[0], known), "known: "+strings.Join(known, ", ")),
				"unknown setting %s", strconv.Quote(o.Path[0]))
		default:
			s.put(root, o)
		}
	}
	if root.find("pipeline") == nil {
		name := strings.TrimSuffix(filepath.Base(s.File), filepath.Ext(s.File))
		if err := setting.CheckName(name); err != nil {
			s.Add(diag.Pos{}, "write SET pipeline = 'name';", "the pipeline cannot be named after the file: %v", err)
			name = "unnamed"
		}
		root.below(0, "pipeline").imply(name)
	}
	for _, t := range s.content.Tables {
		s.source(root, g, t)
	}
	s.implyFailView(root)
	for _, q := range s.queries {
		if q.sink {
			s.sink(root, g, q)
		}
	}
	s.addOmittedSinks(root, g, env)
	s.checkPurpose()
	g.Child("states").Item.Child("latest").Child("key").Required = false // a table can have duplicates instead
	g.Child("sources").Required = false                                  // checkPurpose has reported it
	reader := &setting.Reader{Reporter: s.Reporter, Env: env}
	n := s.reading(reader, root)(g, "the file", diag.Pos{})
	s.readViewTimeouts(reader, n)
	s.readIgnoreDrift(reader)
	if retention := n.Get("window_retention"); retention != nil {
		s.windowRetention = retention.Duration
	}
	if limit := n.Get("tridentd").Get("max_staleness"); limit != nil {
		s.maxStaleness = limit.Duration
	}
	if path := n.Get("tridentd").Get("search_path"); path != nil {
		var schemas []string
		for _, schema := range path.List {
			schemas = append(schemas, parse.Identifier(schema.Str()))
		}
		s.content.Declarations.SessionPath = strings.Join(schemas, ", ")
	}
	nameInputs(n)
	return n
}

// allowAnyName lifts the grammar's limits on the names of sources, tables and sinks, which follow SQL's rules here.
func allowAnyName(g *setting.Field) {
	sources := g.Child("sources")
	states := g.Child("states")
	sinks := g.Child("sinks")
	sources.Keys = setting.String
	states.Keys = setting.String
	sinks.Keys = setting.String
	sources.Item.Child("decode").Member("debezium").Child("transactions").Kind = setting.String
	states.Item.Child("latest").Child("from").Kind = setting.String
	sinks.Item.Child("from").Item.Kind = setting.String
}

// checkPurpose checks that the pipeline reads and does something.
func (s *script) checkPurpose() {
	keyed := slices.ContainsFunc(s.content.Tables, func(t *sqlfile.Table) bool { return t.Changes() })
	switch {
	case s.Failed(), s.content.Merged != nil: // a database may have no views yet
	case len(s.content.Tables) == 0:
		s.Add(diag.Pos{}, "declare one: CREATE TABLE name (columns) WITH (connector = ...);",
			"the pipeline has no table to read")
	case len(s.queries)+len(s.onRead) == 0 && !keyed:
		s.Add(diag.Pos{}, "add CREATE MATERIALIZED VIEW name AS SELECT ...;",
			"there is no materialized view and no sink: the pipeline would do nothing")
	}
}

// nameInputs makes each sink read the stream of its query.
func nameInputs(root *setting.Node) {
	for _, s := range root.Get("sinks").All() {
		if from := s.Get("from"); from != nil {
			from.List[0].Text += queryStream
		}
	}
}

// optionGroup is a set of options, and the setting that they go below.
type optionGroup struct {
	names []string
	to    func(at int) *option
}

// group returns the options of a part of the grammar, which may be nil. They go below a path.
func group(f *setting.Field, parent *option, path []string, except ...string) optionGroup {
	g := optionGroup{to: func(at int) *option { return parent.below(at, path...) }}
	for _, c := range cmp.Or(f, new(setting.Field)).Fields {
		if !c.Registered && !slices.Contains(except, c.Name) {
			g.names = append(g.names, c.Name)
		}
	}
	return g
}

// route puts each option into the first group that accepts its name, and reports unknown options. It skips those listed
// in own, which the caller reads itself.
func (s *script) route(options []sqlfile.Option, own []string, groups ...optionGroup) {
	known := slices.Clone(own)
	for _, g := range groups {
		for _, name := range g.names {
			if !slices.Contains(known, name) { // a connector and a format may both have it
				known = append(known, name)
			}
		}
	}
	for _, o := range options {
		switch i := slices.IndexFunc(groups, func(g optionGroup) bool { return slices.Contains(g.names, o.Path[0]) }); {
		case slices.Contains(own, o.Name()):
		case i >= 0:
			s.put(groups[i].to(o.At), o)
		default:
			s.Add(s.pos(o.At), cmp.Or(diag.Nearest(o.Path[0], known), "known: "+strings.Join(known, ", ")),
				"unknown option %s", strconv.Quote(o.Name()))
		}
	}
}

// single returns the value of an option that has at most one.
func (s *script) single(options []sqlfile.Option, name string) (v sqlfile.Literal, ok bool) {
	i := slices.IndexFunc(options, func(o sqlfile.Option) bool { return o.Name() == name })
	if i < 0 {
		return v, false
	}
	if values := options[i].Values; len(values) > 1 {
		s.Add(s.pos(values[1].At), "remove one of them", "%s is given twice", name)
	}
	return options[i].Values[0], true
}

// connector returns the grammar of the connector that the options select; nil after a mistake.
func (s *script) connector(options []sqlfile.Option, of *setting.Field, name string, at int) *setting.Field {
	v, ok := s.single(options, "connector")
	switch c, known := of.Child(v.Text), of.Operators(); {
	case !ok:
		s.Add(s.pos(at), "add WITH (connector = '...'), with one of "+strings.Join(known, ", "),
			"table %s needs a connector", name)
	case c == nil || !c.Operator:
		s.Add(s.pos(v.At), cmp.Or(diag.Nearest(v.Text, known), "known: "+strings.Join(known, ", ")),
			"there is no connector %s for a %s", v.Text, of.Name)
	default:
		return c
	}
	return nil
}

// formatGroups returns the options of a format, which go below the setting decode or encode. They can be written with
// the format's name in front, as in debezium.format.
func formatGroups(of *setting.Field, entry *option, key, format string) []optionGroup {
	options := of.Child(key).Member(format)
	if options == nil {
		return nil
	}
	return []optionGroup{
		group(options, entry, []string{key, format}, "format"),
		{[]string{format}, func(at int) *option { return entry.below(at, key) }},
	}
}
