package decl

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/csvscan"
	"github.com/tridentd/tridentd/internal/format/delimited"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// This file writes the keys and values of a Kafka sink as CSV.

func encodeCSVField() *setting.Field {
	return &setting.Field{
		Name: "csv", Kind: setting.Object, Operator: true, Doc: "[CSV in a topic](formats.md#csv-in-topics), with options.",
		Fields: []*setting.Field{
			{Name: "separator", Kind: setting.String, Default: "a comma", Doc: "An ASCII character, or `tab`."},
			{
				Name: "types", Kind: setting.Map, Keys: setting.FieldRef, Example: "types: {at: timestamp_ms}",
				Default: "times are text",
				Doc:     "The times that are written as numbers since 1970, and their units.",
				Item:    &setting.Field{Kind: setting.Enum, Enum: epochTypes(), Doc: "The unit."},
			},
		},
	}
}

// readEncodeCSV completes the encoding of a sink, if that is CSV.
func (b *reader) readEncodeCSV(s *Sink) {
	switch e := &s.Encode; {
	case e.Form != "csv", s.Connector == "":
	case s.Connector == "kafka":
		b.readCSVOptions(e)
	case s.File == nil:
		b.Advise(e.At, phrase.Encode("json"), "csv is only for file and Kafka sinks")
	case e.settings != nil:
		b.Advise(e.At, phrase.Encode("csv"), "only a Kafka sink has options for csv")
	}
}

// readCSVOptions reads the options of a key or a value in CSV.
func (b *reader) readCSVOptions(e *Encode) {
	e.Separator = b.csvDialect(e.settings, csvscan.RecordValue).Sep()
	e.units = map[string]time.Duration{}
	for name, t := range e.settings.Get("types").All() {
		if format := b.declaredType(name, t).Time; format != nil {
			e.units[name] = format.Unit
		}
	}
}

// csvText returns the plan text of those options.
func (d *Encode) csvText() string {
	var text strings.Builder
	fmt.Fprintf(&text, "%s separator %q", d.Form, d.Separator)
	for _, name := range slices.Sorted(maps.Keys(d.units)) {
		fmt.Fprintf(&text, " %q in units of %s", name, d.units[name])
	}
	return text.String()
}

// convertForCSV converts x, the output of a column of type t, for a key or a value in CSV. It returns nil for any other
// format, and if x needs no conversion.
func (d *Encode) convertForCSV(name string, t sqlfunc.Type, x *scalar.Expr) *scalar.Expr {
	unit := d.units[name]
	switch {
	case d.Separator == 0 || t.Array:
	case t == sqlfunc.JSON:
		return sqlfunc.ExactText(x)
	case t.IsDocument():
		return sqlfunc.DocumentText(x)
	case t == sqlfunc.Bytea, t == sqlfunc.Date && unit != 0:
		return sqlfunc.FromOutput(x, t)
	case t.Kind == sqlfunc.Time.Kind && (unit == time.Millisecond || unit == time.Microsecond):
		return sqlfunc.InUnits(x, t, unit)
	}
	return nil
}

// checkUnits reports the entries of the option types that are not times among the fields of a key or a value.
func (s *Sink) checkUnits(r *diag.Reporter, e *Encode, fields []schemacodec.Field) {
	for name, n := range e.settings.Get("types").All() {
		i := slices.IndexFunc(fields, func(f schemacodec.Field) bool { return f.Name == name })
		switch {
		case i < 0:
			r.Add(n.KeyAt, "remove it", "sink %s writes no cell %s", s.Name, name)
		case fields[i].Type.Kind == vec.Time:
		case s.SQLTypes[name].Kind != sqlfunc.Time.Kind:
			r.Add(n.KeyAt, "remove it", "sink %s: only a time has a unit, and %s is %s", s.Name, name, fields[i].Type.Article())
		case fields[i].Type.Kind != vec.Int:
			r.Add(n.At, "write 'timestamp_ms' or 'timestamp_us'", "sink %s: a time of day cannot have the unit %s", s.Name, n.Text)
		}
	}
}

// csvColumns takes the columns of CSV records from the first path to the sink, and compares the other paths with it.
func (s *Sink) csvColumns(r *diag.Reporter, fields []schemacodec.Field, from string) {
	sameName := func(a, b schemacodec.Field) bool { return a.Name == b.Name }
	if s.Encode.Columns == nil {
		s.Encode.Columns = fields
	} else if !slices.EqualFunc(s.Encode.Columns, fields, sameName) {
		r.Add(s.At, "list fields that all of them have",
			"sink %s: %s have other columns than its other rows, but CSV needs the same in each record", s.Name, from)
	}
	s.checkUnits(r, &s.Encode, fields)
}

// csvWriter implements catalog.RowWriter for CSV records.
type csvWriter struct {
	separator byte
	fields    []schemacodec.Field
	columns   []*vec.Column
	units     map[string]time.Duration
	local     []string // the fields whose times are written without a zone
	text      []byte
}

func (d *Encode) newCSVWriter(fields []schemacodec.Field, columns []*vec.Column) *csvWriter {
	w := &csvWriter{separator: d.Separator, fields: fields, columns: columns, units: d.units}
	for _, f := range fields {
		if d.isLocal != nil && d.isLocal(f.Name) {
			w.local = append(w.local, f.Name)
		}
	}
	return w
}

func (w *csvWriter) Write(dst []byte, i int) ([]byte, error) {
	for k, c := range w.columns {
		if k > 0 {
			dst = append(dst, w.separator)
		}
		if c.IsNull(i) {
			continue
		}
		if err := w.format(w.fields[k].Name, c.Value(i)); err != nil {
			return dst, fmt.Errorf("field %s: %w", w.fields[k].Name, err)
		}
		dst = delimited.AppendCell(dst, w.text, w.separator)
	}
	return dst, nil
}

// format sets w.text to the text of a field's value.
func (w *csvWriter) format(name string, v value.Value) (err error) {
	switch {
	case v.Kind() == value.Float:
		w.text = delimited.AppendFloat(w.text[:0], v.Float())
	case v.Kind() == value.Time && w.units[name] != 0:
		w.text, err = delimited.AppendEpoch(w.text[:0], v.Instant(), w.units[name])
	case slices.Contains(w.local, name):
		w.text = timefmt.AppendLocalText(w.text[:0], v)
	default:
		w.text = value.AppendText(w.text[:0], v)
	}
	return err
}
