package steps

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
)

// model is a declaration with the streams and queries of a YAML file. Their names are resolved and their expressions
// are parsed, but types are not known yet.
type model struct {
	*decl.Declaration
	streams []*streamDecl // also those of tables, and of the changes that sinks take
	queries []*queryDecl
	outer   *model // for a query, the model of its pipeline
}

// modeler builds a model. It reports all that it finds wrong, and leaves out what cannot be used.
type modeler struct {
	*decl.ExprReader
	m *model
	// broken lists the sources and streams that the file has, but that cannot be used.
	broken []string
}

// Read reads the sections streams and queries of a file, and completes its declaration with what they use.
func Read(r *decl.ExprReader, d *decl.Declaration) pipeline.Computation {
	m, root := &model{Declaration: d}, d.Settings
	b := &modeler{ExprReader: r, m: m}
	for _, section := range []string{"sources", "streams"} {
		if n := root.Get(section); n != nil {
			b.broken = append(b.broken, n.Failed...)
		}
	}
	for _, s := range d.Sources {
		b.checkCSVTypes(&s.Decode)
	}
	for _, s := range d.Statics {
		b.checkCSVTypes(&s.Decode)
	}
	for _, t := range d.Tables {
		m.streams = append(m.streams, b.latest(t))
	}
	for name, n := range root.Get("streams").All() {
		if d.Source(name) != nil {
			b.Add(n.KeyAt, "", "stream %s has the name of a source", name)
		}
		if t := m.stream(name); t != nil {
			b.Add(n.KeyAt, "", "stream %s has the name of a table (line %d)", name, t.at.Line)
			continue
		}
		m.streams = append(m.streams, b.stream(name, n))
	}
	for name, n := range root.Get("queries").All() {
		m.queries = append(m.queries, b.query(name, n))
	}
	for _, s := range d.Sinks {
		if s.Changes != nil {
			m.streams = append(m.streams, changesStream(s))
		}
	}
	b.resolve()
	d.CheckDeadLetters(r.Reporter, m.firstDead(), len(b.broken) > 0)
	b.checkStates()
	if auto := d.AutoMigration; auto != nil {
		r.Add(auto.KeyAt, "declare what happens to the states: rebuild, backfill, accept, rename or drop",
			"migration.auto is only for SQL, where a change has only one meaning")
	}

	d.SortByName()
	slices.SortFunc(m.streams, func(a, b *streamDecl) int { return strings.Compare(a.name, b.name) })
	m.noteNamedFields()
	return &typeChecker{m: m}
}

// checkCSVTypes reports the columns of CSV that have the type any. Only SQL, whose jsonb has that type, parses such a
// cell.
func (b *modeler) checkCSVTypes(d *decl.Decode) {
	for _, t := range d.Types {
		if t.Kind == vec.Any && d.Kind == "csv" {
			b.Add(t.TypeAt, "parse_json("+t.Name+") reads a cell that holds JSON",
				"a CSV column cannot have the type any")
		}
	}
}
