package file

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/filetree"
	"github.com/tridentd/tridentd/internal/format/csvscan"
)

// Sample holds the detected format and the first records of a file.
type Sample struct {
	Name    string   // the file, as the source's paths spell it
	Decode  string   // csv, json, string, parquet or avro
	Format  Format   // the settings that would read the file as it was detected; defaults are left empty
	Columns []string // of CSV, as written, or the header of a Container; nil if the file has none yet
	// OtherHeaderLine is a later line, from 1, that could also be the CSV header. It is 0 if there is none.
	OtherHeaderLine int
	// AssumedHeader is true if the first row was taken as the CSV header although it could be data.
	AssumedHeader bool
	// Records are the first records. Source.Samples does not set them.
	Records []batch.Record
	// Err is why the file could not be read. Only Source.Samples sets it.
	Err error

	dialect dialect
}

// A Sample ends after sampleRecords records, or with the block that brings it to sampleBytes bytes.
const (
	sampleRecords = 50_000
	sampleBytes   = 4 << 20
)

// Detect reads the beginning of a file, and guesses what its records are and how they are written.
func Detect(path string) (Sample, error) {
	at := location{path, path}
	fail := func(err error) (Sample, error) {
		return Sample{Name: path}, at.located("detect", batch.Partition{}, batch.NoOffset, err)
	}
	s, err := Paths(path).reading(emitter.CSV).open(path)
	if err != nil {
		return fail(err)
	}
	defer s.close() //nolint:errcheck // nothing was written
	if what, _ := foreignFormat(s.head); what == "Parquet" || what == "Avro" {
		return Sample{Name: path, Decode: strings.ToLower(what)}, nil
	}
	marked, _ := markedEncoding(s.head)
	s.decode(marked)
	head, _ := io.ReadAll(io.LimitReader(s, 1<<10)) // sample reports an error
	if looksLikeJSON(bytes.TrimPrefix(head, byteOrderMark)) {
		r := Paths(path).Expect(emitter.Content{JSON: true}).(Source).reading(emitter.Lines)
		return r.sample(at, sampleRecords)
	}
	csv := Paths(path).reading(emitter.CSV)
	csv.guess = true
	sample, err := csv.sample(at, sampleRecords)
	named := strings.Contains(strings.ToLower(path), ".csv") || strings.Contains(strings.ToLower(path), ".tsv")
	if batch.CodeOf(err) == batch.CodeConfiguration || named || err == nil && sample.isTable() {
		return sample, err
	}
	return Paths(path).reading(emitter.Lines).sample(at, sampleRecords)
}

// looksLikeJSON distinguishes JSON from other text, including log lines that start with a bracket.
func looksLikeJSON(head []byte) bool {
	i := skipSpace(head, 0)
	if i < len(head) && head[i] == '[' {
		i = skipSpace(head, i+1)
		if i == len(head) || head[i] == ']' {
			return true
		}
	}
	return i < len(head) && head[i] == '{'
}

// isTable reports whether the header has several columns, and at least half of the records match it.
func (s Sample) isTable() bool { return len(s.Columns) > 1 && 2*len(s.Rows()) >= len(s.Records) }

// Sample returns the header and the first records of a file, as the source reads them with emitter.Lines.
func (s Source) Sample(path string) (Sample, error) {
	return s.reading(emitter.Lines).sample(location{path, path}, sampleRecords)
}

// Samples returns what detection finds in each file that the paths match now, relative to dir. It does not contact a
// bucket, and returns nothing for one.
func (s Source) Samples(dir string, framing emitter.Framing) ([]Sample, error) {
	if slices.ContainsFunc(s.globs, bucket.IsURL) {
		return nil, nil
	}
	files, err := expand(filetree.Disk, dir, s.globs, nil)
	r := s.reading(framing)
	samples := make([]Sample, len(files))
	for i, file := range files {
		sample, err := r.sample(file.location, 0)
		samples[i], samples[i].Err = sample, err
	}
	return samples, err
}

func (r *reading) sample(at location, records int) (Sample, error) {
	small := *r
	small.block = sampleSize
	c := small.newCutter(at.path, nil)
	defer c.detach() //nolint:errcheck // nothing was written
	s := Sample{Name: at.name, Decode: "string"}
	b, err := c.cut(context.Background(), final)
	if err != nil && !errors.Is(err, io.EOF) {
		return s, at.located("detect", batch.Partition{}, batch.NoOffset, err)
	}
	switch {
	case r.csv:
		s.Decode = "csv"
	case r.content.JSON:
		s.Decode = "json"
	}
	s.dialect = c.form.dialect
	s.Columns = c.header
	s.Format = c.form.format()
	s.Format.Compression = c.s.compression
	s.OtherHeaderLine = c.otherHeader
	s.AssumedHeader = c.assumedHeader
	for size := 0; b != nil && len(s.Records) < records && size < sampleBytes; {
		err := b.yield(context.Background(), batch.Range{End: int64(records)}, func(c *batch.Chunk) error {
			for _, r := range c.Records {
				r.Value = bytes.Clone(r.Value)
				s.Records = append(s.Records, r)
				size += len(r.Value)
			}
			return nil
		})
		if err != nil || b.next() >= int64(records) {
			return s, err
		}
		b, _ = c.cut(context.Background(), final) // a fault further on only ends the sample; a run reports it
	}
	return s, nil
}

// Rows returns the cells of the CSV records that are well-formed.
func (s Sample) Rows() (rows [][]string) {
	for _, r := range s.Records {
		cells, _, err := s.dialect.csv.Split(r.Value, nil, nil)
		if err != nil || csvscan.Count(cells, len(s.Columns)) != nil {
			continue
		}
		row := make([]string, len(cells))
		for i, cell := range cells {
			row[i] = string(cell)
		}
		rows = append(rows, row)
	}
	return rows
}

// Spellings reports whether text occurs as an unquoted cell, and whether it occurs as a quoted cell, in the well-formed
// CSV records.
func (s Sample) Spellings(text string) (unquoted, quoted bool) {
	for _, r := range s.Records {
		cells, _, err := s.dialect.csv.Split(r.Value, nil, nil)
		if err != nil || csvscan.Count(cells, len(s.Columns)) != nil {
			continue
		}
		for i, inQuotes := range s.dialect.csv.Quoted(r.Value, nil) {
			if string(cells[i]) == text {
				unquoted, quoted = unquoted || !inQuotes, quoted || inQuotes
			}
		}
	}
	return unquoted, quoted
}

// String says what was found, in the words of a pipeline file: `csv, separator: ";", header_line: 3`.
func (s Sample) String() string {
	if settings := s.Format.String(); settings != "" {
		return s.Decode + ", " + settings
	}
	return s.Decode
}

// format returns the settings that give the dialect, without those that are the default.
func (d dialect) format() Format {
	f := Format{Encoding: d.encoding}
	if d.cr {
		f.LineEnd = "cr"
	}
	f.Separator = strings.Trim(string(d.csv.Separator), "\x00")
	if f.Separator == "\t" {
		f.Separator = "tab"
	}
	if d.skip > 0 {
		f.HeaderLine = d.skip + 1
	}
	f.Decimal = strings.Trim(string(d.csv.Decimal), "\x00")
	if d.csv.Trim {
		f.Spaces = "trim"
	}
	if d.blanks {
		f.BlankRows = "keep"
	}
	if d.csv.Quotes != csvscan.StrictQuotes {
		f.Quotes = d.csv.Quotes.String()
	}
	if d.csv.Backslash {
		f.Escape = "backslash"
	}
	if !d.byLine() {
		f.Layout = string(d.syntax)
	}
	return f
}

// String lists the fields that are set, as a pipeline file spells them.
func (f Format) String() string {
	var all []string
	add := func(name, value string) {
		switch len(value) {
		case 0:
		case 1:
			all = append(all, fmt.Sprintf("%s: %q", name, value))
		default:
			all = append(all, name+": "+value)
		}
	}
	add("compression", f.Compression)
	add("encoding", f.Encoding)
	add("line_end", f.LineEnd)
	add("separator", f.Separator)
	if f.HeaderLine > 0 {
		all = append(all, fmt.Sprint("header_line: ", f.HeaderLine))
	}
	add("decimal", f.Decimal)
	add("spaces", f.Spaces)
	add("blank_rows", f.BlankRows)
	add("quotes", f.Quotes)
	add("escape", f.Escape)
	add("layout", f.Layout)
	return strings.Join(all, ", ")
}
