package yaml

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/vec"
)

// model is a declaration with the streams and queries of a YAML file. Their names are resolved and their expressions
// are parsed, but types are not known yet.
type model struct {
	*declaration
	streams []*streamDecl // also those of tables, and of the changes that sinks take
	queries []*queryDecl
	outer   *model // of a query: the pipeline's
}

// modeler builds a model. It reports all that it finds wrong, and leaves out what cannot be used.
type modeler struct {
	*exprReader
	m *model
	// broken lists the sources and streams that the file has, but that cannot be used.
	broken []string
}

// readStreams reads the sections streams and queries of a file, and completes its declaration with what they use.
func readStreams(r *exprReader, d *declaration) computation {
	m, root := &model{declaration: d}, d.settings
	b := &modeler{exprReader: r, m: m}
	for _, section := range []string{"sources", "streams"} {
		if n := root.get(section); n != nil {
			b.broken = append(b.broken, n.failed...)
		}
	}
	for _, s := range d.sources {
		b.checkCSVTypes(&s.decode)
	}
	for _, s := range d.statics {
		b.checkCSVTypes(&s.decode)
	}
	for _, t := range d.tables {
		m.streams = append(m.streams, b.latest(t))
	}
	for name, n := range root.get("streams").all() {
		if d.source(name) != nil {
			b.add(n.keyAt, "", "stream %s has the name of a source", name)
		}
		if t := m.stream(name); t != nil {
			b.add(n.keyAt, "", "stream %s has the name of a table (line %d)", name, t.at.line)
			continue
		}
		m.streams = append(m.streams, b.stream(name, n))
	}
	for name, n := range root.get("queries").all() {
		m.queries = append(m.queries, b.query(name, n))
	}
	for _, s := range d.sinks {
		if s.changes != nil {
			m.streams = append(m.streams, changesStream(s))
		}
	}
	b.resolve()
	d.checkDeadLetters(r.reporter, m.firstDead(), len(b.broken) > 0)
	b.checkStates()

	d.sortByName()
	slices.SortFunc(m.streams, func(a, b *streamDecl) int { return strings.Compare(a.name, b.name) })
	m.noteNamedFields()
	return &typeChecker{m: m}
}

// checkCSVTypes reports the columns of CSV that have the type any. Only SQL, whose jsonb has that type, parses such a cell.
func (b *modeler) checkCSVTypes(d *decodeDecl) {
	for _, t := range d.types {
		if t.kind == vec.Any && d.kind == "csv" {
			b.add(t.typeAt, "parse_json("+t.name+") reads a cell that holds JSON", "a CSV column cannot have the type any")
		}
	}
}
