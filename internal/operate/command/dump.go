package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/state"
)

// The columns for the records that a batch read and for its writes. JSON and CSV rows have a kind and then both sets.
var (
	dumpInput = []state.Column{
		{Name: "source", Type: "string"},
		{Name: "topic", Type: "string"},
		{Name: "partition", Type: "int"},
		{Name: "offset", Type: "int"},
		{Name: "timestamp", Type: "timestamp"},
		{Name: "key", Type: "string"},
		{Name: "value", Type: "string"},
		{Name: "headers", Type: "any"},
	}
	dumpWrites = []state.Column{
		{Name: "state", Type: "string"},
		{Name: "op", Type: "string"},
		{Name: "state_key", Type: "any"},
		{Name: "old", Type: "any"},
		{Name: "added", Type: "any"},
		{Name: "new", Type: "any"},
	}
)

// dumper prints a batch.
type dumper struct {
	w      io.Writer
	format string
	json   bool
	input  Printer
	writes Printer // the same as input, except in the table format
	// words, if set, limits the writes to those of tables and views.
	words  *plan.Outline
	tables databaseTables // only in the table format
}

func newDumper(w io.Writer, format string, txid batch.Txid, pl *plan.Plan) (*dumper, error) {
	d := &dumper{w: w, format: format, json: format == FormatJSON, input: newStatePrinter(format, w)}
	d.writes = d.input
	if format == FormatTable {
		d.tables = pl.DatabaseTables()
		d.input = d.tables.printer(d.input, len(d.tables) < len(pl.Sources))
		d.writes = newStatePrinter(format, w)
		return d, errors.Join(d.input.Begin(txid, dumpInput), d.writes.Begin(txid, dumpWrites))
	}
	all := append([]state.Column{{Name: "kind", Type: "string"}}, dumpInput...)
	return d, d.input.Begin(txid, append(all, dumpWrites...))
}

// nulls returns n null values.
func nulls(n int) []value.Value {
	row := make([]value.Value, n)
	for i := range row {
		row[i] = value.NullValue()
	}
	return row
}

func (d *dumper) record(p batch.Partition, r *batch.Record) error {
	ts := value.NullValue()
	if r.Timestamp != 0 {
		ts = value.TimeOf(r.Timestamp * int64(time.Millisecond))
	}
	row := []value.Value{
		value.StringOf(p.Source), value.StringOf(p.Topic), value.IntOf(int64(p.Number)), value.IntOf(r.Offset), ts,
		shown(r.Key), shown(r.Value), d.headers(r.Headers),
	}
	if d.format == FormatTable {
		return d.input.Row(row)
	}
	return d.input.Row(append(append([]value.Value{value.StringOf("input")}, row...), nulls(len(dumpWrites))...))
}

// shown returns b as a string if it is UTF-8, and otherwise as bytes, which print as base64.
func shown(b []byte) value.Value {
	switch {
	case b == nil:
		return value.NullValue()
	case utf8.Valid(b):
		return value.StringOf(string(b))
	}
	return value.BytesOf(b)
}

func (d *dumper) headers(hs []batch.Header) value.Value {
	if len(hs) == 0 {
		return value.NullValue()
	}
	var b []byte
	for i, h := range hs {
		if i > 0 {
			b = append(b, ", "...)
		}
		if d.json {
			b = value.AppendJSON(append(b, `{"key": `...), value.StringOf(h.Key))
			b = append(value.AppendJSON(append(b, `, "value": `...), shown(h.Value)), '}')
		} else {
			b = value.AppendText(append(append(b, h.Key...), '='), shown(h.Value))
		}
	}
	if d.json {
		return value.JSONOf("[" + string(b) + "]")
	}
	return value.StringOf(string(b))
}

func (d *dumper) write(w replay.Write) error {
	if name := w.Schema.Name; isInternal(d.words, plan.Roles{name: plan.StoredIdentity(w.Schema)}, name) {
		return nil
	}
	n := len(w.Schema.Key)
	cols := query.Columns(w.Schema)
	side := func(known bool, row []value.Value, none string) value.Value {
		switch {
		case !known:
			return value.NullValue()
		case row == nil && d.json:
			return value.JSONOf("{}")
		case row == nil:
			return value.StringOf(none)
		}
		return d.fields(cols[n:], row)
	}
	keyColumns, key := cols[:min(n, len(w.Key))], w.Key
	if w.Schema.Name == compute.RejectedState && len(key) == n && d.tables.has(key[0].Str()) {
		keyColumns = withoutTopic(keyColumns, 0)
		key = withoutTopic(key, 0)
	}
	row := []value.Value{
		value.StringOf(w.Schema.Name), value.StringOf(w.Op), d.fields(keyColumns, key),
		side(w.KnownOld, w.Old, "no row"), side(w.Change != nil, w.Change, ""), side(w.KnownNew, w.New, "no row"),
	}
	if d.format == FormatTable {
		return d.writes.Row(row)
	}
	return d.writes.Row(append(append([]value.Value{value.StringOf("write")}, nulls(len(dumpInput))...), row...))
}

// fields formats columns with their values as one cell.
func (d *dumper) fields(cols []state.Column, row []value.Value) value.Value {
	all := make([]string, len(row))
	for i, v := range row {
		if d.json {
			all[i] = string(value.AppendJSON(nil, value.StringOf(cols[i].Name))) + ": " + string(value.AppendJSON(nil, v))
		} else {
			all[i] = cols[i].Name + "=" + string(value.AppendText(nil, v))
		}
	}
	if d.json {
		return value.JSONOf("{" + strings.Join(all, ", ") + "}")
	}
	return value.StringOf(strings.Join(all, " "))
}

func (d *dumper) end() error {
	if err := d.input.End(); err != nil || d.format != FormatTable {
		return err
	}
	if _, err := fmt.Fprintln(d.w); err != nil {
		return err
	}
	return d.writes.End()
}

// dumpBatch prints what one batch read and wrote.
func (f *replayFlags) dumpBatch(ctx context.Context, w io.Writer, t *datadir.Target, o datadir.ReplayOptions) error {
	txid := batch.Txid(f.dump)
	d, err := newDumper(w, f.format, txid, t.Plan)
	if err != nil {
		return err
	}
	if f.format == FormatTable {
		d.words = f.words
	}
	different, err := datadir.Dump(ctx, t, datadir.DumpOptions{ReplayOptions: o, Txid: txid, Record: d.record, Write: d.write})
	if err != nil {
		return err
	}
	if err := d.end(); err != nil || different == nil {
		return err
	}
	return different
}
