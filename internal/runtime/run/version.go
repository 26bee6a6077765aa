package run

import (
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// version is the plan of a run that has reloaded. It is immutable.
type version struct {
	plan *plan.Plan
	// next is set while a reload changes the store. The store belongs to next from the txid nextFrom on, which no batch can
	// have meanwhile.
	next     *plan.Plan
	nextFrom batch.Txid
}

// usePlan makes a plan the current one.
func (s *Supervisor) usePlan(p *plan.Plan) {
	s.notices.Follow(p)
	if s.metrics != nil {
		s.metrics.reloaded(PlanOf(s), p)
	}
	s.version.Store(&version{plan: p})
}

// Read returns a snapshot as of the last commit, and the plan that its states belong to. The caller closes the snapshot.
func Read(s *Supervisor) (*plan.Plan, *pebblestate.Snapshot, error) {
	for {
		v := s.version.Load()
		snap, err := s.store.Snapshot()
		if err != nil {
			return nil, nil, err
		}
		switch err := s.followTypes(snap.Txid()); {
		case err != nil:
			snap.Close() //nolint:errcheck // it only reads
			return nil, nil, err
		case s.version.Load() != v: // the snapshot may be of either version
			snap.Close() //nolint:errcheck // it only reads
		case v == nil:
			return s.cfg.Plan, snap, nil
		case v.next != nil && snap.Txid() >= v.nextFrom:
			return v.next, snap, nil
		default:
			return v.plan, snap, nil
		}
	}
}
