// Package debezium decodes the change events of Debezium into values, for both front ends.
//
// A Reader takes an event apart as its converter has written it: [JSON] is here, and the one for Avro is in package
// debeziumavro, which needs the registry's client.
// A Decoder interprets the parts: the operation, the position, unchanged values and logical types.
package debezium

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// Options are the settings of a Decoder.
type Options struct {
	// Scales has the scales of the columns that are decimals in base64, and Dates lists those that count days. Only
	// events without a schema need them.
	Scales map[string]int
	Dates  []string
	// TextDecimals says that the other decimals of such events are text, even if they are valid base64 too.
	TextDecimals bool
	// Placeholder is the connector's unavailable.value.placeholder; empty for its default.
	Placeholder string
}

// Describe returns the options that are set, for plan text.
func (o Options) Describe() (text string) {
	if len(o.Scales) > 0 {
		text += fmt.Sprint(" scales ", o.Scales) // sorted by key
	}
	if len(o.Dates) > 0 {
		text += fmt.Sprint(" dates ", slices.Sorted(slices.Values(o.Dates)))
	}
	if o.TextDecimals {
		text += " decimals string"
	}
	if o.Placeholder != "" {
		text += fmt.Sprintf(" placeholder %q", o.Placeholder)
	}
	return text
}

// Column is a column that is wanted.
type Column struct {
	Name string
	// Kind is the kind that the caller expects, or vec.Any. An Int or a String gets a time as it was sent.
	Kind vec.Kind
	// HasUnit tells that the caller can convert a number to a Time.
	HasUnit bool
}

// SourceFields are the members of an event's source that a Reader reads.
var SourceFields = [...]string{"lsn", "ts_ms", "file", "pos", "db", "schema", "table"}

// Parts are the raw values of an event or of a key. The slices have an element for each wanted column.
type Parts struct {
	Op            value.Value
	Source        [len(SourceFields)]value.Value
	Before, After []value.Value // all null if there is no such image; a key is read into Before
	Types         []Type        // nil if the event has no schema
	Null          bool          // the event is a null in an envelope
}

// Reader fills in Parts, whose values are all null. A *batch.Error is not the record's fault.
type Reader interface {
	ReadEvent(r *batch.Record, into *Parts) error
	// ReadKey reads a record whose value is the key of another.
	ReadKey(r *batch.Record, into *Parts) error
}

// Event is a decoded change event. Its slices have an element for each wanted column.
type Event struct {
	Op        Op
	Position  Position
	Table     string // the qualified name of the database table; empty if it is unknown
	KeyChange bool   // marks the delete and the insert that stand for an update of the key
	// Row is the new row. For a delete or a tombstone it holds what is known of the old one, often only the key.
	Row []value.Value
	// Before is what is known of the old row of an update; otherwise nil.
	Before []value.Value
	// Unchanged lists the columns whose values the database has not sent. They are null in Row.
	Unchanged []int
}

// Decoder decodes events for one goroutine.
type Decoder struct {
	columns     []Column
	assumed     []Type // for events without a schema
	reader      Reader
	mem         *vec.Arena
	placeholder placeholder
	keys        schemaid.Keys
	parts       Parts
	table       string // of the last event
	buf         []byte
}

// NewDecoder returns a decoder of the given columns. Values refer to the record or to mem.
func NewDecoder(o Options, columns []Column, reader Reader, mem *vec.Arena) *Decoder {
	d := &Decoder{columns: columns, reader: reader, mem: mem}
	d.placeholder = newPlaceholder(cmp.Or(o.Placeholder, "__debezium_unavailable_value"))
	for _, c := range columns {
		d.assumed = append(d.assumed, o.assumedType(c))
	}
	return d
}

// Names returns the names of the columns.
func Names(columns []Column) []string {
	names := make([]string, len(columns))
	for i, c := range columns {
		names[i] = c.Name
	}
	return names
}

var operations = map[string]Op{
	"r": OpSnapshot, "c": OpInsert, "u": OpUpdate, "d": OpDelete,
	"t": OpTruncate,
}

var errNoOp = batch.WithRemedy(errors.New("the record is not a Debezium change event: it has no op"),
	"read only the topics of tables; events that ExtractNewRecordState has flattened are plain JSON or Avro")

// Decode decodes a record.
func (d *Decoder) Decode(r *batch.Record) (e Event, err error) {
	p := d.blankParts()
	if r.Value != nil {
		if err := d.reader.ReadEvent(r, p); err != nil {
			return e, err
		}
	}
	switch {
	case r.Value == nil || p.Null:
		e.Op = OpTombstone
		e.Row, err = d.key(r)
		return e, err
	case p.Op.Kind() != value.String:
		return e, errNoOp
	}
	if e.Op = operations[p.Op.Str()]; e.Op == 0 {
		return e, fmt.Errorf("op %.20q is not a change of a table", p.Op.Str())
	}
	e.Position, e.Table = d.source()
	e.KeyChange = slices.ContainsFunc(r.Headers, func(h batch.Header) bool {
		return h.Key == "__debezium.newkey" || h.Key == "__debezium.oldkey"
	})
	if !e.Op.Sets() {
		if e.Row = d.oldRow(); e.Op == OpDelete && !slices.ContainsFunc(e.Row, isSet) {
			e.Row, err = d.key(r)
		}
		return e, err
	}
	if e.Op == OpUpdate {
		e.Before = d.oldRow()
	}
	e.Row = p.After
	for i, v := range e.Row {
		if e.Op != OpSnapshot && d.placeholder.matches(v) {
			e.Row[i], e.Unchanged = value.NullValue(), append(e.Unchanged, i)
		} else if e.Row[i], err = d.convert(i, v); err != nil {
			return e, fmt.Errorf("field %s: %w", d.columns[i].Name, err)
		}
	}
	return e, nil
}

// source returns the position and the table of the current event.
func (d *Decoder) source() (at Position, table string) {
	s := &d.parts.Source
	lsn, commit, file, pos, names := s[0], s[1], s[2], s[3], s[4:]
	at = Position{LSN: intOrZero(lsn), Time: intOrZero(commit)}
	if file.Kind() == value.String && pos.Kind() == value.Int { // as in mysql-bin.000042
		name := file.Str()
		if n, err := strconv.ParseInt(name[strings.LastIndexByte(name, '.')+1:], 10, 64); err == nil {
			at.File, at.Offset = n, pos.Int()
		}
	}
	if names[len(names)-1].Kind() != value.String {
		return at, ""
	}
	d.buf = d.buf[:0]
	for _, name := range names {
		if name.Kind() == value.String {
			d.buf = append(append(d.buf, '.'), name.Str()...)
		}
	}
	if d.table != string(d.buf[1:]) {
		d.table = string(d.buf[1:])
	}
	return at, d.table
}

func (d *Decoder) blankParts() *Parts {
	n := len(d.columns)
	values := d.mem.Values(2 * n)
	clear(values)
	d.parts = Parts{Before: values[:n:n], After: values[n:]}
	return &d.parts
}

// oldRow converts the image before the change. The database fills the columns that it has not logged with arbitrary
// values, so one that cannot be converted is null.
func (d *Decoder) oldRow() []value.Value {
	row := d.parts.Before
	for i, v := range row {
		var err error
		if row[i], err = d.convert(i, v); err != nil || d.placeholder.matches(v) {
			row[i] = value.NullValue()
		}
	}
	return row
}

// key returns the columns in a record's key. All are null if the key's converter is one that the reader does not know.
func (d *Decoder) key(r *batch.Record) ([]value.Value, error) {
	if p := d.blankParts(); r.Key != nil {
		err := d.reader.ReadKey(d.keys.AsValue(r), p)
		if e, ok := errors.AsType[*batch.Error](err); ok && e.Code != batch.CodeBadRecord {
			return nil, err
		} else if err != nil {
			clear(p.Before)
		}
	}
	return d.oldRow(), nil
}

func (d *Decoder) convert(column int, v value.Value) (value.Value, error) {
	t := &d.assumed[column]
	if d.parts.Types != nil {
		t = &d.parts.Types[column]
	}
	return t.convert(v, d.columns[column].Kind)
}

func isSet(v value.Value) bool { return !v.IsNull() }

func intOrZero(v value.Value) int64 {
	if v.Kind() != value.Int {
		return 0
	}
	return v.Int()
}
