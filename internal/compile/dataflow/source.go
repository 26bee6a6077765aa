package dataflow

import (
	"strings"

	"github.com/tridentd/tridentd/internal/compile/expr"
	"github.com/tridentd/tridentd/internal/plan"
)

// Source is an input of records, or the arguments of a query.
type Source struct {
	Name   string
	Format Format
	Stage  *Stage
	// Time computes the column Stage.Time; nil if that is a field or there is none.
	Time *Set
	// Connector has the source's policies and opens its emitter. The compiler sets NewTask and Parallel.
	Connector plan.Source

	arguments bool
}

// NewSource returns a source whose stage has the record properties and the fields that the format declares. Other
// fields become columns when a step names them.
func NewSource(name string, f Format) *Source {
	s := &Source{Name: name, Format: f}
	s.Stage = newStage(s, nil)
	for _, p := range Properties {
		if _, header := HeaderOf(p.Name); !header {
			s.column(p.Name, p.Type, FromRecord)
		}
	}
	if f.Key != nil {
		for _, t := range f.Key.Types {
			s.Stage.Root.Columns[s.keyField(t.Name)].Checked = true
		}
	}
	if f.Plain() {
		t := expr.String
		if f.Encoding == Bytes {
			t = expr.Bytes
		}
		s.column("value", t, FromRecord)
		s.column("key", t, FromRecord)
		return s
	}
	s.declareTypes()
	for _, h := range f.Header {
		if h != "" && !IsProperty(h) {
			s.field(h)
		}
	}
	for _, sf := range f.Schema.Fields {
		if !strings.Contains(sf.Name, ".") && !IsProperty(sf.Name) {
			s.field(sf.Name)
		}
	}
	s.Stage.open = f.Header == nil
	return s
}

// NewArguments returns the source of a query: one JSON object with the given fields and no others.
func NewArguments(query string, params []Field) *Source {
	s := &Source{Name: query, Format: Format{Encoding: JSON, Types: params}, arguments: true}
	s.Stage = newStage(s, nil)
	s.declareTypes()
	return s
}

func (s *Source) declareTypes() {
	for _, t := range s.Format.Types {
		i := s.field(t.Name)
		s.Stage.Root.Columns[i].Checked = true
	}
}

// field returns the root column of a field of the record's value.
func (s *Source) field(name string) int { return s.column(name, s.Format.typeOf(name), FromValue) }

// keyField returns the root column of a field of the record's decoded key.
func (s *Source) keyField(path string) int {
	return s.column(keyPrefix+path, s.Format.Key.typeOf(path), FromRecord)
}

// column returns the root column with the given name, and creates it if necessary.
func (s *Source) column(name string, t expr.Type, from Origin) int {
	i, ok := s.Stage.byName[name]
	if !ok {
		i = s.Stage.Root.add(&Column{Name: name, Type: t, Origin: from})
		s.Stage.byName[name] = i
	}
	return i
}

// Properties are the fields that every record has besides those of its value. Steps neither drop nor replace them.
var Properties = []struct {
	Field
	Doc string // for the reference, in Markdown
}{
	{Field{"_key", expr.Bytes}, "the record key, or null. With `decode_key`, its fields are `_key.NAME`"},
	{Field{"_topic", expr.String.NotNull()}, "the topic, or the file path as given"},
	{Field{"_partition", expr.Int.NotNull()}, "the partition; 0 for a file"},
	{Field{"_offset", expr.Int.NotNull()}, "the offset; a file's records are numbered from 0"},
	{Field{"_timestamp", expr.Time}, "the record timestamp, or null"},
	{
		Field{headers + ".NAME", expr.Bytes},
		"the last header with that name, or null. " +
			"For names with characters other than letters, digits and `_`, write `_headers[\"trace-id\"]`.",
	},
}

const (
	headers   = "_headers"
	keyPrefix = "_key."
)

// KeyPath returns the field of the decoded key that a property refers to.
func KeyPath(property string) (path string, ok bool) { return strings.CutPrefix(property, keyPrefix) }

// HeaderOf returns the record header that a property refers to.
func HeaderOf(property string) (header string, ok bool) {
	return strings.CutPrefix(property, headers+".")
}

// IsProperty reports whether a name is reserved for a record property.
func IsProperty(name string) bool {
	if _, ok := HeaderOf(name); ok || name == headers || strings.HasPrefix(name, keyPrefix) {
		return true
	}
	for _, p := range Properties {
		if p.Name == name {
			return true
		}
	}
	return false
}
