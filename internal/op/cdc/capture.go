// Package cdc holds the operator of a table that follows the change events of a database.
package cdc

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/op/btree"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Capture is the operator of a table that follows the change events of a database table. The rows are its output.
//
// The events of one row key arrive in order, except that a restarted connector repeats some. Events of different keys
// arrive in any order, because they are in different partitions. Capture therefore goes by their positions:
//
//   - An event that precedes the last one applied to its key is a duplicate.
//   - A truncate deletes the rows of its table that it does not precede, and makes that table's events before it
//     obsolete. One that names no table applies to all.
//   - The delete of a key change passes the old row to the insert with the same position, which may lack unchanged
//     values. If that insert comes first, it waits, and the later events of its key wait after it.
//
// Truncates and key changes involve several row keys, so the exchange has a single key.
type Capture struct {
	rows *plan.State // the table

	c         *plan.KeyContext
	index     index
	tree      *btree.Tree
	truncated map[string]debezium.Position // of the latest truncate, by table
	changed   map[string][]byte            // the rows that this batch has set; nil for those that it has deleted
	val, out  []byte
}

// The tree has four kinds of entries, by the first byte of their keys. The values of the first three start with the
// time at which they expire.
const (
	ofKey    = 'k' // by row key: a keyState
	ofMove   = 'm' // by LSN: the nullable row that the delete of a key change has removed
	ofWaiter = 'w' // by LSN: the row key that waits for this row
	ofExpiry = 'x' // by time and the key of another entry: nothing
)

// captureMemory is for how long of batch time deleted keys and halves of key changes are remembered.
const captureMemory = 24 * time.Hour

// keyState is what Capture knows about a row key.
type keyState struct {
	expires  int64             // 0 unless the row has been deleted
	position debezium.Position // of the last event that was applied
	table    string            // of that event, if the row is live
	live     bool              // the table has a row
	// snapshot is set if that event came from a snapshot. A transaction that was open during the snapshot follows it
	// with lower positions.
	snapshot bool
	replay   bool   // the last event was a duplicate of a delete, and so is a tombstone after it
	waiting  []byte // events, each with its length
}

// CaptureSchemas returns the schemas of the states that a Capture keeps in addition to the table.
func CaptureSchemas(table state.Schema) (own, index state.Schema) {
	key := []state.Column{{Name: "table", Type: "int"}}
	own = state.Schema{Name: table.Name + plan.HistorySuffix, Kind: "opaque", Key: key}
	own.Values = slices.Concat(table.Key, table.Values)
	key = append(key, state.Column{Name: "node", Type: "int"})
	return own, state.Schema{Name: table.Name + plan.IndexSuffix, Kind: "opaque", Key: key}
}

// InstallCapture makes the exchange of a plan.Table take Events. A stage after it must be wrapped by CapturedRows.
func InstallCapture(e *plan.Exchange) {
	rows := e.State
	own, index := CaptureSchemas(rows.Schema)
	e.Merge, e.Output = nil, rows
	e.State, e.Index = &plan.State{Schema: own, Clock: plan.ClockBatch}, &plan.State{Schema: index}
	e.Operator = func() plan.Operator { return &Capture{rows: rows} }
}

// CapturedRows adapts the stage after a plan.Table to a Capture, which emits each row together with its key.
func CapturedRows(next plan.StageTask) plan.StageTask { return capturedRows{next} }

type capturedRows struct{ plan.StageTask }

// Row implements plan.StageTask.
func (s capturedRows) Row(_, b []byte) error {
	r := enc.NewReader(b)
	key, row := r.Bytes(), r.Nullable()
	if err := r.Done(); err != nil {
		return err
	}
	return s.StageTask.Row(key, row)
}

// Key implements plan.Operator. The value is the next expiry, the latest truncates and the tree.
func (o *Capture) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	var lastID uint64
	r := enc.NewReader(old)
	if o.truncated = map[string]debezium.Position{}; old != nil {
		r.Varint()
		for range r.Count(1) {
			table := r.String()
			o.truncated[table] = debezium.ReadPosition(r)
		}
		if lastID = r.Uvarint(); r.Err() != nil {
			return nil, false, r.Err()
		}
	}
	o.index.begin(c, key, lastID)
	o.c, o.tree, o.changed = c, o.index.Open(r.Rest(), bytes.Compare), map[string][]byte{}
	for _, d := range deltas {
		if err := o.take(d); err != nil {
			return nil, false, cmp.Or(o.index.Err, err)
		}
	}
	wake, err := o.expire()
	if err == nil {
		err = o.publish()
	}
	root := o.tree.Save()
	o.val = enc.AppendUvarint(enc.AppendVarint(o.val[:0], wake), uint64(len(o.truncated)))
	for _, table := range slices.Sorted(maps.Keys(o.truncated)) {
		o.val = o.truncated[table].Append(enc.AppendString(o.val, table))
	}
	o.val = append(enc.AppendUvarint(o.val, o.index.LastID), root...)
	o.c, o.tree, o.changed = nil, nil, nil
	return o.val, true, cmp.Or(o.index.Err, err)
}

// Wake implements plan.Operator.
func (*Capture) Wake(val []byte) int64 { return enc.NewReader(val).Varint() }

// KeyOfOutput implements plan.Rekeying. It returns the only key of the exchange: see Event.AddTo.
func (*Capture) KeyOfOutput([]byte) []byte { return value.AppendKeyInt(nil, 0) }

// Grows implements plan.Growing.
func (*Capture) Grows(keyed bool) string { return plan.GrowsWithKeys(keyed) }

// Keeps implements plan.Keeping.
func (*Capture) Keeps() (waiting, output string) {
	return "the position of each row, and of a deleted one for " + plan.Duration(captureMemory), "until the row is deleted"
}

// take applies an encoded event, or makes it wait.
func (o *Capture) take(delta []byte) error {
	e, err := readEvent(delta)
	if err != nil {
		return err
	}
	if e.Op == debezium.OpTruncate {
		return o.truncate(e.Table, e.Position)
	}
	k, err := o.load(e.Key)
	if err != nil {
		return err
	}
	switch {
	case len(k.waiting) > 0:
		k.waiting = enc.AppendBytes(slices.Clip(k.waiting), delta)
		o.store(e.Key, k)
		return nil
	case e.Op == debezium.OpTombstone:
		if !k.replay && k.expires == 0 {
			o.remove(e.Key, k)
		}
		return nil
	case o.obsolete(&e, k):
		if k.replay = e.Op == debezium.OpDelete; k.live || k.expires != 0 {
			o.store(e.Key, k)
		}
		return o.handOver(&e, nil)
	case e.Op == debezium.OpDelete:
		var row []byte
		if e.KeyChange {
			if row, err = o.row(e.Key); err != nil {
				return err
			}
		}
		o.remove(e.Key, keyState{position: e.Position})
		return o.handOver(&e, row)
	}
	return o.set(&e, k, delta)
}

// obsolete reports whether an event is a duplicate, or comes before a truncate that has been applied. An event with the
// key's own position is applied again, which changes nothing.
func (o *Capture) obsolete(e *Event, k keyState) bool {
	ordered := e.Op != debezium.OpSnapshot && !k.snapshot && e.Position.LSN != 0 && k.position.LSN != 0
	truncated := e.Position.Precedes(o.truncated[e.Table]) || e.Position.Precedes(o.truncated[""])
	return truncated || ordered && e.Position.Precedes(k.position)
}

// set applies an event that has a new row.
func (o *Capture) set(e *Event, k keyState, delta []byte) (err error) {
	var earlier []byte
	if len(e.Unchanged) > 0 {
		if earlier, err = o.row(e.Key); err != nil {
			return err
		}
	}
	if lsn := e.Position.LSN; e.KeyChange && lsn != 0 {
		// Any other row that the key has is one that a truncate will delete.
		applied := k.live && (k.position == e.Position || e.Position.Precedes(k.position))
		switch moved, arrived := o.pop(lsnKey(ofMove, lsn)); {
		case applied || len(e.Unchanged) == 0:
		case arrived:
			earlier = enc.NewReader(moved).Nullable()
		default:
			k.waiting = enc.AppendBytes(nil, delta)
			o.store(e.Key, k)
			o.remember(lsnKey(ofWaiter, lsn), e.Key)
			return nil
		}
	}
	row := e.Row
	if len(e.Unchanged) > 0 {
		if earlier == nil {
			return o.reject(e)
		}
		if row, err = e.filled(earlier); err != nil {
			return err
		}
	}
	o.changed[string(e.Key)] = nonNil(row)
	o.store(e.Key, keyState{position: e.Position, table: e.Table, live: true, snapshot: e.Op == debezium.OpSnapshot})
	return nil
}

func nonNil(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}

// reject handles an event whose unchanged values are not known.
func (o *Capture) reject(e *Event) error {
	step := "latest " + o.rows.Schema.Name
	cause := fmt.Sprintf("key %s: the event lacks the unchanged value of %s, and the table has no earlier row",
		value.KeyText(e.Key), o.rows.Schema.Values[e.Unchanged[0]].Name)
	remedy := "set on_bad_record to skip and let the connector take a new snapshot; REPLICA IDENTITY FULL prevents this"
	if o.c.OnBad == plan.Stop {
		return batch.NewError(batch.Permanent, batch.CodeBadRecord, step, errors.New(cause), remedy).
			At(e.Origin.Partition, e.Origin.Offset)
	}
	o.c.Reject(plan.Rejected{
		Kind: plan.RejectBad, Step: step, Cause: cause, Remedy: remedy, Key: []byte(value.KeyText(e.Key)),
		Offset: e.Origin.Offset, From: new(e.Origin),
	})
	return nil
}

// handOver leaves the old row of a key change for its insert, and resumes that if it waits. A nil row is unknown.
func (o *Capture) handOver(e *Event, row []byte) error {
	if e.Op != debezium.OpDelete || !e.KeyChange || e.Position.LSN == 0 {
		return nil
	}
	return o.move(e.Position.LSN, row)
}

func (o *Capture) move(lsn int64, row []byte) error {
	if _, duplicate := o.tree.Get(lsnKey(ofMove, lsn)); !duplicate {
		o.remember(lsnKey(ofMove, lsn), enc.AppendNullable(nil, row))
	}
	key, waits := o.pop(lsnKey(ofWaiter, lsn))
	if !waits {
		return nil
	}
	k, err := o.load(key)
	if err != nil {
		return err
	}
	r := enc.NewReader(k.waiting)
	k.waiting = nil
	o.store(key, k)
	for len(r.Rest()) > 0 && err == nil {
		err = o.take(r.Bytes())
	}
	return err
}

func (o *Capture) truncate(table string, at debezium.Position) error {
	if !at.Precedes(o.truncated[table]) {
		o.truncated[table] = at
	}
	var keys [][]byte
	for key := range o.tree.From([]byte{ofKey}) {
		if key[0] != ofKey {
			break
		}
		keys = append(keys, key[1:])
	}
	for _, key := range keys {
		k, err := o.load(key)
		if err != nil {
			return err
		}
		if k.live && (table == "" || table == k.table) && !at.Precedes(k.position) {
			o.changed[string(key)] = nil
			o.store(key, keyState{waiting: k.waiting})
		}
	}
	return nil
}

// remove deletes the row of a key, and remembers its position for a while.
func (o *Capture) remove(key []byte, k keyState) {
	k.live, k.expires = false, o.schedule(append([]byte{ofKey}, key...))
	o.changed[string(key)] = nil
	o.store(key, k)
}

// row returns the current row of a key; nil if there is none.
func (o *Capture) row(key []byte) ([]byte, error) {
	if row, ok := o.changed[string(key)]; ok {
		return row, nil
	}
	row, ok, err := o.c.Row(key)
	if !ok {
		return nil, err
	}
	return nonNil(bytes.Clone(row)), nil
}

// publish writes and emits the changed rows in the order of their keys.
func (o *Capture) publish() error {
	for _, text := range slices.Sorted(maps.Keys(o.changed)) {
		key, row, needs := []byte(text), o.changed[text], plan.EmitUpdates
		if row == nil {
			needs = plan.EmitDeletes
			o.c.Delete(key)
		} else {
			o.c.Put(key, row)
		}
		if o.rows.Emit&needs != 0 {
			o.out = enc.AppendNullable(enc.AppendBytes(o.out[:0], key), row)
			if err := o.c.Emit(o.out); err != nil {
				return err
			}
		}
	}
	return nil
}

func (o *Capture) load(key []byte) (keyState, error) {
	b, ok := o.tree.Get(append([]byte{ofKey}, key...))
	if !ok {
		return keyState{}, nil
	}
	r := enc.NewReader(b)
	return keyState{r.Varint(), debezium.ReadPosition(r), r.String(), r.Bool(), r.Bool(), r.Bool(), r.Rest()}, r.Err()
}

func (o *Capture) store(key []byte, k keyState) {
	key = append([]byte{ofKey}, key...)
	if !k.live && k.expires == 0 && len(k.waiting) == 0 {
		o.tree.Delete(key)
		return
	}
	b := k.position.Append(enc.AppendVarint(make([]byte, 0, 32+len(k.table)+len(k.waiting)), k.expires))
	b = enc.AppendString(b, k.table)
	b = enc.AppendBool(enc.AppendBool(enc.AppendBool(b, k.live), k.snapshot), k.replay)
	o.tree.Set(key, append(b, k.waiting...))
}

func lsnKey(kind byte, lsn int64) []byte { return enc.AppendUint64([]byte{kind}, uint64(lsn)) }

// remember sets an entry that expires.
func (o *Capture) remember(key, content []byte) {
	o.tree.Set(key, append(enc.AppendVarint(nil, o.schedule(key)), content...))
}

// pop removes what remember has set, and returns its content.
func (o *Capture) pop(key []byte) (content []byte, ok bool) {
	b, ok := o.tree.Get(key)
	if !ok {
		return nil, false
	}
	o.tree.Delete(key)
	r := enc.NewReader(b)
	r.Varint()
	return r.Rest(), true
}

// schedule returns the time at which an entry expires, and indexes it. Whole hours spare batches without data.
func (o *Capture) schedule(key []byte) int64 {
	const wait = int64(captureMemory + time.Hour)
	at := min(o.c.Now-o.c.Now%int64(time.Hour), math.MaxInt64-wait) + wait
	o.tree.Set(slices.Concat([]byte{ofExpiry}, timeKey(at), key), nil)
	return at
}

// expire removes the entries that are due, and returns the time of the next one.
func (o *Capture) expire() (int64, error) {
	for o.index.Err == nil {
		var first []byte
		for first = range o.tree.From([]byte{ofExpiry}) {
			break
		}
		if first == nil {
			break
		}
		at, key := timeOf(first[1:]), first[1+8:]
		if at > o.c.Now {
			return at, nil
		}
		o.tree.Delete(first)
		if b, ok := o.tree.Get(key); ok && enc.NewReader(b).Varint() == at { // otherwise it has been replaced
			if err := o.forget(key); err != nil {
				return 0, err
			}
		}
	}
	return plan.NoWake, nil
}

func (o *Capture) forget(key []byte) error {
	switch key[0] {
	case ofWaiter: // the delete is not coming, so the insert is rejected and the key's other events continue
		return o.move(int64(enc.NewReader(key[1:]).Uint64()), nil)
	case ofKey:
		k, err := o.load(key[1:])
		o.store(key[1:], keyState{waiting: k.waiting})
		return err
	}
	o.tree.Delete(key)
	return nil
}
