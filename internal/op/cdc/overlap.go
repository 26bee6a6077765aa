package cdc

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/plan"
)

// overlap holds the rows that share a key within one transaction. A deferrable key allows that: UPDATE t SET id = id + 1
// inserts key 2 before it deletes the row that had this key. The events of such a table have whole old rows, which tell
// the rows apart.
//
// An insert also meets a row that is gone but for a truncate in another partition, or that a snapshot has read too
// early. An overlap therefore has no effect until a delete names one of its rows.
type overlap struct {
	rows   []version // the table shows the last
	proven bool      // a delete has named one of several rows
}

// version is a row and the position at which it was written.
type version struct {
	position debezium.Position
	row      []byte
}

// maxOverlap bounds the work for a table whose key is not unique at all.
const maxOverlap = 16

func overlapKey(key []byte) []byte { return append([]byte{ofOverlap}, key...) }

// overlapOf returns the overlap of a key; it has no rows if there is none.
func (o *Capture) overlapOf(key []byte, k keyState) (v overlap, err error) {
	if !k.overlaps {
		return v, nil
	}
	b, ok := o.tree.Get(overlapKey(key))
	if !ok { // it has expired
		return v, nil
	}
	r := enc.NewReader(b)
	r.Varint()
	v.proven = r.Bool()
	v.rows = enc.ReadList(r, func(r *enc.Reader) version { return version{debezium.ReadPosition(r), r.Bytes()} })
	return v, r.Done()
}

// overlapIn returns the overlap of an event's key, if that belongs to the event's transaction.
func (o *Capture) overlapIn(e *Event, k keyState) (overlap, error) {
	k.overlaps = k.overlaps && e.Position.SameTransaction(k.position)
	v, err := o.overlapOf(e.Key, k)
	if err != nil || !k.overlaps || len(v.rows) > 0 {
		return v, err
	}
	row, err := o.row(e.Key) // the overlap has expired, and this row is what is left of it
	return overlap{rows: []version{{k.position, row}}, proven: k.proven}, err
}

// show stores an overlap, and makes its last row that of the key.
func (o *Capture) show(e *Event, v overlap) {
	o.remember(overlapKey(e.Key), enc.AppendList(enc.AppendBool(nil, v.proven), v.rows, func(b []byte, r version) []byte {
		return enc.AppendBytes(r.position.Append(b), r.row)
	}))
	o.changed[string(e.Key)] = nonNil(bytes.Clone(v.rows[len(v.rows)-1].row))
	o.store(e.Key, keyState{
		position: e.Position, table: e.Table, live: true, overlaps: true, proven: v.proven, replay: e.Op == debezium.OpDelete,
	})
}

// warnIfOvertaken warns if a new row comes after a later event of its key from another partition. An overlap needs its
// events in order, and nothing in them says whether the key is deferrable.
func (o *Capture) warnIfOvertaken(e *Event, k keyState, arrival debezium.Arrival) {
	if e.Op == debezium.OpDelete || arrival != debezium.Ahead || k.snapshot || e.Position.File != 0 ||
		!debezium.Overtaken(e.Position, k.position, o.logStart) {
		return
	}
	o.c.Warn(plan.Warning{
		Subject: "table " + o.rows.Schema.Name + ", key in several partitions",
		Text: fmt.Sprintf("the events of the key %s come from several partitions, out of order; this is harmless unless "+
			"the key's constraint is deferrable, in which case the table may lose a row", value.KeyText(e.Key)),
		Remedy: "if it is deferrable, key the table by the primary key or use one partition, and take a new snapshot",
	})
}

// find returns the index of the last row that equals the old row of an event, or -1.
func (v *overlap) find(e *Event) int {
	for i, r := range slices.Backward(v.rows) {
		if e.Before != nil && bytes.Equal(r.row, e.Before) {
			return i
		}
	}
	return -1
}

// setInOverlap applies an event with a new row if that starts an overlap or belongs to one, and reports whether it has.
func (o *Capture) setInOverlap(e *Event, k keyState, row []byte) (bool, error) {
	if !k.live || !e.detailed || e.Op == debezium.OpSnapshot || e.Position.File != 0 { // MySQL checks keys row by row
		return false, nil
	}
	v, err := o.overlapIn(e, k)
	if err != nil {
		return false, err
	}
	repeated := e.Position.Same(k.position) && (e.Position.Unique() || !v.proven)
	adds := (e.Op == debezium.OpInsert || e.KeyChange) && !repeated
	switch {
	case adds && len(v.rows) == 0:
		old, err := o.row(e.Key)
		if err != nil {
			return false, err
		}
		v.rows = []version{{k.position, old}, {e.Position, row}}
	case adds:
		v.rows = append(v.rows, version{e.Position, row})
	case len(v.rows) == 0:
		return false, nil
	case repeated && e.Position.Unique():
		return true, nil
	default:
		i := v.find(e)
		if i < 0 {
			i = len(v.rows) - 1
		}
		v.rows[i] = version{e.Position, row}
	}
	if len(v.rows) > maxOverlap {
		v.rows = v.rows[1:]
		o.c.Warn(plan.Warning{
			Subject: "table " + o.rows.Schema.Name + ", duplicate key",
			Text: fmt.Sprintf("more than %d rows of one transaction have the key %s, so the table cannot follow them all",
				maxOverlap, value.KeyText(e.Key)),
			Remedy: "key the table by the primary key",
		})
	}
	o.show(e, v)
	return true, nil
}

// deleteInOverlap applies a delete if the key has another row after it, and reports whether it has.
func (o *Capture) deleteInOverlap(e *Event, k keyState) (bool, error) {
	v, err := o.overlapIn(e, k)
	if err != nil {
		return false, err
	}
	i := v.find(e)
	if v.proven && (i < 0 || e.Position.Unique() && e.Position.Same(k.position)) { // the connector repeats it
		return true, o.ignore(e, k)
	}
	if i < 0 {
		// The overlap may be only an apparent one, in a table whose deletes have just the key. So this is no bad record.
		if len(v.rows) > 0 && !e.Unlogged && !o.isTruncated(e.Table, v.rows[0].position) {
			o.c.Warn(plan.Warning{
				Subject: "table " + o.rows.Schema.Name + ", ambiguous delete",
				Text: fmt.Sprintf("the key %s has had several rows in one transaction, and the old row of a delete matches "+
					"none of them, so all are deleted", value.KeyText(e.Key)),
				Remedy: "if the key is deferrable, set REPLICA IDENTITY FULL in the database and take a new snapshot",
			})
		}
		return false, nil
	}
	v.rows = slices.DeleteFunc(slices.Delete(v.rows, i, i+1), func(r version) bool { return o.isTruncated(e.Table, r.position) })
	if len(v.rows) == 0 {
		return false, nil
	}
	v.proven = true
	o.show(e, v)
	return true, o.handOver(e, e.Before)
}
