package decl

import (
	"slices"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/csvscan"
	"github.com/tridentd/tridentd/internal/lang/connectors"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// This file reads CSV in topics, where each key or value is one row and there is no header.

// csvRecordFields returns the settings of such rows. Files have them in the settings of their connector.
func csvRecordFields() []*setting.Field {
	defaults := map[string]string{"separator": "a comma", "decimal": "[by the separator](formats.md#csv-in-topics)", "spaces": "keep"}
	fields := setting.FieldsOf(connectors.CSVSettings())
	for _, f := range fields {
		if value, differs := defaults[f.Name]; differs {
			f.Default = value
		}
	}
	return slices.Insert(fields, 0, &setting.Field{
		Name: "columns", Kind: setting.List, Item: &setting.Field{Kind: setting.String},
		Default: "the declared ones, in their order",
		Doc:     "In a [topic](formats.md#csv-in-topics): the names of the cells of each record.",
	})
}

func csvKeyField() *setting.Field {
	return &setting.Field{
		Name: "csv", Kind: setting.Object, Operator: true, Fields: csvRecordFields(),
		Doc: "[A key in CSV](formats.md#keys-in-csv), with options.",
	}
}

// csvDialect reads the options of CSV in a topic, which may be nil.
func (b *reader) csvDialect(options *setting.Node, origin csvscan.Origin) csvscan.Dialect {
	stated := csvscan.Settings{
		Separator: options.Get("separator").Str(), Decimal: options.Get("decimal").Str(), Spaces: options.Get("spaces").Str(),
		Quotes: options.Get("quotes").Str(), Escape: options.Get("escape").Str(),
	}
	if err := stated.Check(); err != nil {
		b.Add(options.Get(err.Setting).At, "", "%v", err)
	}
	return csvscan.Dialect{Origin: origin}.With(stated)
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
	d.dialect = b.csvDialect(options, csvscan.RecordValue)
	var declared []string
	for _, t := range d.Types {
		if !catalog.IsProperty(t.Name) {
			declared = append(declared, catalog.DataName(t.Name))
		}
	}
	b.readCells(d, options, declared, "decode")
}

// readCSVKey reads the setting decode_key of a source whose keys are in CSV.
func (b *reader) readCSVKey(d *Decode) {
	key := d.key
	key.dialect = b.csvDialect(key.Settings, csvscan.RecordKey)
	var declared []string
	for _, t := range d.Types {
		if path, inKey := catalog.KeyPath(t.Name); inKey {
			declared = append(declared, path)
		}
	}
	b.readCells(key, key.Settings, declared, "decode_key")
}

// readCells names the cells of a row by the option columns, or else as they are declared. format names the setting that
// has the options.
func (b *reader) readCells(d *Decode, options *setting.Node, declared []string, format string) {
	d.columns = declared
	if options.Has("columns") {
		d.columns = options.Get("columns").Texts()
	}
	if len(d.columns) == 0 {
		hint := phrase.ByLanguage{YAML: format + ": {csv: {columns: [a, b]}}", SQL: "declare them in their order"}
		b.Advise(d.at, hint, "csv needs the names of its columns, because the records of a topic have no header")
	}
	for i, name := range d.columns {
		if slices.Contains(d.columns[:i], name) {
			b.Add(d.at, "name each column once", "the column %s is listed twice", name)
		}
	}
}

// checkKeyCells reports the declared fields that keys in CSV lack.
func (d *Decode) checkKeyCells(r *diag.Reporter) {
	for _, t := range d.Types {
		if path, inKey := catalog.KeyPath(t.Name); inKey && !slices.Contains(d.key.columns, path) {
			r.Add(t.At, diag.Nearest(path, d.key.columns), "the keys have no column %s", path)
		}
	}
}

// StatesDecimalPoint reports whether the CSV of a topic has the setting decimal with a point, which Text leaves out.
func (d *Decode) StatesDecimalPoint() bool {
	return d.dialect.Decimal == '.' || d.key != nil && d.key.dialect.Decimal == '.'
}

// Framing returns how a file source must split its files into records.
func (d *Decode) Framing() emitter.Framing {
	if d.Kind == "csv" && d.dialect.Origin == csvscan.File {
		return emitter.CSV
	}
	return emitter.Lines
}
