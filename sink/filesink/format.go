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
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/tridentd/tridentd/batch"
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
}

// Column is one field of the rows.
type Column struct {
	Name string
	Type Type // ignored for CSV
	Elem Type // of a list
	// Scale is a Parquet decimal's number of fractional digits, from 0 to MaxScale. Values with more are rejected.
	Scale int
}

// InMicroseconds returns c with TypeTimestampMicros in place of TypeTimestamp.
func (c Column) InMicroseconds() Column {
	if c.Type == TypeTimestamp {
		c.Type = TypeTimestampMicros
	}
	if c.Elem == TypeTimestamp {
		c.Elem = TypeTimestampMicros
	}
	return c
}

// Type is the type of a Parquet column. All types are nullable.
type Type uint8

// The types, with their JSON representations.
const (
	TypeBool      Type = iota
	TypeInt            // of 64 bits
	TypeUint           // of 64 bits
	TypeFloat          // a number, "NaN", "+Inf" or "-Inf"
	TypeDecimal        // a string or a number
	TypeString         //
	TypeBytes          // base64
	TypeTimestamp      // RFC 3339
	TypeJSON           // any value, stored as its JSON text
	TypeList           // an array of Elem, which must not be a list
	// TypeTimestampMicros is like TypeTimestamp, but is stored in microseconds, which cover the years 1 to 9999.
	TypeTimestampMicros
	// TypeJSONText is TypeJSON, but a string holds the text of the document. JSON's null can then differ from a null.
	TypeJSONText
	// TypeDate is a day, such as "2026-01-31".
	TypeDate
	// TypeLocalTimestamp is like TypeTimestampMicros, but has no time zone: readers in any zone see its time in UTC.
	TypeLocalTimestamp
)

var typeNames = [...]string{
	"bool", "int", "uint", "float", "decimal", "string", "bytes", "timestamp", "json", "list", "timestamp_us", "json text",
	"date", "local timestamp",
}

func (t Type) String() string { return typeNames[t] }

func (t Type) isTimestamp() bool {
	return t == TypeTimestamp || t == TypeTimestampMicros || t == TypeLocalTimestamp
}

// A Parquet decimal has at most Precision digits, Scale of them after the point.
const (
	Precision    = 38
	MaxScale     = Precision
	DefaultScale = 9
)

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
	if len(f.Columns) == 0 {
		return errors.New("the rows have no fields")
	}
	for i, c := range f.Columns {
		switch {
		case slices.ContainsFunc(f.Columns[:i], func(d Column) bool { return d.Name == c.Name }):
			return fmt.Errorf("two fields are named %s", c.Name)
		case c.Scale < 0 || c.Scale > MaxScale:
			return fmt.Errorf("scale: %d is not within 0 and %d", c.Scale, MaxScale)
		}
	}
	return nil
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
	if bytes.IndexByte(line, '\n') >= 0 {
		return badRow(errors.New("the value holds a line break, which ends a record in the file"), "write it as JSON")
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

func badRow(err error, remedy string) error {
	return batch.NewError(batch.Permanent, batch.CodeBadRecord, "write", err, remedy)
}

// Fits returns a function that checks whether a row can be written in the format, for use while the row can still be
// rejected. It returns nil if every row with the columns' types can be written. The function is safe for concurrent
// use.
func (f *Format) Fits() func(row []byte) error {
	if f.Form != FormParquet {
		return nil
	}
	var doubtful []Column
	for _, c := range f.Columns {
		t := c.Type
		if t == TypeList {
			t = c.Elem
		}
		if t == TypeDecimal || t == TypeDate || t.isTimestamp() {
			doubtful = append(doubtful, c)
		}
	}
	if len(doubtful) == 0 {
		return nil
	}
	pool := sync.Pool{New: func() any { return newDocument(doubtful) }}
	return func(row []byte) error {
		d := pool.Get().(*document)
		defer pool.Put(d)
		if err := d.read(row); err != nil {
			return err
		}
		for i := range doubtful {
			if _, err := d.value(i); err != nil {
				return err
			}
		}
		return nil
	}
}
