// Package debezium decodes the change events of Debezium into values, for both front ends.
//
// A Reader takes an event apart as its converter has written it: [JSON] is here, and the one for Avro is in package
// debeziumavro, which needs the registry's client.
// A Decoder interprets the parts: the operation, the position, unchanged values and logical types. [Precedes],
// [Superseded] and [Progress] order the events by their positions.
package debezium

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/format/jsonvalue"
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
	// Flattened says that the transform ExtractNewRecordState has replaced each event with its row.
	Flattened bool
	// Binary is the connector's binary.handling.mode, one of BinaryModes. If it is empty, text is read as base64. Text
	// that is also hexadecimal is then an error, unless it is short: see Decoder.HexLike.
	Binary string
	// OneServer says that all events come from one server, even if their source.name differs.
	OneServer bool
	// Shards says that each source.name is another server. It only prevents the error for events that leave this open.
	Shards bool
	// SharedKeys says that a key stands for the same row on all servers and in all database tables.
	SharedKeys bool
	// Accepted has the risks that do not stop the run.
	Accepted Risks
	// Snapshots says what to do with the rows that a new snapshot lacks.
	Snapshots Snapshots

	// Renamed lists the other names of some columns. They are read, in order, from an event that lacks the column.
	Renamed map[string][]string
	// Dropped lists the columns that events may cease to have.
	Dropped []string
	// OmitsNulls says that an event without a schema leaves out the columns that are null.
	OmitsNulls bool
}

// Describe returns the options that are set, for plan text. It leaves out those that can be set without a migration.
func (o Options) Describe() (text string) {
	if len(o.Scales) > 0 {
		text += fmt.Sprint(" scales ", o.Scales) // sorted by key
	}
	if len(o.Dates) > 0 {
		text += plantext.Dates(o.Dates)
	}
	if o.TextDecimals {
		text += " decimals string"
	}
	if o.Placeholder != "" {
		text += fmt.Sprintf(" placeholder %q", o.Placeholder)
	}
	if o.Flattened {
		text += " flattened"
	}
	if o.OneServer {
		text += " one server"
	}
	if o.Binary != "" && o.Binary != "base64" { // base64 gives the same values as the default
		text += " binary " + o.Binary
	}
	return text
}

// Column is a column that is wanted.
type Column struct {
	Name string
	// Kind is the kind that the caller expects, or vec.Any. For an array, it is the kind of the elements. An Int or a
	// String column gets a time as it was sent.
	Kind vec.Kind
	// Holds says more about the values, or about the elements if Array is set.
	Holds Content
	Array bool
	// HasUnit tells that the caller can convert a number to a Time.
	HasUnit bool
	// Parses tells that the caller has its own parser, so booleans and numbers keep the kind that they were sent as.
	Parses bool
	// NonFinite tells that the caller takes infinite times and the decimal NaN.
	NonFinite bool
	// TypeName is the name of an Opaque column's type in PostgreSQL, and Bits the length of a bit(n).
	TypeName string
	Bits     int
	// Local, if set, converts the times that have no zone in the database, given in ISO 8601. Otherwise they are in UTC.
	Local func(text string) (value.Value, error)
	// LocalZone, if set, says that the column holds local times of that zone, to which all instants are converted.
	LocalZone *time.Location

	binary  string // see Options.Binary
	hexLike bool   // see Decoder.HexLike
}

// Content is what a column holds, where its kind does not show that. The zero value says nothing.
type Content uint8

// The contents.
const (
	// Documents are JSON. Their numbers keep all digits, and a string is marked as their text (jsonvalue.MarkText).
	Documents Content = iota + 1
	// Dates count days if they are integers in an event without a schema.
	Dates
	// Intervals are strings. A duration or a time of day whose schema has a unit becomes the text of an interval.
	Intervals
	// Opaque values are strings with PostgreSQL's text, also where Debezium sends another form.
	Opaque
)

// Parts are the raw values of an event or of a key. The slices have an element for each wanted column.
type Parts struct {
	Op            value.Value
	Source        Source
	Before, After []value.Value // all null if there is no such image; a key is read into Before
	Types         []Type        // nil if the event has no schema
	OldJSON       []byte        // the whole image before the change, if it is JSON
	Null          bool          // the event is a null in an envelope
	Document      *Document     // replaces Before and After in an event from MongoDB

	Omitted      []int // the columns that the last image does not have, even as null; only set for JSON
	FlatDocument bool  // the event is a flattened document of MongoDB
}

// operation returns 0 unless Op is a change of a table.
func (p *Parts) operation() Op { return operations[textOf(p.Op)] }

// Reader fills in Parts, whose values are all null. A *batch.Error is not the record's fault.
type Reader interface {
	ReadEvent(r *batch.Record, into *Parts) error
	// ReadKey reads a record whose value is a plain row, such as the key of another record, into Before.
	ReadKey(r *batch.Record, into *Parts) error
}

// NewReader returns a reader of the given columns. Values refer to the record or to mem.
type NewReader func(columns []Column, mem *vec.Arena) Reader

// Event is a decoded change event. Its slices have an element for each wanted column.
type Event struct {
	Op        Op
	Position  Position
	Table     string // the qualified name of the database table; empty if it is unknown
	KeyChange bool   // marks the delete and the insert that stand for an update of the key
	Flattened bool   // see Options
	Mark      Mark   // the row's position in its snapshot, if a snapshot has read it
	Number    int64  // the row's number among those at its binlog position, from 1; 0 if it is unknown
	// Incremental marks a row of an incremental snapshot. Those of PostgreSQL are recognized even without their Mark.
	Incremental bool
	OneServer   bool      // see Options
	Shards      bool      // see Options
	SharedKeys  bool      // see Options
	Snapshots   Snapshots // see Options
	Accepted    Risks     // see Options
	// Row is the new row. For a delete or a tombstone it holds what is known of the old one, often only the key.
	Row []value.Value
	// Before is what is known of the old row of an update; otherwise nil.
	Before []value.Value
	// Unchanged lists the columns whose values the database has not sent. They are null in Row.
	Unchanged []int
	// Unlogged lists the columns of a delete that may hold a filler or their default, because they may be outside the
	// replica identity.
	Unlogged []int
	// Unverified marks a delete in which any value may be a default, because it has neither a schema nor a record key.
	Unverified bool
	// Unkeyed lists the columns whose changes an update without an old row hides, because they are not in the record's
	// key. It is taken from the first such record, so no row may depend on it.
	Unkeyed []int
}

// NeedsTopic reports whether only its topic shows which server the event of a record comes from. That is so for a
// flattened event in Kafka without source.name. Files, whose records have no keys, usually continue each other.
func (e *Event) NeedsTopic(r *batch.Record) bool {
	return e.Flattened && e.Op != OpTombstone && e.Position.Log == 0 && !e.OneServer && r.Key != nil
}

// Decoder decodes events for one goroutine.
type Decoder struct {
	columns     []Column
	assumed     []Type // the column types for events without a schema
	reader      Reader
	readers     *readers // all that it has created
	direct      *direct  // nil unless the events are JSON and not flattened
	documents   *documents
	flattened   bool
	oneServer   bool
	shards      bool
	sharedKeys  bool
	snapshots   Snapshots
	accepted    Risks
	mem         *vec.Arena
	placeholder placeholder
	keys        schemaid.Keys
	parts       Parts
	table       string // the table of the last event
	unkeyed     []int  // nil until an update without an old row has had a key
	defaults    []int  // the columns of a delete that may hold their default
	spare       []int  // memory for the lists of later events
	buf         []byte

	onNewRow   func(RowColumns)    // may be nil
	renamed    map[string][]string // see Options
	dropped    []string            // see Options
	omitsNulls bool                // see Options
	lacking    []int               // see RowColumns
}

// NewDecoder returns a decoder of the given columns. Values refer to the record or to mem.
func NewDecoder(o Options, columns []Column, newReader NewReader, mem *vec.Arena) *Decoder {
	columns = slices.Clone(columns)
	for i := range columns {
		columns[i].binary = o.Binary
	}
	all := &readers{create: newReader}
	newReader = all.add
	d := &Decoder{columns: columns, documents: newDocuments(columns, newReader, mem), flattened: o.Flattened, mem: mem}
	d.readers = all
	d.renamed, d.dropped = o.Renamed, o.Dropped
	d.oneServer = o.OneServer
	d.shards = o.Shards
	d.snapshots = o.Snapshots
	d.accepted = o.Accepted
	d.sharedKeys = o.SharedKeys
	d.omitsNulls = o.OmitsNulls
	newReader = withRenamed(newReader, o.Renamed)
	if o.Flattened {
		d.reader = newFlatReader(columns, newReader, mem)
	} else {
		d.reader = newReader(columns, mem)
	}
	if j, ok := d.reader.(*JSON); ok {
		d.direct = newDirect(j)
	}
	d.placeholder = newPlaceholder(cmp.Or(o.Placeholder, "__debezium_unavailable_value"))
	for _, c := range columns {
		d.assumed = append(d.assumed, o.assumedType(c))
	}
	return d
}

// SetLookups implements schemaid.Decoder.
func (d *Decoder) SetLookups(l *schemaid.Lookups) { d.readers.setLookups(l) }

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

var errNoOp = phrase.WithRemedy(errors.New("the record is not a Debezium change event: it has no op"),
	phrase.Of("read only the topics of tables; if ExtractNewRecordState has flattened the events, %s",
		phrase.Set(phrase.Option("flattened", "true").InGo("debezium.Format.Flattened"))))

// Decode decodes a record.
func (d *Decoder) Decode(r *batch.Record) (e Event, err error) {
	p := d.blankParts()
	e.Flattened = d.flattened
	if r.Value != nil {
		if err := d.reader.ReadEvent(r, p); err != nil {
			return e, err
		}
	}
	switch {
	case r.Value == nil || p.Null:
		e.Op = OpTombstone
		e.Row, _, err = d.key(r)
		return e, err
	case p.Op.Kind() != value.String:
		return e, errNoOp
	}
	e.Op = p.operation()
	if e.Op == 0 {
		return e, fmt.Errorf("op %.20q is not a change of a table", p.Op.Str())
	}
	d.locate(r, &e)
	switch {
	case p.Document != nil:
		err = d.document(r, &e)
	case e.Op == OpDelete:
		err = d.deletedRow(r, &e)
	case e.Op == OpTruncate:
		e.Row = d.oldRow()
	default:
		err = d.newRow(r, &e)
	}
	return e, err
}

// locate sets what the source and the headers say about an event.
func (d *Decoder) locate(r *batch.Record, e *Event) {
	source := &d.parts.Source
	d.buf = source.appendTable(d.buf[:0])
	if d.table != string(d.buf) {
		d.table = string(d.buf)
	}
	e.Position = source.position(e.Op)
	e.Table = d.table
	e.Number = source.number()
	e.OneServer = d.oneServer
	e.Shards = d.shards
	e.Snapshots = d.snapshots
	e.Accepted = d.accepted
	e.SharedKeys = d.sharedKeys
	if d.oneServer {
		e.Position.Log = 0
	}
	if e.Op == OpSnapshot {
		e.Mark = marks[source.text(srcSnapshot)]
		e.Incremental = e.Mark == Incremental || source.text(srcSequence) != "" && e.Position.LSN == 0
	}
	e.KeyChange = slices.ContainsFunc(r.Headers, func(h batch.Header) bool {
		return h.Key == "__debezium.newkey" || h.Key == "__debezium.oldkey"
	})
}

// newRow completes a snapshot, an insert or an update.
func (d *Decoder) newRow(r *batch.Record, e *Event) (err error) {
	e.Row = d.parts.After
	for i, v := range e.Row {
		if e.Op != OpSnapshot && d.placeholder.matches(v) {
			e.Row[i] = value.NullValue()
			e.Unchanged = append(e.Unchanged, i)
		} else if e.Row[i], err = d.convert(i, v); err != nil {
			return fmt.Errorf("field %s: %w", d.columns[i].Name, err)
		}
	}
	d.reportColumns(r, e)
	if e.Op == OpUpdate {
		d.update(r, e)
	}
	return nil
}

// update sets what an update says about the old row.
func (d *Decoder) update(r *batch.Record, e *Event) {
	e.Before = d.oldRow()
	if r.Key == nil || slices.ContainsFunc(e.Before, isSet) {
		return
	}
	if d.unkeyed == nil {
		d.unkeyed = []int{}
		if key, readable, _ := d.key(r); readable { // this check is not worth a bad record
			d.unkeyed = appendIndices(d.unkeyed, len(key), func(i int) bool { return key[i].IsNull() })
		}
	}
	e.Unkeyed = d.unkeyed
}

// deletedRow completes a delete.
func (d *Decoder) deletedRow(r *batch.Record, e *Event) (err error) {
	d.reportColumnsOfDelete(r, e)
	sent := d.parts.Before
	types := d.parts.Types
	whole := d.parts.OldJSON
	d.defaults = appendIndices(d.defaults[:0], len(sent), func(i int) bool { return types != nil && types[i].mayBeDefault(sent[i]) })
	e.Row = d.oldRow()
	if !slices.ContainsFunc(e.Row, isSet) {
		e.Row, _, err = d.key(r)
		return err
	}
	if !d.parts.Source.from("postgresql") {
		return nil
	}
	key, readable, err := d.key(r)
	if err != nil {
		return err
	}
	// Without a schema any value can be a default. A column is listed as unlogged for that reason only if the record's
	// key shows which columns are logged.
	anyValue := types == nil && readable
	e.Unlogged = d.indices(func(i int) bool {
		return key[i].IsNull() && isSet(e.Row[i]) && (anyValue || isFiller(e.Row[i]) || slices.Contains(d.defaults, i))
	})
	if len(e.Unlogged) == 1 && hasOneValue(whole) { // the replica identity has at least one column
		e.Unlogged = nil
	}
	e.Unverified = types == nil && !readable && !hasOneValue(whole)
	return nil
}

// document completes an event from MongoDB.
func (d *Decoder) document(r *batch.Record, e *Event) (err error) {
	m := d.documents
	doc := d.parts.Document
	before := d.parts.Before
	after := d.parts.After
	if m.read(doc.Before, before) != nil {
		clear(before) // the key still identifies the document
	}
	e.Row = before
	if e.Op.Sets() {
		e.Row = after
		if doc.After.Kind() == value.String {
			err = m.read(doc.After, after)
		} else {
			e.Unchanged, err = m.patch(doc.Update, after)
		}
	}
	if e.Op == OpUpdate {
		e.Before = before
	}
	if err != nil {
		return err
	}
	return d.documentID(r, e.Row)
}

// documentID sets a null column _id from the record's key, if the key comes from MongoDB.
func (d *Decoder) documentID(r *batch.Record, row []value.Value) error {
	if id := d.documents.id; id < 0 || r.Key == nil || !row[id].IsNull() {
		return nil
	}
	return unlessBadRecord(d.documents.readID(d.keys.AsValue(r), d.flattened, row))
}

// appendIndices appends each index below n for which selected returns true.
func appendIndices(dst []int, n int, selected func(column int) bool) []int {
	for i := range n {
		if selected(i) {
			dst = append(dst, i)
		}
	}
	return dst
}

// indices returns the selected columns. Many results share one allocation.
func (d *Decoder) indices(selected func(column int) bool) []int {
	const lists = 256
	n := len(d.columns)
	if cap(d.spare) < n {
		d.spare = make([]int, 0, lists*n)
	}
	list := appendIndices(d.spare, n, selected)
	d.spare = list[len(list):]
	return slices.Clip(list)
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

// key returns the columns in a record's key, and overwrites d.parts. All are null if the key is not readable, as when
// its converter is one that the reader does not know.
func (d *Decoder) key(r *batch.Record) (row []value.Value, readable bool, err error) {
	p := d.blankParts()
	if r.Key == nil {
		return p.Before, false, nil
	}
	if err := d.reader.ReadKey(d.keys.AsValue(r), p); err != nil {
		clear(p.Before)
		return p.Before, false, unlessBadRecord(err)
	}
	row = d.oldRow()
	return row, !p.Null, d.documentID(r, row)
}

// unlessBadRecord returns only the errors that are not the record's fault, such as an unavailable registry.
func unlessBadRecord(err error) error {
	if e, ok := errors.AsType[*batch.Error](err); ok && e.Code != batch.CodeBadRecord {
		return err
	}
	return nil
}

func (d *Decoder) convert(column int, v value.Value) (value.Value, error) {
	c := &d.columns[column]
	v, err := d.types()[column].convert(v, c)
	if c.Holds == Documents && d.parts.Source.text(srcConnector) != "mongodb" { // MongoDB's values are already parsed
		v = jsonvalue.MarkText(v, c.Array)
	}
	return v, err
}

// types returns the types of the columns in the current event or key.
func (d *Decoder) types() []Type {
	if d.parts.Types != nil {
		return d.parts.Types
	}
	return d.assumed
}

func isSet(v value.Value) bool { return !v.IsNull() }
