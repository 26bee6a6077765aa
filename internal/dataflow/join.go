package dataflow

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/expr"
	"github.com/tridentd/tridentd/internal/windowop"
)

// Join matches the rows of two sides that have equal keys. With a State it is an interval join: rows match if their
// event times are at most Within apart, and wait in the state. Without one, rows match within a batch.
type Join struct {
	Shuffle
	Within time.Duration
	Pairs  bool // emit the matches; false for an anti join
}

func (j *Join) finish(g *Graph) {
	j.markSent()
	if j.State == nil {
		return
	}
	// A waiting row holds its time and the fields that later steps read.
	waiting := []Field{{"time", expr.Time}}
	for _, i := range slices.Concat(j.Carried(0), j.Carried(1)) {
		c := j.Next.Root.Columns[j.Fields[i].Column]
		waiting = append(waiting, Field{c.Name, c.Type})
	}
	j.State.Schema = windowop.JoinSchema(j.State.Name, StateColumns(j.Key), StateColumns(waiting))
	j.State.TimeSources = g.sourcesOf(&j.Exchange)
}

// StateLookup adds to each row the fields of the matching row of a state, as the current batch leaves it. Rows keep
// their order. Unless Outer[0] is set, those without a match are dropped.
type StateLookup struct {
	Shuffle
	// In is a Latest, or an Aggregate with a State and without keyed windows.
	In Operator
}

// Windows returns the windows of the state; nil if it has none.
func (l *StateLookup) Windows() *windowop.Windows {
	if a, ok := l.In.(*Aggregate); ok {
		return a.Windows
	}
	return nil
}

// LookupKey lists the fields that Send.Keys must supply: the start of the window, if there is one, and the state's key.
func (l *StateLookup) LookupKey() []Field {
	if l.Windows().Fixed() == nil {
		return l.In.Base().Key
	}
	return append([]Field{{WindowStart, expr.Time.NotNull()}}, l.In.Base().Key...)
}

// Row lists the fields of the state's rows in their stored order: window, key, values.
func (l *StateLookup) Row() []Field {
	var all []Field
	if w := l.Windows().Fixed(); w != nil {
		for _, c := range w.Columns() {
			all = append(all, Field{c.Name, expr.Time.NotNull()})
		}
	}
	all = append(all, l.In.Base().Key...)
	if t, ok := l.In.(*Latest); ok {
		return append(all, t.Values...)
	}
	for _, v := range l.In.(*Aggregate).Values {
		all = append(all, v.Field)
	}
	return all
}

func (l *StateLookup) finish(*Graph) { l.markSent() }
