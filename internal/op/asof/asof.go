// Package asof looks up the row that a table had at a given time. That takes two operators: [History] keeps the
// versions of the table's rows, and [Wait] holds each row that looks one up until the table's watermark has passed its
// time.
//
// # Stored layout
//
// Both keep a tree for each key, whose nodes are in the index state.
//
//   - History: varint clock of the batch that last wrote the key, uvarint highest node number, and the root. The tree
//     maps event times to deltas of plan.Table, newest first.
//   - Wait: varint next timer, uvarint number of rows, varint latest of their times, uvarint highest node number,
//     uvarint highest row number, and the root. The tree maps time and row number to the row.
package asof

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"math"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// History is the operator of a table that keeps earlier versions. A delta is an event time as a varint, followed
// by a delta of plan.Table. A tombstone has its record's timestamp instead, and no table delta. The table's rows are the operator's output.
type History struct {
	opstate.NoTimers
	Keep int64 // for how long of event time a replaced version is kept
	Emit plan.Emit

	index opstate.Trees
	val   []byte
}

// HistorySchemas returns the schemas of the versions of a table and of their tree nodes.
func HistorySchemas(table state.Schema) (own, index state.Schema) {
	own = state.Schema{Name: table.Name + plan.HistorySuffix, Kind: "opaque", Key: table.Key, Values: table.Values}
	return own, opstate.IndexSchema(table.Name, table.Key)
}

// InstallHistory makes the exchange of a table keep each replaced version for the given event time. It returns the
// state of the versions; the caller sets its TimeSources.
func InstallHistory(e *plan.Exchange, keep time.Duration) *plan.State {
	rows := e.State
	own, index := HistorySchemas(rows.Schema)
	e.Merge, e.Output, e.State, e.Index = nil, rows, &plan.State{Schema: own}, &plan.State{Schema: index}
	e.Operator = func() plan.Operator { return &History{Keep: int64(keep), Emit: rows.Emit} }
	return e.State
}

// versions is the value of a History: a tree of table deltas by event time, newest first.
type versions struct {
	clock  int64 // of the batch that last wrote the key
	lastID uint64
	root   []byte
}

func readVersions(b []byte) (versions, error) {
	if b == nil {
		return versions{clock: txstate.NoTime}, nil
	}
	r := enc.NewReader(b)
	return versions{r.Varint(), r.Uvarint(), r.Rest()}, r.Err()
}

// newestFirst orders the keys of opstate.AppendTime.
func newestFirst(a, b []byte) int { return bytes.Compare(b, a) }

// Key implements plan.Operator.
func (o *History) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	v, err := readVersions(old)
	if err != nil {
		return nil, false, err
	}
	o.index.Begin(c, key, v.lastID)
	tree := o.index.Open(v.root, newestFirst)
	var last []byte
	for _, d := range deltas {
		at, n := binary.Varint(d)
		if last = d[n:]; len(last) == 0 { // a tombstone removes the newest version, whatever its timestamp
			last = []byte{plan.TableRemoves}
			for newest := range tree.All() {
				at = max(at, opstate.Plus(opstate.TimeOf(newest), 1))
				break
			}
		}
		tree.Set(opstate.AppendTime(nil, at), last)
	}
	// Rows that Wait releases in this batch may be older than its clock allows for, but not than an earlier one's.
	if v.clock > math.MinInt64+o.Keep {
		updating.DropAfter(tree, opstate.AppendTime(nil, v.clock-o.Keep))
	}
	o.val = append(enc.AppendUvarint(enc.AppendVarint(o.val[:0], c.Now), o.index.LastID), tree.Save()...)
	return o.val, true, cmp.Or(o.index.Err, o.publish(c, key, last))
}

func (o *History) publish(c *plan.KeyContext, key, delta []byte) error {
	row, needs := delta[1:], plan.EmitUpdates
	if delta[0] == plan.TableRemoves {
		row, needs = nil, plan.EmitDeletes
		c.Delete(key)
	} else {
		c.Put(key, row)
	}
	if o.Emit&needs == 0 {
		return nil
	}
	return c.Emit(row)
}

// Keeps implements plan.Keeping.
func (o *History) Keeps() (waiting, output string) {
	return "each version for " + plan.Duration(time.Duration(o.Keep)) + " of event time after the next", "until the row is removed"
}

// VersionAt returns the row that a key of a table had at a time; nil if it had none. history and nodes read the states
// of the table's History.
func VersionAt(ctx context.Context, history, nodes state.Reader, key []byte, at int64) ([]byte, error) {
	b, ok, err := history.Get(ctx, key)
	if err != nil || !ok {
		return nil, err
	}
	v, err := readVersions(b)
	if err != nil {
		return nil, err
	}
	var x opstate.Trees
	x.Begin(&plan.KeyContext{Node: func(k []byte) ([]byte, bool, error) { return nodes.Get(ctx, k) }}, key, v.lastID)
	for _, delta := range x.Open(v.root, newestFirst).From(opstate.AppendTime(nil, at)) {
		if delta[0] == plan.TableSets {
			return delta[1:], x.Err
		}
		break
	}
	return nil, x.Err
}

// Wait holds each row until the clock has passed the timestamp that it begins with, in the row encoding. It emits the
// rows of a key in order of time.
type Wait struct {
	index   opstate.Trees
	changes []updating.Change
	val     []byte
}

// InstallWait makes e the exchange of a Wait. It returns the state of the rows; the caller sets its TimeSources to those
// of the table.
func InstallWait(e *plan.Exchange, rows state.Schema) *plan.State {
	return opstate.Install(e, rows, func() plan.Operator { return new(Wait) })
}

// Key implements plan.Operator.
func (o *Wait) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	var count, lastID, lastRow uint64
	latest := int64(math.MinInt64)
	r := enc.NewReader(old)
	if old != nil {
		_, count, latest, lastID, lastRow = r.Varint(), r.Uvarint(), r.Varint(), r.Uvarint(), r.Uvarint()
	}
	o.index.Begin(c, key, lastID)
	rows := o.index.Open(r.Rest(), bytes.Compare)
	if o.changes, err = updating.ReadChanges(o.changes[:0], deltas...); err != nil || r.Err() != nil {
		return nil, false, cmp.Or(err, r.Err())
	}
	for _, change := range o.changes {
		at, _, err := value.ViewBinary(change.Row)
		if err != nil {
			return nil, false, err
		}
		lastRow, count, latest = lastRow+1, count+1, max(latest, at.Nanos())
		rows.Set(enc.AppendUint64(opstate.AppendTime(nil, at.Nanos()), lastRow), change.Row)
	}
	var released [][]byte
	var wake int64
	for k, row := range rows.All() {
		if wake = opstate.Plus(opstate.TimeOf(k), 1); wake > c.Now {
			break
		}
		if released, err = append(released, k), c.Emit(row); err != nil {
			return nil, false, err
		}
	}
	for _, k := range released {
		rows.Delete(k)
	}
	o.val = enc.AppendVarint(enc.AppendUvarint(enc.AppendVarint(o.val[:0], wake), count-uint64(len(released))), latest)
	o.val = enc.AppendUvarint(enc.AppendUvarint(o.val, o.index.LastID), lastRow)
	o.val = append(o.val, rows.Save()...)
	return o.val, !rows.Empty(), o.index.Err
}

// Wake implements plan.Operator.
func (*Wait) Wake(val []byte) int64 { return enc.NewReader(val).Varint() }

// WaitsWith implements plan.Waiting.
func (*Wait) WaitsWith() string { return "row" }

// Waits implements plan.Waiting.
func (*Wait) Waits(val []byte) (count, until int64, err error) {
	r := enc.NewReader(val)
	_, rows, latest := r.Varint(), r.Uvarint(), r.Varint()
	return int64(rows), opstate.Plus(latest, 1), r.Err()
}

// Keeps implements plan.Keeping.
func (*Wait) Keeps() (waiting, output string) {
	return "each row until the table's watermark has passed it", ""
}

// Grows implements plan.Growing.
func (*History) Grows(keyed bool) string { return plan.GrowsWithKeys(keyed) }
