package spec

import "github.com/tridentd/tridentd/emitter/kafka"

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
	s, ok := p.checked.SourceShape(name)
	return Shape(s), ok
}

// TableShape returns the encoding of a static table's rows, and whether the table exists.
func (p *Pipeline) TableShape(name string) (Shape, bool) {
	s, ok := p.checked.TableShape(name)
	return Shape(s), ok
}

// SinkValue converts the value of a record that the pipeline produced for a sink into a JSON object with the fields of
// the sink's rows, whatever the sink's encoding is.
func (p *Pipeline) SinkValue(sink string, b []byte) ([]byte, error) {
	return p.checked.SinkValue(sink, b)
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
	for _, s := range p.checked.KafkaSources() {
		all = append(all, KafkaSource(s))
	}
	return all
}
