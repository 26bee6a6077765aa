package rel

import (
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/plan"
)

// Join matches the rows of two sides that have equal keys. Without a State, rows match within a batch. With one, they
// wait in it: until no row can match their event times or, if the join is Unbounded, until they are retracted or expire.
type Join struct {
	Shuffle
	// One of these says which event times match in an interval join. If that is Unbounded, it is Between or Window.
	Within  time.Duration     `json:",omitempty"` // the largest difference, in either direction
	Between *[2]time.Duration `json:",omitempty"` // the closed interval of side 1's time minus side 0's
	Window  *plan.Windows     `json:",omitempty"` // both are in the same tumbling window

	Unbounded bool `json:",omitempty"`
	Pairs     bool `json:",omitempty"` // emit the matches; false for a semi or anti join
	Semi      bool `json:",omitempty"` // emit the rows of side 0 that have a match; only if Unbounded

	// On names the fields of the key, as a file in YAML does. In SQL, the name of the state depends on them.
	On string `json:"-"`

	// DropsLate has the sides of an interval join whose late rows it discards, because another join rejects them.
	DropsLate [2]bool `json:",omitzero"`

	// Retention bounds the state of an Unbounded join whose times must match: see opstate.Horizon. 0 means no bound.
	Retention time.Duration `json:",omitempty"`

	// With NullsDistinct, which is only for an Unbounded join, a key with a null matches nothing, as in SQL. Condition is a
	// further test of a pair, for a join with a State. It reads Fields of both sides, and must be deterministic.
	NullsDistinct bool         `json:",omitempty"`
	Condition     *scalar.Expr `json:",omitempty"`

	// Limits are inequalities that a pair must satisfy, and by which the rows are ordered. Each side is the Lesser of at
	// most one. They are for an Unbounded join without a TTL whose times need not match.
	Limits []JoinLimit `json:",omitempty"`

	// Keeps lists Fields that are stored even if nothing reads them, for the sake of DistinctRows.
	Keeps []ColumnID `json:",omitempty"`
	// Shared, if set, is a side that the join reads from an earlier JoinIndex instead of storing it. Keeps has its fields.
	Shared *SharedSide `json:",omitempty"`
}

// JoinLimit compares a value of each side of a join. For each limit in turn, Input.Order has that value and then, if the
// side Opens, a boolean column. The limit holds if the comparison or either of those columns is true.
type JoinLimit struct {
	Lesser int  // the side whose value must be less
	Strict bool // the values must not be equal
	Opens  [2]bool
}

// String describes the limit. The text is part of the stored schema of the join.
func (l JoinLimit) String() string {
	op := "<="
	if l.Strict {
		op = "<"
	}
	return fmt.Sprintf("side %d %s side %d", l.Lesser, op, 1-l.Lesser)
}

// Uses implements Node.
func (j *Join) Uses() Uses {
	u := j.Exchange.Uses()
	u.Exprs = append(u.Exprs, exprs(j.Condition).Exprs...)
	u.Columns = append(u.Columns, j.Keeps...)
	return u
}

// Interval reports whether this is an interval join.
func (j *Join) Interval() bool { return j.State != nil && !j.Unbounded }

// IsInnerInterval reports whether this is an interval join that emits only pairs.
func (j *Join) IsInnerInterval() bool { return j.Interval() && j.Pairs && j.Outer == [2]bool{} }

// MatchesTimes reports whether this is an Unbounded join whose rows must also have matching event times.
func (j *Join) MatchesTimes() bool { return j.Unbounded && (j.Between != nil || j.Window != nil) }

func (j *Join) derive(d *Deriver) Properties {
	p := d.results(&j.Exchange)
	p.Timed, p.Bounded = j.Interval(), p.Bounded || j.Interval() || j.Retention > 0
	if !j.Unbounded {
		_, late := d.countTimes(&j.Exchange)
		p.CanBeLate = j.IsInnerInterval() && late > 0
		return p
	}
	// The pairs of an inner join of append-only streams stay when their rows expire.
	if d.Retracted(j) || j.Outer != [2]bool{} || j.Semi && j.State.TTL != nil {
		p.Producers = []Operator{j}
	}
	if j.State.TTL == nil {
		p.Key, p.Unique = j.key(d)
	}
	return p
}

// key returns the key of the results. It is that of one side if each of its rows has at most one match and the other
// side has no results of its own. Otherwise the keys of both sides identify the pairs of an inner join.
func (j *Join) key(d *Deriver) (key []ColumnID, ok bool) {
	if !j.Pairs {
		return d.carriedKey(&j.Shuffle, 0)
	}
	for side := range 2 {
		if key, ok = d.carriedKey(&j.Shuffle, side); ok && !j.Outer[1-side] && j.matchesOnce(d, 1-side) {
			return key, true
		}
	}
	left, leftOK := d.carriedKey(&j.Shuffle, 0)
	right, rightOK := d.carriedKey(&j.Shuffle, 1)
	if !leftOK || !rightOK || j.Outer != [2]bool{} {
		return nil, false
	}
	return append(left, right...), true
}

// matchesOnce reports whether a side has at most one row for each key of the join.
func (j *Join) matchesOnce(d *Deriver, side int) bool {
	in := j.onlyInput(side)
	return in != nil && d.Of(in.From).Unique &&
		!slices.ContainsFunc(d.Of(in.From).Key, func(c ColumnID) bool { return !slices.Contains(in.Key, c) })
}

func (j *Join) text(p *printer) string {
	text := "inner"
	switch {
	case j.Semi:
		text = "semi"
	case !j.Pairs:
		text = "anti"
	case j.Outer[0] && j.Outer[1]:
		text = "full"
	case j.Outer[0]:
		text = "left"
	case j.Outer[1]:
		text = "right"
	}
	if j.Between != nil {
		text += fmt.Sprintf(" between %s and %s", j.Between[0], j.Between[1])
	}
	if j.Window != nil {
		text += " in window " + j.Window.Shape.String()
	}
	for _, limit := range j.Limits {
		text += "; " + limit.String()
	}
	if s := j.Shared; s != nil {
		text += fmt.Sprintf("; side %d in %s", s.Side, s.Index)
	}
	return text + p.duration("within", j.Within) + p.flag("unbounded", j.Unbounded) + p.duration("retention", j.Retention) +
		p.flag("nulls distinct", j.NullsDistinct) + p.option("if", p.exprs(j.Condition))
}

// StateLookup adds to each row the fields of the matching row of a state, as the current batch leaves it. Rows keep
// their order. Unless Outer[0] is set, those without a match are dropped.
type StateLookup struct {
	Shuffle
	// In is a Latest, or an Aggregate with a State and without keyed windows. In a query it belongs to the pipeline.
	In Operator `json:"-"`
	// Retention bounds the state of a lookup as of a time whose rows can be retracted: see opstate.Horizon. 0 means no bound.
	Retention time.Duration `json:",omitempty"`
	// KeepsTime says that Input.Order is the event time, although the rows come from another operator.
	KeepsTime bool `json:",omitempty"`
}

// AsOf reports whether each row looks up the version that held at the time in its Input.Order. In is then a Latest with
// a History. The rows wait in the lookup's State, and do not keep their order.
func (l *StateLookup) AsOf() bool { return l.State != nil }

// Windows returns the windows of the state; nil if it has none.
func (l *StateLookup) Windows() *plan.Windows {
	if a, ok := l.In.(*Aggregate); ok {
		return a.Windows
	}
	return nil
}

// LookupKey lists the fields that Input.Key must supply: the start of the window, if there is one, and the state's key.
func (l *StateLookup) LookupKey() []types.Field {
	if l.Windows().Fixed() == nil {
		return l.In.Base().Key
	}
	return append([]types.Field{{Name: WindowStart, Type: types.Time.NotNull()}}, l.In.Base().Key...)
}

// Row lists the fields of the state's rows in their stored order: window, key, values.
func (l *StateLookup) Row() (all []types.Field) {
	if w := l.Windows().Fixed(); w != nil {
		for _, c := range w.Columns() {
			all = append(all, types.Field{Name: c.Name, Type: types.Time.NotNull()})
		}
	}
	if t, ok := l.In.(*Latest); ok {
		return slices.Concat(t.Key, t.Values)
	}
	return slices.Concat(all, l.In.Base().Key, ValueFields(l.In.(*Aggregate).Values))
}

func (l *StateLookup) link(f func(Node) Node) {
	l.Exchange.link(f)
	l.In = f(l.In).(Operator)
}

func (l *StateLookup) derive(d *Deriver) Properties {
	p := d.forwarded(l)
	p.Deterministic = false
	if l.AsOf() {
		// The rows leave when the table's watermark lets them. They keep their event time only if they wait for it.
		p.Sources = union(p.Sources, d.results(l.In.Base()).Sources)
		p.Bounded = true
		p.Timed = l.KeepsTime || d.IsAsOfSourceTime(l)
		if d.Retracted(l) { // the rows can change long after the watermark has passed them
			p.Producers = []Operator{l}
			p.Timed = false
			p.Bounded = l.Retention > 0
		}
		p.CanBeLate = p.CanBeLate && p.Timed
	}
	return p
}

func (l *StateLookup) text(p *printer) string {
	return "in " + l.In.Base().State.Name + p.flag("as of", l.AsOf()) + p.flag("inner", !l.Outer[0]) + p.duration("retention", l.Retention)
}
