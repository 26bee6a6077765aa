package encode

import (
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/sink"
)

// envelope computes the topic, the timestamp and the headers of a sink's records.
type envelope struct {
	decl             *rel.Write
	topic, timestamp *vec.Column // nil if not set
	headers          []*vec.Column
	localHeaders     []string // see catalog.Sink

	topics map[string]string // valid topic names seen so far, so that rows share their strings
	name   []byte            // scratch
}

// maxTopics bounds envelope.topics.
const maxTopics = 4096

// newEnvelope returns nil if the records keep all defaults.
func newEnvelope(d *rel.Write, localHeaders []string, computed func(*scalar.Expr) *vec.Column) *envelope {
	if d.Topic == nil && d.Timestamp == nil && len(d.Headers) == 0 {
		return nil
	}
	e := &envelope{decl: d, localHeaders: localHeaders, topics: map[string]string{}}
	e.topic, e.timestamp = computed(d.Topic), computed(d.Timestamp)
	for _, h := range d.Headers {
		e.headers = append(e.headers, computed(h.Value))
	}
	return e
}

// fill sets the topic, the timestamp and the headers of r from row i. Header values are stored in out. An error rejects
// the row.
func (e *envelope) fill(r *sink.Record, i int, out *Arena) (err error) {
	if c := e.topic; c != nil && !c.IsNull(i) {
		if r.Topic, err = e.topicName(c.Value(i)); err != nil {
			return fmt.Errorf("topic_by: %w", err)
		}
	}
	if c := e.timestamp; c != nil {
		if r.Timestamp, err = recordTime(c.Value(i)); err != nil {
			return fmt.Errorf("timestamp: %w", err)
		}
	}
	if len(e.headers) == 0 {
		return nil
	}
	if cap(out.headers)-len(out.headers) < len(e.headers) {
		out.headers = make([]batch.Header, 0, 32*len(e.headers))
	}
	first := len(out.headers)
	for k, c := range e.headers {
		if !c.IsNull(i) {
			start := len(out.bytes)
			name := e.decl.Headers[k].Name
			out.bytes = appendText(out.bytes, c.Value(i), slices.Contains(e.localHeaders, name))
			out.headers = append(out.headers, batch.Header{Key: name, Value: out.since(start)})
		}
	}
	r.Headers = slices.Clip(out.headers[first:])
	return nil
}

// topicName validates a topic name. The empty name selects the sink's own topic.
func (e *envelope) topicName(v value.Value) (string, error) {
	if v.Kind() != value.String && v.Kind() != value.Bytes {
		return "", fmt.Errorf("%s is not a string", value.AppendJSON(nil, v))
	}
	e.name = appendKeyText(e.name[:0], v)
	name, known := e.topics[string(e.name)]
	if known || len(e.name) == 0 {
		return name, nil
	}
	name = string(e.name)
	if err := names.CheckTopic(name); err != nil {
		return "", err
	}
	if len(e.topics) == maxTopics {
		clear(e.topics)
	}
	e.topics[name] = name
	return name, nil
}

// recordTime converts a timestamp to a record's milliseconds. Null selects the batch timestamp.
func recordTime(v value.Value) (int64, error) {
	switch {
	case v.Kind() == value.Null:
		return sink.NoTimestamp, nil
	case v.Kind() != value.Time:
		return 0, fmt.Errorf("%s is not a timestamp: convert it with timestamp()", value.AppendJSON(nil, v))
	case v.Nanos() < 0:
		return 0, fmt.Errorf("%s is before 1970, which Kafka cannot store", value.AppendText(nil, v))
	}
	return v.Time().UnixMilli(), nil
}

var errNotUTF8 = phrase.Errorf("the value is not UTF-8: use %s", phrase.Encode("bytes"))

// appendPlain appends a field as a record's whole value.
func appendPlain(dst []byte, v value.Value, text, isLocal bool) ([]byte, error) {
	start := len(dst)
	dst = appendText(dst, v, isLocal)
	if text && !utf8.Valid(dst[start:]) {
		return dst, errNotUTF8
	}
	return dst, nil
}
