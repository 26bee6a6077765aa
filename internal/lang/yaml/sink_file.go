package yaml

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/sink/filesink"
)

// fileDecl is the format of a sink's files.
type fileDecl struct {
	format filesink.Format
	micros bool  // timestamps in Parquet are microseconds
	scale  int   // of decimals in Parquet
	by     *node // the field whose time names the folder; nil: no folders
	unit   filesink.Unit
	first  string // where the rows come from that gave the format its columns
}

// fileRows sets the format of a file sink. entry is the sink's entry under `sinks`.
func (b *declReader) fileRows(s *sinkDecl, entry *node) {
	n, form := s.settings, entry.get("encode")
	d := &fileDecl{scale: filesink.DefaultScale}
	d.format = filesink.Format{Form: filesink.FormJSON, Compression: n.get("compression").str()}
	if text := form.str(); text == "csv" || text == "parquet" {
		d.format.Form = filesink.Form(text)
	}
	if by := n.get("by"); by != nil {
		d.by, d.unit = by.get("field"), filesink.Unit(by.get("unit").str())
	}
	if c := n.get("compression"); c.str() == "snappy" && d.format.Form != filesink.FormParquet {
		b.add(c.at, "compression: zstd", "only Parquet has snappy")
	}
	if e := n.get("escape_formulas"); e != nil {
		if d.format.EscapeFormulas = e.yes; e.yes && d.format.Form != filesink.FormCSV {
			b.add(e.keyAt, "encode: csv", "escape_formulas applies only to CSV")
		}
	}
	if u := n.get("time_unit"); u != nil {
		if d.micros = u.text == "us"; d.format.Form != filesink.FormParquet {
			b.add(u.keyAt, "encode: parquet", "time_unit applies only to Parquet")
		}
	}
	if sc := n.get("scale"); sc != nil {
		d.scale = int(sc.num)
		switch {
		case d.format.Form != filesink.FormParquet:
			b.add(sc.keyAt, "encode: parquet", "scale applies only to Parquet")
		case sc.num > filesink.MaxScale:
			b.add(sc.at, "", "scale is above %d", filesink.MaxScale)
		}
	}
	s.file = d
}

// column returns the file column for a field.
func (d *fileDecl) column(name string, t vec.Type) filesink.Column {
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
	vec.Null: filesink.TypeString, vec.Bool: filesink.TypeBool, vec.Int: filesink.TypeInt, vec.Float: filesink.TypeFloat, vec.Decimal: filesink.TypeDecimal,
	vec.String: filesink.TypeString, vec.Bytes: filesink.TypeBytes, vec.Time: filesink.TypeTimestamp,
	vec.Any: filesink.TypeJSON, vec.List: filesink.TypeList,
}

// fileColumns takes the columns of CSV and Parquet files from the first path, and compares the other paths with it.
func (s *sinkDecl) fileColumns(r *reporter, fields []schemacodec.Field, from string) {
	d := s.file
	if d.format.Form == filesink.FormJSON {
		return
	}
	columns := make([]filesink.Column, len(fields))
	for i, f := range fields {
		columns[i] = d.column(f.Name, f.Type)
		switch t := s.sqlTypes[f.Name]; {
		case d.format.Form != filesink.FormParquet || !s.writesDocumentText(t):
		case t.Array:
			columns[i].Elem = filesink.TypeJSONText
		default:
			columns[i].Type = filesink.TypeJSONText
		}
	}
	if d.format.Columns == nil {
		d.format.Columns, d.first = columns, from
		return
	}
	if !slices.Equal(d.format.Columns, columns) {
		r.add(s.at, "list fields that all of them have, with the same types", "sink %s: %s have the columns %s, %s have %s, but all rows of a file need the same columns", s.name, from, d.text(columns), d.first, d.text(d.format.Columns))
	}
}

// text lists the columns as files have them: those of CSV have no types.
func (d *fileDecl) text(columns []filesink.Column) string {
	all := make([]string, len(columns))
	for i := range columns {
		all[i] = columns[i].Name
		if d.format.Form == filesink.FormParquet {
			all[i] += " " + columns[i].Type.String()
		}
	}
	return strings.Join(all, ", ")
}
