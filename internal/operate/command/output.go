package command

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/mattn/go-runewidth"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/state"
)

// The values of --format.
const (
	FormatTable = "table"
	FormatJSON  = "json"
	FormatCSV   = "csv"
	// formatRawCSV is CSV whose text is not protected from running as a spreadsheet formula.
	formatRawCSV = "csv --raw"
)

// Printer prints rows in one format. It is a server.RowWriter. End completes and flushes the output.
type Printer interface {
	Begin(txid batch.Txid, columns []state.Column) error
	Row(values []value.Value) error
	End() error
}

// NewPrinter returns a Printer for a format that has passed CheckFormat.
func NewPrinter(format string, w io.Writer) Printer {
	switch format {
	case FormatJSON:
		return &jsonPrinter{w: bufio.NewWriter(w)}
	case FormatCSV, formatRawCSV:
		return &csvPrinter{w: bufio.NewWriter(w), raw: format == formatRawCSV}
	}
	return &tablePrinter{w: bufio.NewWriter(w)}
}

// newStatePrinter is like NewPrinter, but its tables distinguish null from the empty string.
func newStatePrinter(format string, w io.Writer) Printer {
	p := NewPrinter(format, w)
	if t, ok := p.(*tablePrinter); ok {
		t.null = "NULL"
	}
	return p
}

// resultPrinter prints the rows that a user has asked for. It also takes the warnings about them, and in a table it
// shows values as psql does if they have SQL types.
type resultPrinter struct {
	Printer
	notify func(text string)
}

func (a *app) newResultPrinter(format string) resultPrinter {
	return resultPrinter{newStatePrinter(format, a.out), a.notify}
}

// Warn implements server.Warner.
func (p resultPrinter) Warn(text string) { p.notify("warning: " + text) }

// WantsText implements query.TextWriter.
func (p resultPrinter) WantsText() bool {
	_, isTable := p.Printer.(*tablePrinter)
	return isTable
}

// TextFollows implements query.TextWriter. Like psql, the table then shows nothing for a null.
func (p resultPrinter) TextFollows([]string) { p.Printer.(*tablePrinter).null = "" }

// printRows prints a complete result.
func printRows(p Printer, columns []state.Column, rows [][]value.Value) error {
	if err := p.Begin(0, columns); err != nil {
		return err
	}
	for _, row := range rows {
		if err := p.Row(row); err != nil {
			return err
		}
	}
	return p.End()
}

// jsonPrinter prints an array of objects, fields in the order of the columns.
type jsonPrinter struct {
	w     *bufio.Writer
	names []string
	n     int
	buf   []byte
}

func (p *jsonPrinter) Begin(_ batch.Txid, columns []state.Column) error {
	for _, c := range columns {
		name, err := json.Marshal(c.Name)
		if err != nil {
			return err
		}
		p.names = append(p.names, string(name))
	}
	_, err := p.w.WriteString("[")
	return err
}

func (p *jsonPrinter) Row(values []value.Value) error {
	b := p.buf[:0]
	if p.n > 0 {
		b = append(b, ',')
	}
	p.n++
	b = append(b, "\n  {"...)
	for i, v := range values {
		if i > 0 {
			b = append(b, ", "...)
		}
		b = append(append(b, p.names[i]...), ": "...)
		b = value.AppendJSON(b, v)
	}
	p.buf = append(b, '}')
	_, err := p.w.Write(p.buf)
	return err
}

func (p *jsonPrinter) End() error {
	if p.n > 0 {
		p.w.WriteByte('\n') //nolint:errcheck // Flush reports it
	}
	p.w.WriteString("]\n") //nolint:errcheck // Flush reports it
	return p.w.Flush()
}

// csvPrinter prints a header line, then RFC 4180 records. Null is an empty field, an empty string is "".
type csvPrinter struct {
	w   *bufio.Writer
	raw bool
	buf []byte
}

func (p *csvPrinter) Begin(_ batch.Txid, columns []state.Column) error {
	names := make([]value.Value, len(columns))
	for i, c := range columns {
		names[i] = value.StringOf(c.Name)
	}
	return p.Row(names)
}

func (p *csvPrinter) Row(values []value.Value) error {
	p.buf = server.AppendCSV(p.buf[:0], values, p.raw)
	_, err := p.w.Write(p.buf)
	return err
}

func (p *csvPrinter) End() error { return p.w.Flush() }

func text(v value.Value) string { return string(value.AppendText(nil, v)) }

// tablePrinter aligns columns: numbers to the right. It holds the rows until the end.
type tablePrinter struct {
	w     *bufio.Writer
	null  string // what stands for a null
	right []bool
	rows  [][]string
}

func (p *tablePrinter) Begin(_ batch.Txid, columns []state.Column) error {
	head := make([]string, len(columns))
	for i, c := range columns {
		head[i] = printable(c.Name)
		p.right = append(p.right, c.Type == "int" || c.Type == "float" || c.Type == "decimal")
	}
	p.rows = append(p.rows, head)
	return nil
}

func (p *tablePrinter) Row(values []value.Value) error {
	row := make([]string, len(values))
	for i, v := range values {
		row[i] = printable(text(v))
		if v.IsNull() {
			row[i] = p.null
		}
	}
	p.rows = append(p.rows, row)
	return nil
}

// printable escapes control characters and invalid UTF-8, so that a cell cannot break its line or control the terminal.
func printable(s string) string {
	if strings.ContainsFunc(s, unicode.IsControl) || !utf8.ValidString(s) {
		q := fmt.Sprintf("%q", s)
		return q[1 : len(q)-1]
	}
	return s
}

func (p *tablePrinter) End() error {
	if len(p.rows) == 0 {
		return nil
	}
	width := make([]int, len(p.rows[0]))
	for _, r := range p.rows {
		for i, cell := range r {
			width[i] = max(width[i], runewidth.StringWidth(cell))
		}
	}
	for _, r := range p.rows {
		var line strings.Builder
		for i, cell := range r {
			if i > 0 {
				line.WriteString("  ")
			}
			if p.right[i] {
				line.WriteString(runewidth.FillLeft(cell, width[i]))
			} else {
				line.WriteString(runewidth.FillRight(cell, width[i]))
			}
		}
		p.w.WriteString(strings.TrimRight(line.String(), " ")) //nolint:errcheck // Flush reports it
		p.w.WriteByte('\n')                                    //nolint:errcheck // Flush reports it
	}
	p.rows = p.rows[:0]
	return p.w.Flush()
}

// noted returns s, or null if s is empty.
func noted(s string) value.Value {
	if s == "" {
		return value.NullValue()
	}
	return value.StringOf(s)
}

// known returns an offset or count, or null if it is negative, which means unknown.
func known(n int64) value.Value {
	if n < 0 {
		return value.NullValue()
	}
	return value.IntOf(n)
}
