package decode

import (
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
)

// Property fills the column of a record property.
type Property struct {
	catalog.Target
	spelled    *sqlReader         // nil unless it is a catalog.Format.SpelledProperty
	serialized *serializedDecoder // replaces spelled for a key that has a serializer
	cell       *Key               // replaces spelled for a key that is one cell of CSV
}

// NewProperty returns the Property of a target. It may allocate values in mem.
func NewProperty(f *catalog.Format, target catalog.Target, mem *vec.Arena) Property {
	p := Property{Target: target}
	switch {
	case f.SpelledProperty(target.Name) == nil:
	case target.Name == catalog.RecordKey && f.Key != nil && f.Key.Encoding == catalog.Serialized:
		p.serialized = newSerializedDecoder(f.Key.Serializer, target, mem)
	case target.Name == catalog.RecordKey && f.Key != nil && f.Key.Encoding == catalog.CSV && len(f.Key.Header) == 1:
		target.Name = f.Key.Header[0]
		p.cell = new(newKey(f.Key, []catalog.Target{target}, mem))
	default:
		p.spelled = newSQLReader(target, mem)
	}
	return p
}

// Set fills row i from a record.
func (p *Property) Set(i int, r *batch.Record, from *batch.Partition) error {
	name, c := p.Name, p.Column
	switch name {
	case catalog.RecordKey:
		if p.cell != nil {
			return p.cell.Decode(r, i)
		}
		return p.setBytes(i, r.Key)
	case catalog.Topic:
		c.Str[i] = vec.Raw(from.Topic)
	case "_partition":
		c.Int[i] = int64(from.Number)
	case "_offset":
		c.Int[i] = r.Offset
	case "_timestamp":
		switch {
		case r.Timestamp == 0:
			c.SetNull(i)
		case r.Timestamp < minMillis || r.Timestamp > maxMillis:
			return fmt.Errorf("the record's timestamp of %d ms lies outside the years %d to %d", r.Timestamp, FirstYear, LastYear)
		default:
			at := time.UnixMilli(r.Timestamp)
			if zone := p.SQL.LocalZone(); zone != nil {
				at = timefmt.Wall(at, zone)
			}
			c.Int[i] = at.UnixNano()
		}
	case "key", "value":
		b := r.Value
		if name == "key" {
			b = r.Key
		}
		if c.Type.Kind == vec.String && !utf8.Valid(b) {
			return fmt.Errorf("field %s: %s is not UTF-8", name, clip(b))
		}
		return p.setBytes(i, b)
	default:
		header, ok := catalog.HeaderOf(name)
		if !ok {
			panic("decode: no property " + name)
		}
		return p.setBytes(i, lastHeader(r, header))
	}
	return nil
}

// lastHeader returns the value of the last header with a name, or nil.
func lastHeader(r *batch.Record, name string) []byte {
	for _, h := range slices.Backward(r.Headers) {
		if h.Key == name {
			return h.Value
		}
	}
	return nil
}

func (p *Property) setBytes(i int, b []byte) error {
	switch {
	case b == nil:
		p.Column.SetNull(i)
	case p.serialized != nil:
		if err := p.serialized.set(i, b); err != nil {
			return fmt.Errorf("key: %w", err)
		}
	case p.spelled == nil:
		p.Column.Str[i] = b
	default:
		if err := p.spelled.setText(p.Column, i, b); err != nil {
			return batch.WithRemedy(fmt.Errorf("field %s: %w", p.Name, err), "declare the column as bytea to read any bytes")
		}
	}
	return nil
}
