package dataflow

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/op/ttl"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Operator brings together rows from all tasks of its input stages. Each becomes one exchange of the plan, after
// that of its Retractor if it has one. A Dedup becomes two, and so does an Aggregate that FiltersDistinct.
//
// Aggregate and Latest receive partial results by key. The other operators receive whole rows: see Shuffler.
//
//sumtype:decl
type Operator interface {
	// Base returns the part that all operators share.
	Base() *Exchange
	// emits reports whether a stage follows the operator.
	emits() bool
	// finish is the operator's part of Graph.Finish. The used columns of the stage after it are known.
	finish(g *Graph)
}

// Exchange is the part that all operators share.
type Exchange struct {
	Name   string // unique in the graph; it names the partitions of the next stage and is digested
	Stream string // names the operator in errors
	Index  int    // in Graph.Operators
	Slot   int    // the index of the plan's exchange that takes its input; Graph.Finish sets it

	Inputs []*Stage // the stages that feed it
	Key    []Field  // of an aggregate, a table or a join; without the columns of a window
	State  *State   // nil if the operator works within each batch
	Next   *Stage   // nil if nothing reads the results

	Retractor *Retractor   // nil unless the operator takes retractions
	Followers []*Retractor // those that track the operator's results
}

// Schemas lists the states of the operator. It is valid after Graph.Finish.
func (x *Exchange) Schemas() []state.Schema {
	var all []state.Schema
	if s := x.State; s != nil {
		all = append(all, s.Schema, s.Auxiliary, s.Index)
	}
	if x.Retractor != nil {
		all = append(all, x.Retractor.Schema)
	}
	return slices.DeleteFunc(all, func(s state.Schema) bool { return s.Name == "" })
}

// Base implements Operator.
func (x *Exchange) Base() *Exchange { return x }

// AddInput records that a path from the stage leads to the operator.
func (x *Exchange) AddInput(s *Stage) {
	if !slices.Contains(x.Inputs, s) {
		x.Inputs = append(x.Inputs, s)
	}
}

// State is what an operator keeps from batch to batch.
type State struct {
	Name string
	TTL  *TTL // nil if rows do not expire
	// Shared is true if a lookup or an external store needs the new rows within the batch.
	Shared bool

	// Graph.Finish sets the following fields.

	Schema state.Schema
	// Auxiliary is the schema of a second state, which holds open windows, expiry times, distinct values or accumulators.
	// Index is that of the operator's tree nodes or chunks of rows. The name is empty if there is no such state.
	Auxiliary, Index state.Schema
	// TimeSources are the indices of the sources whose watermarks close windows, expire rows and make rows late.
	TimeSources []int
}

// finishTTL completes the state of x if its rows expire. The schema is set.
func (g *Graph) finishTTL(x *Exchange) {
	s := x.State
	if s.TTL != nil {
		s.Auxiliary = ttl.Schema(s.Schema)
	}
	if s.TTL.ByEventTime() {
		s.TimeSources = g.sourcesOf(x)
	}
}

// TTL says how long after its last change a row expires.
type TTL struct {
	After time.Duration
	Clock plan.Clock
}

// ByEventTime reports whether rows expire by their event times. It is false for a nil TTL.
func (t *TTL) ByEventTime() bool { return t != nil && t.Clock == plan.ClockEvent }

// String describes the TTL. The text is part of plan text.
func (t *TTL) String() string { return ttl.Text(t.After, t.Clock) }
