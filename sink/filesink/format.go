package filesink

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/klauspost/compress/zstd"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/format/parquetrow"
	"github.com/tridentd/tridentd/sink"
)

// Form is a file format.
type Form string

// The file formats. A record's value is always JSON. JSON lines writes it unchanged; the other formats take their
// columns from the object's fields.
const (
	FormJSON    Form = "json"
	FormCSV     Form = "csv"
	FormParquet Form = "parquet"
)

// Format is a file format with its compression. The zero value is uncompressed JSON lines.
type Format struct {
	Form Form
	// Columns of CSV and Parquet, in their order.
	Columns []Column
	// Compression is none, gzip, zstd or, for Parquet, snappy. The default is snappy for Parquet, and otherwise none.
	Compression string
	// EscapeFormulas puts an apostrophe before each text in CSV that a spreadsheet would run as a formula.
	EscapeFormulas bool `json:",omitempty"`

	onFormula func(column string) // called for such a text if it is not escaped; may be nil
	room      int64               // as sink.Stream.Room
}

// Check validates the format.
func (f *Format) Check() error {
	codecs := []string{"", "none", "gzip", "zstd"}
	switch f.Form {
	case "", FormJSON:
	case FormCSV:
	case FormParquet:
		codecs = append(codecs, "snappy")
	default:
		return fmt.Errorf("encode: %q is not one of json, csv, parquet", f.Form)
	}
	if !slices.Contains(codecs, f.Compression) {
		return fmt.Errorf("compression: %q is not one of %s", f.Compression, strings.Join(codecs[1:], ", "))
	}
	if f.EscapeFormulas && f.Form != FormCSV {
		return errors.New("escape_formulas: only CSV has formulas")
	}
	if f.Form != FormCSV && f.Form != FormParquet {
		return nil
	}
	return parquetrow.CheckColumns(f.Columns)
}

// Text names the file format and its compression.
func (f *Format) Text() string {
	text := string(f.Form)
	if text == "" {
		text = string(FormJSON)
	}
	if f.compressed() {
		text += " " + f.Compression
	}
	return text
}

func (f *Format) compressed() bool { return f.Compression != "" && f.Compression != "none" }

// extension returns the file name extension for the format.
func (f *Format) extension() string {
	if f.Form == FormParquet {
		return ".parquet" // Parquet compresses its pages, not the whole file
	}
	ext := ".jsonl"
	if f.Form == FormCSV {
		ext = ".csv"
	}
	switch f.Compression {
	case "gzip":
		ext += ".gz"
	case "zstd":
		ext += ".zst"
	}
	return ext
}

// rows writes the rows of one file. The same rows always produce the same bytes.
type rows interface {
	add(r *sink.Record) error // batch.CodeBadRecord: the row can't be written
	end() error
}

// begin returns a writer for the rows of a new file.
func (f *Format) begin(w io.Writer) (rows, error) {
	if f.Form == FormParquet {
		return newParquetRows(w, f)
	}
	out := &lines{w: bufio.NewWriterSize(w, 64<<10)}
	switch f.Compression {
	case "gzip":
		out.compressor = gzip.NewWriter(out.w)
	case "zstd":
		// Use one goroutine, so that block boundaries do not depend on the number of cores.
		z, err := zstd.NewWriter(out.w, zstd.WithEncoderConcurrency(1))
		if err != nil {
			return nil, err
		}
		out.compressor = z
	}
	if f.Form == FormCSV {
		return newCSVRows(out, f)
	}
	return &jsonRows{lines: out}, nil
}

// lines is a buffered writer for a text file, with optional compression.
type lines struct {
	w          *bufio.Writer
	compressor io.WriteCloser // nil without compression
}

func (l *lines) Write(b []byte) (int, error) {
	if l.compressor != nil {
		return l.compressor.Write(b)
	}
	return l.w.Write(b)
}

func (l *lines) end() error {
	if l.compressor != nil {
		if err := l.compressor.Close(); err != nil {
			return err
		}
	}
	return l.w.Flush()
}

// jsonRows writes each record's value unchanged, as one line.
type jsonRows struct{ *lines }

var lineFeed = []byte{'\n'}

func (j *jsonRows) add(r *sink.Record) error {
	line := r.Value
	if line == nil {
		line = []byte("null")
	}
	if err := refuseLineBreak(line); err != nil {
		return badRow(err, "write it as JSON")
	}
	if _, err := j.Write(line); err != nil {
		return err
	}
	if j.compressor == nil {
		return j.w.WriteByte('\n')
	}
	_, err := j.compressor.Write(lineFeed)
	return err
}

func refuseLineBreak(row []byte) error {
	if bytes.IndexByte(row, '\n') >= 0 {
		return errors.New("the value holds a line break, which ends a record in the file")
	}
	return nil
}

func badRow(err error, remedy string) error {
	return batch.NewError(batch.Permanent, batch.CodeBadRecord, "write", err, remedy)
}

// fitsFile is Fits for a sink without partitions.
func (f *Format) fitsFile() func(row []byte) error {
	if f.Form == FormCSV && len(f.Columns) == 1 && f.Columns[0].Type == TypeString {
		return refuseOnlyNull(f.Columns)
	}
	if f.Form == FormCSV {
		return nil
	}
	if f.Form != FormParquet {
		return refuseLineBreak
	}
	return parquetrow.Fits(f.Columns)
}
