package daemon

import (
	"bytes"
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/emitter/file/container"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/filetree"
	"github.com/tridentd/tridentd/internal/format/csvscan"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/lang/starter"
	"github.com/tridentd/tridentd/internal/op/schemadecode"
)

// maxSampledFiles is how many files init looks at.
const maxSampledFiles = 8

// sampleFiles samples the given files, directories and patterns, and sets the connector, the format and the fields of
// p.
func sampleFiles(paths []string, p *starter.Pipeline) error {
	var patterns, files []string
	for _, path := range paths {
		path, matches, err := filesAt(path)
		if err != nil {
			return cmdline.UsageError(err)
		}
		if len(matches) == 0 && resemblesDatabase.MatchString(path) {
			return cmdline.UsageErrorf("%s: no such file; for a database, pass a URL that begins with postgres://", path)
		}
		if len(matches) == 0 {
			return cmdline.UsageErrorf("%s: no such file", path)
		}
		patterns = append(patterns, starter.Literal(relativeTo(p.File, path)))
		files = append(files, matches...)
	}
	p.Connector = starter.Setting{Name: "file", Below: []starter.Setting{{Name: "paths", Values: patterns, List: true}}}
	var samples []file.Sample
	for _, path := range files[:min(len(files), maxSampledFiles)] {
		s, err := detect(path)
		switch {
		case err != nil:
			return err
		case len(s.Records) == 0 && s.Columns == nil && (s.Decode == "csv" || s.Decode == "string"): // it is empty
		case len(samples) > 0 && s.Decode != samples[0].Decode:
			return cmdline.UsageErrorf("%s is %s, but %s is %s; name files of one format",
				samples[0].Name, samples[0].Decode, path, s.Decode)
		default:
			samples = append(samples, s)
		}
	}
	if len(samples) == 0 {
		return cmdline.UsageErrorf("%s is empty, so there is nothing to sample", files[0])
	}
	p.Decode.Name = samples[0].Decode
	if !isContainer(p.Decode.Name) {
		describeFiles(samples, p)
	} else if err := describeContainers(samples, p); err != nil {
		return err
	}
	if p.Changes == nil && p.Decode.Name != "string" {
		addPartitionColumns(files, p)
	}
	return nil
}

// filesAt returns the files that an argument stands for, and the path by which a source reads them. A directory stands
// for its own files or, if it has none, for all that are below it.
func filesAt(arg string) (path string, files []string, _ error) {
	info, err := os.Stat(arg)
	switch {
	case err != nil:
		return arg, matchingFiles(arg), nil
	case !info.IsDir():
		return arg, []string{arg}, nil
	}
	path = filepath.Join(arg, "*")
	files = matchingFiles(path)
	if len(files) > 0 {
		return path, files, nil
	}
	files, err = hive.Files(filetree.Disk, arg)
	return arg, files, err
}

func matchingFiles(pattern string) []string {
	matches, _ := filepath.Glob(pattern) // a malformed pattern matches nothing
	return slices.DeleteFunc(matches, func(match string) bool {
		info, err := os.Stat(match)
		return err == nil && info.IsDir() || hive.Skips(pattern, match)
	})
}

// addPartitionColumns adds a field for each NAME=VALUE directory that is in the path of every file, unless the files
// already contain a field of that name.
func addPartitionColumns(files []string, p *starter.Pipeline) {
	var paths []hive.Columns
	for _, name := range files {
		paths = append(paths, hive.ColumnsOf(relativeTo(p.File, name)))
	}
	for _, c := range paths[0] {
		inFiles := slices.ContainsFunc(p.Fields, func(f *starter.Field) bool { return strings.EqualFold(f.Name, c.Name) })
		if inFiles || slices.ContainsFunc(paths, func(all hive.Columns) bool { return !all.Has(c.Name) }) {
			continue
		}
		var rows [][]string
		for _, all := range paths {
			if own := all.Find(c.Name); !own.IsNull(false) {
				rows = append(rows, []string{own.Value})
			}
		}
		fields, _ := starter.FromCSV([]string{c.Name}, rows, numbersOf(csvscan.Dialect{}))
		p.Fields = append(p.Fields, fields...)
	}
}

func isContainer(decode string) bool { return decode == "parquet" || decode == "avro" }

// detect is file.Detect that also reads the schema and the first rows of Parquet and Avro files.
func detect(path string) (file.Sample, error) {
	s, err := file.Detect(path)
	if decode := s.Decode; err == nil && isContainer(decode) {
		s, err = container.Paths().Sample(path)
		s.Decode = decode
	} else {
		nameUnnamed(s)
	}
	return s, err
}

// nameUnnamed names each CSV column that has values but no header. It uses the name under which a pipeline reads the
// column.
func nameUnnamed(s file.Sample) {
	var rows [][]string
	for i, written := range s.Columns {
		if name := csvscan.Name(written, i); name != written {
			if rows == nil {
				rows = s.Rows()
			}
			if slices.ContainsFunc(rows, func(row []string) bool { return strings.TrimSpace(row[i]) != "" }) {
				s.Columns[i] = name
			}
		}
	}
}

// describeContainers sets the fields of p from samples of Parquet or Avro files.
func describeContainers(samples []file.Sample, p *starter.Pipeline) error {
	var all []starter.Column
	for _, s := range samples {
		if len(s.Columns) != 1 {
			return cmdline.UsageErrorf("%s: its schema cannot be read", s.Name)
		}
		schema, err := schemacodec.ParseAvroWriter(s.Columns[0])
		if err != nil {
			return cmdline.UsageErrorf("%s: its schema cannot be read: %v", s.Name, err)
		}
		columns, err := sampleSchema(schema, schemadecode.Schemas{Container: true}, nil, s.Columns, s.Records)
		if err != nil {
			return err
		}
		all = append(all, columns...)
		p.Records += len(s.Records)
	}
	p.Fields, p.FromSchema = starter.FromSchema(all), true
	return nil
}

// relativeTo makes a relative path relative to the directory of the pipeline file. The result has forward slashes.
func relativeTo(pipelineFile, path string) string {
	dir, dirErr := filepath.Abs(filepath.Dir(pipelineFile))
	abs, err := filepath.Abs(path)
	if !filepath.IsAbs(path) && dirErr == nil && err == nil {
		if path, err = filepath.Rel(dir, abs); err != nil {
			path = abs
		}
	}
	return filepath.ToSlash(path)
}

// describeFiles sets the fields of p from samples of one text format.
func describeFiles(samples []file.Sample, p *starter.Pipeline) {
	first := samples[0]
	p.Found, p.AssumedHeader = first.Format.String(), first.AssumedHeader
	switch first.Decode {
	case "json":
		var docs [][]byte
		for _, s := range samples {
			for _, r := range s.Records {
				docs = append(docs, r.Value)
			}
		}
		p.Records = len(docs)
		describeJSON(docs, starter.RecordKeys{}, p)
		if p.Changes != nil { // only with this setting does a run detect how such a file is written
			layout := starter.Setting{Name: "layout", Values: []string{cmp.Or(first.Format.Layout, "lines")}}
			p.Connector.Below = append(p.Connector.Below, layout)
			first.Format.Layout = ""
			p.Found = first.Format.String()
		}
	case "csv":
		columns := slices.Clone(first.Columns)
		for _, s := range samples[1:] { // a declared column has to be in every file
			at := columnsOf(s)
			columns = slices.DeleteFunc(columns, func(name string) bool { _, ok := at[columnKey(name)]; return !ok })
		}
		var rows [][]string
		var dialect csvscan.Dialect
		if first.Format.Separator == ";" { // it implies a decimal comma
			dialect.Separator = ';'
		}
		for _, s := range samples {
			if s.Format.Decimal != first.Format.Decimal && s.Format.Decimal != "" && dialect.Decimal != 0 {
				continue // its numbers are written differently
			}
			if s.Format.Decimal != "" {
				dialect.Decimal = s.Format.Decimal[0]
			}
			rows = append(rows, cellsOf(s, columns)...)
		}
		var nulls []string
		p.Records = len(rows)
		p.Fields, nulls = starter.FromCSV(columns, rows, numbersOf(dialect))
		p.Decode.Below = nullSettings(samples, nulls)
	}
}

// numbersOf reads numbers as a run does. Where the decimal mark is the point, 30.685 has no thousands separator.
func numbersOf(d csvscan.Dialect) starter.Numbers {
	return func(dst, cell []byte) ([]byte, error) {
		plain, err := d.Number(dst, cell)
		if err != nil && d.Literal(csvscan.Real) && !bytes.Contains(cell, []byte(",")) {
			return append(dst, cell...), nil
		}
		return plain, err
	}
}

// nullSettings returns the settings that say which cells of CSV files are null. nulls lists the texts that mean null.
//
// If the files have both empty cells and "", they are read as by PostgreSQL's COPY: an empty cell is null, and "" is
// the empty string. In that mode a quoted cell is never null, so it is not used if the files quote one of the texts in
// nulls.
func nullSettings(samples []file.Sample, nulls []string) (settings []starter.Setting) {
	spellings := func(text string) (unquoted, quoted bool) {
		for _, s := range samples {
			u, q := s.Spellings(text)
			unquoted, quoted = unquoted || u, quoted || q
		}
		return unquoted, quoted
	}
	quotesNull := slices.ContainsFunc(nulls, func(text string) bool {
		_, quoted := spellings(text)
		return quoted
	})
	var values []string
	for _, text := range nulls {
		values = append(values, starter.Literal(text))
	}
	if unquoted, quoted := spellings(""); unquoted && quoted && !quotesNull {
		settings = append(settings, starter.Setting{Name: "nulls", Values: []string{"unquoted"}})
		if len(values) > 0 { // null_values replaces the default, so it must also list the empty cell
			values = append(values, "")
		}
	}
	if len(values) > 0 {
		settings = append(settings, starter.Setting{Name: "null_values", Values: values, List: true})
	}
	return settings
}

// columnKey normalizes a column's name, so that it matches across files despite case and surrounding spaces.
func columnKey(name string) string { return strings.ToLower(strings.TrimSpace(name)) }

// columnsOf returns the positions of a sample's columns by columnKey.
func columnsOf(s file.Sample) map[string]int {
	at := map[string]int{}
	for i, name := range s.Columns {
		at[columnKey(name)] = i
	}
	return at
}

// cellsOf returns the given columns of a sample's rows.
func cellsOf(s file.Sample, columns []string) [][]string {
	at, rows := columnsOf(s), s.Rows()
	for i, row := range rows {
		rows[i] = make([]string, len(columns))
		for k, name := range columns {
			from := at[columnKey(name)]
			if k < len(row) && s.Columns[k] == name { // two names may differ only in case
				from = k
			}
			rows[i][k] = row[from]
		}
	}
	return rows
}
