package debezium

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// This file deals with the columns that a database adds, renames and drops while a pipeline reads its events.

// RowColumns says which of the wanted columns a new row has. It is valid until the next event is decoded.
type RowColumns struct {
	Offset   int64  // the offset of the record
	Table    string // as in Event
	Position Position

	Wanted []Column
	// Lacking lists the indices of the columns that the row does not have, even as null, except for Options.Dropped.
	Lacking   []int
	HasSchema bool
}

// OnNewRow makes the decoder call f for each new row of a table that it has decoded, and for each delete whose schema
// describes such a row. It does not call f for MongoDB's documents, whose fields may come and go, nor for the events
// that Options.OmitsNulls is about.
func (d *Decoder) OnNewRow(f func(RowColumns)) { d.onNewRow = f }

// Renamed returns Options.Renamed.
func (d *Decoder) Renamed() map[string][]string { return d.renamed }

// Snapshots returns Options.Snapshots.
func (d *Decoder) Snapshots() Snapshots { return d.snapshots }

// Flattened returns Options.Flattened.
func (d *Decoder) Flattened() bool { return d.flattened }

// reportColumns passes the columns of the current event's new row to the function of OnNewRow.
func (d *Decoder) reportColumns(r *batch.Record, e *Event) {
	p := &d.parts
	if d.onNewRow == nil || p.FlatDocument || d.omitsNulls && p.Types == nil {
		return
	}
	d.lacking = d.lacking[:0]
	for i := range d.columns {
		isColumn := func(name string) bool { return names.Similar(name, d.columns[i].Name) }
		if p.lacks(i) && !slices.ContainsFunc(d.dropped, isColumn) {
			d.lacking = append(d.lacking, i)
		}
	}
	d.onNewRow(RowColumns{
		Offset: r.Offset, Table: e.Table, Position: e.Position, Wanted: d.columns, Lacking: d.lacking, HasSchema: p.Types != nil,
	})
}

// reportColumnsOfDelete is reportColumns for a delete, which would miss its row if the key has been renamed. The old row
// may be only the key, so the columns are known only from the schema of an envelope.
func (d *Decoder) reportColumnsOfDelete(r *batch.Record, e *Event) {
	if d.parts.Types != nil && !d.flattened {
		d.reportColumns(r, e)
	}
}

// lacks reports whether the schema, or else the row that was read last, has no such column.
func (p *Parts) lacks(column int) bool {
	if p.Types != nil {
		return p.Types[column].Absent
	}
	return slices.Contains(p.Omitted, column)
}

// renamingReader reads each column under the first of its names that an event has.
type renamingReader struct {
	all   Reader  // reads the wanted columns, followed by their other names
	names [][]int // for each wanted column, the indices of its names in all
	width int     // the number of columns of all
	mem   *vec.Arena
	types []Type
}

// withRenamed returns a NewReader that applies Options.Renamed.
func withRenamed(newReader NewReader, renamed map[string][]string) NewReader {
	if len(renamed) == 0 {
		return newReader
	}
	return func(wanted []Column, mem *vec.Arena) Reader {
		n := &renamingReader{mem: mem}
		columns := slices.Clone(wanted)
		for i, c := range wanted {
			indices := []int{i}
			for _, name := range renamed[c.Name] {
				k := slices.Index(Names(columns), name)
				if k < 0 {
					other := c
					other.Name = name
					k = len(columns)
					columns = append(columns, other)
				}
				indices = append(indices, k)
			}
			n.names = append(n.names, indices)
		}
		n.all, n.width = newReader(columns, mem), len(columns)
		return n
	}
}

// ReadEvent implements Reader.
func (n *renamingReader) ReadEvent(r *batch.Record, p *Parts) error {
	return n.read(n.all.ReadEvent, r, p)
}

// ReadKey implements Reader.
func (n *renamingReader) ReadKey(r *batch.Record, p *Parts) error { return n.read(n.all.ReadKey, r, p) }

func (n *renamingReader) read(read func(*batch.Record, *Parts) error, r *batch.Record, p *Parts) error {
	values := n.mem.Values(2 * n.width)
	clear(values)
	all := Parts{Before: values[:n.width], After: values[n.width:]}
	if err := read(r, &all); err != nil {
		return err
	}
	before, after := p.Before, p.After
	*p = all
	p.Before = before
	p.After = after
	p.Omitted = nil
	n.types = n.types[:0]
	for i, indices := range n.names {
		from := i
		if k := slices.IndexFunc(indices, func(name int) bool { return !all.lacks(name) }); k >= 0 {
			from = indices[k]
		} else {
			p.Omitted = append(p.Omitted, i)
		}
		before[i] = all.Before[from]
		if after != nil {
			after[i] = all.After[from]
		}
		if all.Types != nil {
			n.types = append(n.types, all.Types[from])
			p.Types = n.types
		}
	}
	return nil
}
