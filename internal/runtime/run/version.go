package run

import (
	"context"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/reconcile"
	"github.com/tridentd/tridentd/pebblestate"
)

// version is the plan of a run, with its read gate. It is immutable.
type version struct {
	plan     *plan.Plan
	readGate *query.ReadGate
	outlook  reconcile.Outlook // what readGate knows of the wanted version
	// next is set while a reload changes the store. Snapshots from txid nextFrom on belong to next, because no batch
	// can commit with that txid in the meantime. Readers use next directly, so readGate need not compile the new version
	// again.
	next     *version
	nextFrom batch.Txid
}

// newVersion returns the version for a plan. If p is the previous version that a term runs at its start, the readers'
// readGate is still created for the process's own plan.
func (s *Supervisor) newVersion(p *plan.Plan) *version {
	outlook := s.changes.Outlook(p)
	options := query.ReadGateOptions{Withdrawn: outlook.Withdrawn, Replaced: outlook.Replaced}
	own := p
	if outlook.Importing != nil {
		own = outlook.Importing
		options.Running = p
	} else if r := s.starting.Load(); r.isPrevious(p) {
		own = r.own
	}
	return &version{plan: p, readGate: query.NewReadGate(own, options), outlook: outlook}
}

// showOutlook tells readers what is known of the wanted version, unless a switch is in progress. It returns what they know.
func (s *Supervisor) showOutlook() reconcile.Outlook {
	for {
		v := s.version.Load()
		if v.next != nil || v.outlook.Equal(s.changes.Outlook(v.plan)) {
			return v.outlook
		}
		if s.version.CompareAndSwap(v, s.newVersion(v.plan)) {
			s.holdWithdrawn()
		}
	}
}

// holdWithdrawn holds the sinks of the views that the database has withdrawn, until a switch leaves them out.
func (s *Supervisor) holdWithdrawn() {
	s.holding.Lock()
	defer s.holding.Unlock()
	st := s.health.get().term.get()
	if st.exec == nil || st.plan.Import() == nil {
		return
	}
	causes := s.changes.Outlook(st.plan).Withdrawn
	maps.DeleteFunc(causes, func(name, _ string) bool { return st.plan.Definition.Sink(name) == nil })
	st.exec.HoldUnavailable(causes)
}

// use makes a version the current one.
func (s *Supervisor) use(v *version) {
	s.notices.Follow(v.plan)
	if s.metrics != nil {
		s.metrics.reloaded(s.Plan(), v.plan)
	}
	s.version.Store(v)
}

// takeStoredTypes updates the run's plan with the adopted types and imported views that the store records. The run must
// not have reloaded its file. Errors are ignored here, because comparing the pipeline with the stored one reports them.
func (s *Supervisor) takeStoredTypes(ctx context.Context, db *pebblestate.DB) {
	if s.cfg.Plan.Following.Retype == nil {
		return
	}
	p, err := definition.TypesOn(ctx, db, s.cfg.Plan)
	if err != nil {
		return
	}
	if !slices.Equal(p.Definition.Adopted, s.Plan().Definition.Adopted) || !p.Import().Equal(s.Plan().Import()) {
		s.notices.Follow(p)
		s.version.Store(s.newVersion(p))
	}
}

// ReadGate returns the read gate for snapshots of a run's store.
func (s *Supervisor) ReadGate() *query.ReadGate { return s.version.Load().readGate }

// NoteRead makes batches follow their input closely for a moment, because someone reads the results.
func (s *Supervisor) NoteRead() { s.pacer.NoteRead() }

// ReadRows is Read for a user who reads results.
func (s *Supervisor) ReadRows() (*query.Answers, *pebblestate.Snapshot, error) {
	s.NoteRead()
	return s.Read()
}

// Read returns a snapshot as of the last commit, and the version that has computed it. The caller closes the snapshot.
func (s *Supervisor) Read() (*query.Answers, *pebblestate.Snapshot, error) {
	v, snap, err := s.snapshot()
	if err != nil {
		return nil, nil, err
	}
	answers, err := v.readGate.At(snap)
	if err != nil {
		snap.Close() //nolint:errcheck // it only reads
		return nil, nil, s.store.Explain(err)
	}
	return answers, snap, nil
}

// snapshot returns a snapshot as of the last commit, and the version that the run had at that commit.
func (s *Supervisor) snapshot() (*version, *pebblestate.Snapshot, error) {
	for {
		v := s.version.Load()
		snap, err := s.store.Snapshot()
		switch {
		case err != nil:
			return nil, nil, err
		case s.version.Load() != v: // the snapshot may be of either version
			snap.Close() //nolint:errcheck // it only reads
		case v.next != nil && snap.Txid() >= v.nextFrom:
			return v.next, snap, nil
		default:
			return v, snap, nil
		}
	}
}
