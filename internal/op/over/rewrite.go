package over

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/accum"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// RewriteTimed rewrites the waiting rows in the state and the index of a Timed.
func RewriteTimed(keyColumns int, rewrite plan.RewriteValue) plan.RewriteRow {
	const waitingMap = 0
	return func(row plan.StoredRow) ([]byte, error) {
		if state.IsIndexKey(row.Key) {
			return opstate.RewriteTail(row, keyColumns, waitingMap, rewrite)
		}
		r := enc.NewReader(row.Value)
		readTimeOverHeader(r)
		return opstate.RewriteNextMap(row.Value, r, rewrite)
	}
}

// Rewriter is a Timed or an Ordered whose stored rows can be converted. The conversion must keep their order, and may
// change only the accumulators that have no rows in the index.
type Rewriter interface {
	accum.Accumulating
	// SortValues returns how many values of a row precede its arguments.
	SortValues() int
	RewriteValue(e *Edit, val []byte) ([]byte, error)
	RewriteIndexRow(e *Edit, key, val []byte) (newKey, newVal []byte, _ error)
}

// Edit converts the parts of a state whose values get other types.
type Edit struct {
	KeyColumns int
	// Delay is the change of Sorting.Closes, by which the times in the state of a Timed move.
	Delay time.Duration
	// Row converts a whole row, and Arguments only the arguments of its functions.
	Row, Arguments plan.RewriteValue
	// Cell and Accumulator convert the result and the saved accumulator of the function at a position.
	Cell, Accumulator func(function int, stored []byte) ([]byte, error)
}

// numberedRow converts a key in the map of an Ordered.
func (e *Edit) numberedRow(key []byte) ([]byte, error) {
	row, n := splitNumbered(key)
	row, err := e.Row(row)
	return numbered(row, n), err
}

// cells converts a value in the map of an Ordered.
func (e *Edit) cells(stored []byte) ([]byte, error) {
	cells, err := aggcell.Split(stored)
	for i := 0; i < len(cells) && err == nil; i++ {
		cells[i], err = e.Cell(i, cells[i])
	}
	return slices.Concat(cells...), err
}

// delayed moves the time with which a key or a value of a Timed begins.
func (e *Edit) delayed(stored []byte) ([]byte, error) {
	r := enc.NewReader(stored)
	at := opstate.ReadTime(r)
	return append(opstate.AppendTime(nil, at+int64(e.Delay)), r.Rest()...), r.Err()
}

// pastRow converts a value in the map of the rows that a Timed has emitted.
func (e *Edit) pastRow(stored []byte) ([]byte, error) {
	args, err := e.Arguments(stored[opstate.TimeSize:])
	if err != nil {
		return nil, err
	}
	return e.delayed(slices.Concat(stored[:opstate.TimeSize], args))
}

// appendAccumulators converts what frameValues.save has written.
func (e *Edit) appendAccumulators(dst []byte, v *frameValues, r *enc.Reader) ([]byte, error) {
	for i, a := range v.accumulators {
		if a == nil {
			continue
		}
		saved, err := e.Accumulator(i, r.Bytes())
		if err != nil {
			return nil, err
		}
		dst = enc.AppendBytes(dst, saved)
	}
	return dst, r.Done()
}

// SortValues implements Rewriter.
func (o *Timed) SortValues() int { return max(len(o.sorting.Descending), 1) }

// RewriteValue implements Rewriter.
func (o *Timed) RewriteValue(e *Edit, val []byte) ([]byte, error) {
	r := enc.NewReader(val)
	head := readTimeOverHeader(r)
	head.latest += int64(e.Delay) // the timer stays as it is, and is set again when it fires
	waiting, err := opstate.RewriteEntries(r.Bytes(), e.delayed, e.Row)
	if err != nil {
		return nil, err
	}
	past, err := opstate.RewriteMap(r.Bytes(), e.pastRow)
	if err != nil {
		return nil, err
	}
	out := enc.AppendBytes(enc.AppendBytes(head.append(nil), waiting), past)
	return e.appendAccumulators(out, &o.values, r)
}

// RewriteIndexRow implements Rewriter.
func (o *Timed) RewriteIndexRow(e *Edit, key, val []byte) (_, _ []byte, err error) {
	for id, rewrite := range []plan.RewriteValue{e.Row, e.pastRow} {
		if val, err = opstate.RewriteTail(plan.StoredRow{Key: key, Value: val}, e.KeyColumns, uint64(id), rewrite); err != nil {
			return nil, nil, err
		}
	}
	_, row, err := opstate.SplitIndexKey(key, e.KeyColumns)
	if err == nil && enc.NewReader(row).Uvarint() == 0 { // the map of the waiting rows
		key, err = opstate.RewriteTailKey(key, e.KeyColumns, nil, e.delayed)
	}
	return key, val, err
}

// SortValues implements Rewriter.
func (o *Ordered) SortValues() int { return o.sortKeys }

// RewriteValue implements Rewriter.
func (o *Ordered) RewriteValue(e *Edit, val []byte) (out []byte, _ error) {
	r := enc.NewReader(val)
	if o.horizon.Retention > 0 {
		out = enc.AppendVarint(out, r.Varint())
	}
	saved, err := opstate.RewriteEntries(r.Bytes(), e.numberedRow, e.cells)
	if err != nil {
		return nil, err
	}
	out = enc.AppendBytes(out, saved)
	if !o.values.Cumulative() {
		return out, r.Done()
	}
	return e.appendAccumulators(out, &o.values, r)
}

// RewriteIndexRow implements Rewriter.
func (o *Ordered) RewriteIndexRow(e *Edit, key, val []byte) (_, _ []byte, err error) {
	_, row, err := opstate.SplitIndexKey(key, e.KeyColumns)
	if err != nil || enc.NewReader(row).Uvarint() >= ownMaps {
		return key, val, err
	}
	if key, err = opstate.RewriteTailKey(key, e.KeyColumns, o.order, e.numberedRow); err != nil {
		return nil, nil, err
	}
	val, err = e.cells(val)
	return key, val, err
}
