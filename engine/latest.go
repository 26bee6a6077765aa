package engine

import (
	"reflect"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/asof"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/op/custom"
	"github.com/tridentd/tridentd/internal/op/stamps"
	"github.com/tridentd/tridentd/internal/op/ttl"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
	"github.com/tridentd/tridentd/state"
)

// Latest turns a stream into a table: it keeps the last value of each key in a state called name. Within a partition,
// that is the value with the highest offset. Between the partitions of a Kafka topic, it is the one whose record has the
// later timestamp, unless the records are change events or the values have been combined, sorted or held back. All
// other values are ordered by batch, source id, topic and partition. Values are stored as by [PartitionPersist]: a
// struct's fields are the columns.
//
// [Lookup] reads the table, and [FromTable] follows its changes. See [LatestEntries] for a table from which keys are
// removed.
func Latest[K comparable, V any](s Stream[V], name string, key func(V) K, keyName ...string) Table[K, V] {
	return latestOf(s, name, key, func(v *V) *V { return v }, keyName)
}

// LatestEntries is like [Latest] for key-value entries. An entry whose value is null removes its key. With
// codec.KeyValue it reads a compacted topic as a table, in which a tombstone deletes the row.
func LatestEntries[K comparable, V any](s Stream[codec.Entry[K, V]], name string, keyName ...string) Table[K, V] {
	return latestOf(s, name, func(e codec.Entry[K, V]) K { return e.Key }, func(e *codec.Entry[K, V]) *V {
		if !e.Value.Valid {
			return nil
		}
		return &e.Value.V
	}, keyName)
}

// Remove makes a value for which f is true delete its key from a table of [Latest] or [Capture]. A later value can
// bring the key back. For Capture, f gets the whole row, including the values that an update has not sent again.
func (t Table[K, V]) Remove(f func(V) bool) Table[K, V] {
	removeRows(t.tableDef, reflect.TypeFor[V](), probe.Func1(&f), func(box any) bool { return f(*box.(*V)) })
	return t
}

// removeRows implements Table.Remove. holds takes a boxed row of the given type.
func removeRows(t *tableDef, row reflect.Type, function *probe.Function, holds func(box any) bool) {
	s := t.rows
	if s == nil {
		needsLatest(t, "Remove")
		return
	}
	t.p.watchAs("condition", new("table "+t.name), function)
	switch {
	case s.refuses("Remove"):
		return
	case s.remove != nil:
		t.p.errorf("Remove: table %s already has a condition", t.name)
		return
	case s.captured != nil && !s.captured.mirror(s, "Remove", func(o *cdc.Options) { o.Hides = onStoredRow(t.name, row, holds) }):
		return
	}
	s.remove = holds
	t.p.addStep(t.name, "remove")
	t.p.describe("  table %s removes rows by a condition", t.name)
}

// onStoredRow adapts a condition to encoded rows. The table's declaration has already checked that their type is valid.
func onStoredRow(table string, typ reflect.Type, f func(box any) bool) func(*plan.KeyContext, []byte) (bool, bool, error) {
	rows, _ := value.AnyRowOf(typ)
	return func(c *plan.KeyContext, row []byte) (holds, rejected bool, _ error) {
		box := reflect.New(typ).Interface()
		if err := rows.DecodeInto(row, box); err != nil {
			return false, false, err
		}
		if cause := catch(func() { holds = f(box) }); cause != nil {
			return false, true, custom.Reject(c, plan.Rejected{Step: "capture " + table}, cause)
		}
		return holds, false, nil
	}
}

// latestOf declares a table with one row for each key: the result of pick for the key's last value. If pick returns
// nil, the key is removed.
func latestOf[K comparable, V, T any](s Stream[T], name string, key func(T) K, pick func(*T) *V, keyName []string) Table[K, V] {
	picked := latestRow{reflect.TypeFor[V](), func(box, variable any) bool {
		row := pick(box.(*T))
		if row != nil {
			*variable.(*V) = *row
		}
		return row != nil
	}}
	return Table[K, V]{declareLatest(anyStream{s.flow, s.n}, name, keysOf(&key), probe.Func1(&key), picked, keyName)}
}

// latestRow describes the rows of a table of latest rows.
type latestRow struct {
	typ reflect.Type
	// pick stores the row of a boxed value in a variable, or returns false if the value removes its key.
	pick func(box, variable any) bool
}

func declareLatest(s anyStream, name string, key keyFunction, watched *probe.Function, row latestRow, keyName []string) *tableDef {
	p := s.p
	t := &tableDef{p: p, name: name}
	p.addState(name)
	p.watchKey(new("latest "+name), watched)
	keys, err := value.AnyKeyOf(key.typ, keyName...)
	if err != nil {
		p.errorf("state %s: key: %w", name, err)
		return t
	}
	rows, err := value.AnyRowOf(row.typ)
	if err != nil {
		p.errorf("state %s: value: %w", name, err)
		return t
	}
	x := plan.Table(name, state.Schema{Name: name, Kind: "rows", Key: keys.Columns(), Values: rows.Columns()})
	x.Deletable = &plan.Deletable{State: name}
	x.KeyColumns = keys.Columns()
	t.moving = x.OwnState()
	t.rows = &stateRows{p: p, name: name, exchange: x, sources: s.sources, timed: s.timed, trail: s.trail}
	t.rows.stamps = p.addStamps(s.flow, &stamps.Table{Name: name})
	index := len(p.exchanges)
	p.exchanges = append(p.exchanges, x)
	p.define(s.trail, name, "latest")
	p.loading.addTable(name, s.sources)
	p.storesTable(name, key.typ, row.typ, rows.Columns())
	p.report.dependsOnBatches(&name, keptByArrival)
	p.describe("  table %s: the latest row by %s", name, columnNames(keys.Columns()))
	p.orderOf(x).Needs = roworder.KeyOrder
	s.sendBoxed(index, func(b *builder, variable any) func(*rec) {
		l := &lastRows{step: "latest " + name, index: index, value: variable, key: key.newWriter(keys, b), pick: row.pick}
		l.row = reflect.New(row.typ).Interface()
		l.rows = rows.For(t.rows.use()).Bind(l.row)
		l.timed = timedDeltas(x)
		l.slots = map[string]int{}
		l.stamped = t.rows.stamps != nil
		if t.rows.history > 0 {
			l.history = x
		}
		l.expires = x.Process() != nil
		l.remove = t.rows.remove
		b.begin = append(b.begin, l.begin)
		b.end = append(b.end, l.end)
		return l.add
	})
	return t
}

// needsLatest records the error that an operation needs a table of Latest. It does nothing if the table's declaration
// has failed, because that error is already recorded.
func needsLatest(t *tableDef, what string) {
	if t.static || t.moving != nil {
		t.p.errorf("%s: table %s isn't one that Latest keeps", what, t.name)
	}
}

// lastRows collects the last row of each key that one task sees in a batch.
type lastRows struct {
	step   string
	index  int // of the exchange
	value  any // the variable with the current value
	key    *keyWriter
	pick   func(box, variable any) bool // see latestRow
	row    any                          // the variable with the current row
	rows   *value.RowVariable
	remove func(box any) bool // nil for none

	history *plan.Exchange // the table, if it has a history; rows are then sent one by one
	late    asof.LateVersions
	expires bool // the table has a TTL

	stamped    bool          // the deltas go to the exchange before the table: see package stamps
	origin     stamps.Origin // of the latest value, if stamped is set
	timestamps []int64       // by slot: the greatest timestamp of the key's records

	timed   bool      // each delta begins with an event time
	latest  ttl.Times // by slot: the event times, if timed is set
	slots   map[string]int
	names   [][]byte // by slot: the encoded key
	deltas  [][]byte // by slot
	db      []byte
	version []byte
	spilled ttl.SpilledRows
	account spill.Account
	bytes   int // the estimated memory of the keys and rows
}

// relieve frees the rows if memory is short. It spills them if the table has a TTL. Otherwise it sends them early,
// which is safe because the state's merge also keeps the last row of each key.
func (l *lastRows) relieve(rc *rec) {
	if l.account.Over(l.bytes) {
		l.flush(rc, l.expires)
		l.slots = map[string]int{}
		l.names = nil
		l.deltas = nil
		l.latest = nil
		l.timestamps = nil
		l.bytes = 0
	}
}

func (l *lastRows) begin(rc *rec) {
	l.account = rc.tc.Space.Account()
	l.bytes = 0
	l.spilled = ttl.SpilledRows{}
	clear(l.slots)
	l.names = l.names[:0]
	l.deltas = l.deltas[:0]
	l.latest = l.latest[:0]
	l.timestamps = l.timestamps[:0]
}

// reportIfLate reports the current value if it is a version behind the table's watermark.
func (l *lastRows) reportIfLate(rc *rec) {
	mark := rc.tc.Watermark(l.history.OwnState().TimeSources)
	if !mark.Passed(rc.time) || !rc.canBeLate() {
		return
	}
	rc.tc.Warn(l.late.Warning(rc.tc.Speller, l.history.Name, rc.time, mark))
	if rc.tc.ExtendsLateVersions(mark.Delay(rc.time)) {
		rc.noteLateVersion(asof.LateVersion(rc.tc.Speller, l.history.Name, rc.time, mark))
	}
}

func (l *lastRows) add(rc *rec) {
	if !l.key.encode(rc, l.step, l.value) {
		return
	}
	key := l.key.encoded
	rc.tc.Keys.Row(l.index, key)
	l.db = append(l.db[:0], plan.TableRemoves)
	hasRow := l.pick(l.value, l.row)
	if hasRow && l.remove != nil && !rc.guard(l.step, func() { hasRow = !l.remove(l.row) }) {
		return
	}
	if hasRow {
		var err error
		l.db[0] = plan.TableSets
		if l.db, err = l.rows.Append(l.db); err != nil {
			rc.bad(l.step, err)
			return
		}
	}
	if l.stamped {
		l.origin = rc.stampOrigin()
	}
	if l.history != nil {
		l.reportIfLate(rc)
		l.version = l.appendHead(l.version[:0], rc.timestamp(), l.db)
		l.version = append(ttl.AppendTimed(l.version, rc.time), l.db...)
		if err := l.put(rc, key, l.version); err != nil {
			rc.fail(err)
		}
		return
	}
	mixesPartitions := l.stamped && rc.r == nil
	if rc.order.sortsFor(l.index) || mixesPartitions {
		l.version = append(l.version[:0], l.db...) // send overwrites l.db
		rc.fail(l.send(rc, key, rc.time, rc.timestamp(), l.version))
		return
	}
	slot, ok := l.slots[string(key)]
	if !ok {
		slot = len(l.names)
		l.slots[string(key)] = slot
		if slot < cap(l.names) && slot < cap(l.deltas) { // reuse the buffers of the previous batch
			l.names, l.deltas = l.names[:slot+1], l.deltas[:slot+1]
		} else {
			l.names = append(l.names, nil)
			l.deltas = append(l.deltas, nil)
		}
		l.names[slot] = append(l.names[slot][:0], key...)
		l.timestamps = append(l.timestamps, 0)
	}
	l.timestamps[slot] = max(l.timestamps[slot], rc.timestamp())
	if l.timed {
		l.latest.Note(slot, rc.time)
	}
	if ok {
		l.bytes += max(len(l.db)-cap(l.deltas[slot]), 0)
	} else {
		const perKey = 128
		l.bytes += 2*len(key) + len(l.db) + perKey
	}
	l.deltas[slot] = append(l.deltas[slot][:0], l.db...)
	l.relieve(rc)
}

// flush sends the rows in memory, or spills them.
func (l *lastRows) flush(rc *rec, spills bool) {
	l.account.Release()
	for i, key := range l.names {
		var at int64
		if l.timed {
			at = l.latest[i].Last
		}
		var err error
		if spills {
			err = l.spill(rc, key, at, l.timestamps[i], l.deltas[i])
		} else {
			err = l.send(rc, key, at, l.timestamps[i], l.deltas[i])
		}
		if err != nil {
			rc.fail(err)
			return
		}
	}
}

// spill moves a row to disk. Its timestamp is sent at once, because a later row of the key may have an earlier one.
func (l *lastRows) spill(rc *rec, key []byte, at, timestamp int64, delta []byte) error {
	l.spilled.Add(rc.tc.Space, key, at, delta)
	if !l.stamped {
		return nil
	}
	l.db = stamps.AppendHead(l.db[:0], l.origin, timestamp, stamps.Announces)
	return l.put(rc, key, l.db)
}

func (l *lastRows) send(rc *rec, key []byte, at, timestamp int64, delta []byte) error {
	if !l.stamped && !l.timed {
		return l.put(rc, key, delta)
	}
	l.db = l.appendHead(l.db[:0], timestamp, delta)
	if l.timed {
		l.db = ttl.AppendTimed(l.db, at)
	}
	l.db = append(l.db, delta...)
	return l.put(rc, key, l.db)
}

// appendHead appends the stamp for a delta of plan.Table, if the table has stamps.
func (l *lastRows) appendHead(dst []byte, timestamp int64, delta []byte) []byte {
	if !l.stamped {
		return dst
	}
	return stamps.AppendHead(dst, l.origin, timestamp, stamps.EffectOf(delta))
}

// put adds a complete delta to the table's first exchange.
func (l *lastRows) put(rc *rec, key, delta []byte) error {
	first := l.index
	if l.stamped {
		first--
	}
	if err := rc.sendThrough(first, l.index, key, delta); err != nil {
		return tooLarge(l.step, err)
	}
	return nil
}

func (l *lastRows) end(rc *rec) {
	l.flush(rc, !l.spilled.Empty())
	if l.spilled.Empty() {
		return
	}
	send := func(key []byte, at int64, delta []byte) error { return l.send(rc, key, at, 0, delta) }
	if err := l.spilled.Send(send); err != nil {
		rc.fail(err)
	}
}
