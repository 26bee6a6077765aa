package pipeline

import (
	"encoding/json"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/csvscan"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/internal/format/jsonvalue"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/lang/decl"
)

// SinkValue converts the value of a record that the pipeline produced for a sink into a JSON object with the fields of
// the sink's rows, whatever the sink's encoding is.
func (p *Pipeline) SinkValue(sink string, b []byte) ([]byte, error) {
	i := slices.IndexFunc(p.Decl.Sinks, func(s *decl.Sink) bool { return s.Name == sink })
	if i < 0 {
		return nil, fmt.Errorf("the pipeline has no sink %s", sink)
	}
	d := &p.Decl.Sinks[i].Encode
	if d.Plain() {
		v := value.BytesOf(b)
		if d.Serializer != "" {
			var err error
			if v, err = d.Serializer.Decode(b); err != nil {
				return nil, fmt.Errorf("sink %s: %w", sink, err)
			}
		} else if utf8.Valid(b) {
			v = value.StringOf(string(b))
		}
		out := append(value.AppendJSON([]byte{'{'}, value.StringOf(d.Names[0])), ':')
		return append(value.AppendJSON(out, v), '}'), nil
	}
	if d.Separator != 0 {
		return csvValue(d, b)
	}
	if d.IsBare() {
		b = schemacodec.AppendWithLength(nil, b)
	}
	if d.Schema == nil {
		return withDocuments(p.Decl.Sinks[i], b)
	}
	var fields []catalog.Target
	for _, name := range d.Names {
		c := new(vec.Column)
		c.Reset(vec.Type{Kind: vec.Any}, 1)
		fields = append(fields, catalog.Target{Name: name, Type: c.Type, Column: c})
	}
	// The sink adds the schema ID when it sends a record. An empty value is a valid message, not a null.
	schemas := d.Schema.Schemas()
	schemas.Registry = nil
	record := &batch.Record{Value: append([]byte{}, b...)}
	if err := schemas.NewDecoder(fields, new(vec.Arena)).Decode(record, 0); err != nil {
		return nil, fmt.Errorf("sink %s: %w", sink, err)
	}
	out := []byte{'{'}
	for i, f := range fields {
		if i > 0 {
			out = append(out, ',')
		}
		out = append(value.AppendJSON(out, value.StringOf(f.Name)), ':')
		out = value.AppendJSON(out, f.Column.Value(0))
	}
	return append(out, '}'), nil
}

// csvValue is SinkValue for a record of CSV.
func csvValue(d *decl.Encode, row []byte) ([]byte, error) {
	dialect := csvscan.Dialect{Separator: d.Separator}
	cells, _, err := dialect.Split(row, nil, nil)
	if err == nil {
		err = csvscan.Count(cells, len(d.Columns))
	}
	if err != nil {
		return nil, err
	}
	quoted := dialect.Quoted(row, nil)
	out := []byte{'{'}
	for i, c := range d.Columns {
		if i > 0 {
			out = append(out, ',')
		}
		out = append(value.AppendJSON(out, value.StringOf(c.Name)), ':')
		isText := slices.Contains([]vec.Kind{vec.String, vec.Bytes, vec.Decimal}, c.Type.Kind)
		switch {
		case len(cells[i]) == 0 && !quoted[i]:
			out = append(out, "null"...)
		case !isText && json.Valid(cells[i]):
			out = append(out, cells[i]...)
		default:
			out = value.AppendJSON(out, value.StringOf(string(cells[i])))
		}
	}
	return append(out, '}'), nil
}

// withDocuments rewrites a sink's JSON row so that the documents which the sink writes as strings become nested JSON,
// as a view shows them.
func withDocuments(s *decl.Sink, row []byte) (_ []byte, err error) {
	if len(row) == 0 || s.SQLTypes == nil {
		return row, nil
	}
	out := []byte{'{'}
	jsonscan.Members(row, func(name, field jsonscan.Field) bool {
		if len(out) > 1 {
			out = append(out, ',')
		}
		out = fmt.Appendf(out, `"%s":`, name.Raw)
		column, _ := jsonscan.Unescape(nil, name.Raw) // our own encoder wrote the name, so it is valid
		switch t := s.SQLTypes[string(column)]; {
		case s.WritesDocumentText(t):
			out, err = jsonvalue.AppendDocument(out, field, t.Array)
		case field.Kind == jsonscan.String:
			out = fmt.Appendf(out, `"%s"`, field.Raw)
		default:
			out = append(out, field.Raw...)
		}
		return err == nil
	})
	return append(out, '}'), err
}
