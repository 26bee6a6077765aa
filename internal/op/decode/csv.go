package decode

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/csvscan"
	"github.com/tridentd/tridentd/internal/format/delimited"
	"github.com/tridentd/tridentd/internal/format/hive"
)

// csvDecoder decodes the needed columns of CSV records.
type csvDecoder struct {
	format *catalog.Format
	fields []catalog.Target
	sql    []*sqlReader // one for each field; nil for a field without a SQL type
	task   *Task        // nil for a static table and for keys
	mem    *vec.Arena
	nulls  csvNulls
	inPath hive.Columns // the columns in the current file's path, which its records may lack

	at      []int    // the column of each field in the header line; negative if it is missing
	lacking []string // the names of those fields
	columns int
	dropped error // the header line has columns that a sink would lose
	unnamed []int // see unnamedColumns

	texts [][]byte
	clean []byte
}

func newCSVDecoder(f *catalog.Format, fields []catalog.Target, mem *vec.Arena, task *Task) *csvDecoder {
	d := &csvDecoder{format: f, fields: fields, task: task, mem: mem, nulls: newCSVNulls(f)}
	for _, field := range fields {
		d.sql = append(d.sql, newSQLReader(field, mem))
	}
	return d
}

func optionalColumns(names ...string) phrase.Setting {
	return phrase.Option("optional_columns", names...).List().Where("in the file settings")
}

func headerError(err error, remedy phrase.Phrase) *batch.Error {
	return phrase.NewError(batch.Permanent, batch.CodeConfiguration, "decode", err, remedy)
}

func (d *csvDecoder) Header(columns []string) error {
	if d.format.InTopic() {
		columns = d.format.Header
	}
	if columns == nil {
		return headerError(errors.New("the source has no columns"), phrase.Plain("read csv from files with a header line"))
	}
	header := csvscan.NewHeader(columns)
	d.columns, d.at = len(columns), d.at[:0]
	d.lacking = d.lacking[:0]
	for _, f := range d.fields {
		i := header.Find(f.Name)
		switch {
		case i == csvscan.Twice:
			return headerError(fmt.Errorf("the header line has the column %s twice", f.Name),
				phrase.Plain("name each column once"))
		case i == csvscan.Missing && !slices.Contains(d.format.Optional, f.Name) && !d.inPath.Has(f.Name):
			remedy := phrase.Of("add the column to the file, or list it %s", phrase.Under(optionalColumns()))
			if near, ok := names.Nearest(f.Name, columns); ok {
				remedy = phrase.Of("write %s if that is meant; otherwise %s", csvscan.List([]string{near}), remedy)
			} else {
				remedy = phrase.Of("%s; if the file has no header line, name its columns %s",
					remedy, phrase.Under(phrase.Option("columns")))
			}
			return headerError(fmt.Errorf("the header line has no column %s: %s", f.Name, csvscan.List(columns)), remedy)
		case i == csvscan.Missing:
			d.lacking = append(d.lacking, f.Name)
		}
		d.at = append(d.at, i)
	}
	d.dropped, d.unnamed = d.droppedBySink(columns), d.unnamedColumns(columns)
	return nil
}

// Lacks implements lacker.
func (d *csvDecoder) Lacks(field string) bool { return slices.Contains(d.lacking, field) }

// Omits implements omitter.
func (d *csvDecoder) Omits(field string) bool { return d.Lacks(field) }

// unnamedColumns returns the columns that a sink of all fields leaves out because the pipeline does not name them.
func (d *csvDecoder) unnamedColumns(columns []string) (unnamed []int) {
	for i, written := range columns {
		if name := csvscan.Name(written, i); name != written && d.format.WholeTo != "" && !slices.Contains(d.at, i) &&
			!slices.Contains(d.format.Header, name) {
			unnamed = append(unnamed, i)
		}
	}
	return unnamed
}

// unnamedError returns the error for a value in one of the unnamedColumns.
func (d *csvDecoder) unnamedError(at int) error {
	return headerError(
		fmt.Errorf("sink %s has no list of fields, and would lose column %d, which has values but no name in the header line",
			d.format.WholeTo, at+1),
		phrase.Of("declare it as %s to write it, or list the sink's fields", phrase.Option("types."+csvscan.Name("", at), "string")))
}

// droppedBySink returns an error if a sink that writes all fields does not know some of the columns.
func (d *csvDecoder) droppedBySink(columns []string) error {
	if d.format.WholeTo == "" {
		return nil
	}
	known := csvscan.NewHeader(d.format.Header)
	if d.format.Header == nil {
		known = csvscan.NewHeader(d.task.Named)
	}
	unknown := slices.DeleteFunc(slices.Clone(columns), func(name string) bool {
		return strings.TrimSpace(name) == "" || known.Find(name) != csvscan.Missing
	})
	if len(unknown) == 0 {
		return nil
	}
	list := csvscan.List(unknown)
	return headerError(
		fmt.Errorf("sink %s has no list of fields, and would lose the columns that not all files had at the start: %s", d.format.WholeTo, list),
		phrase.Of("add %s to write them, as null where a file lacks them; or list the sink's fields",
			optionalColumns(unknown...)))
}

func (d *csvDecoder) Decode(r *batch.Record, i int) error {
	if r.Value == nil {
		return ErrNull
	}
	if d.dropped != nil {
		return d.dropped
	}
	if d.columns == 0 && d.format.InTopic() { // nothing announces the columns of keys
		if err := d.Header(nil); err != nil {
			return err
		}
	}
	row, dialect, err := d.split(r)
	if err != nil {
		return err
	}
	for _, at := range d.unnamed {
		if len(bytes.TrimSpace(d.texts[at])) > 0 {
			return d.unnamedError(at)
		}
	}
	d.nulls.begin(row, dialect)
	for k, at := range d.at {
		f := &d.fields[k]
		switch {
		case at < 0 || d.nulls.isNull(at, d.texts[at]) && !d.nulls.keepsEmptyText(f):
			f.Column.SetNull(i)
		case d.sql[k] != nil:
			err = d.setSQL(d.sql[k], f.Column, i, at, dialect)
		default:
			err = d.set(f.Column, i, at, dialect)
		}
		if err != nil {
			return d.nulls.explain(dialect.FieldError(f.Name, d.texts[at], err), at, d.texts[at])
		}
	}
	return nil
}

// split fills d.texts with the cells of a record. It returns the record's row and its dialect.
func (d *csvDecoder) split(r *batch.Record) (row []byte, dialect csvscan.Dialect, err error) {
	if d.format.InTopic() {
		row = delimited.TrimLineEnd(r.Value)
		dialect = d.format.Dialect
	} else {
		row = r.Value
		dialect = csvscan.DialectOf(r)
	}
	var unquoted []byte
	d.texts, unquoted, err = dialect.SplitRecord(row, d.columns, d.texts[:0], d.mem.Tail(len(row)))
	d.mem.Take(unquoted)
	return row, dialect, err
}

// setSQL is set for a column with a SQL type.
func (d *csvDecoder) setSQL(r *sqlReader, c *vec.Column, i, at int, dialect csvscan.Dialect) error {
	cell := d.texts[at]
	switch {
	case cellKind(c.Type.Kind) != csvscan.Text:
		err := d.set(c, i, at, dialect)
		if err == nil {
			return nil
		}
		if _, inDoubt := errors.AsType[*csvscan.MarkError](err); inDoubt {
			return err
		}
		return r.setLiteral(c, i, cell, err)
	case d.format.InTopic() && r.typ == sqlfunc.Bytea && !r.isHexBytea(cell):
		return d.setBase64(c, i, cell)
	case r.takesEmpty:
		d.noteIfEmpty(at)
	case len(bytes.TrimSpace(cell)) == 0:
		c.SetNull(i)
		return nil
	}
	return r.setText(c, i, cell)
}

func (d *csvDecoder) noteIfEmpty(at int) {
	if len(d.texts[at]) == 0 && d.task != nil {
		d.nulls.noteEmpty(at, d.task.Context)
	}
}

// set stores the cell with index at in row i of a column. A cell that does not parse as it is written is cleaned first.
func (d *csvDecoder) set(c *vec.Column, i, at int, dialect csvscan.Dialect) error {
	cell, kind := d.texts[at], cellKind(c.Type.Kind)
	if d.format.InTopic() && c.Type.Kind == vec.Bytes {
		return d.setBase64(c, i, cell)
	}
	if kind == csvscan.Text {
		d.noteIfEmpty(at)
		return SetText(c, i, cell)
	}
	if len(cell) > 0 && dialect.Literal(kind) && SetText(c, i, cell) == nil {
		return nil
	}
	plain, err := dialect.Clean(kind, cell, &d.clean)
	switch {
	case err != nil:
		return err
	case len(plain) == 0 || d.nulls.isNull(at, bytes.TrimSpace(cell)):
		c.SetNull(i)
		return nil
	}
	return SetText(c, i, plain)
}

// setBase64 stores the bytes of a cell in a topic, which ksqlDB writes in base64.
func (d *csvDecoder) setBase64(c *vec.Column, i int, cell []byte) error {
	decoded, err := base64.StdEncoding.AppendDecode(d.mem.Tail(len(cell)), cell)
	if err != nil {
		return batch.WithRemedy(fmt.Errorf("the cell is not base64: %w", err), "declare the column as text")
	}
	return SetText(c, i, d.mem.Take(decoded))
}

func cellKind(k vec.Kind) csvscan.Kind {
	switch k {
	case vec.Int:
		return csvscan.Integer
	case vec.Float, vec.Decimal:
		return csvscan.Real
	case vec.Bool:
		return csvscan.Bool
	case vec.Time:
		return csvscan.Scalar
	case vec.Null, vec.Any, vec.String, vec.Bytes, vec.List:
	}
	return csvscan.Text
}

// Reset does nothing, because the unquoted texts are in the arena.
func (*csvDecoder) Reset() {}
