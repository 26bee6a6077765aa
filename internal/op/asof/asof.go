// Package asof looks up the row that a table had at a given time. That takes two operators: [History] keeps the
// versions of the table's rows, and [Wait] holds each row that looks one up until the table's watermark has passed its
// time. Versions are kept back to the cutoff of their state: see plan.Cutoffs.
//
// # Stored layout
//
// Both keep an opstate.Map for each key.
//
//   - History: varint clock of the batch that last wrote the key, and the map. It maps the complement of an event time,
//     so that the newest comes first, to a delta of plan.Table or to tombstone.
//   - Wait: varint next timer, uvarint number of rows, varint latest of their times, uvarint highest row number, and the
//     map. It maps time and row number to the row. Type follow describes how it differs for rows that can be retracted.
package asof

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// History is the operator of a table that keeps earlier versions. A delta is an event time as a varint, followed
// by a delta of plan.Table. A tombstone has its record's timestamp instead, and no table delta. The table's rows are the operator's output.
type History struct {
	plan.HoldsNothing
	opstate.NoTimers
	Keep int64     `edit:"usable"` // for how long of event time a replaced version is kept
	Emit plan.Emit `edit:"-"`

	table string
	// captured makes the operator report late versions. For other tables the sender does, because only it can tell
	// them from the results of windows and timers.
	captured bool
	late     LateVersions

	versions opstate.Map
	val      []byte
}

// HistorySchemas returns the schemas of the versions of a table and of their index.
func HistorySchemas(table state.Schema) (own, index state.Schema) {
	own = state.Schema{Name: plan.RoleHistory.Of(table.Name), Kind: "opaque", Key: table.Key, Values: table.Values}
	return own, opstate.IndexSchema(table.Name, table.Key)
}

// InstallHistory makes the exchange of a table keep each replaced version for the given event time. captured says
// that it reads change events. It returns the state of the versions; the caller sets its TimeSources and AsOf.
func InstallHistory(e *plan.Exchange, keep time.Duration, captured bool) *plan.State {
	rows := e.OwnState()
	own, index := HistorySchemas(rows.Schema)
	e.Kind = &plan.Process{
		State: &plan.State{Schema: own}, Index: &plan.State{Schema: index}, Output: rows,
		NewOperator: func() plan.Operator {
			return &History{Keep: int64(keep), Emit: rows.Emit, table: rows.Schema.Name, captured: captured}
		},
	}
	e.OwnState().Settings = plan.SettingsOf("history", e.NewOperator())
	return e.OwnState()
}

// open opens the versions in the value of a History, and returns the clock of the batch that last wrote it.
func open(versions *opstate.Map, x *index.Index, val []byte) (clock int64) {
	r := enc.NewReader(val)
	clock = txstate.NoTime
	if val != nil {
		clock = r.Varint()
	}
	x.Fail(r.Err())
	versions.Open(x, 0, r.Rest())
	return clock
}

// versionKey returns the key of the version that begins at a time.
func versionKey(at int64) []byte { return opstate.AppendTime(nil, ^at) }

// Key implements plan.Operator.
func (o *History) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	clock := open(&o.versions, c.Index, old)
	var last []byte
	for _, d := range deltas {
		at, n := binary.Varint(d)
		if len(d) > n && d[n] == overtakenMark {
			o.addOvertaken(at, d[n+1:])
			continue
		}
		last = d[n:]
		if len(last) == 0 {
			last = []byte{plan.TableRemoves}
			at = o.addTombstone(at)
			o.reportIfLate(c, at, nil)
		} else {
			o.reportIfLate(c, at, last)
			o.addVersion(at, last)
		}
	}
	o.trim(c, clock)
	if last == nil { // all were overtaken
		return o.save(c.Now), true, nil
	}
	return o.save(c.Now), true, cmp.Or(c.RetractRow(key), o.publish(c, key, last))
}

// reportIfLate reports a change event behind the watermark, unless it repeats the version that is valid at its time, as
// the rows of another snapshot do. delta is nil for a tombstone.
func (o *History) reportIfLate(c *plan.KeyContext, at int64, delta []byte) {
	mark := plan.Watermark(c.Now)
	if !o.captured || !mark.Passed(at) {
		return
	}
	if valid, ok := versionAt(&o.versions, at); ok && bytes.Equal(valid.Value, delta) {
		return
	}
	c.Warn(o.late.Warning(c.Speller, o.table, at, mark))
	c.NoteLateVersion(LateVersion(c.Speller, o.table, at, mark))
}

// tombstone is the version of a removal that has no event time. Its timestamp comes from another clock, so it can lie
// after a version that follows it in the input. At most one lies between two other versions.
var tombstone = []byte{plan.TableRemoves, 1}

// timeOf returns the time at which a version begins.
func timeOf(version opstate.Entry) int64 { return ^opstate.TimeOf(version.Key) }

// addTombstone removes the newest version, whatever the tombstone's timestamp. It returns the time of the removal.
func (o *History) addTombstone(at int64) int64 {
	if newest, ok := o.versions.Front(); ok {
		if bytes.Equal(newest.Value, tombstone) {
			return max(at, timeOf(newest))
		}
		at = max(at, opstate.Plus(timeOf(newest), 1))
	}
	o.versions.Set(versionKey(at), tombstone)
	return at
}

// addVersion replaces any version with the same time. It also drops a tombstone that is next in time, because that came
// earlier in the input and must not remove it. A tombstone beyond another version stays, since it removes that one.
func (o *History) addVersion(at int64, delta []byte) {
	key := versionKey(at)
	if newest, ok := o.versions.Front(); ok && at < timeOf(newest) {
		if next, _ := o.versions.Preceding(key); bytes.Equal(next.Value, tombstone) {
			o.versions.Delete(next.Key)
		}
	}
	o.versions.Set(key, delta)
}

// trim drops the versions that had been replaced by the cutoff. written is the clock of the key's previous write. It
// protects the rows that Wait releases in this batch, whose times the cutoff may have passed.
func (o *History) trim(c *plan.KeyContext, written int64) {
	if written <= math.MinInt64+o.Keep {
		return
	}
	cutoff := min(written-o.Keep, c.Cutoff)
	if oldest, ok := versionAt(&o.versions, cutoff); ok {
		o.versions.DropFrom(append(slices.Clip(oldest.Key), 0))
	}
}

func (o *History) save(clock int64) []byte {
	o.val = o.versions.Save(enc.AppendVarint(o.val[:0], clock))
	return o.val
}

func versionAt(versions *opstate.Map, at int64) (opstate.Entry, bool) {
	return versions.AtOrAfter(versionKey(at))
}

func (o *History) publish(c *plan.KeyContext, key, delta []byte) error {
	row, needs := delta[1:], plan.EmitUpdates
	if delta[0] == plan.TableRemoves {
		row, needs = nil, plan.EmitDeletes
		c.Output.Delete(key)
	} else {
		c.Output.Put(key, row)
	}
	if o.Emit&needs == 0 {
		return nil
	}
	return c.Emit(row)
}

// DescribeRetention implements plan.RetentionDescriber.
func (o *History) DescribeRetention() (waiting, output string) {
	return "each version for " + plan.Duration(time.Duration(o.Keep)) + " of event time after the next", "until the row is removed"
}

// VersionAt returns the row that a key of a table had at a time; nil if it had none. history and indexState name the
// states of the table's History.
func VersionAt(tc *plan.TaskContext, history, indexState string, key []byte, at int64) ([]byte, error) {
	// The states are local, so there is no wait to cancel.
	b, ok, err := tc.State(history).Get(context.Background(), key)
	if err != nil || !ok {
		return nil, err
	}
	var versions opstate.Map
	x := tc.Index(indexState, key)
	open(&versions, x, b)
	if e, ok := versionAt(&versions, at); ok && e.Value[0] == plan.TableSets {
		return e.Value[1:], x.Err()
	}
	return nil, x.Err()
}

// Wait holds each row until the clock has passed the timestamp that it begins with, in the row encoding. It emits the
// rows of a key in order of time. A row that begins with AppendBehind instead is emitted at once.
type Wait struct {
	rows     opstate.Map
	key, val []byte
}

// AppendBehind begins a row that has arrived behind the watermark. The table's watermark has passed it too, so it need not
// wait. Unlike the rows that have waited, it can be late for the operators downstream.
func AppendBehind(dst []byte) []byte { return value.AppendBinary(dst, value.Value{}) }

// CutBehind removes what AppendBehind has appended, and reports whether the row begins with that.
func CutBehind(row []byte) (rest []byte, isBehind bool) { return bytes.CutPrefix(row, behindMark) }

var behindMark = AppendBehind(nil)

// InstallWait makes e the exchange of a Wait. It returns the state of the rows; the caller sets its TimeSources to those
// of the table, and its AsOf.
func InstallWait(e *plan.Exchange, rows state.Schema) *plan.State {
	return opstate.Install(e, rows, plan.AsArrived, func() plan.Operator { return new(Wait) })
}

// Key implements plan.Operator.
func (o *Wait) Key(c *plan.KeyContext, _, old []byte, _ [][]byte) (_ []byte, keep bool, err error) {
	var count, lastRow uint64
	latest := int64(math.MinInt64)
	r := enc.NewReader(old)
	if old != nil {
		_ = r.Varint()
		count = r.Uvarint()
		latest = r.Varint()
		lastRow = r.Uvarint()
		if r.Err() != nil {
			return nil, false, r.Err()
		}
	}
	o.rows.Open(c.Index, 0, r.Rest())
	for change := range c.Changes.All() {
		if _, isBehind := CutBehind(change.Row); isBehind {
			if err := c.Emit(change.Row); err != nil {
				return nil, false, err
			}
			continue
		}
		at, _, err := value.ViewBinary(change.Row)
		if err != nil {
			return nil, false, err
		}
		lastRow = lastRow + 1
		count = count + 1
		latest = max(latest, at.Nanos())
		o.key = enc.AppendUint64(opstate.AppendTime(o.key[:0], at.Nanos()), lastRow)
		o.rows.Set(o.key, change.Row)
	}
	var wake int64
	for e, ok := o.rows.Front(); ok; e, ok = o.rows.Front() {
		wake = opstate.Plus(opstate.TimeOf(e.Key), 1)
		if wake > c.Now {
			break
		}
		if err := c.Emit(e.Value); err != nil {
			return nil, false, err
		}
		o.rows.Delete(e.Key)
		count--
	}
	return o.save(WaitHeader{Wake: wake, Rows: count, Latest: latest, LastRow: lastRow}), count > 0, nil
}

// WaitHeader begins the value of a Wait.
type WaitHeader struct {
	Wake, Latest  int64
	Rows, LastRow uint64
}

func (o *Wait) save(h WaitHeader) []byte {
	o.val = enc.AppendVarint(enc.AppendUvarint(enc.AppendVarint(o.val[:0], h.Wake), h.Rows), h.Latest)
	o.val = o.rows.Save(enc.AppendUvarint(o.val, h.LastRow))
	return o.val
}

// Wake implements plan.Operator.
func (*Wait) Wake(val []byte) int64 { return enc.NewReader(val).Varint() }

// SetsTimers implements plan.Pageable.
func (*Wait) SetsTimers() bool { return true }

// Holds implements plan.Holding.
func (o *Wait) Holds(own *plan.State) (plan.Holder, bool) {
	return own.ClockHolder(o.WaitsWith()), true
}

// HarmOfGap implements plan.Remembering. Each row finds all versions in the table, whatever rows came before it.
func (*Wait) HarmOfGap() string { return "" }

// WaitsWith implements plan.Waiting.
func (*Wait) WaitsWith() string { return "row" }

// Waits implements plan.Waiting.
func (*Wait) Waits(val []byte) (count, until int64, err error) {
	r := enc.NewReader(val)
	_ = r.Varint()
	rows := r.Uvarint()
	latest := r.Varint()
	return int64(rows), opstate.Plus(latest, 1), r.Err()
}

// DescribeRetention implements plan.RetentionDescriber.
func (*Wait) DescribeRetention() (waiting, output string) {
	return "each row until the table's watermark has passed it", ""
}

// Grows implements plan.Growing.
func (*History) Grows(keyed bool) string { return plan.GrowsWithKeys(keyed) }
