package decode

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// Changes fills columns from the change events of a database, and keeps the events of the block.
type Changes struct {
	decoder   *debezium.Decoder
	Columns   []*vec.Column // in the order of debezium.Event.Row
	names     []string
	sql       []*sqlReader // one for each of Columns; nil for a column without a SQL type
	conformer Conformer
	direct    debezium.Target
	op        *vec.Column // nil if it is not needed

	Events []debezium.Event // by row; the Row of one that has a new row may be nil
	Taken  []int32          // the rows that have been decoded; the caller appends to it
}

func newChanges(f *catalog.Format, fields []catalog.Target, mem *vec.Arena) *Changes {
	d := &Changes{conformer: NewConformer(fields)}
	var wanted []debezium.Column
	for _, t := range fields {
		if t.Name == catalog.OpField {
			d.op = t.Column
			continue
		}
		format := f.Times[t.Name]
		column := debezium.Column{Name: t.Name, Kind: t.Type.Kind, HasUnit: format != nil && format.Unit != 0}
		if format != nil && format.Zone != nil {
			column.Local = debezium.InZone(format.Zone)
		}
		r := newSQLReader(t, mem)
		if r != nil {
			r.changes = true
			if r.typ == sqlfunc.Date { // the same day in any zone
				column.Local = nil
			} else {
				column.LocalZone = t.SQL.LocalZone()
			}
			column.Kind, column.Array = r.element.Type.Kind, r.array
			column.Holds, column.NonFinite = debeziumContents[r.typ], true
			if r.typ.IsOpaque() {
				column.Holds = debezium.Opaque
				column.TypeName = r.typ.Name()
				column.Bits = t.SQL.Type.Precision
			}
		}
		wanted = append(wanted, column)
		d.Columns = append(d.Columns, t.Column)
		d.sql = append(d.sql, r)
	}
	d.direct = debezium.Target{Columns: d.Columns, Set: func(k, i int, v value.Value) error { return d.set(k, d.Columns[k], i, v) }}
	d.decoder, d.names = f.Changes(wanted, mem), debezium.Names(wanted)
	return d
}

// debeziumContents has the SQL types that say more about Debezium's values than their kinds do.
var debeziumContents = map[sqlfunc.Type]debezium.Content{
	sqlfunc.JSONB: debezium.Documents, sqlfunc.Date: debezium.Dates, sqlfunc.Interval: debezium.Intervals,
	sqlfunc.JSON: debezium.Documents, sqlfunc.Time: debezium.Intervals,
}

// Decoder returns the decoder of the events.
func (d *Changes) Decoder() *debezium.Decoder { return d.decoder }

// AppendNewRows appends those of the rows whose events have a new row.
func (d *Changes) AppendNewRows(dst, rows []int32) []int32 {
	for _, i := range rows {
		if d.Events[i].Op.Sets() {
			dst = append(dst, i)
		}
	}
	return dst
}

// SetLookups implements schemaid.Decoder.
func (d *Changes) SetLookups(l *schemaid.Lookups) { d.decoder.SetLookups(l) }

// Header implements catalog.Decoder.
func (*Changes) Header([]string) error { return nil }

// Reset implements catalog.Decoder.
func (d *Changes) Reset() {
	clear(d.Events)
	d.Events, d.Taken = d.Events[:0], d.Taken[:0]
}

// Decode implements catalog.Decoder.
func (d *Changes) Decode(r *batch.Record, i int) error {
	d.Events = slices.Grow(d.Events, i+1-len(d.Events))[:i+1]
	e := &d.Events[i]
	d.direct.Row = i
	if !d.decoder.DecodeInto(r, e, d.direct) {
		var err error
		if *e, err = d.decoder.Decode(r); err != nil {
			return d.explainNull(err)
		}
	}
	if d.op != nil {
		d.op.Str[i] = vec.Raw(e.Op.String())
	}
	if !e.Op.Sets() {
		for k, v := range e.Row {
			d.SetOld(k, d.Columns[k], i, v)
		}
		return nil
	}
	for k, v := range e.Row {
		if err := d.set(k, d.Columns[k], i, v); err != nil {
			return fmt.Errorf("field %s: %w", d.names[k], err)
		}
	}
	return d.conformer.Row(i)
}

// SetOld stores the value that an old row has for column k in row i of c, which has that column's type. A value that does
// not fit becomes null: see debezium.Event.Row.
func (d *Changes) SetOld(k int, c *vec.Column, i int, v value.Value) {
	if d.set(k, c, i, v) != nil || d.conformer.like(d.Columns[k], c, i) != nil {
		c.SetNull(i)
	}
}

func (d *Changes) set(k int, c *vec.Column, i int, v value.Value) error {
	if r := d.sql[k]; r != nil {
		return r.setValue(c, i, v)
	}
	return SetValue(c, i, v)
}
