// Package topn keeps the first rows of each key in a given order.
//
// # Stored layout
//
// A key's value is a uvarint, the highest node number, and the root of an updating.Multiset of its rows. The nodes are
// in the index state.
package topn

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Operator keeps the first N rows of each key in a given order.
//
// A row is its sort values followed by its fields, in the row encoding. The fields break ties, so the result does not
// depend on the order of arrival. The identity of a result is the key and its rank.
type Operator struct {
	opstate.NoTimers
	N          int
	Descending []bool // for each sort value
	// AppendOnly promises that no row is retracted, so rows beyond the first N are not kept.
	AppendOnly bool

	compare  func(a, b []byte) int
	index    opstate.Trees
	changes  []updating.Change
	val, out []byte
}

// Install makes e the exchange of a top-N with the settings of op.
func Install(e *plan.Exchange, rows state.Schema, op Operator) {
	opstate.Install(e, rows, func() plan.Operator { return new(op) })
}

// Ranked is what Operator emits for each rank whose row has changed. Row is nil if the rank is now vacant.
type Ranked struct {
	Rank int64 // from 1
	Row  []byte
}

// ReadRanked decodes what Operator emits.
func ReadRanked(b []byte) (Ranked, error) {
	r := enc.NewReader(b)
	return Ranked{r.Varint(), r.Nullable()}, r.Done()
}

// Key implements plan.Operator.
func (o *Operator) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	lastID, n := binary.Uvarint(old)
	o.index.Begin(c, key, lastID)
	if o.compare == nil {
		o.compare = totalOrder(updating.ByValues(o.Descending...))
	}
	rows := updating.Multiset{Tree: o.index.Open(old[max(n, 0):], o.compare)}
	before := o.first(rows)
	if o.changes, err = updating.ReadChanges(o.changes[:0], deltas...); err != nil {
		return nil, false, err
	}
	if o.AppendOnly {
		if o.changes = o.candidates(o.changes, before); len(o.changes) == 0 {
			return old, old != nil, o.index.Err
		}
	}
	for _, change := range o.changes {
		if _, err := rows.Add(change.Row, change.Retract); err != nil {
			return nil, false, cmp.Or(o.index.Err, err)
		}
	}
	after := o.first(rows)
	if o.AppendOnly && len(after) == o.N {
		updating.DropAfter(rows.Tree, after[o.N-1])
	}
	o.val = append(binary.AppendUvarint(o.val[:0], o.index.LastID), rows.Save()...)
	return o.val, !rows.Empty(), cmp.Or(o.index.Err, o.emit(c, before, after))
}

// totalOrder breaks the ties of an order, such as 0 and -0, by the encoding.
func totalOrder(compare func(a, b []byte) int) func(a, b []byte) int {
	return func(a, b []byte) int {
		if bytes.Equal(a, b) {
			return 0
		}
		if c := compare(a, b); c != 0 {
			return c
		}
		return bytes.Compare(a, b)
	}
}

// candidates returns the inserts that can get a rank, given the rows that have one. It reuses the memory of inserts.
func (o *Operator) candidates(inserts []updating.Change, ranked [][]byte) []updating.Change {
	var bound []byte // N rows are at least as good
	if len(ranked) == o.N {
		bound = ranked[o.N-1]
	}
	best := inserts[:0]
	cut := func() {
		slices.SortFunc(best, func(a, b updating.Change) int { return o.compare(a.Row, b.Row) })
		best, bound = best[:o.N], best[o.N-1].Row
	}
	for _, insert := range inserts {
		if bound != nil && o.compare(insert.Row, bound) >= 0 {
			continue
		}
		if best = append(best, insert); len(best)/2 >= o.N {
			cut()
		}
	}
	if len(best) > o.N {
		cut()
	}
	return best
}

// first returns the rows that have a rank.
func (o *Operator) first(rows updating.Multiset) (all [][]byte) {
	for row, count := range rows.All() {
		for range updating.Occurrences(count) {
			if all = append(all, row); len(all) == o.N {
				return all
			}
		}
	}
	return all
}

func (o *Operator) emit(c *plan.KeyContext, before, after [][]byte) error {
	for i := range max(len(before), len(after)) {
		var row []byte
		if i < len(after) {
			if row = after[i]; i < len(before) && bytes.Equal(row, before[i]) {
				continue
			}
		}
		o.out = enc.AppendNullable(enc.AppendVarint(o.out[:0], int64(i+1)), row)
		if err := c.Emit(o.out); err != nil {
			return err
		}
	}
	return nil
}

// Keeps implements plan.Keeping.
func (o *Operator) Keeps() (waiting, output string) {
	if o.AppendOnly {
		return fmt.Sprintf("indefinitely: %d rows for each key", o.N), ""
	}
	return "all rows, until they are retracted", ""
}

// Grows implements plan.Growing.
func (o *Operator) Grows(keyed bool) string {
	if o.AppendOnly {
		return plan.GrowsWithKeys(keyed)
	}
	return updating.GrowsWithRows
}
