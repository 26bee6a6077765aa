package daemon

import (
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/format/schemaid"
	"github.com/tridentd/tridentd/internal/lang/starter"
	"github.com/tridentd/tridentd/internal/op/schemadecode"
)

// maxSampledValues bounds the values that init decodes for one schema. They only serve as examples.
const maxSampledValues = 1 << 20

// listedSchema is an Avro schema or a Protobuf message.
type listedSchema interface {
	Fields() []schemacodec.Field
	Members() []string
	Meaning(path string) schemacodec.Meaning
}

// sampleSchema returns the fields of a schema, with example values from the records. from provides the decoder, and
// header is the header of a container file, or nil. lookups is nil without a registry.
func sampleSchema(
	s listedSchema, from schemadecode.Schemas, lookups *schemaid.Lookups, header []string, records []batch.Record,
) ([]starter.Column, error) {
	fields := s.Fields()
	columns, targets := make([]starter.Column, len(fields)), make([]catalog.Target, len(fields))
	unlisted := map[string]bool{}
	for _, name := range s.Members() {
		unlisted[name] = true
	}
	for i, f := range fields {
		columns[i].Name = f.Name
		if k := f.Type.Kind; k != vec.Any && k != vec.List && k != vec.Null {
			columns[i].Type = k.String()
		}
		switch m := s.Meaning(f.Name); {
		case f.Type.Kind == vec.Time && m.Date:
			columns[i].SQLType = "date"
		case f.Type.Kind == vec.Decimal:
			columns[i].SQLType = starter.Numeric(m.Precision, m.Scale)
		}
		targets[i] = catalog.Target{Name: f.Name, Type: f.Type, Column: new(vec.Column)}
		outer, _, _ := strings.Cut(f.Name, ".")
		delete(unlisted, outer)
		delete(unlisted, f.Name)
	}
	mem := new(vec.Arena)
	decoder := from.NewDecoder(targets, mem)
	schemaid.Announce(decoder, lookups)
	if err := decoder.Header(header); err != nil {
		return nil, err
	}
	for r := range min(len(records), 1+maxSampledValues/max(len(fields), 1)) {
		mem.Reset()
		for _, t := range targets {
			t.Column.Reset(t.Type, 1)
		}
		if decoder.Decode(&records[r], 0) != nil {
			continue // a run reports the record
		}
		for i, t := range targets {
			if v := t.Column.Value(0); !v.IsNull() {
				columns[i].Values = append(columns[i].Values, strings.Trim(string(value.AppendJSON(nil, v)), `"`))
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(unlisted)) {
		columns = append(columns, starter.Column{Name: name})
	}
	return columns, nil
}
