package filesink

import (
	"bytes"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/sink"
)

// csvRows writes a header line and then rows as CSV (RFC 4180, but with LF line endings). A null is an empty field, and
// an empty string is "".
type csvRows struct {
	*lines
	format *Format
	doc    *document
	line   []byte
}

func newCSVRows(out *lines, f *Format) (*csvRows, error) {
	c := &csvRows{lines: out, format: f, doc: newDocument(f.Columns)}
	for i := range f.Columns {
		c.separate(i)
		c.text(i, []byte(f.Columns[i].Name))
	}
	return c, c.flush()
}

func (c *csvRows) add(r *sink.Record) error {
	if err := c.doc.read(r.Value); err != nil {
		return badRow(err, "")
	}
	for i, f := range c.doc.fields {
		c.separate(i)
		switch {
		case isNull(f) && len(c.doc.fields) == 1:
			c.field(nil) // write "", because readers skip empty lines
		case isNull(f):
		case f.Kind == jsonscan.String:
			text, err := c.doc.str(f)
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
