package rel

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
)

// This file holds the operators that keep the rows of each key in an order.

// Ordering is the order of the columns in Input.Order.
type Ordering struct {
	Descending []bool `json:",omitempty"`
	Text       string `json:",omitempty"` // describes the order; it is part of the state's schema
}

// Ranking says how a TopN ranks rows with equal sort values.
type Ranking uint8

// The rankings have the names of their functions in SQL.
const (
	RowNumber Ranking = iota // the other fields break ties
	Rank                     // 1, 1, 3
	DenseRank                // 1, 1, 2
)

// TopN keeps the rows of each key whose rank is above Offset and at most Offset+Rows. Its results are updating, and its
// only Result is the rank. With a TTL, each input row expires by itself, unless the TopN is Spaced.
type TopN struct {
	Shuffle
	Order   Ordering
	Rows    int
	Offset  int     `json:",omitempty"`
	Ranking Ranking `json:",omitempty"`
	// Spaced keeps the first row of each key, and each next row that is at least the TTL later. The first column of the
	// order is then a time, and all columns ascend.
	Spaced bool `json:",omitempty"`
	// Closes, if set, is for append-only rows whose first key is a bound of their window. The results of a key are then
	// emitted once, when the watermark is that far past the bound, and later rows are late.
	Closes *time.Duration `json:",omitempty"`
	// Ends is like Closes, but for the updates of windows. The results are updating, and a key is forgotten when the
	// watermark is the AllowedLateness past that time.
	Ends            *time.Duration `json:",omitempty"`
	AllowedLateness time.Duration  `json:",omitempty"`
	// Spread is the most by which the event times of rows with the same bound can differ.
	Spread time.Duration `json:"-"`
}

func (t *TopN) derive(d *Deriver) Properties {
	p := d.results(&t.Exchange)
	if t.Closes != nil {
		p.Timed, p.Bounded = true, true
		return p
	}
	p.Producers = []Operator{t}
	p.Bounded = p.Bounded || t.Ends != nil
	p.Key, p.Unique = t.ownKey()
	if p.Unique && t.Ranking == RowNumber && !t.Spaced && !t.NullKeys.MayPass() {
		p.Key = append(p.Key, IDs(t.Results)...)
	} else {
		p.Key, p.Unique = d.carriedKey(&t.Shuffle, 0)
	}
	return p
}

func (t *TopN) text(*printer) string { return t.Selection() }

// Selection describes which rows are kept. It is part of the state's schema.
func (t *TopN) Selection() string {
	text := fmt.Sprintf("first %d by %s", t.Rows, t.Order.Text) + [...]string{Rank: " with ties", DenseRank: " with dense ties"}[t.Ranking]
	if t.Spaced {
		text += " in each " + t.State.TTL.After.String()
	}
	if t.Offset > 0 {
		text += fmt.Sprintf(" after %d", t.Offset)
	}
	if t.Closes != nil {
		text += ", closing after " + t.Closes.String()
	}
	if t.Ends != nil {
		text += ", ending after " + t.Ends.String()
	}
	return text
}

// Over adds to each row the values of functions over the rows of its key that precede it. Its Results are the values.
// Without columns to order by, the order is that of event time, and the results are append-only. Otherwise they are
// updating, unless it has Closes.
type Over struct {
	Shuffle
	Order  Ordering
	Values []Value
	// One of these limits how far back the frame reaches.
	Rows  int64         `json:",omitempty"`
	Range time.Duration `json:",omitempty"`
	// Retention bounds the state if the first column of the order is the event time: see opstate.Horizon. 0 means no bound.
	Retention time.Duration `json:",omitempty"`
	// Closes, if set, is for append-only rows whose order begins with an ascending time. Each is emitted once, when the
	// watermark is that far past its time. ClosesKeys says that the time is also part of the key, which is then forgotten.
	Closes     *time.Duration `json:",omitempty"`
	ClosesKeys bool           `json:",omitempty"`
	// Spread is the most by which the event times of rows with the same time can differ.
	Spread time.Duration `json:"-"`
}

// ByEventTime reports whether rows wait for the watermark and are emitted once.
func (o *Over) ByEventTime() bool { return len(o.Order.Descending) == 0 || o.Closes != nil }

// Calls returns the calls of the values. They retract, unless the frame only ever grows at its end.
func (o *Over) Calls() []aggfunc.Call {
	all := Calls(o.Values)
	if !o.ByEventTime() || o.Rows > 0 || o.Range > 0 || o.ClosesKeys {
		for i := range all {
			all[i] = all[i].Retracting()
		}
	}
	return all
}

func (o *Over) derive(d *Deriver) Properties {
	p := d.results(&o.Exchange)
	p.Timed = o.ByEventTime()
	p.Bounded = p.Bounded || o.ClosesKeys || o.Closes != nil && o.Range > 0
	if !p.Timed {
		p.Producers = []Operator{o}
	}
	p.Key, p.Unique = d.carriedKey(&o.Shuffle, 0)
	return p
}

func (o *Over) text(p *printer) string {
	return p.values(o.Values) + " by " + o.Order.Text + p.flag(fmt.Sprintf("%d rows", o.Rows), o.Rows > 0) +
		p.duration("range", o.Range) + p.duration("retention", o.Retention)
}
