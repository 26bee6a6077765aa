package decl

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/delimited"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// This file has CSV in topics, where each record is one row and there is no header.

func separatorField() *setting.Field {
	return &setting.Field{
		Name: "separator", Kind: setting.String, Default: "a comma", Doc: "In a topic: an ASCII character, or `tab`.",
	}
}

// csvRecordFields returns the settings of decode.csv for sources that have no header line.
func csvRecordFields() []*setting.Field {
	return []*setting.Field{
		{
			Name: "columns", Kind: setting.List, Item: &setting.Field{Kind: setting.String},
			Default: "the declared ones, in their order",
			Doc:     "In a [topic](formats.md#csv-in-topics): the names of the cells of each record.",
		},
		separatorField(),
	}
}

func encodeCSVField() *setting.Field {
	return &setting.Field{
		Name: "csv", Kind: setting.Object, Operator: true, Fields: []*setting.Field{separatorField()},
		Doc: "[CSV in a topic](formats.md#csv-in-topics), with options.",
	}
}

// separator reads the setting of that name, which may be nil.
func (b *reader) separator(n *setting.Node) byte {
	switch {
	case n == nil:
	case n.Text == "tab":
		return '\t'
	case len(n.Text) == 1 && !strings.ContainsAny(n.Text, "\"\r\n"):
		return n.Text[0]
	default:
		b.Add(n.At, "write one ASCII character other than a quote, or tab", "%q is not a valid separator", n.Text)
	}
	return ','
}

// readCSVRecords reads the setting decode of a source in CSV. hasHeader says that its connector supplies the columns.
func (b *reader) readCSVRecords(s *Source, decode *setting.Node, hasHeader bool) {
	d := &s.Decode
	_, options := decode.Operator()
	if hasHeader {
		for _, f := range csvRecordFields() {
			if n := options.Get(f.Name); n != nil {
				b.Add(n.KeyAt, "move it to the file settings", "here, %s is only for CSV in topics", f.Name)
			}
		}
		return
	}
	d.separator = b.separator(options.Get("separator"))
	d.unquotedNulls = d.unquotedNulls || len(d.nulls) == 0
	d.columns = options.Get("columns").Texts()
	for _, t := range d.Types {
		if !options.Has("columns") && !catalog.IsProperty(t.Name) {
			d.columns = append(d.columns, catalog.DataName(t.Name))
		}
	}
	if len(d.columns) == 0 {
		hint := phrase.ByLanguage{YAML: "decode: {csv: {columns: [a, b]}}", SQL: "declare them in their order"}
		b.Advise(decode.At, hint, "csv needs the names of its columns, because %s records have no header", s.connector)
	}
	for i, name := range d.columns {
		if slices.Contains(d.columns[:i], name) {
			b.Add(decode.At, "name each column once", "the column %s is listed twice", name)
		}
	}
}

// Framing returns how a file source must split its files into records.
func (d *Decode) Framing() emitter.Framing {
	if d.Kind == "csv" && d.separator == 0 {
		return emitter.CSV
	}
	return emitter.Lines
}

// readEncodeCSV completes the encoding of a sink, if that is CSV.
func (b *reader) readEncodeCSV(s *Sink) {
	switch e := &s.Encode; {
	case e.Form != "csv", s.Connector == "":
	case s.Connector == "kafka":
		e.Separator = b.separator(e.settings.Get("separator"))
	case s.File == nil:
		b.Advise(e.At, phrase.Encode("json"), "csv is only for file and Kafka sinks")
	case e.settings != nil:
		b.Advise(e.At, phrase.Encode("csv"), "only a Kafka sink has options for csv")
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
}

// csvWriter implements catalog.RowWriter for CSV records.
type csvWriter struct {
	separator byte
	columns   []*vec.Column
	text      []byte
}

func (w *csvWriter) Write(dst []byte, i int) ([]byte, error) {
	for k, c := range w.columns {
		if k > 0 {
			dst = append(dst, w.separator)
		}
		if !c.IsNull(i) {
			w.text = value.AppendText(w.text[:0], c.Value(i))
			dst = delimited.AppendCell(dst, w.text, w.separator)
		}
	}
	return dst, nil
}
