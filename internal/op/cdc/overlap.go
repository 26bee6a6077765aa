package cdc

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/plan"
)

// overlap holds the rows that share a key within one transaction. A deferrable key allows that: UPDATE t SET id = id + 1
// inserts key 2 before it deletes the row that had this key. The events of such a table have whole old rows, which tell
// the rows apart.
//
// An insert can also find an existing row without a real overlap: the truncate that removed the row may still be
// waiting in another partition, or a snapshot may have read the row before its insert arrived. An overlap therefore has
// no effect until a delete names one of its rows.
type overlap struct {
	rows   []version // the table shows the last
	proven bool      // a delete has named one of several rows
}

// version is a row and the position at which it was written.
type version struct {
	position debezium.Position
	row      []byte
	hidden   bool // see Event.Hidden
}

// maxOverlap bounds the work for a table whose key is not unique at all.
const maxOverlap = 16

// overlapIn returns a copy of the overlap of an event's key. It has no rows unless it belongs to the event's transaction.
func (x *entry) overlapIn(e *Event) overlap {
	switch {
	case !x.overlaps || !e.Position.SameTransaction(x.position):
		return overlap{}
	case len(x.versions) == 0: // the overlap has expired, and this row is what is left of it
		return overlap{rows: []version{{x.position, x.row, x.hidden}}, proven: x.proven}
	}
	return overlap{rows: slices.Clone(x.versions), proven: x.proven}
}

// show stores an overlap, and makes its last row that of the key.
func (o *rules) show(x *entry, e *Event, v overlap) {
	last := v.rows[len(v.rows)-1]
	o.put(x, e, keyState{
		overlaps: true, proven: v.proven, replay: e.Op == debezium.OpDelete, hidden: last.hidden,
		versions: v.rows, expires: o.forgetAt(x),
	}, last.row)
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
func (o *rules) setInOverlap(x *entry, e *Event, row []byte) (bool, error) {
	if !x.live || !e.detailed || e.Op == debezium.OpSnapshot || e.Position.File != 0 { // MySQL checks keys row by row
		return false, nil
	}
	v := x.overlapIn(e)
	repeated := e.Position.Same(x.position) && (e.Position.Unique() || !v.proven)
	adds := (e.Op == debezium.OpInsert || e.KeyChange) && !repeated
	switch {
	case adds && len(v.rows) == 0:
		v.rows = []version{{x.position, x.row, x.hidden}, {e.Position, row, e.Hidden}}
	case adds:
		v.rows = append(v.rows, version{e.Position, row, e.Hidden})
	case len(v.rows) == 0:
		return false, nil
	case repeated && e.Position.Unique():
		return true, nil
	default:
		i := v.find(e)
		if i < 0 {
			i = len(v.rows) - 1
		}
		v.rows[i] = version{e.Position, row, e.Hidden}
	}
	if len(v.rows) > maxOverlap {
		v.rows = v.rows[1:]
		err := checkRisk(o.c.Warn, e, debezium.OtherKey, plan.Warning{
			Subject: "table " + o.table + ", duplicate key",
			Text: fmt.Sprintf("more than %d rows of one transaction have the key %s, so the table cannot follow them all",
				maxOverlap, value.KeyText(e.Key)),
			Remedy: "key the table by the primary key",
		})
		if err != nil {
			return false, err
		}
	}
	o.show(x, e, v)
	return true, nil
}

// deleteInOverlap applies a delete if the key has another row after it, and reports whether it has.
func (o *rules) deleteInOverlap(x *entry, e *Event) (bool, error) {
	v := x.overlapIn(e)
	i := v.find(e)
	if v.proven && (i < 0 || e.Position.Unique() && e.Position.Same(x.position)) { // the connector repeats it
		return true, o.ignore(x, e)
	}
	if i < 0 {
		// The overlap may be only an apparent one, in a table whose deletes have just the key. So this is no bad record.
		if len(v.rows) > 0 && !e.Unlogged && !o.isTruncated(e.Table, v.rows[0].position) {
			o.c.Warn(plan.Warning{
				Subject: "table " + o.table + ", ambiguous delete",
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
	o.show(x, e, v)
	return true, o.handOver(e, e.Before)
}
