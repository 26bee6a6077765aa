package rel

import (
	"fmt"
	"time"
)

// This file holds the operators that keep the rows of each key in an order.

// Ordering is the order of the columns in Input.Order.
type Ordering struct {
	Descending []bool `json:",omitempty"`
	Text       string `json:",omitempty"` // describes the order; it is part of the state's schema
}

// TopN keeps the first Rows rows of each key. Its results are updating, and its only Result is the rank.
type TopN struct {
	Shuffle
	Order Ordering
	Rows  int
}

func (t *TopN) derive(d *Deriver) Properties {
	p := d.results(&t.Exchange)
	p.Producers = []Operator{t}
	if p.Key, p.Unique = t.ownKey(); p.Unique {
		p.Key = append(p.Key, IDs(t.Results)...)
	} else {
		p.Key, p.Unique = d.carriedKey(&t.Shuffle, 0)
	}
	return p
}

func (t *TopN) text(*printer) string { return fmt.Sprintf("first %d by %s", t.Rows, t.Order.Text) }

// Over adds to each row the values of functions over the rows of its key that precede it. Its Results are the values.
// Without columns to order by, the order is that of event time, and the results are append-only. Otherwise they are
// updating.
type Over struct {
	Shuffle
	Order  Ordering
	Values []Value
	// One of these limits how far back the frame reaches.
	Rows  int64         `json:",omitempty"`
	Range time.Duration `json:",omitempty"`
}

// ByEventTime reports whether rows wait for the watermark and are emitted once.
func (o *Over) ByEventTime() bool { return len(o.Order.Descending) == 0 }

func (o *Over) derive(d *Deriver) Properties {
	p := d.results(&o.Exchange)
	if p.Timed = o.ByEventTime(); !p.Timed {
		p.Producers = []Operator{o}
	}
	p.Key, p.Unique = d.carriedKey(&o.Shuffle, 0)
	return p
}

func (o *Over) text(p *printer) string {
	return p.values(o.Values) + " by " + o.Order.Text + p.flag(fmt.Sprintf("%d rows", o.Rows), o.Rows > 0) +
		p.duration("range", o.Range)
}
