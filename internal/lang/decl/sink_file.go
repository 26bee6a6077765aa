package decl

import (
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/sink/filesink"
)

// Files is the format of a sink's files.
type Files struct {
	format   filesink.Format
	dir      string        // see sinkport.Form.Dir
	micros   bool          // timestamps in Parquet are microseconds
	sqlTypes *setting.Node // the setting sql_types, if it is true
	scale    int           // the scale of decimals in Parquet
	By       *setting.Node // the field whose time names the folder; nil: no folders
	Unit     filesink.Unit
	written  []string // the names of the fields of all paths
	first    string   // names the path whose fields became the format's columns
}

// fileRows sets the format of a file sink. entry is the sink's entry under `sinks`.
func (b *reader) fileRows(s *Sink, entry *setting.Node) {
	n, form := s.Settings, entry.Get("encode")
	dir, _, _ := strings.Cut(n.Get("dir").Str(), "?")
	d := &Files{dir: path.Clean(dir), scale: filesink.DefaultScale}
	d.format = filesink.Format{Form: filesink.FormJSON, Compression: n.Get("compression").Str()}
	if text := form.Str(); text == "csv" || text == "parquet" {
		d.format.Form = filesink.Form(text)
	}
	if by := n.Get("by"); by != nil {
		d.By, d.Unit = by.Get("field"), filesink.Unit(by.Get("unit").Str())
	}
	if c := n.Get("compression"); c.Str() == "snappy" && d.format.Form != filesink.FormParquet {
		b.Advise(c.At, phrase.Option("compression", "zstd"), "only Parquet has snappy")
	}
	if e := n.Get("escape_formulas"); e != nil {
		d.format.EscapeFormulas = e.Bool
		if e.Bool && d.format.Form != filesink.FormCSV {
			b.Advise(e.KeyAt, phrase.Encode("csv"), "escape_formulas applies only to CSV")
		}
	}
	if u := n.Get("time_unit"); u != nil {
		d.micros = u.Text == "us"
		if d.format.Form != filesink.FormParquet {
			b.Advise(u.KeyAt, phrase.Encode("parquet"), "time_unit applies only to Parquet")
		}
	}
	if t := n.Get("sql_types"); t != nil && t.Bool {
		d.sqlTypes = t
		d.micros = true
		if d.format.Form != filesink.FormParquet {
			b.Advise(t.KeyAt, phrase.Encode("parquet"), "sql_types applies only to Parquet")
		}
		if u := n.Get("time_unit"); u.Str() == "ns" {
			b.Add(u.At, "remove time_unit", "with sql_types, timestamps are written in microseconds")
		}
	}
	if sc := n.Get("scale"); sc != nil {
		d.scale = int(sc.Int)
		switch {
		case d.format.Form != filesink.FormParquet:
			b.Advise(sc.KeyAt, phrase.Encode("parquet"), "scale applies only to Parquet")
		case sc.Int > filesink.MaxScale:
			b.Add(sc.At, "", "scale is above %d", filesink.MaxScale)
		}
	}
	s.File = d
}

// column returns the file column for a field.
func (d *Files) column(name string, t vec.Type) filesink.Column {
	if d.format.Form == filesink.FormCSV {
		return filesink.Column{Name: name} // all are text
	}
	col := filesink.Column{Name: name, Scale: d.scale, Type: columnTypes[t.Kind]}
	if t.Kind == vec.List {
		col.Elem = columnTypes[t.Elem]
	}
	if d.micros {
		return col.InMicroseconds()
	}
	return col
}

var columnTypes = map[vec.Kind]filesink.Type{
	vec.Null: filesink.TypeString, vec.Bool: filesink.TypeBool, vec.Int: filesink.TypeInt,
	vec.Float: filesink.TypeFloat, vec.Decimal: filesink.TypeDecimal,
	vec.String: filesink.TypeString, vec.Bytes: filesink.TypeBytes, vec.Time: filesink.TypeTimestamp,
	vec.Any: filesink.TypeJSON, vec.List: filesink.TypeList,
}

// fileColumns takes the columns of CSV and Parquet files from the first path, and compares the other paths with it.
func (s *Sink) fileColumns(r *diag.Reporter, fields []schemacodec.Field, from string) {
	d := s.File
	for _, f := range fields {
		d.written = append(d.written, f.Name)
	}
	if d.format.Form == filesink.FormJSON {
		return
	}
	if d.sqlTypes != nil && s.SQLTypes == nil && d.format.Columns == nil {
		r.Advise(d.sqlTypes.KeyAt, phrase.Option("time_unit", "us"), "sql_types applies only to a pipeline in SQL")
	}
	columns := make([]filesink.Column, len(fields))
	for i, f := range fields {
		columns[i] = d.column(f.Name, f.Type)
		t := s.SQLTypes[f.Name]
		switch written, ok := s.parquetType(t); {
		case !ok:
		case t.Array:
			columns[i].Elem = written
		default:
			columns[i].Type = written
		}
	}
	if d.format.Columns == nil {
		d.format.Columns, d.first = columns, from
		return
	}
	if !slices.Equal(d.format.Columns, columns) {
		r.Add(s.At, "list fields that all of them have, with the same types",
			"sink %s: %s have the columns %s, %s have %s, but all rows of a file need the same columns", s.Name, from,
			d.text(columns), d.first, d.text(d.format.Columns))
	}
}

// ShadowedColumns returns the result of hive.Shadowed. It is complete once CheckFields has seen all paths.
func (s *Sink) ShadowedColumns() []string {
	if s.File == nil {
		return nil
	}
	out := hive.OutputOf(s.Settings.Get("dir").Str(), s.File.written)
	if s.File.By != nil {
		out = hive.InFolders(out, filesink.Folder(time.Time{}, s.File.Unit))
	}
	return hive.Shadowed(out)
}

// parquetType returns the type in Parquet of a SQL type or of its elements, if the kind of the values does not imply it.
func (s *Sink) parquetType(t sqlfunc.Type) (_ filesink.Type, ok bool) {
	switch {
	case !s.hasFiles(filesink.FormParquet):
	case s.WritesDocumentText(t):
		return filesink.TypeJSONText, true
	case s.File.sqlTypes == nil:
	case t.Kind == sqlfunc.Date.Kind:
		return filesink.TypeDate, true
	case t.Kind == sqlfunc.Timestamp.Kind:
		return filesink.TypeLocalTimestamp, true
	}
	return 0, false
}

// typeSettings returns sinkport.Form.Parquet.
func (d *Files) typeSettings() map[string]string {
	settings := map[string]string{}
	for _, c := range d.format.Columns {
		has := func(t filesink.Type) bool { return c.Type == t || c.Type == filesink.TypeList && c.Elem == t }
		switch {
		case has(filesink.TypeTimestamp):
			settings["time_unit"] = "ns"
		case has(filesink.TypeTimestampMicros):
			settings["time_unit"] = "us"
		case has(filesink.TypeDecimal):
			settings["scale"] = strconv.Itoa(d.scale)
		}
	}
	return settings
}

// text lists the columns for a message. It includes their types only for Parquet.
func (d *Files) text(columns []filesink.Column) string {
	all := make([]string, len(columns))
	for i := range columns {
		all[i] = columns[i].Name
		if d.format.Form == filesink.FormParquet {
			all[i] += " " + columns[i].Type.String()
		}
	}
	return strings.Join(all, ", ")
}
