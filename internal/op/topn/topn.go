// Package topn keeps the first rows of each key in a given order.
//
// # Stored layout
//
// Without ties, a key's value is an opstate.Map that counts its rows. The head of the map has the rows with a rank.
//
// With ties, it is two counting maps. The first, with its length, has the sort keys of the rows. The second has the
// rows, each after its sort key.
//
// With a gap, it is the map of the results, with its length, and the map that counts all rows.
//
// If the top-N deduplicates, the value of the key that is all null is always one map that counts its rows.
//
// If keys close or end, the varint time at which the key does precedes its value.
package topn

import (
	"bytes"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Ties says how rows with equal sort values are ranked.
type Ties uint8

// The ways to rank rows that tie.
const (
	Break Ties = iota // by their fields, like ROW_NUMBER
	Share             // with one rank, after which as many are skipped as there are further rows, like RANK
	Dense             // with one rank, after which none is skipped, like DENSE_RANK
)

// Operator keeps the rows of each key that have one of N ranks in a given order.
//
// A row is its sort values followed by its fields, in the row encoding. The result does not depend on the order of
// arrival.
type Operator struct {
	plan.HoldsNothing
	opstate.NoTimers
	N      int
	Offset int // the number of ranks before those that are kept
	Ties   Ties
	// IgnoresRanks says that nothing reads the ranks. A row that ties is then not emitted again when its rank changes.
	IgnoresRanks bool
	Descending   []bool // for each sort value
	// AppendOnly promises that no row is retracted, so rows beyond the last rank are not kept.
	AppendOnly bool
	// Gap, if it is not 0, replaces the other settings. The operator then keeps the first row, and each next row whose first
	// sort value, a time, is at least Gap later. All sort values ascend, and all results have rank 1.
	Gap int64
	// Closes, if set, holds back the results of a key until the watermark reaches ClosingTime. The key is then forgotten.
	Closes *time.Duration
	// Ends is like Closes, but each change is emitted at once. A key closes the AllowedLateness after its ClosingTime.
	Ends            *time.Duration
	AllowedLateness time.Duration

	rows          opstate.Map
	ofNullKey     everyRow
	before, after [][]byte
	val, out      []byte
}

// Install makes e the exchange of a top-N with the settings of op. It deduplicates if e.NullKeys has a rule.
func Install(e *plan.Exchange, rows state.Schema, op Operator) {
	op.rows = opstate.Map{Order: opstate.ByValues(op.Descending), Counted: true, Keep: op.Offset + op.N, Truncated: op.AppendOnly}
	own := opstate.Install(e, rows, plan.Consolidated, func() plan.Operator {
		o := new(op)
		o.ofNullKey = newEveryRow(e.NullKeys, op.Descending)
		if op.Gap > 0 {
			return newSpaced(op.Gap, o.ofNullKey)
		}
		var r ranking = o
		if op.Ties != Break {
			r = newTied(op)
		}
		if op.Closes != nil {
			return &closing{ranking: r, after: *op.Closes}
		}
		if op.Ends != nil {
			return &following{ranking: r, after: *op.Ends, lateness: op.AllowedLateness}
		}
		return r
	})
	if e.NullKeys.Rule != plan.NullsByOperator { // the schema describes all other settings
		own.Settings = plan.SettingsOf("dedup of changes", struct{}{})
		own.RetractsByNullRule = true
	}
}

// Ranked is what Operator emits for each result that has changed.
type Ranked struct {
	Rank    int64  // from 1
	Number  uint64 // with ties, it tells equal rows apart, from 1; otherwise it is 0
	Deleted bool
	Final   bool // the result has not changed, and its key has closed
	Row     []byte
}

func (r *Ranked) append(dst []byte) []byte {
	dst = enc.AppendUvarint(enc.AppendVarint(dst, r.Rank), r.Number)
	dst = enc.AppendBool(enc.AppendBool(dst, r.Deleted), r.Final)
	return append(dst, r.Row...)
}

// ReadRanked decodes what Operator emits.
func ReadRanked(b []byte) (Ranked, error) {
	r := enc.NewReader(b)
	return Ranked{r.Varint(), r.Uvarint(), r.Bool(), r.Bool(), r.Rest()}, r.Err()
}

// AppendIdentity appends, in the key encoding, what distinguishes a result from the others of its key: its rank or, with
// ties, its row.
func (r *Ranked) AppendIdentity(dst []byte) []byte {
	if r.Number == 0 {
		return value.AppendKeyInt(dst, r.Rank)
	}
	return updating.AppendIdentity(dst, [2]uint64{r.Number}, [2][]byte{r.Row})
}

// Key implements plan.Operator.
func (o *Operator) Key(c *plan.KeyContext, key, old []byte, _ [][]byte) (_ []byte, keep bool, err error) {
	if o.ofNullKey.takes(key) {
		return o.ofNullKey.apply(c, old)
	}
	o.rows.Open(c.Index, 0, old)
	o.before = o.appendRanked(o.before[:0])
	for change := range c.Changes.All() {
		o.rows.Add(change.Row, change.Count())
	}
	o.val = o.rows.Save(o.val[:0])
	o.after = o.appendRanked(o.after[:0])
	return o.val, len(o.val) > 0, o.emit(c)
}

// Results implements plan.Enumerating.
func (o *Operator) Results(c *plan.KeyContext, key, val []byte) error {
	if o.ofNullKey.takes(key) {
		return o.ofNullKey.results(c, val)
	}
	o.rows.Open(c.Index, 0, val)
	o.before, o.after = o.before[:0], o.appendRanked(o.after[:0])
	return o.emit(c)
}

// appendRanked appends the rows that have a rank.
func (o *Operator) appendRanked(dst [][]byte) [][]byte {
	for e := range o.rows.All() {
		for range e.Count {
			dst = append(dst, e.Key)
			if len(dst) == o.Offset+o.N {
				return dst
			}
		}
	}
	return dst
}

func (o *Operator) emit(c *plan.KeyContext) error {
	at := func(rows [][]byte, i int) []byte {
		if i < len(rows) {
			return rows[i]
		}
		return nil
	}
	for i := o.Offset; i < max(len(o.before), len(o.after)); i++ {
		was, is := at(o.before, i), at(o.after, i)
		if was != nil && is != nil && bytes.Equal(was, is) {
			continue
		}
		if was != nil && c.Retract != nil {
			if err := c.Retract(o.encode(i, was)); err != nil {
				return err
			}
		}
		if err := c.Emit(o.encode(i, is)); err != nil {
			return err
		}
	}
	return nil
}

func (o *Operator) encode(position int, row []byte) []byte {
	o.out = (&Ranked{Rank: int64(position + 1), Deleted: row == nil, Row: row}).append(o.out[:0])
	return o.out
}

// DescribeRetention implements plan.RetentionDescriber.
func (o *Operator) DescribeRetention() (waiting, output string) {
	switch {
	case o.AppendOnly && o.Ties == Break:
		return fmt.Sprintf("indefinitely: %d rows for each key", o.Offset+o.N), ""
	case o.AppendOnly:
		return fmt.Sprintf("indefinitely: the rows of %d ranks for each key", o.Offset+o.N), ""
	}
	return "all rows, until they are retracted", ""
}

// Grows implements plan.Growing.
func (o *Operator) Grows(keyed bool) string {
	switch {
	case !o.AppendOnly:
		return updating.GrowsWithRows
	case o.Ties != Break:
		return "grows with the number of keys, and of rows that tie"
	}
	return plan.GrowsWithKeys(keyed)
}
