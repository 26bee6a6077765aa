package yaml

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/deadletter"
	"github.com/tridentd/tridentd/sink/filesink"
)

func init() {
	connector.Sources.Register(connector.Entry[emitter.Source]{
		Name:     "file",
		Doc:      "Files, one partition each.",
		Settings: slices.Concat(fileSourceSettings(), fileSequenceSettings()),
		New:      func(c connector.Config) (emitter.Source, error) { return newFileSource(c.Value) },
	})
	connector.Sinks.Register(connector.Entry[connector.Sink]{
		Name: "file",
		Doc:  "Files in a directory or bucket: one per batch, unless `roll` is set.",
		Settings: []connector.Setting{
			{Name: "dir", Kind: connector.String, Required: true, Example: "dir: archive", Doc: "The directory, created if missing, or a bucket URL: `s3://bucket/prefix?region=eu-west-1`."},
			{Name: "by", Kind: connector.Object, Doc: "Partitions the output into subdirectories by a timestamp field, such as `day=2026-01-31/hour=07`. A batch writes one file in each that it has rows for.", Example: "by: {field: at, unit: hour}", Settings: []connector.Setting{
				{Name: "field", Kind: connector.Field, Required: true, Doc: "A timestamp field. Rows where it is null share a directory."},
				{Name: "unit", Kind: connector.Enum, Enum: []string{string(filesink.Day), string(filesink.Hour)}, Required: true, Doc: "The time span of a directory, in UTC."},
			}},
			{Name: "roll", Kind: connector.Object, Doc: "Combines batches into larger files. Committed rows stay hidden until a limit is reached or the run ends.", Example: "roll: {size: 256MiB, every: 5m}", Settings: []connector.Setting{
				{Name: "size", Kind: connector.Size, Min: 1, Default: "128MiB", Doc: "The size at which files roll, measured as uncompressed JSON lines across all directories."},
				{Name: "every", Kind: connector.Duration, Min: 1, Default: "10m", Doc: "The maximum time that rows wait, even if no more arrive."},
			}},
			{Name: "compression", Kind: connector.Enum, Enum: []string{"none", "gzip", "zstd", "snappy"}, Default: "none; snappy for Parquet", Doc: "The compression codec. `snappy` is Parquet only."},
			{Name: "escape_formulas", Kind: connector.Bool, Default: "false", Doc: "CSV: prefixes `'` to text starting with `=`, `+`, `-` or `@`, which spreadsheets run as a formula."},
			{
				Name: "time_unit", Kind: connector.Enum, Enum: []string{"ns", "us"}, Default: "ns",
				Doc: "The Parquet timestamp unit. `ns` covers only the years 1678 to 2261.",
			},
			{Name: "scale", Kind: connector.Int, Min: 0, Default: strconv.Itoa(filesink.DefaultScale), Doc: "The scale of Parquet decimals (precision 38). A value with more decimal places is a bad record."},
		},
		New: newFileSink,
	})
	connector.DeadLetters.Register(connector.Entry[connector.DeadLetterSink]{
		Name: "file",
		Doc:  "JSON Lines files, one per batch with dead letters.",
		Settings: []connector.Setting{
			{Name: "dir", Kind: connector.String, Required: true, Example: "dir: dead", Doc: "The directory, created if missing."},
		},
		New: newFileLetters,
	})
	builtinTraits["file"] = connectorTraits{csv: true, rows: (*modeler).fileRows}
}

// fileSink writes rows to files.
type fileSink struct {
	cfg  filesink.Config
	decl *fileDecl
}

func newFileSink(c connector.Config) (connector.Sink, error) {
	cfg := filesink.Config{Dir: c.Get("dir").Text}
	if roll := c.Get("roll"); roll.Set {
		cfg.Roll.Size, cfg.Roll.Every = cmp.Or(roll.Get("size").Int, filesink.DefaultRollSize), roll.Get("every").Duration
	}
	return &fileSink{cfg: cfg}, checkSinkDir(c.Get("dir"))
}

func checkSinkDir(dir connector.Value) error {
	if _, err := filesink.New(filesink.Config{Dir: dir.Text}); err != nil && dir.Text != "" { // New does no I/O
		msg, hint := saying(err)
		return dir.Errorf(hint, "%s", msg)
	}
	return nil
}

func (f *fileSink) setEncoding(s *sinkDecl) { f.decl = s.file }

func (*fileSink) Describe() string { return "files" }

func (f *fileSink) Local() bool { return !bucket.IsURL(f.cfg.Dir) }

func (f *fileSink) Open(pipeline, name string, env emitter.Env) (sink.Sink, error) {
	cfg := f.cfg
	cfg.Pipeline, cfg.Sink, cfg.Format, cfg.Logger = pipeline, name, f.decl.format, env.Logger
	return filesink.Open(cfg, env.Dir)
}

// fileLetters writes dead letters to files.
type fileLetters struct {
	filesink.Target[*deadletter.Letter]
}

func newFileLetters(c connector.Config) (connector.DeadLetterSink, error) {
	return fileLetters{filesink.DeadLetters(c.Get("dir").Text)}, checkSinkDir(c.Get("dir"))
}

func (fileLetters) Describe() string { return "files" }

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
func (b *modeler) fileRows(s *sinkDecl, entry *node) {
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
