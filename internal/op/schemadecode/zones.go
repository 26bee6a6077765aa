package schemadecode

import (
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
)

// rowReader decodes a record into row i.
type rowReader interface {
	Read(b []byte, i int) error
}

// zonedReader converts the times of a column after decoding, because only one of the schema and the column has them as
// local times.
type zonedReader struct {
	rowReader
	field    catalog.Target
	from, to *time.Location // as for moveTimes
}

// withZones adds a zonedReader for each field that needs one.
func withZones(rows rowReader, fields []catalog.Target, meaning func(path string) schemacodec.Meaning) rowReader {
	for _, f := range fields {
		r := &zonedReader{rowReader: rows, field: f}
		m, format := meaning(f.Name), f.Column.TimeFormat
		if schemacodec.IsLocalTime(m) && format != nil && !format.IgnoresZones {
			r.from = format.Zone
		}
		if r.from != nil || schemacodec.IsInstant(m) {
			r.to = f.SQL.LocalZone()
		}
		if r.from != nil || r.to != nil {
			rows = r
		}
	}
	return rows
}

// Read implements rowReader.
func (r *zonedReader) Read(b []byte, i int) error {
	if err := r.rowReader.Read(b, i); err != nil {
		return err
	}
	v, err := moveTimes(r.field.Column.Value(i), r.from, r.to)
	if err != nil {
		return fmt.Errorf("field %s: %w", r.field.Name, err)
	}
	return r.field.Column.SetValue(i, v)
}

// moveTimes converts a time, or those in a list, from the local time of one zone to that of another. nil stands for UTC.
func moveTimes(v value.Value, from, to *time.Location) (_ value.Value, err error) {
	switch v.Kind() {
	case value.Time:
		t := v.Instant()
		if from != nil {
			t, err = timefmt.FromLocal(t, from)
		}
		if to != nil && err == nil {
			t, err = timefmt.InLocal(t, to)
		}
		return t.Value(), err
	case value.List:
		list := slices.Clone(v.List())
		for i := range list {
			if list[i], err = moveTimes(list[i], from, to); err != nil {
				return v, err
			}
		}
		return value.ListOf(list), nil
	default:
		return v, nil
	}
}
