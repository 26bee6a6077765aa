package dataflow

import (
	"time"

	"github.com/tridentd/tridentd/internal/compile/expr"
	"github.com/tridentd/tridentd/internal/op/aggregate"
	"github.com/tridentd/tridentd/internal/op/join"
	"github.com/tridentd/tridentd/window"
)

// Join matches the rows of two sides that have equal keys. Without a State, rows match within a batch. With one, they
// wait in it: until no row can match their event times or, if the join is Unbounded, until they are retracted or expire.
type Join struct {
	Shuffle
	// One of these says which event times match in an interval join: see join.Interval.
	Within  time.Duration
	Between *join.Bounds
	Window  *window.Windows

	Unbounded bool
	Pairs     bool // emit the matches; false for a semi or anti join
	Semi      bool // emit the rows of side 0 that have a match; only if Unbounded
}

// Interval reports whether this is an interval join.
func (j *Join) Interval() bool { return j.State != nil && !j.Unbounded }

// Declare creates the root columns of the next stage: see Shuffle.Declare.
func (j *Join) Declare(named []string) {
	j.Shuffle.Declare(named)
	if j.Updating() {
		j.produce()
	}
}

// Updating reports whether results can be taken back. The pairs of an inner join of append-only streams stay when their
// rows expire.
func (j *Join) Updating() bool {
	return j.Unbounded && (j.Retractor != nil || j.Outer != [2]bool{} || j.Semi && j.State.TTL != nil)
}

// Appends reports whether this is an unbounded join whose rows and pairs are never removed.
func (j *Join) Appends() bool { return j.Unbounded && j.Pairs && !j.Updating() && j.State.TTL == nil }

func (j *Join) finish(g *Graph) {
	j.markSent()
	switch {
	case j.Unbounded && j.State.TTL != nil:
		if j.finishRows("expiring"); j.State.TTL.ByEventTime() {
			j.State.TimeSources = g.sourcesOf(&j.Exchange)
		}
	case j.Appends():
		j.finishRows("in order of arrival")
		j.State.Index = join.ChunksSchema(j.State.Schema)
	case j.Unbounded:
		j.finishRows()
	case j.State != nil:
		// A waiting row holds its time and the fields that later steps read.
		waiting := append(StateColumns([]Field{{"time", expr.Time}}), j.carriedColumns()...)
		j.State.Schema = join.IntervalSchema(j.State.Name, StateColumns(j.Key), waiting)
		j.State.TimeSources = g.sourcesOf(&j.Exchange)
	}
}

// StateLookup adds to each row the fields of the matching row of a state, as the current batch leaves it. Rows keep
// their order. Unless Outer[0] is set, those without a match are dropped.
type StateLookup struct {
	Shuffle
	// In is a Latest, or an Aggregate with a State and without keyed windows.
	In Operator
	// AllTimeSources are those of the rows and of the table, for a lookup AsOf. Graph.Finish sets them.
	AllTimeSources []int
}

// AsOf reports whether each row looks up the version that held at the time in its Send.Order. In is then a Latest with
// a History. The rows wait in the lookup's State, and do not keep their order.
func (l *StateLookup) AsOf() bool { return l.State != nil }

// KeepAsOfTime makes that time the event time of the results. It is called before Declare.
func (l *StateLookup) KeepAsOfTime() { l.Next.addTime() }

// Windows returns the windows of the state; nil if it has none.
func (l *StateLookup) Windows() *aggregate.Windows {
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

func (l *StateLookup) finish(g *Graph) {
	if l.markSent(); l.AsOf() {
		l.Key = l.In.Base().Key
		l.finishRows()
		l.State.TimeSources, l.AllTimeSources = g.sourcesOf(l.In.Base()), g.sourcesOf(&l.Exchange)
	}
}
