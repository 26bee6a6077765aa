package decl

import (
	"path"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/sink/filesink"
)

// Files is the format of a sink's files.
type Files struct {
	format  filesink.Format
	dir     string // see sinkport.Form.Dir
	parquet parquetTypes
	By      *setting.Node // the field whose time names the folder; nil: no folders
	Unit    filesink.Unit
	// partitionBy lists the columns whose values name further directories.
	partitionBy []*setting.Node
	written     []string // the names of the fields of all paths
	first       string   // names the path whose fields became the format's columns
	// isOneText says that the files are CSV, and their only column is a text.
	isOneText bool
}

// fileRows sets the format of a file sink. entry is the sink's entry under `sinks`.
func (b *reader) fileRows(s *Sink, entry *setting.Node) {
	n, form := s.Settings, entry.Get("encode")
	dir, _, _ := strings.Cut(n.Get("dir").Str(), "?")
	d := &Files{dir: path.Clean(dir)}
	d.format = filesink.Format{Form: filesink.FormJSON, Compression: n.Get("compression").Str()}
	if text := form.Str(); text == "csv" || text == "parquet" {
		d.format.Form = filesink.Form(text)
	}
	if by := n.Get("by"); by != nil {
		d.By, d.Unit = by.Get("field"), filesink.Unit(by.Get("unit").Str())
	}
	if columns := n.Get("partition_by"); columns != nil {
		d.partitionBy = columns.List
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
	d.parquet = b.readParquetTypes(n, d.format.Form)
	s.File = d
}

// fileColumns takes the columns of CSV and Parquet files from the first path, and compares the other paths with it.
func (s *Sink) fileColumns(r *diag.Reporter, fields []schemacodec.Field, from string) {
	d := s.File
	for _, f := range fields {
		d.written = append(d.written, f.Name)
	}
	s.checkPartitioning(r, fields)
	if d.format.Form == filesink.FormJSON {
		return
	}
	if d.parquet.setsSQLTypes(true) && s.SQLTypes == nil && d.format.Columns == nil {
		r.Add(d.parquet.sqlTypes.KeyAt, "remove it", "sql_types applies only to a pipeline in SQL")
	}
	columns := make([]filesink.Column, len(fields))
	for i, f := range fields {
		columns[i] = filesink.Column{Name: f.Name} // in CSV, all are text
		if d.format.Form == filesink.FormParquet {
			columns[i] = s.parquetColumn(f)
		}
	}
	if d.format.Columns == nil {
		d.format.Columns, d.first = columns, from
		cells := slices.DeleteFunc(slices.Clone(fields), d.namesDirectory)
		d.isOneText = d.format.Form == filesink.FormCSV && len(cells) == 1 && cells[0].Type.Kind == vec.String
		return
	}
	if !slices.Equal(d.format.Columns, columns) {
		r.Add(s.At, "list fields that all of them have, with the same types",
			"sink %s: %s have the columns %s, %s have %s, but all rows of a file need the same columns", s.Name, from,
			d.text(columns), d.first, d.text(d.format.Columns))
	}
}

// namesDirectory reports whether partition_by lists a field.
func (d *Files) namesDirectory(f schemacodec.Field) bool {
	return slices.Contains(setting.TextsOf(d.partitionBy), f.Name)
}

// checkPartitioning checks that partition_by lists some of the fields that the sink writes, but not all.
func (s *Sink) checkPartitioning(r *diag.Reporter, fields []schemacodec.Field) {
	d := s.File
	for i, column := range d.partitionBy {
		switch {
		case !slices.ContainsFunc(fields, func(f schemacodec.Field) bool { return f.Name == column.Text }):
			r.Add(column.At, "add it to what the sink writes", "partition_by: sink %s does not write %s", s.Name, column.Text)
		case slices.Contains(setting.TextsOf(d.partitionBy[:i]), column.Text):
			r.Add(column.At, "list it once", "partition_by: %s is listed twice", column.Text)
		case strings.IndexAny(column.Text, "._") == 0:
			r.Add(column.At, "give the column another name",
				"partition_by: readers skip a directory for %s, because of its first character", column.Text)
		}
	}
	cells := slices.DeleteFunc(slices.Clone(fields), d.namesDirectory)
	if len(d.partitionBy) > 0 && len(cells) == 0 && d.format.Form != filesink.FormJSON {
		r.Add(d.partitionBy[0].At, "list fewer columns", "partition_by lists all columns of sink %s, so its files would have none", s.Name)
	}
}

// validator is Sink.NewValidator for files.
func (d *Files) validator() func(row []byte) error {
	format := d.format
	if d.isOneText { // the stored format of CSV has no types
		format.Columns = slices.Clone(format.Columns)
		for i := range format.Columns {
			format.Columns[i].Type = filesink.TypeString
		}
	}
	return format.Fits(setting.TextsOf(d.partitionBy)...)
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
