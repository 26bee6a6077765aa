// Package debezium decodes the change events that Debezium writes to Kafka, for engine.Capture:
//
//	events := engine.From(p, "order_events", cluster.Topics("shop.public.orders"), debezium.JSON[Order]())
//	orders := engine.Capture(events, "orders", func(o Order) int64 { return o.ID }, "id")
//
// The row type is a struct with the wanted columns, as for codec.JSON: codec.Null for those that can be null,
// decimal.Decimal for decimals, and time.Time for dates and timestamps.
package debezium

import (
	"context"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/format/debezium/debeziumavro"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/internal/format/schemaid"
	"github.com/tridentd/tridentd/internal/plan"
)

// Format is a codec.Decoder of the change events of a table with rows of type V. Its methods return changed copies.
type Format[V any] struct {
	name      string
	newReader debezium.NewReader
	registry  *schema.Registry // nil for JSON
	options   debezium.Options
	whole     debezium.Transactions
	topic     string // see Topic

	columns []debezium.Column
	zeros   [][]byte // the JSON of each column's zero value
	err     error
}

// JSON decodes the events of Kafka Connect's JsonConverter, with or without schemas. Without them, a time.Time that
// is sent as a number needs the tag trident_unit or [Format.Dates], and a decimal in base64 needs [Format.Scale].
func JSON[V any]() Format[V] { return newFormat[V]("json", debezium.ReadJSON) }

// Avro decodes the events of an Avro converter that uses the given registry.
func Avro[V any](registry *schema.Registry) Format[V] {
	f := newFormat[V]("avro", debeziumavro.NewReader(registry))
	f.registry = registry
	if registry == nil {
		f.err = errors.New("debezium.Avro: the registry is nil")
	}
	return f
}

func newFormat[V any](name string, newReader debezium.NewReader) Format[V] {
	f := Format[V]{name: name, newReader: newReader}
	fields, err := codec.Fields[V]()
	for _, field := range fields {
		column := debezium.Column{Name: field.Name, Kind: kindOf(field.Type), HasUnit: true}
		switch reflect.New(field.Type).Interface().(type) {
		case json.Unmarshaler, encoding.TextUnmarshaler:
			column.Parses = true
		}
		if column.Kind == vec.Time { // codec.JSON applies the field's zone to text that has none
			column.Local = func(text string) (value.Value, error) { return value.StringOf(text), nil }
		}
		f.columns = append(f.columns, column)
	}
	if err == nil {
		f.zeros, err = zeroValues[V](debezium.Names(f.columns))
	}
	if err != nil {
		f.err = fmt.Errorf("debezium: %s is not a row type: %w", reflect.TypeFor[V](), err)
	}
	return f
}

// kindOf returns the kind of value that a field of type t holds. For a slice of decimals or times, it returns the kind
// of the elements.
func kindOf(t reflect.Type) vec.Kind {
	switch kind := t.Kind(); {
	case t == reflect.TypeFor[decimal.Decimal]():
		return vec.Decimal
	case t == reflect.TypeFor[time.Time]():
		return vec.Time
	case t == reflect.TypeFor[[]byte]():
		return vec.Bytes
	case kind == reflect.Slice && t.Elem().Kind() == reflect.Struct:
		if elem := kindOf(t.Elem()); elem == vec.Decimal || elem == vec.Time {
			return elem
		}
	case kind == reflect.Bool:
		return vec.Bool
	case kind == reflect.Struct && t.PkgPath() == reflect.TypeFor[codec.Null[int]]().PkgPath() && t.NumField() == 2:
		return kindOf(t.Field(0).Type)
	case kind == reflect.String:
		return vec.String
	case kind == reflect.Float32 || kind == reflect.Float64:
		return vec.Float
	case kind >= reflect.Int && kind <= reflect.Uint64:
		return vec.Int
	}
	return vec.Any
}

func zeroValues[V any](names []string) ([][]byte, error) {
	encode, err := codec.EncodeRow[V]()
	if err != nil {
		return nil, err
	}
	doc, err := encode(nil, *new(V))
	if err != nil {
		return nil, err
	}
	found, zeros := make([]jsonscan.Field, len(names)), make([][]byte, len(names))
	if err := jsonscan.New(names).Scan(doc, found); err != nil {
		return nil, err
	}
	for i, f := range found {
		zeros[i] = f.Raw
		if f.Kind == jsonscan.String {
			zeros[i] = fmt.Appendf(nil, `"%s"`, f.Raw)
		}
	}
	return zeros, nil
}

// Scale declares that a column of schemaless events is a base64 decimal with the given number of fractional digits.
func (f Format[V]) Scale(column string, scale int) Format[V] {
	scales := map[string]int{}
	maps.Copy(scales, f.options.Scales)
	scales[column], f.options.Scales = scale, scales
	return f
}

// TextDecimals says that the connector has decimal.handling.mode=string. Without it and without a schema, a decimal
// such as "1234", which is also valid base64, is a bad record.
func (f Format[V]) TextDecimals() Format[V] { f.options.TextDecimals = true; return f }

// Binary is the connector's binary.handling.mode for the fields of type []byte: "base64", "base64-url-safe" or "hex".
// By default text is read as base64, and a run warns of a value that is also hexadecimal.
func (f Format[V]) Binary(mode string) Format[V] { f.options.Binary = mode; return f }

// Dates says which columns of events without a schema count days since 1970.
func (f Format[V]) Dates(columns ...string) Format[V] {
	f.options.Dates = slices.Clone(columns)
	return f
}

// Renamed declares that the database has renamed a column. An event that lacks the column is read under the first of the
// new names that it has. Without Renamed or [Format.Dropped], the run stops at an event that lacks a column which
// earlier events had.
func (f Format[V]) Renamed(column string, newNames ...string) Format[V] {
	renamed := map[string][]string{}
	maps.Copy(renamed, f.options.Renamed)
	renamed[column], f.options.Renamed = slices.Concat(renamed[column], newNames), renamed
	return f
}

// Dropped declares that the database has dropped columns. They are null in the events that lack them.
func (f Format[V]) Dropped(columns ...string) Format[V] {
	f.options.Dropped = slices.Concat(f.options.Dropped, columns)
	return f
}

// OmitsNulls says that the converter leaves out the columns that are null. A run can then not see that the database has
// renamed or dropped a column, unless the events have schemas.
func (f Format[V]) OmitsNulls() Format[V] {
	f.options.OmitsNulls = true
	return f
}

// SharedKeys says that a key stands for the same row on all servers and in all database tables, as when rows move between
// shards. Without it, the run stops at a key that has events from two of them. For shards that number their own rows,
// use [Format.Topic] instead.
func (f Format[V]) SharedKeys() Format[V] {
	f.options.SharedKeys = true
	return f
}

// AcceptRisks lets a table continue, with a warning, at events that do not show whether it is still right. By default
// they stop the run.
//
//   - "other_key": the table's key is not the primary key, and an update lacks the old row, or the key is not unique.
//   - "null_arrays": an update without the old row sets a large array to null, as for an unchanged TOAST value.
//   - "new_log": the database's log position goes back while its time advances, as after a restore.
func (f Format[V]) AcceptRisks(names ...string) Format[V] {
	for _, name := range names {
		if f.err == nil && !slices.Contains(debezium.RiskNames, name) {
			f.err = fmt.Errorf("debezium: AcceptRisks: %q is not one of %q", name, debezium.RiskNames)
		}
	}
	f.options.Accepted |= debezium.RisksNamed(names)
	return f
}

// Topic fills the string field for the given column with the topic of each event, or the path of its file, instead of
// reading it from the event. Make it part of a table's key to keep the rows of several shards whose IDs overlap. Each
// topic then counts as a server of its own, so a truncate deletes only the rows of its topic.
func (f Format[V]) Topic(column string) Format[V] {
	switch i := slices.Index(debezium.Names(f.columns), column); {
	case f.err != nil:
	case f.topic != "":
		f.err = errors.New("debezium: Topic is set twice")
	case i < 0 || f.columns[i].Kind != vec.String:
		f.err = fmt.Errorf("debezium: Topic: %s has no string field for the column %s", reflect.TypeFor[V](), column)
	default:
		f.topic = column
		f.columns = slices.Concat(f.columns[:i], f.columns[i+1:])
		f.zeros = slices.Concat(f.zeros[:i], f.zeros[i+1:])
	}
	return f
}

// OneServer says that all events come from one database server, although the connector's topic.prefix has changed.
// Otherwise each prefix has its own log positions, truncates and transactions.
func (f Format[V]) OneServer() Format[V] {
	f.options.OneServer = true
	f.whole.OneServer = true
	return f
}

// Shards says that each topic.prefix is another database server. Without it or OneServer, the run stops at a truncate
// that may come from a renamed connector.
func (f Format[V]) Shards() Format[V] {
	f.options.Shards = true
	return f
}

// WholeSnapshots says that the connector's initial and blocking snapshots have all rows, so a table deletes those that a
// new one lacks. Without it or [Format.PartialSnapshots], the run stops at such a row.
func (f Format[V]) WholeSnapshots() Format[V] {
	f.options.Snapshots = debezium.WholeSnapshots
	return f
}

// PartialSnapshots says that the connector's snapshots can have a filter, so a table keeps the rows that a new one lacks.
func (f Format[V]) PartialSnapshots() Format[V] {
	f.options.Snapshots = debezium.PartialSnapshots
	return f
}

// Placeholder is the connector's unavailable.value.placeholder, if that is not the default.
func (f Format[V]) Placeholder(text string) Format[V] { f.options.Placeholder = text; return f }

// Flattened reads the rows that the transform ExtractNewRecordState writes instead of events. A row whose __deleted is
// true is a delete, and so is a tombstone. Without the added field __op, all other rows are updates.
func (f Format[V]) Flattened() Format[V] { f.options.Flattened = true; return f }

// Transactions makes batches end at the database's commits, so that each of its transactions is applied whole, also
// across sources. commits is the ID of the source that reads the connector's transaction topic, which needs
// provide.transaction.metadata=true. Declare that source with engine.From and codec.Bytes; it needs no further steps.
func (f Format[V]) Transactions(commits string) Format[V] { f.whole.Commits = commits; return f }

// Tables lists the database tables that a source with [Format.Transactions] has events of, as in "public.orders". By
// default they follow from the events and from the names of the topics.
func (f Format[V]) Tables(names ...string) Format[V] { f.whole.Tables = slices.Clone(names); return f }

// TransactionTimeout is how long a source with [Format.Transactions] waits for the rest of a transaction. What has
// arrived is then applied, with a warning. By default it waits indefinitely, and stops the run if the rest cannot come.
func (f Format[V]) TransactionTimeout(d time.Duration) Format[V] { f.whole.Timeout = d; return f }

// Describe implements codec.Decoder.
func (f Format[V]) Describe() string {
	text := plantext.Debezium(f.name + f.options.Describe())
	if f.topic != "" {
		text += " topic " + f.topic
	}
	return text + " as " + codec.JSON[V]().Describe()
}

// CSV implements codec.Decoder.
func (Format[V]) CSV() bool { return false }

// Err implements codec.Decoder.
func (f Format[V]) Err() error {
	o := &f.options
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(o.Scales)), o.Dates, slices.Sorted(maps.Keys(o.Renamed)), o.Dropped) {
		if f.err == nil && !slices.Contains(debezium.Names(f.columns), name) {
			return fmt.Errorf("debezium: %s has no field for the column %s", reflect.TypeFor[V](), name)
		}
	}
	switch t := f.whole; {
	case f.options.Binary != "" && !slices.Contains(debezium.BinaryModes, f.options.Binary):
		return fmt.Errorf("debezium: the binary mode is %q, expected one of %q", f.options.Binary, debezium.BinaryModes)
	case t.Commits == "" && (t.Timeout != 0 || len(t.Tables) > 0):
		return errors.New("debezium: Tables and TransactionTimeout need Transactions")
	case t.Timeout < 0:
		return fmt.Errorf("debezium: the transaction timeout is %s; it must be positive", t.Timeout)
	case t.Commits != "" && f.options.Flattened:
		return errors.New("debezium: flattened events do not say which transaction they belong to")
	}
	return errors.Join(f.err, codec.JSON[V]().Err())
}

// Check implements doctor.Checker.
func (f Format[V]) Check(ctx context.Context, env doctor.Env) []doctor.Finding {
	limits := debezium.Limits{}.Check(ctx, env)
	if f.registry == nil {
		return limits
	}
	return append(f.registry.Check(ctx, env), limits...)
}

// New implements codec.Decoder.
func (f Format[V]) New() codec.Decode[codec.ChangeEvent[V]] {
	d := &decoder[V]{rows: codec.JSON[V]().New(), names: debezium.Names(f.columns), zeros: f.zeros, topicColumn: f.topic}
	d.events = debezium.NewDecoder(f.options, f.columns, f.newReader, &d.mem)
	d.acceptedRisks = f.options.Accepted.Names()
	d.whole, d.whole.NewReader = f.whole, f.newReader
	d.inspector = debezium.InspectJSON(f.options.Flattened)
	if f.registry != nil {
		d.inspector = debeziumavro.Inspect(f.registry, f.options.Flattened)
	}
	return d
}

// decoder passes each row through JSON, so that the fields of V follow the rules of codec.JSON.
type decoder[V any] struct {
	events *debezium.Decoder
	rows   codec.Decode[V]
	names  []string
	zeros  [][]byte
	mem    vec.Arena
	doc    batch.Record
	whole  debezium.Transactions

	inspector debezium.Inspector

	topicColumn string // see Format.Topic
	topic       string

	acceptedRisks []string // see Format.AcceptRisks
}

// SetTopic is how package engine announces the topic of the records that follow.
func (d *decoder[V]) SetTopic(topic string) { d.topic = topic }

// SetLookups implements schemaid.Decoder.
func (d *decoder[V]) SetLookups(l *schemaid.Lookups) { d.events.SetLookups(l) }

// ChangeDecoder is how package engine reaches the decoder of the events.
func (d *decoder[V]) ChangeDecoder() *debezium.Decoder { return d.events }

// WatchedFields is how package engine finds the columns that a run looks for in the first events.
func (d *decoder[V]) WatchedFields() plan.Fields {
	return plan.Fields{Columns: d.names, Header: d.inspector.Header, Missing: d.inspector.Missing}
}

// SourceTransactions is how package engine finds the settings. It returns nil if there are none.
func (d *decoder[V]) SourceTransactions() *debezium.Transactions {
	if d.whole.Commits == "" {
		return nil
	}
	return &d.whole
}

func (d *decoder[V]) Begin(fields []string) error {
	if d.topicColumn != "" && d.topic == "" {
		return batch.WithRemedy(errors.New("the topic of the events is unknown"),
			"pass a debezium.Format with a Topic directly to engine.From")
	}
	return d.rows.Begin(fields)
}

func (d *decoder[V]) Decode(r *batch.Record, into *codec.ChangeEvent[V]) error {
	d.mem.Reset()
	e, err := d.events.Decode(r)
	if err != nil {
		return err
	}
	*into = codec.ChangeEvent[V]{
		Op: codec.ChangeOp(e.Op.String()), KeyChange: e.KeyChange, Table: e.Table,
		LSN: e.Position.LSN, BinlogFile: e.Position.File, BinlogOffset: e.Position.Offset,
	}
	into.Origin = codec.ChangeOrigin{Unlogged: d.namesOf(e.Unlogged), Unkeyed: d.namesOf(e.Unkeyed), Flattened: e.Flattened}
	into.Origin.Unverified = e.Unverified
	into.Origin.Incremental = e.Incremental
	into.Origin.Marked = e.Mark != debezium.Unmarked
	into.Origin.EndsSnapshot = e.Mark == debezium.LastRow
	into.Origin.WholeSnapshots = e.Snapshots == debezium.WholeSnapshots
	into.Origin.PartialSnapshots = e.Snapshots == debezium.PartialSnapshots
	into.Origin.OneServer = e.OneServer
	into.Origin.SharedKeys = e.SharedKeys
	into.Origin.AcceptedRisks = d.acceptedRisks
	into.Origin.Shards = e.Shards || d.topicColumn != ""
	if d.topicColumn != "" || e.NeedsTopic(r) {
		e.Position = e.Position.InTopic(d.topic)
	}
	if e.Position != e.Position.Basic() {
		into.Origin.Position = e.Position.Append(make([]byte, 0, 48))
	}
	if e.Position.Time != 0 {
		into.CommitTime = time.UnixMilli(e.Position.Time).UTC()
	}
	old := e.Row
	if e.Op.Sets() {
		if err := d.image(e.Row, func(i int) bool { return slices.Contains(e.Unchanged, i) }, &into.After); err != nil {
			return err
		}
		old = e.Before
	}
	if !slices.ContainsFunc(old, func(v value.Value) bool { return !v.IsNull() }) {
		return nil
	}
	// A null in the old row may also be a column that the database has not logged.
	err = d.image(old, func(i int) bool { return old[i].IsNull() }, &into.Before)
	if e.Op == debezium.OpDelete {
		return err
	} else if err != nil {
		into.Before = codec.RowImage[V]{}
	}
	return nil
}

func (d *decoder[V]) namesOf(columns []int) []string {
	names := slices.Grow([]string(nil), len(columns))
	for _, i := range columns {
		names = append(names, d.names[i])
	}
	return names
}

func (d *decoder[V]) image(row []value.Value, missing func(column int) bool, into *codec.RowImage[V]) error {
	doc := append(d.doc.Value[:0], '{')
	into.Valid = true
	if d.topicColumn != "" {
		doc = append(value.AppendJSON(doc, value.StringOf(d.topicColumn)), ':')
		doc = value.AppendJSON(doc, value.StringOf(d.topic))
	}
	for i, v := range row {
		if len(doc) > 1 {
			doc = append(doc, ',')
		}
		doc = append(value.AppendJSON(doc, value.StringOf(d.names[i])), ':')
		if missing(i) {
			doc = append(doc, d.zeros[i]...)
			into.Missing = append(into.Missing, d.names[i])
		} else {
			doc = value.AppendJSON(doc, v)
		}
	}
	d.doc.Value = append(doc, '}')
	return d.rows.Decode(&d.doc, &into.Row)
}
