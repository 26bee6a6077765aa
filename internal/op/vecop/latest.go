package vecop

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/keytable"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/asof"
	"github.com/tridentd/tridentd/internal/op/stamps"
	"github.com/tridentd/tridentd/internal/op/ttl"
	"github.com/tridentd/tridentd/internal/op/upsert"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// latestRows keeps one task's last row of each key for a rel.Latest.
type latestRows struct {
	t       *task
	to      *stages.Operator
	paths   int
	expires bool // rows of the state expire by event time

	deltas *plan.Deltas
	origin stamps.Origin // set if to.Stamped is
	slots  keytable.Table
	rows   []lastRow // by slot
	latest ttl.Times // by slot, if expires is set
	delta  []byte
	// versions holds all rows instead, if the table has a history, its exchange sorts them, or their stamps can name
	// several partitions.
	versions rowList
	// hasTombstones says that versions has tombstones, which were added after the other rows of their blocks.
	hasTombstones bool

	spilled ttl.SpilledRows
	account spill.Account
	bytes   int // of the keys, and of the first row of each
}

// lastRow is the row of a key with the highest offset and, among those of one record, from the last path.
type lastRow struct {
	offset int64
	path   int
	delta  []byte
	// timestamp is the greatest of all the key's records, if the table has stamps.
	timestamp int64
}

func (l *latestRows) begin(tc *plan.TaskContext) {
	l.slots.Reset()
	l.versions.reset()
	l.hasTombstones = false
	l.account = tc.Space.Account()
	l.bytes = 0
	l.spilled = ttl.SpilledRows{}
	l.rows = l.rows[:0]
	l.latest = l.latest[:0]
	l.deltas = tc.Out[l.to.Slot]
	if l.to.Stamped {
		l.deltas = tc.Out[l.to.Slot-1]
		l.origin = stamps.OriginOf(tc.Partition)
	}
}

// endBlock frees the rows if memory is short. It can usually send them, because the state's merge keeps the last row, as
// put does.
func (l *latestRows) endBlock() {
	const perRow = 192
	if l.versions.isFull(l.t) {
		l.t.fail(l.sendVersions())
	}
	if !l.account.Over(l.bytes + perRow*len(l.rows)) {
		return
	}
	to := l.send
	if l.to.Node.Base().State.TTL != nil || l.t.sendsLast {
		to = l.spill
	}
	l.t.fail(l.flush(to))
	l.slots = keytable.Table{}
	l.rows = nil
	l.latest = nil
	l.bytes = 0
}

func (l *latestRows) end() error {
	if err := l.sendVersions(); err != nil {
		return err
	}
	if l.spilled.Empty() {
		return l.flush(l.send)
	}
	send := func(key []byte, at int64, delta []byte) error { return l.send(key, at, 0, delta) }
	return cmp.Or(l.flush(l.spill), l.spilled.Send(send))
}

func (l *latestRows) sendVersions() error {
	defer l.versions.reset()
	paths := l.paths
	if l.hasTombstones {
		paths++ // they have come by a path of their own
	}
	l.hasTombstones = false
	for _, n := range l.versions.sorted(paths) {
		key, delta := l.versions.row(n)
		if err := l.versions.send(l.deltas, n, key, delta); err != nil {
			return tooLarge(phrase.Plain("table "+l.to.Name), err)
		}
	}
	return nil
}

// flush passes on the rows in memory. at is 0 unless they expire by event time.
func (l *latestRows) flush(to func(key []byte, at, timestamp int64, delta []byte) error) error {
	l.account.Release()
	for n := range l.rows {
		var at int64
		if l.expires {
			at = l.latest[n].Last
		}
		if err := to(l.slots.Key(n), at, l.rows[n].timestamp, l.rows[n].delta); err != nil {
			return err
		}
	}
	return nil
}

// spill moves a row to disk. Its timestamp is sent at once, because a later row of the key may have an earlier one.
func (l *latestRows) spill(key []byte, at, timestamp int64, delta []byte) error {
	l.spilled.Add(l.t.tc.Space, key, at, delta)
	if !l.to.Stamped {
		return nil
	}
	l.delta = stamps.AppendHead(l.delta[:0], l.origin, timestamp, stamps.Announces)
	return l.add(key, l.delta)
}

func (l *latestRows) send(key []byte, at, timestamp int64, delta []byte) error {
	if !l.to.Stamped && !l.expires {
		return l.add(key, delta)
	}
	l.delta = l.delta[:0]
	if l.to.Stamped {
		l.delta = stamps.AppendHead(l.delta, l.origin, timestamp, stamps.EffectOf(delta))
	}
	if l.expires {
		l.delta = ttl.AppendTimed(l.delta, at)
	}
	l.delta = append(l.delta, delta...)
	return l.add(key, l.delta)
}

func (l *latestRows) add(key, delta []byte) error {
	if err := l.deltas.Add(key, delta); err != nil {
		return tooLarge(phrase.Plain("table "+l.to.Name), err)
	}
	return nil
}

// upsertStep passes the rows of one path to latestRows.
type upsertStep struct {
	site
	table *rel.Latest
	out   *latestRows
	path  int

	orderKeys   *orderKeys
	keyPrograms []*scalar.Program
	keyColumns  []*vec.Column // that keyPrograms read
	keys        []vec.Column
	keyTypes    keyReporters
	remove      *scalar.Program // nil for none
	values      []*vec.Column
	times       *vec.Column // event times of the records; nil unless a TTL or a history goes by them

	// If the table retracts, these take the place of out.
	changes *changeSender
	updates bool
	order   rowOrder

	canBeLate  bool
	late       asof.LateVersions
	removed    []int32
	key, delta []byte
	stored     []*vec.Column // the keys and the values
}

func newUpsert(at site, d *stages.Step, to *rel.Latest) *upsertStep {
	t := at.t
	out := collectorOf(t, to, func() *latestRows { return &latestRows{t: t, to: d.To, expires: to.State.TTL.ByEventTime()} })
	s := &upsertStep{site: at, table: to, out: out, path: out.paths, keys: make([]vec.Column, len(to.Key))}
	s.canBeLate = d.Rows.CanBeLate
	out.paths++
	s.orderKeys = newOrderKeys(at, at.t.ordering.operators[d.To])
	if d.To.Relayed {
		s.changes, s.path = t.newPath(d.To)
		s.updates, s.order = d.Rows.Updating(), newRowOrder(at, d)
	}
	s.values, s.remove = s.f.columns(d.Input.Fields), s.f.compile(d.Input.Remove)
	s.stored = slices.Clone(s.values)
	for k, x := range d.Input.KeyExprs {
		s.stored = append(s.stored, &s.keys[k])
		s.keyPrograms = append(s.keyPrograms, s.f.compile(x))
		s.keyColumns = append(s.keyColumns, s.f.columns(x.Columns())...)
	}
	s.keyTypes = t.newKeyReporters(d, s.stored[len(s.values):])
	if out.expires || to.History > 0 {
		s.times = t.times
	}
	if to.Tombstones {
		t.tombstones = append(t.tombstones, s)
	}
	return s
}

func (s *upsertStep) run(sel []int32) []int32 {
	if s.remove != nil {
		s.removed = s.match(s.remove, sel, s.removed[:0])
		sel = s.t.withoutFailed(s.f, sel)
	}
	removed := s.removed
	sel = s.withinRowLimit(s.withKeys(sel), s.stored)
	s.keyTypes.see(s.t, sel)
	for _, i := range sel {
		for len(removed) > 0 && removed[0] < i { // rejected for its key
			removed = removed[1:]
		}
		record := s.f.records[i]
		remove := len(removed) > 0 && removed[0] == i || s.table.Tombstones && s.t.records[record].Value == nil
		at := int64(txstate.NoTime)
		if s.times != nil {
			at = s.times.Int[record]
		}
		s.put(i, remove, at)
	}
	return nil
}

// delete takes records without a value.
func (s *upsertStep) delete(sel []int32) {
	s.t.countSent(s.out.to.Slot, len(sel))
	if !s.table.KeyWithoutValue && s.t.input.primaryKey == nil {
		for _, i := range sel {
			s.reject(i, "the value is null, and the key of the row to remove is a field of it")
		}
		return
	}
	s.out.hasTombstones = true
	for _, i := range s.withKeys(sel) {
		s.put(i, true, txstate.NoTime)
	}
}

// withKeys computes the keys and returns the rows that have one.
func (s *upsertStep) withKeys(sel []int32) []int32 {
	for k, p := range s.keyPrograms {
		c := &s.keys[k]
		kept := sel[:0:0]
		for _, i := range s.eval(p, sel, c) {
			if c.IsNull(int(i)) {
				s.reject(i, "the key "+s.table.KeyTexts[k]+" is null")
				continue
			}
			kept = append(kept, i)
		}
		sel = kept
	}
	return sel
}

// reportIfLate reports row i, whose event time is at, if it is a version behind the watermark of a table with a history.
func (s *upsertStep) reportIfLate(i int32, at int64) {
	if s.table.History == 0 || !s.canBeLate || s.t.neverLate || at == txstate.NoTime {
		return
	}
	tc := s.t.tc
	mark := tc.Watermark(s.out.to.TimeSources)
	if !mark.Passed(at) {
		return
	}
	tc.Warn(s.late.Warning(tc.Speller, s.table.State.Name, at, mark))
	if tc.ExtendsLateVersions(mark.Delay(at)) {
		s.t.noteLateVersion(s.f.records[i], asof.LateVersion(tc.Speller, s.table.State.Name, at, mark))
	}
}

// put makes row i, whose event time is at, the last row of its key, unless a later one has been seen.
func (s *upsertStep) put(i int32, remove bool, at int64) {
	s.key = s.key[:0]
	for k := range s.keys {
		s.key = appendKeyAs(s.key, &s.keys[k], int(i), s.table.Key[k].Type.Type)
	}
	s.t.tc.Keys.Row(s.out.to.Slot, s.key)
	s.delta = append(s.delta[:0], plan.TableRemoves)
	if !remove {
		s.delta[0] = plan.TableSets
		s.delta = vec.AppendRow(s.delta, s.values, int(i))
	}
	out, offset := s.out, s.f.offsets[i]
	if s.changes != nil {
		s.reportIfLate(i, at)
		l := &s.changes.rows
		s.changes.start(s.updates, s.f.records[i])
		l.keys = append(l.keys, s.key...)
		l.data = upsert.AppendIdentified(l.data, s.order.of(i), s.delta)
		l.add(offset, s.path)
		return
	}
	var timestamp int64
	if out.to.Stamped {
		timestamp = s.t.records[s.f.records[i]].Timestamp
	}
	mixesPartitions := out.to.Stamped && s.t.feeder != nil
	if s.table.History > 0 || s.orderKeys.sorts() || mixesPartitions {
		l := &out.versions
		switch {
		case mixesPartitions:
			l.data = s.t.appendStampHead(l.data, s.t.feeder.refs[s.f.records[i]], stamps.EffectOf(s.delta))
		case out.to.Stamped:
			l.data = stamps.AppendHead(l.data, out.origin, timestamp, stamps.EffectOf(s.delta))
		}
		if s.table.History > 0 && at == txstate.NoTime { // a tombstone
			rec := &s.t.records[s.f.records[i]]
			at, s.delta = min(max(rec.Timestamp, 0), math.MaxInt64/int64(time.Millisecond))*int64(time.Millisecond), s.delta[:0]
		}
		s.reportIfLate(i, at)
		if s.table.History > 0 || out.expires {
			l.data = ttl.AppendTimed(l.data, at)
		}
		l.data = append(l.data, s.delta...)
		s.orderKeys.note(&l.orderKeys, i)
		l.keys = append(l.keys, s.key...)
		l.add(offset, s.path)
		return
	}
	slot := int(out.slots.Number(s.key))
	if out.expires {
		out.latest.Note(slot, at)
	}
	if slot == len(out.rows) {
		out.bytes += len(s.key) + len(s.delta)
	} else {
		out.bytes += max(len(s.delta)-cap(out.rows[slot].delta), 0)
	}
	switch {
	case slot < len(out.rows):
		last := &out.rows[slot]
		timestamp = max(timestamp, last.timestamp)
		last.timestamp = timestamp
		if offset < last.offset || offset == last.offset && s.path < last.path {
			return
		}
	case slot < cap(out.rows): // reuses the delta buffer of the previous batch
		out.rows = out.rows[:slot+1]
	default:
		out.rows = append(out.rows, lastRow{})
	}
	last := &out.rows[slot]
	last.offset = offset
	last.path = s.path
	last.timestamp = timestamp
	last.delta = append(last.delta[:0], s.delta...)
}
