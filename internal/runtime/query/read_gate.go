package query

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"

	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// ReadGate is how every reader gets from a snapshot to its rows. At returns the version of the pipeline that has
// computed the snapshot, and Answers.CheckReadable says which of its states are complete. It is safe for concurrent
// use.
type ReadGate struct {
	options ReadGateOptions
	plan    *plan.Plan // the reader's plan; may be nil
	own     *Answers   // the Answers of that plan

	opening sync.Mutex                // held while a version is compiled
	latest  atomic.Pointer[[2]opened] // the newest first; readers use both while a change takes effect
}

// ReadGateOptions configure a ReadGate. Refusal is for readers of a store that no run has open.
type ReadGateOptions struct {
	// Refusal returns the error with which a run of the reader's pipeline would refuse the store, or nil. It names the
	// migration, so readers get it for a state that the store has not computed.
	Refusal func() error
	// Check, if set, returns an error for a state that is not valid in a snapshot. It is for stores that were rebuilt in
	// part.
	Check func(ctx context.Context, snap *pebblestate.Snapshot, state string) error
	// Running is set by a run whose pipeline has a later plan.Import than the store. It is the same file with the
	// store's import.
	Running *plan.Plan
	// Withdrawn says why a view or a sink is no longer available, by its name, before the store has recorded that.
	Withdrawn map[string]string
	// Replaced names the views whose definitions are out of date, before the store has recorded that.
	Replaced []string
}

// opened is the result of At for all snapshots of one pebblestate.LayoutOf.
type opened struct {
	layout  uint64
	answers *Answers
}

// NewReadGate returns the gate for the readers of a pipeline. If p is nil, they can read only stored states.
func NewReadGate(p *plan.Plan, o ReadGateOptions) *ReadGate {
	g := &ReadGate{options: o, plan: p}
	g.own = g.answersOf(definition.Version{Plan: p})
	g.latest.Store(new([2]opened))
	return g
}

// Own returns the Answers of the reader's own pipeline. Use them only to describe the pipeline, and use At to read
// rows.
func (g *ReadGate) Own() *Answers { return g.own }

// At returns the Answers for a snapshot, and for those that Answers.Rewind finds through it.
func (g *ReadGate) At(snap *pebblestate.Snapshot) (*Answers, error) {
	if snap.Txid() == 0 { // any pipeline can continue it
		return g.own, nil
	}
	layout := pebblestate.LayoutOf(snap)
	if a := g.cached(layout); a != nil {
		return a, nil
	}
	g.opening.Lock()
	defer g.opening.Unlock()
	if a := g.cached(layout); a != nil {
		return a, nil
	}
	// All readers share the result, so none may cancel the call.
	v, err := definition.VersionAt(context.Background(), snap, cmp.Or(g.options.Running, g.plan))
	if err != nil {
		return nil, err
	}
	incomplete, err := definition.IncompleteAt(snap, v.Plan)
	if err != nil {
		return nil, err
	}
	a := g.own
	if v.Plan != g.plan || v.Stored != nil || len(incomplete) > 0 {
		a = g.answersOf(v)
		a.incomplete = incomplete
	}
	g.latest.Store(&[2]opened{{layout, a}, g.latest.Load()[0]})
	return a, nil
}

// Table is Answers.Table with the Answers for the snapshot.
func (g *ReadGate) Table(snap *pebblestate.Snapshot, name string) (*Table, error) {
	a, err := g.At(snap)
	if err != nil {
		return nil, err
	}
	return a.Table(snap, name)
}

func (g *ReadGate) cached(layout uint64) *Answers {
	for _, o := range g.latest.Load() {
		if o.layout == layout {
			return o.answers
		}
	}
	return nil
}

func (g *ReadGate) answersOf(v definition.Version) *Answers {
	a := &Answers{gate: g, plan: v.Plan, stored: v.Stored, mismatches: v.Mismatches, tables: map[string]builtTable{}}
	if a.plan == nil {
		a.plan = new(plan.Plan)
	}
	a.outline = g.outlineOf(a.plan)
	a.visible = sync.OnceValue(func() map[string]bool { return visibleIn(a.outline) })
	a.replicas = append(plannedReplicas(a.plan), storedReplicas(a.stored)...)
	a.states = sync.OnceValue(func() map[string]bool { return stateNames(a.plan) })
	a.totals = sync.OnceValue(func() map[string][]*total { return totalsByView(a.plan) })
	return a
}
