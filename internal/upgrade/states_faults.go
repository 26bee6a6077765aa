package upgrade

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/op/accum"
	"github.com/tridentd/tridentd/internal/op/join"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// fault is a defect of earlier releases whose effect the stored rows do not show. It affects each state that was exposed
// to it and has not been rebuilt since.
type fault struct {
	name, cause string
	era
	// exposed returns the states of the operators that the fault applies to.
	exposed func(*plan.Plan) []string
	// marked returns the affected states, if an earlier release has recorded them. Otherwise it returns nil.
	marked func(*plan.Suspicions) []string
}

var (
	slidingFrames = fault{
		name:    "sliding-frames",
		cause:   "may have mixed the values of sliding frames or count windows that have many rows",
		era:     era{txstate.Semantics4, txstate.Semantics6},
		exposed: withLargeFrames,
		marked:  func(s *plan.Suspicions) []string { return s.MixedFrames },
	}
	largeJoinKeys = fault{
		name:    "large-join-keys",
		cause:   "may have mixed the rows of keys that each had over 16 KiB of waiting rows in a join by time",
		era:     era{txstate.Semantics3, txstate.Semantics7},
		exposed: joinsByTime,
		marked:  func(s *plan.Suspicions) []string { return s.MixedJoins },
	}
	tombstoneOrder = fault{
		name:    "tombstone-order",
		cause:   "may have lost a key of a table with a history, if a tombstone deleted it and the same batch set it again",
		era:     era{txstate.SemanticsInitial, txstate.Semantics9},
		exposed: historiesAndTheirReaders,
		marked:  func(s *plan.Suspicions) []string { return s.MisorderedTables },
	}
)

func (f fault) step() step {
	examine := func(ctx context.Context, s *Store) (Finding, error) {
		states, err := f.affected(ctx, s, f.exposed(s.Plan))
		return Finding{States: states}, err
	}
	return step{name: f.name, version: txstate.Semantics10, cause: f.cause, examine: examine}
}

// isUndecided reports whether no release has looked for the fault in a store. Each one that knows a fault marks the
// affected states in its first run, and release 8657f48b was the first to do so.
func (f fault) isUndecided(s *Store) bool {
	return f.marked(&s.Definition.Suspicions) == nil && s.Semantics < max(txstate.Semantics7, f.corrected)
}

// affected returns the stored states that may have the fault. A state that is older than a trimmed ledger counts, because
// its history is unknown.
func (f fault) affected(ctx context.Context, s *Store, exposed []string) ([]string, error) {
	states := slices.Clone(f.marked(&s.Definition.Suspicions))
	if f.isUndecided(s) && len(exposed) > 0 {
		last, err := f.lastEntry(ctx, s.DB)
		if err != nil {
			return nil, err
		}
		if states, err = last.survivors(s, exposed); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(states, func(name string) bool { return s.Definition.State(name) == nil }), nil
}

// largeFrame is the number of values at which releases d8447103 and 7e3183f9 moved some to a temporary index, which had the fault.
const largeFrame = 128

// withLargeFrames returns the states of the operators that slidingFrames applies to.
func withLargeFrames(p *plan.Plan) (states []string) {
	for _, e := range p.Exchanges {
		if e.Process() == nil {
			continue
		}
		if op, slides := e.NewOperator().(accum.Sliding); slides && op.KeptInFrame() >= largeFrame {
			states = append(states, p.Roles().Owner(e.OwnState().Schema.Name))
		}
	}
	return states
}

// joinsByTime returns the states of the operators that largeJoinKeys applies to.
func joinsByTime(p *plan.Plan) (states []string) {
	for _, e := range p.Exchanges {
		if e.Process() == nil || e.Next == nil || !join.IsInterval(e.NewOperator()) {
			continue
		}
		if _, takesPairs := e.Next().(plan.PairTask); takesPairs {
			states = append(states, p.Roles().Owner(e.OwnState().Schema.Name))
		}
	}
	return states
}

// historiesAndTheirReaders returns the tables that tombstoneOrder applies to, and the states that read them or look
// them up. A rebuild of the table alone would leave the results of earlier lookups as they are.
func historiesAndTheirReaders(p *plan.Plan) (states []string) {
	for _, e := range p.Exchanges {
		if own := e.OwnState(); own != nil && own.AsOf != nil && own.AsOf.Tombstones {
			states = append(states, e.Rows().Schema.Name)
		}
	}
	if len(states) == 0 {
		return nil
	}
	tables := slices.Clone(states)
	isLookup := func(step string) bool {
		l, ok := plantext.ParseLookup(step)
		return ok && slices.Contains(tables, l.State)
	}
	readsTable := func(path plan.Path) bool { // a table in SQL has the name of its source
		return slices.Contains(tables, path.Source) || slices.ContainsFunc(path.Steps, isLookup)
	}
	for _, s := range p.Definition.States {
		if slices.ContainsFunc(s.Paths, readsTable) {
			states = append(states, p.Roles().Owner(s.Schema.Name))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(states)))
}
