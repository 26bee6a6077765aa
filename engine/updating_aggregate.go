package engine

import (
	"errors"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/aggregate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// AggregateRows keeps the measures of each group's current rows in a state called name, like GROUP BY in SQL. A group
// whose last row is retracted is deleted. The cost of a batch follows the size of the change, not that of the group.
//
// The state is used like one of [Aggregate]: [FromState], [StateQuery], [ReadState], [WriteThrough] and [State.TTL] all
// apply. Its rows decode into a struct with a field for each measure or, for one measure, into a plain value. A measure
// that has no values is null, which needs a pointer.
func AggregateRows[K comparable, T any](g GroupedRows[K, T], name string, measures ...Measure[T]) *State[K] {
	return aggregateRows(g, name, false, measures)
}

// AggregateAllRows is [AggregateRows] for all rows together, like an aggregate without GROUP BY in SQL. The state has
// exactly one row from the first batch on, whose key is true. While u has no rows, counts are 0, lists are empty and
// other measures are null. The state cannot have a TTL.
func AggregateAllRows[T any](u Updating[T], name string, measures ...Measure[T]) *State[bool] {
	return aggregateRows(AllRows(u), name, true, measures)
}

func aggregateRows[K comparable, T any](g GroupedRows[K, T], name string, total bool, measures []Measure[T]) *State[K] {
	o := newOperator(name, inputOf(g.u.s))
	o.trail.passesAll = true
	p := o.p
	s := &State[K]{key: g.codec}
	s.stateRows = stateRows{p: p, name: name, sources: o.sources, timed: o.timed, trail: o.trail}
	if err := checkGroupMeasures(measures); err != nil {
		p.errorf("state %s: %w", name, err)
		return s
	}
	if g.codec == nil {
		return s
	}
	a := &retractingAggregate{o: o, defined: len(p.defined)}
	a.results = &plan.State{Schema: state.Schema{Name: name, Kind: "aggregate", Key: g.codec.Columns()}}
	a.Emit, a.AppendOnly = plan.EmitUpdates|plan.EmitDeletes, len(g.u.producers) == 0
	a.Functions, a.results.Schema.Values = describeMeasures(measures)
	grouping := " by " + columnNames(g.codec.Columns())
	a.Total = total
	if total {
		o.e.Total, grouping = &plan.Total{Key: value.AppendKeyBool(nil, true)}, " of all rows"
	}
	if a.AppendOnly && !total {
		o.e.Deletable = &plan.Deletable{State: name}
	}
	a.install()
	o.retract(g.u.producers, slices.Concat(g.codec.Columns(), o.e.OwnState().Schema.Values))
	s.exchange, s.expires = o.e, a.expire
	s.stage("state " + name)
	o.add("aggregate " + aggregateNames(a.results.Schema.Values) + grouping)
	a.define()
	storeMeasures(o.stores(reflect.TypeFor[K]()), measures)
	p.report.countsUpdates(name, o.trail)
	o.e.KeyColumns = g.codec.Columns()
	bound := bindMeasures(p, "aggregate "+name, measures)
	sendChanges(g.u, o, keyEncoder(g.codec, g.key), func(rc *rec, dst []byte, row T) ([]byte, error) {
		if a.TTL > 0 {
			dst = aggregate.AppendStamp(dst, rc.tc.Batch, a.expiry.timeOf(rc))
		}
		return appendArguments(dst, bound, row)
	})
	return s
}

func checkGroupMeasures[T any](measures []Measure[T]) error {
	if slices.ContainsFunc(measures, Measure[T].isLag) {
		return errors.New("a group has no earlier rows for Lag; use Over or OverRows")
	}
	return checkMeasures(measures)
}

// retractingAggregate is the operator of AggregateRows, which may still be given a TTL.
type retractingAggregate struct {
	aggregate.Retracting
	o       *operator
	results *plan.State
	expiry  Expiry
	defined int // where its states begin in Pipeline.defined
}

// statesOfAggregate are the roles of the states of a retractingAggregate.
var statesOfAggregate = []plan.Role{plan.RoleNamed, plan.RoleGroups, plan.RoleIndex, plan.RoleInputs}

func (a *retractingAggregate) install() {
	a.Install(a.o.e, a.results)
	a.o.followWatermark(a.expiry)
}

func (a *retractingAggregate) define() {
	for _, role := range statesOfAggregate {
		a.o.p.define(a.o.trail, role.Of(a.o.name))
	}
}

func (a *retractingAggregate) expire(x Expiry) {
	p := a.o.p
	switch {
	case a.TTL > 0:
		p.errorf("TTL: state %s already has a TTL", a.o.name)
		return
	case a.Total:
		p.errorf("TTL: state %s always has its row; for one that expires, use AggregateRows with AllRows", a.o.name)
		return
	}
	a.expiry = a.o.expiry([]Expiry{x})
	if a.expiry.after == 0 {
		return
	}
	a.TTL, a.Clock = int64(x.after), x.clock
	a.install()
	text := plan.TTL{After: x.after, Clock: x.clock}.String()
	for _, d := range p.defined[a.defined:][:len(statesOfAggregate)] {
		for i := range d.Paths {
			d.Paths[i].Steps = append(slices.Clip(d.Paths[i].Steps), text)
		}
	}
	p.describe("  rows of state %s expire: %s", a.o.name, text)
}
