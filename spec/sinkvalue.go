package spec

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/value"
	"github.com/tridentd/tridentd/internal/vec"
)

// SinkValue is the value of a record that the pipeline has for a sink, as a JSON object, whatever form it is written in: the fields that the
// sink's rows have.
func (p *Pipeline) SinkValue(sink string, b []byte) ([]byte, error) {
	i := slices.IndexFunc(p.m.sinks, func(s *sinkDecl) bool { return s.name == sink })
	if i < 0 {
		return nil, fmt.Errorf("the pipeline has no sink %s", sink)
	}
	d := &p.m.sinks[i].encode
	if d.schema == nil {
		return b, nil
	}
	var fields []target
	for _, name := range d.names {
		c := new(vec.Column)
		c.Reset(vec.Type{Kind: vec.Any}, 1)
		fields = append(fields, target{name: name, typ: c.Type, col: c})
	}
	if err := newSchemaDecoder(d.schema.data(), fields, new(vec.Arena)).plain.Read(b, 0); err != nil {
		return nil, fmt.Errorf("sink %s: %w", sink, err)
	}
	out := []byte{'{'}
	for i, f := range fields {
		if i > 0 {
			out = append(out, ',')
		}
		out = append(value.AppendJSON(out, value.StringOf(f.name)), ':')
		out = value.AppendJSON(out, f.col.Value(0))
	}
	return append(out, '}'), nil
}
