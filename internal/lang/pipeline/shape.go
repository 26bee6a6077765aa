package pipeline

import (
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/format/csvscan"
)

// Shape describes the encoding of the records of a source, or of the rows of a static table.
type Shape struct {
	Decode  string   // json, csv, kafka, string or bytes
	Columns []string // csv: the header's columns if it was readable, otherwise the columns in use
	Exact   bool     // Columns came from a header line
	Nulls   []string // csv: strings that are read as null

	Separator  byte   // csv in a topic: what separates the cells; otherwise 0
	NoQuotes   bool   // csv in a topic: every quote is text
	Serializer string // kafka: the serializer, such as long
}

// SourceShape returns the encoding of a source's records, and whether the source exists.
func (p *Pipeline) SourceShape(name string) (Shape, bool) {
	for i, s := range p.Binder.Optimized.Sources {
		if s.Source == name {
			return recordShape(p.Decl.Sources[i].Decode.Kind, p.Binder.Catalog.Sources[name].Format, s.Columns), true
		}
	}
	return Shape{}, false
}

// TableShape returns the encoding of a static table's rows, and whether the table exists.
func (p *Pipeline) TableShape(name string) (Shape, bool) {
	for i, t := range p.Binder.Optimized.Tables {
		if t.Name == name {
			return recordShape(p.Decl.Statics[i].Decode.Kind, p.Binder.Catalog.Tables[name].Format, t.Columns), true
		}
	}
	return Shape{}, false
}

func recordShape(decode string, f *catalog.Format, columns rel.SourceColumns) Shape {
	if f.Changes != nil || f.Replicated {
		decode = "json" // the envelope of a change event, or a row as tests write it
	}
	s := Shape{Decode: decode, Columns: f.Header, Exact: f.Header != nil, Nulls: f.Nulls}
	if f.InTopic() {
		s.Separator = f.Dialect.Sep()
		s.NoQuotes = f.Dialect.Quotes == csvscan.NoQuotes
	}
	s.Serializer = string(f.Serializer)
	if !s.Exact {
		for _, c := range columns {
			if c.Needed() && c.Origin == rel.FromValue {
				s.Columns = append(s.Columns, c.Name)
			}
		}
	}
	return s
}

// KafkaSource is a Kafka source and its settings. Config.Group is the consumer group that committed offsets are
// published to, or empty for none.
type KafkaSource struct {
	ID     string
	Config kafka.Config
}

// KafkaSources lists the sources that read Kafka, by ID.
func (p *Pipeline) KafkaSources() []KafkaSource {
	var all []KafkaSource
	for _, s := range p.Decl.Sources {
		if k := s.Input.Kafka; k != nil {
			all = append(all, KafkaSource{ID: s.Name, Config: *k})
		}
	}
	return all
}
