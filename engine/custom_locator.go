package engine

import (
	"errors"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/op/custom"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// locator makes the deltas of a custom aggregate in one task, which name the records of their values. It is nil for
// other aggregates, whose deltas are their cells.
type locator struct {
	aggregate *custom.Aggregate
	origins   custom.Origins
	timed     bool // the operator needs the event time of each value
	cells     []byte
}

func newLocator(step string, a aggregation, timed bool) *locator {
	aggregate := customOf(step, a)
	if aggregate == nil {
		return nil
	}
	return &locator{aggregate: aggregate, origins: custom.Origins{Combined: aggcell.HasCombine(a.Columns())}, timed: timed}
}

func (l *locator) reset() {
	if l != nil {
		l.origins.Reset()
	}
}

// note records that the current value has been added to a slot.
func (l *locator) note(rc *rec, slot int) {
	if l != nil {
		l.addOrigin(rc, slot)
	}
}

func (l *locator) addOrigin(rc *rec, slot int) {
	at := int64(txstate.NoTime)
	if l.timed {
		at = rc.time
	}
	switch {
	case rc.r != nil:
		l.origins.Add(rc.tc.Batch, slot, &rc.tc.Partition, rc.offset, at)
	case rc.from != nil && rc.from.record:
		l.origins.Add(rc.tc.Batch, slot, &rc.from.part, rc.from.offset, at)
	default:
		l.origins.Add(rc.tc.Batch, slot, nil, 0, at)
	}
}

// undoes reports whether a table must be able to undo the next value. That has a cost for an agg.Combine, which is of no
// use if a bad record stops the task.
func (l *locator) undoes(rc *rec, step string) bool {
	if l == nil || !l.origins.Combined {
		return true
	}
	return rc.tc.Policy(plan.RejectBad, step) != plan.Stop
}

// slotEncoder is an agg.Table of any type.
type slotEncoder interface {
	Append(dst []byte, slot int) []byte
}

// appendDelta appends the delta of the slot of a key. It stops the task if a user's accumulator cannot be stored.
func (l *locator) appendDelta(rc *rec, dst []byte, table slotEncoder, slot int, key []byte) []byte {
	if l == nil {
		return table.Append(dst, slot)
	}
	if err := l.encode(table, slot); err != nil {
		rc.fail(l.aggregate.Stop(key, err))
		return dst
	}
	return l.origins.AppendDelta(dst, slot, l.cells)
}

// accepts reports whether the value that has just been added to a slot can be sent. If a failure has made the step send
// its values one by one, a value that cannot be stored is a bad record.
func (l *locator) accepts(rc *rec, table slotEncoder, slot int) bool {
	if l == nil || !slices.Contains(rc.tc.Uncombined, l.aggregate.Step) {
		return true
	}
	err := l.encode(table, slot)
	if err != nil {
		rc.bad(l.aggregate.Step, errors.Unwrap(err))
	}
	return err == nil
}

// encode puts the cells of a slot into l.cells.
func (l *locator) encode(table slotEncoder, slot int) (err error) {
	defer func() {
		switch v := recover().(type) {
		case nil:
		case *batch.Error:
			err = v
		default:
			err = batch.NewError(batch.Permanent, batch.CodeUserError, "", panicError(v), "fix the accumulator's marshaler")
		}
	}()
	l.cells = table.Append(l.cells[:0], slot)
	return nil
}
