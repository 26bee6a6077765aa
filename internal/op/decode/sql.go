package decode

import (
	"errors"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/jsonvalue"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// sqlReader reads the values of one column by its SQL type. It is where all input enters SQL.
//
// A format has a value in one of three forms, each with its own file: as text (setText), as JSON (setJSON), or as a value
// of a schema (setValue). The elements of an array are read like a column of their type. A decoder may bypass the reader
// for a value that has the column's own kind, such as an integer for a bigint.
type sqlReader struct {
	name   string
	typ    sqlfunc.Type // without modifiers; for an array, that of its elements
	array  bool
	times  *timefmt.Format // from the options; may be nil
	memory jsonMemory

	declared sqlfunc.Type // the column's declared type, for messages

	changes    bool // the values come from Debezium
	takesEmpty bool // see HasEmptyValue

	element  vec.Column // has one row
	elements []value.Value
}

// newSQLReader returns the reader of a field, or nil for a field that has no SQL type. It completes the TimeFormat of the
// column.
func newSQLReader(f catalog.Target, mem *vec.Arena) *sqlReader {
	if f.SQL == nil {
		return nil
	}
	r := &sqlReader{
		name: f.SQL.Name, typ: f.SQL.Type.Elem().Plain(), array: f.SQL.Type.Array, times: f.Column.TimeFormat,
		memory: jsonMemory{Arena: mem, json: jsonvalue.Decoder{Exact: true}}, takesEmpty: HasEmptyValue(f.SQL.Type),
		declared: f.SQL.Type,
	}
	if r.typ == sqlfunc.Date {
		f.Column.TimeFormat = r.times.ForDates()
	} else if zone := f.SQL.LocalZone(); zone != nil {
		f.Column.TimeFormat = r.times.ForLocalTimes(zone)
	}
	r.element.TimeFormat = f.Column.TimeFormat
	r.element.Reset(r.typ.Decoded(), 1)
	return r
}

// unit returns the unit that the options give to numbers, or 0.
func (r *sqlReader) unit() time.Duration {
	if r.times == nil {
		return 0
	}
	return r.times.Unit
}

// addElement adds what has been read into r.element to the current array, unless reading it has failed with err.
func (r *sqlReader) addElement(err error) error {
	if err != nil {
		return fmt.Errorf("element %d: %w", len(r.elements)+1, err)
	}
	r.elements = append(r.elements, r.element.Value(0))
	r.element.Reset(r.element.Type, 1)
	return nil
}

// beginArray discards what a failed array has left.
func (r *sqlReader) beginArray() {
	r.elements = r.elements[:0]
	r.element.Reset(r.element.Type, 1)
}

// endArray stores the current array in row i of a column.
func (r *sqlReader) endArray(c *vec.Column, i int) error {
	list := r.memory.Values(len(r.elements))
	copy(list, r.elements)
	clear(r.elements)
	return c.SetValue(i, value.ListOf(list))
}

// setDocument stores the text of a json or a jsonb value.
func (r *sqlReader) setDocument(c *vec.Column, i int, text []byte) error {
	if r.typ == sqlfunc.JSON {
		j, err := pgtext.ParseJSONText(vec.Text(text))
		if err != nil {
			return err
		}
		return c.SetValue(i, value.JSONOf(string(j)))
	}
	v, err := Document(text, &r.memory.json, r.memory.Arena)
	if err != nil {
		return err
	}
	return c.SetValue(i, v)
}

// Document converts the text of a jsonb value with an exact decoder. The document null is not SQL's null.
func Document(text []byte, exact *jsonvalue.Decoder, mem *vec.Arena) (value.Value, error) {
	v, err := exact.Parse(text, mem)
	if err != nil { // jsonb also takes an object that repeats a name, and keeps the last member
		normal, invalid := pgtext.ParseJSON(vec.Text(text))
		if invalid != nil {
			return v, invalid
		}
		v, err = exact.Parse(vec.Raw(string(normal)), mem)
	}
	if v.IsNull() {
		v = value.JSONOf(string(pgtext.JSONNull))
	}
	return v, err
}

// takesDurations reports whether an integer is a number of units, for an interval or since midnight.
func (r *sqlReader) takesDurations() bool { return r.typ == sqlfunc.Interval || r.typ == sqlfunc.Time }

// setDuration stores an integer in a column that takesDurations.
func (r *sqlReader) setDuration(c *vec.Column, i int, n int64) error {
	unit := r.unit()
	if unit == 0 && !r.changes {
		return batch.WithRemedy(fmt.Errorf("the %s %d has no unit", r.typ, n), r.unitRemedy())
	}
	if unit == 0 && r.typ == sqlfunc.Time && 0 < n && n <= timefmt.Day.Milliseconds() {
		return batch.WithRemedy(fmt.Errorf("the time %d may be milliseconds or microseconds", n),
			"add the option "+r.option("timestamp_ms")+" if the database has a time(1) to time(3), or else 'timestamp_us'")
	}
	if unit == 0 {
		unit = time.Microsecond
	}
	length, err := pgtext.IntervalOf(n, unit)
	if err != nil {
		return err
	}
	return c.SetValue(i, value.StringOf(length.String()))
}

// checkInteger is called for each integer that is read as a date or a timestamp. Without an option, a date takes only
// the milliseconds of a midnight in UTC. Other integers may be days, digits or a local midnight.
func (r *sqlReader) checkInteger(n int64) error {
	described := r.times != nil && (r.times.Unit != 0 || r.times.Layout != nil)
	if described || r.typ.Kind != sqlfunc.Date.Kind || n%timefmt.Day.Milliseconds() == 0 {
		return nil
	}
	return r.inSQL(timefmt.NeedsUnit(n))
}

// option spells the option of CREATE TABLE that sets the column's unit.
func (r *sqlReader) option(unit string) string { return fmt.Sprintf(`"types.%s" = '%s'`, r.name, unit) }

func (r *sqlReader) layoutOption(layout string) string {
	return fmt.Sprintf(`the option "types.%s.layout" = '%s'`, r.name, layout)
}

func (r *sqlReader) unitRemedy() string {
	return "add the option " + r.option("timestamp_s") + ", or the same with _ms, _us, _ns or _days"
}

// spreadsheetRemedy follows each offer of timestamp_days for a date, which would read such numbers 70 years late.
func (r *sqlReader) spreadsheetRemedy() string {
	return "; a spreadsheet's day numbers, such as 46023 for 2026-01-01, do not count from 1970: " +
		"declare the column as numeric, and select timestamp '1899-12-30' + " + relname.Quote(r.name) + " * interval '1 day'"
}

// inSQL replaces a remedy that names a setting of YAML with one that names the option.
func (r *sqlReader) inSQL(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, timefmt.ErrNeedsLayout):
		return batch.WithRemedy(err, timefmt.LayoutRemedy(err, r.layoutOption))
	case errors.Is(err, timefmt.ErrNeedsUnit):
		layout := timefmt.LayoutBeforeUnit(err, r.layoutOption)
		return batch.WithRemedy(err, layout+r.unitRemedy()+" since 1970"+r.spreadsheetRemedy())
	case errors.Is(err, timefmt.ErrNeedsZone):
		return batch.WithRemedy(err, `add an option such as "types.`+r.name+`.zone" = 'America/Chicago'`)
	}
	return err
}
