package connectors

import (
	"errors"
	"slices"

	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/internal/lang/diag"
)

const detected = "detected"

// FileSourceSettings returns the settings of a file source that a static table has too.
func FileSourceSettings() []connector.Setting {
	choice := func(name, doc string, values ...string) connector.Setting {
		return connector.Setting{Name: name, Kind: connector.Enum, Enum: values, Default: detected, Doc: doc}
	}
	texts := &connector.Setting{Kind: connector.String}
	return slices.Concat([]connector.Setting{
		{
			Name: "paths", Kind: connector.List, Required: true, Item: texts, Example: "paths: [data/*.csv.gz]",
			Doc: "Files, directories or glob patterns, on a disk or as the URLs of a bucket. See [files.md](files.md).",
		},
		choice("compression", "The compression.", "none", "gzip", "zstd", "bzip2", "lz4"),
		{
			Name: "encoding", Kind: connector.String, Default: "detected",
			Doc: "Needed for a file that is not UTF-8 and has no byte order mark, such as `windows-1252` or `utf-16le`.",
		},
		choice("line_end", "`cr`: CR ends lines too.", "lf", "cr"),
		{Name: "header_line", Kind: connector.Int, Min: 1, Default: detected, Doc: "CSV: the header's line number."},
		{
			Name: "columns", Kind: connector.List, Item: texts, Example: "columns: [id, city, amount]",
			Doc: "CSV: the column names of files without a header. With `header_line`, they replace that line's.",
		},
	}, CSVSettings(), []connector.Setting{
		{
			Name: "blank_rows", Kind: connector.Enum, Enum: []string{"skip", "keep"}, Default: "[by the source](formats.md#rows-of-nulls)",
			Doc: "CSV: rows with only separators.",
		},
		{Name: "optional_columns", Kind: connector.List, Item: texts, Doc: "CSV, Parquet, Avro: columns that are null if missing."},
		choice("layout", "JSON: how values are arranged.", "lines", "array", "values"),
		{
			Name: "ignore_table_log", Kind: connector.Bool, Default: "false",
			Doc: "Allows a pattern within a table that has a log, such as Delta Lake's. Replaced and uncommitted files then count too.",
		},
	})
}

// CSVSettings returns the settings of CSV that files and topics share, with the defaults of files.
func CSVSettings() []connector.Setting {
	return []connector.Setting{
		{Name: "separator", Kind: connector.String, Default: detected, Doc: "CSV: a character, or `tab`."},
		{
			Name: "quotes", Kind: connector.Enum, Enum: []string{"strict", "bare", "none"}, Default: "strict",
			Doc: "CSV: `bare` allows quotes inside unquoted fields; with `none`, every quote is text.",
		},
		{
			Name: "escape", Kind: connector.Enum, Enum: []string{"none", "backslash"}, Default: "none",
			Doc: "CSV: a backslash escapes a quote, a separator, a line end or a backslash.",
		},
		{Name: "decimal", Kind: connector.String, Default: detected, Doc: "CSV: `\".\"` or `\",\"`."},
		{Name: "spaces", Kind: connector.Enum, Enum: []string{"trim", "keep"}, Default: detected, Doc: "CSV: spaces around text."},
	}
}

// fileSequenceSettings returns the settings of a file source that a static table does not have.
func fileSequenceSettings() []connector.Setting {
	return []connector.Setting{
		{
			Name: "order", Kind: connector.Enum, Enum: []string{"name", "arrival"}, Default: "by path and name if a result depends on it",
			Doc: "`name` reads the files of all paths as one sequence, in which only the current file holds the watermark back. " +
				"`arrival` accepts a new file that belongs before one that has been read, and applies files with " +
				"[unclear names](files.md#order) by modification time.",
		},
		{
			Name: "rotate", Kind: connector.Bool, Default: "rotation stops the run",
			Doc: "Follows log rotation by content. With `false`, every new file name is new content, also in an overwritten directory.",
		},
		{
			Name: "follow", Kind: connector.Bool, Default: "true",
			Doc: "With `false`, only the objects that a [bucket](files.md#buckets) has at the first start are read.",
		},
		{
			Name: "ignore_lost_lines", Kind: connector.Bool, Default: "false",
			Doc: "Continues if a file or a rotated log [disappears before it is read to its end](files.md#lost-lines).",
		},
	}
}

// NewFileSource constructs a file source from the settings of a source or of a static table.
func NewFileSource(v connector.Value) (file.Source, error) {
	format := csvFormat(v)
	format.Compression = v.Get("compression").Text
	format.Encoding = v.Get("encoding").Text
	format.LineEnd = v.Get("line_end").Text
	format.HeaderLine = int(v.Get("header_line").Int)
	format.BlankRows = v.Get("blank_rows").Text
	format.Layout = v.Get("layout").Text
	src := file.Paths(v.Get("paths").Texts()...).WithFormat(format).WithColumns(v.Get("columns").Texts()...)
	switch v.Get("order").Text {
	case "name":
		src = src.OrderByName()
	case "arrival":
		src = src.OrderByArrival()
	}
	if v.Get("ignore_table_log").Bool {
		src = src.IgnoreTableLog()
	}
	if v.Get("ignore_lost_lines").Bool {
		src = src.IgnoreLostLines()
	}
	if rotate := v.Get("rotate"); rotate.Set {
		src = src.Rotate(rotate.Bool)
	}
	if follow := v.Get("follow"); follow.Set {
		src = src.Follow(follow.Bool)
	}
	return src, locateFileError(v, src.Validate())
}

// csvFormat reads the settings of CSVSettings.
func csvFormat(v connector.Value) file.Format {
	return file.Format{
		Separator: v.Get("separator").Text, Quotes: v.Get("quotes").Text, Escape: v.Get("escape").Text,
		Decimal: v.Get("decimal").Text, Spaces: v.Get("spaces").Text,
	}
}

// locateFileError gives an error of file.Source.Validate the position of its setting. It returns nil for nil.
func locateFileError(v connector.Value, err error) error {
	if e, ok := errors.AsType[*file.SettingError](err); ok {
		return v.Get(e.Setting).Errorf("", "%v", e)
	}
	if err == nil {
		return nil
	}
	msg, hint := diag.MessageAndHint(err)
	return v.Get("paths").Errorf(hint, "%s", msg)
}
