package filesink

import (
	"bytes"
	"fmt"
	"sync"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/internal/format/parquetrow"
	"github.com/tridentd/tridentd/sink"
)

// csvRows writes a header line and then rows as CSV (RFC 4180, but with LF line endings). A null is an empty field, and
// an empty string is "".
type csvRows struct {
	*lines
	format *Format
	doc    *parquetrow.Document
	line   []byte
}

func newCSVRows(out *lines, f *Format) (*csvRows, error) {
	c := &csvRows{lines: out, format: f, doc: parquetrow.NewDocument(parquetrow.FieldsOf(f.Columns))}
	for i := range f.Columns {
		c.separate(i)
		c.text(i, []byte(f.Columns[i].Name))
	}
	return c, c.flush()
}

func (c *csvRows) add(r *sink.Record) error {
	if err := c.doc.Read(r.Value); err != nil {
		return badRow(err, "")
	}
	for i, f := range c.doc.Fields {
		c.separate(i)
		switch {
		case parquetrow.IsNull(f) && len(c.doc.Fields) == 1:
			c.field(nil) // write "", because readers skip empty lines
		case parquetrow.IsNull(f):
		case f.Kind == jsonscan.String:
			text, err := c.doc.Text(f)
			if err != nil {
				return badRow(err, "")
			}
			c.text(i, text)
		default:
			c.field(f.Raw)
		}
	}
	return c.flush()
}

// refuseOnlyNull implements Format.Fits for a file whose only column is a text. Its null would be read as the empty text.
func refuseOnlyNull(columns []Column) func(row []byte) error {
	pool := sync.Pool{New: func() any { return parquetrow.NewDocument(parquetrow.FieldsOf(columns)) }}
	return func(row []byte) error {
		d := pool.Get().(*parquetrow.Document)
		defer pool.Put(d)
		if err := d.Read(row); err != nil || !parquetrow.IsNull(d.Fields[0]) {
			return err
		}
		cause := fmt.Errorf("%s is null, which a CSV file with one column cannot tell from the empty text", columns[0].Name)
		return badRow(cause, "replace the null with a text, filter the row out, or write a second column")
	}
}

func (c *csvRows) separate(i int) {
	if i > 0 {
		c.line = append(c.line, ',')
	}
}

// text writes a string in column i.
func (c *csvRows) text(i int, text []byte) {
	if safetext.IsFormula(text) {
		if c.format.EscapeFormulas {
			text = append([]byte(safetext.FormulaGuard), text...)
		} else if c.format.onFormula != nil {
			c.format.onFormula(c.format.Columns[i].Name)
		}
	}
	c.field(text)
}

// warnOfFormula logs the first formula that the sink writes.
func (s *Sink) warnOfFormula(column string) {
	s.formula.Do(func() {
		s.log.Warn("a text starts with =, +, - or @, and a spreadsheet would run it as a formula", "column", column,
			"remedy", phrase.Of("if people open these files, turn on the sink's setting %s",
				phrase.Option("escape_formulas").InGo("filesink.Target.EscapeFormulas")))
	})
}

func (c *csvRows) field(text []byte) {
	if len(text) > 0 && !bytes.ContainsAny(text, ",\"\r\n") {
		c.line = append(c.line, text...)
		return
	}
	c.line = append(c.line, '"')
	for {
		i := bytes.IndexByte(text, '"')
		if i < 0 {
			break
		}
		c.line = append(append(c.line, text[:i+1]...), '"')
		text = text[i+1:]
	}
	c.line = append(append(c.line, text...), '"')
}

func (c *csvRows) flush() error {
	_, err := c.Write(append(c.line, '\n'))
	c.line = c.line[:0]
	return err
}
