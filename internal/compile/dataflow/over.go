package dataflow

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/internal/op/over"
)

// Over adds to each row the values of functions over the rows of its key that precede it: see over.Frame.
type Over struct {
	Shuffle
	Values []Value
	Rows   int64
	Range  time.Duration
	// Descending has the directions of Send.Order, and the results are updating. If it is empty, the order is that of
	// event time, and the results are append-only.
	Descending []bool
	Order      string // describes the order; it is part of the state's schema
}

// ByEventTime reports whether rows wait for the watermark and are emitted once.
func (o *Over) ByEventTime() bool { return len(o.Descending) == 0 }

// Frame describes the functions and the rows that they cover.
func (o *Over) Frame() over.Frame {
	return over.Frame{Functions: functionsOf(o.Values), Rows: o.Rows, Range: int64(o.Range)}
}

// Declare creates the root columns of the next stage.
func (o *Over) Declare() {
	o.Shuffle.Declare(nil)
	for _, v := range o.Values {
		o.Added = append(o.Added, o.Next.addResult(v.Name, v.Type))
	}
	if o.ByEventTime() {
		o.Next.addTime()
	} else {
		o.produce()
	}
}

func (o *Over) finish(g *Graph) {
	o.markSent()
	settings := []string{fmt.Sprintf("over %d rows, %s by %s", o.Rows, o.Range, o.Order)}
	for _, f := range o.Frame().Functions {
		settings = append(settings, fmt.Sprintf("%s(%s %s)/%d", f.Name, f.Type, f.Param, f.Args))
	}
	if o.finishRows(settings...); o.ByEventTime() {
		o.State.TimeSources = g.sourcesOf(&o.Exchange)
	}
}
