package engine

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Capture keeps a copy of a database table, from its change events, in a state called name. [Lookup] reads the table,
// and [FromTable] follows its changes. It can have a [Table.TTL], a [Table.History] and
// [Table.Remove], like any table. If the source has an event time, only the events with a new row need one.
//
// Unlike [Latest], it applies deletes and truncates, keeps the values that an update has not sent again, and ignores
// the events that a restarted connector repeats. key returns the primary key. keyName names the column that it reads,
// unless K is a struct, whose fields are then named like those columns.
func Capture[K comparable, V any](
	s Stream[codec.ChangeEvent[V]], name string, key func(V) K, keyName ...string,
) Table[K, V] {
	p := s.p
	t := Table[K, V]{&tableDef{p: p, name: name}}
	p.addState(name)
	keys, err := value.KeyOf[K](keyName...)
	if err != nil {
		p.errorf("state %s: key: %w", name, err)
		return t
	}
	rows, err := value.RowOf[V]()
	if err != nil {
		p.errorf("state %s: value: %w", name, err)
		return t
	}
	schema := state.Schema{Name: name, Kind: "rows", Key: keys.Columns(), Values: rows.Columns()}
	for _, k := range schema.Key {
		if !slices.ContainsFunc(schema.Values, func(c state.Column) bool { return c.Name == k.Name }) {
			p.errorf("Capture %s: the rows have no column %s; name the key after the columns that it reads", name, k.Name)
			return t
		}
	}
	for _, source := range s.sources {
		source = source.declared()
		source.changeOp = func(box any) (op codec.ChangeOp) {
			if e, ok := box.(*codec.ChangeEvent[V]); ok {
				op = e.Op
			}
			return op
		}
	}
	x, step := plan.Table(name, schema), "capture "+name
	p.watchKey(&step, probe.Func1(&key))
	x.Deletable = &plan.Deletable{State: name}
	c := &captured{first: len(p.exchanges), table: x.Kind}
	t.moving = x.OwnState()
	t.rows = &stateRows{p: p, name: name, exchange: x, sources: s.sources, timed: s.timed, trail: s.trail, captured: c}
	p.exchanges = append(p.exchanges, make([]*plan.Exchange, plan.CaptureExchanges)...)
	c.install(t.rows)
	p.loading.addTable(name, s.sources)
	p.storesTable(name, reflect.TypeFor[K](), reflect.TypeFor[V](), rows.Columns())
	for _, kept := range append(c.options.Schemas(schema), schema) {
		p.define(s.trail, kept.Name, "capture")
	}
	p.describe("  table %s: follows change events by %s", name, columnNames(schema.Key))
	slot := c.first + plan.CaptureExchanges - 1
	attachExchange(s, slot, func(b *builder) push[codec.ChangeEvent[V]] {
		return (&capturer[K, V]{
			b: b, step: step, sender: cdc.Sender{Slot: slot},
			timed:  c.options.History || c.options.TTL.ByEventTime(),
			schema: schema, keys: keys, rows: rows.For(t.rows.use()), key: key,
		}).add
	})
	return t
}

// captured describes a table that Capture keeps.
type captured struct {
	first   int               // the index of its first exchange
	table   plan.ExchangeKind // the kind that its last exchange had before cdc.Install
	options cdc.Options
}

// install builds the table's exchanges for its current options, and stores them in the elements of Pipeline.exchanges
// that are reserved for them.
func (c *captured) install(s *stateRows) {
	e := s.exchange
	if e.IndexState() == nil { // otherwise it keeps a history, and is left as it is
		e.Kind = c.table
	}
	all := cdc.Install(e, c.first+c.options.Exchanges()-1, c.options)
	copy(s.p.exchanges[c.first:], all)
	for _, st := range cdc.EventTimeStates(all) {
		s.p.timed[st] = s.sources
	}
}

// mirror adds a mirror state upstream of the table if there is none yet, applies change to the options, and rebuilds
// the exchanges. If it is too late to add the state, mirror records an error that names method, and returns false.
func (c *captured) mirror(s *stateRows, method string, change func(*cdc.Options)) bool {
	p := s.p
	if !c.options.Mirrored {
		if len(p.exchanges) != c.first+c.options.Exchanges() || s.rows != nil {
			p.errorf("%s: table %s: call it directly after Capture", method, s.name)
			return false
		}
		c.options.Mirrored = true
		p.exchanges = append(p.exchanges, nil)
		p.define(s.trail, plan.RoleMirror.Of(s.name), "capture")
	}
	change(&c.options)
	c.install(s)
	return true
}

var captureOps = map[codec.ChangeOp]debezium.Op{
	codec.OpSnapshot: debezium.OpSnapshot, codec.OpInsert: debezium.OpInsert, codec.OpUpdate: debezium.OpUpdate,
	codec.OpDelete: debezium.OpDelete, codec.OpTombstone: debezium.OpTombstone, codec.OpTruncate: debezium.OpTruncate,
}

// capturer sends one task's events to a table.
type capturer[K comparable, V any] struct {
	b      *builder
	step   string
	sender cdc.Sender
	timed  bool // the table needs event times, for a history or a TTL
	schema state.Schema
	keys   *value.Codec[K]
	rows   *value.Row[V]
	key    func(V) K

	oldKey, newKey, oldRow, row []byte
}

func (c *capturer[K, V]) add(rc *rec, from codec.ChangeEvent[V]) {
	e := cdc.Event{Op: captureOps[from.Op], Table: from.Table, KeyChange: from.KeyChange, Flattened: from.Origin.Flattened}
	e.Position, e.Origin = positionOf(&from), plan.Origin{Partition: rc.tc.Partition, Offset: rc.offset}
	e.Incremental = from.Origin.Incremental
	e.OneServer = from.Origin.OneServer
	e.Unmarked = e.Op == debezium.OpSnapshot && !from.Origin.Marked
	e.EndsSnapshot = from.Origin.EndsSnapshot
	if from.Origin.WholeSnapshots {
		e.Snapshots = debezium.WholeSnapshots
	} else if from.Origin.PartialSnapshots {
		e.Snapshots = debezium.PartialSnapshots
	}
	e.Shards = from.Origin.Shards
	e.SharedKeys = from.Origin.SharedKeys
	e.Accepted = debezium.RisksNamed(from.Origin.AcceptedRisks)
	if c.timed {
		e.Time = rc.time
	}
	e.Unlogged, e.Unverified = c.keyAmong(from.Origin.Unlogged) != "", from.Origin.Unverified
	if column := c.keyAmong(from.Origin.Unkeyed); column != "" {
		if err := cdc.CheckUnkeyed(rc.tc, &e, c.schema.Name, column); err != nil {
			rc.fail(err)
			return
		}
	}
	if !rc.try(c.b, c.step, func() error { return c.encode(&from, &e) }) {
		return
	}
	switch {
	case e.Op == debezium.OpTombstone && len(e.Key) == 0 && !e.Flattened: // the record's key is not the table's
		return
	case e.Op == debezium.OpUpdate && len(c.oldKey) > 0 && !slices.Equal(c.oldKey, e.Key):
		e.KeyChange = true
		c.send(rc, e.DeleteOf(c.oldKey))
	}
	c.send(rc, &e)
}

// positionOf returns an event's position in the database's log. It prefers the full position that the decoder stored in
// e.Origin. If the program has changed LSN, CommitTime or the binlog fields, it uses only those fields.
func positionOf[V any](e *codec.ChangeEvent[V]) debezium.Position {
	shown := debezium.Position{LSN: e.LSN, File: e.BinlogFile, Offset: e.BinlogOffset}
	if !e.CommitTime.IsZero() {
		shown.Time = e.CommitTime.UnixMilli()
	}
	if len(e.Origin.Position) == 0 { // the common case, in which the reader below would allocate an error
		return shown
	}
	r := enc.NewReader(e.Origin.Position)
	if whole := debezium.ReadPosition(r); r.Done() == nil && whole.Basic() == shown {
		return whole
	}
	return shown
}

// keyAmong returns the first column of the key that is among the given ones, or "".
func (c *capturer[K, V]) keyAmong(columns []string) string {
	for _, k := range c.schema.Key {
		if slices.Contains(columns, k.Name) {
			return k.Name
		}
	}
	return ""
}

// encode sets c.oldKey, and the key and the rows of e.
func (c *capturer[K, V]) encode(from *codec.ChangeEvent[V], e *cdc.Event) (err error) {
	switch e.Op {
	case 0:
		return fmt.Errorf("%q is not the operation of a change event", from.Op)
	case debezium.OpTruncate:
		return nil
	default:
	}
	if c.oldKey, err = c.appendKey(c.oldKey[:0], &from.Before); err != nil {
		return err
	}
	if from.Before.Valid && e.Op != debezium.OpTombstone {
		// An old row that cannot be encoded is left out, because the placeholders for its missing columns may be out of
		// range.
		if old, err := c.rows.Encode(c.oldRow[:0], from.Before.Row); err == nil {
			c.oldRow, e.Before = old, old
		}
	}
	e.Key = c.oldKey
	if e.Op.Sets() {
		if c.newKey, err = c.appendKey(c.newKey[:0], &from.After); err != nil {
			return err
		}
		if c.row, err = c.rows.Encode(c.row[:0], from.After.Row); err != nil {
			return err
		}
		e.Key, e.Row = c.newKey, c.row
		for i, column := range c.schema.Values {
			if slices.Contains(from.After.Missing, column.Name) {
				e.Unchanged = append(e.Unchanged, i)
			}
		}
	}
	if len(e.Key) == 0 && e.Op == debezium.OpDelete {
		return fmt.Errorf("the event lacks the key %s in a delete; %s", columnNames(c.schema.Key), cdc.DeleteRemedy)
	}
	if len(e.Key) == 0 && e.Op != debezium.OpTombstone {
		return fmt.Errorf("the event lacks the key %s", columnNames(c.schema.Key))
	}
	return nil
}

// appendKey appends the encoded key of a row image. It appends nothing if the image lacks a key column.
func (c *capturer[K, V]) appendKey(dst []byte, image *codec.RowImage[V]) ([]byte, error) {
	if !image.Valid || c.keyAmong(image.Missing) != "" {
		return dst, nil
	}
	return c.keys.Encode(dst, c.key(image.Row))
}

func (c *capturer[K, V]) send(rc *rec, e *cdc.Event) {
	if err := c.sender.Send(rc.tc, e); err != nil {
		rc.fail(tooLarge(c.step, err))
	}
}

// transactionsOf returns the settings that debezium.Format.Transactions has given a decoder, or nil.
func transactionsOf(decoder any) *debezium.Transactions {
	if d, ok := decoder.(interface{ SourceTransactions() *debezium.Transactions }); ok {
		return d.SourceTransactions()
	}
	return nil
}

func (p *Pipeline) checkTransactions() (errs []error) {
	for _, s := range p.sources {
		t := s.transactions
		if t != nil && !slices.ContainsFunc(p.sources, func(c *sourceDef) bool { return c.plan.ID == t.Commits && !c.format.Debezium }) {
			errs = append(errs, batch.NewError(batch.Permanent, batch.CodeConfiguration, "",
				fmt.Errorf("source %s: Transactions: there is no source %s for the transaction topic", s.plan.ID, t.Commits),
				"read the topic PREFIX.transaction with engine.From and codec.Bytes"))
		}
	}
	return errs
}

func (p *Pipeline) planTransactions(pl *plan.Plan) {
	sources := map[string]*debezium.Transactions{}
	for _, s := range p.sources {
		sources[s.plan.ID] = s.transactions
	}
	cdc.InstallTransactions(pl, sources)
}

// watchColumns makes the pipeline stop when a column disappears from the events of a debezium.Format.
func (p *Pipeline) watchColumns(pl *plan.Plan) {
	remedy := func(column string) string {
		return fmt.Sprintf("if it was renamed, add .Renamed(%q, NEW_NAME) to the debezium.Format; "+
			"if it was dropped, add .Dropped(%[1]q) to read it as null", column)
	}
	sources := map[string]cdc.ChangeSource{}
	for _, s := range p.sources {
		if s.changes != nil {
			sources[s.plan.ID] = cdc.ChangeSource{
				Renamed: s.changes.Renamed(), Snapshots: s.changes.Snapshots(), Flattened: s.changes.Flattened(), Remedy: remedy,
			}
		}
	}
	cdc.WatchColumns(pl, sources)
}

// changeDecoder is the part of a debezium.Format's decoder that the engine uses.
type changeDecoder interface{ ChangeDecoder() *debezium.Decoder }
