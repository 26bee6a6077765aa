package run

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/internal/runtime/migrate"
	"github.com/tridentd/tridentd/pebblestate"
)

// When a column in a database outgrows its declared type, the leader recompiles the running pipeline with the
// database's type, and reloads the result. The store records the adopted type with the plan, and all other processes
// read it from the store.

// The bounds of the pause after an adoption has failed. Each attempt may fill views.
const (
	minAdoptionRetry = time.Second
	maxAdoptionRetry = 5 * time.Minute
)

// nextAdoptionPause returns the pause after an attempt that has failed with err.
func nextAdoptionPause(previous time.Duration, err error) time.Duration {
	limit := maxAdoptionRetry
	if isOutage(err) {
		limit = outageRetryMax
	}
	return min(max(2*previous, minAdoptionRetry), limit)
}

// adoptions holds the requests of a term's receivers.
type adoptions struct {
	due chan struct{}

	mu       sync.Mutex // guards the fields below, and those of the requests; a leaf
	plan     *plan.Plan // the plan that the requests belong to
	requests map[string]*adoptionRequest
}

// adoptionRequest holds the types that one source needs the pipeline to adopt.
type adoptionRequest struct {
	wanted  []receiver.Adoption // never changes
	refusal error
	pause   time.Duration // zero until it has failed
	retryAt time.Time
}

func newAdoptions() *adoptions { return &adoptions{due: make(chan struct{}, 1)} }

// begin is called before the receivers of a plan start. The requests for any other plan are void.
func (a *adoptions) begin(p *plan.Plan) receiver.Adopter {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.plan != p {
		a.plan = p
		a.requests = map[string]*adoptionRequest{}
	}
	return a
}

// Request implements receiver.Adopter.
func (a *adoptions) Request(source string, wanted []receiver.Adoption) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(wanted) == 0 {
		delete(a.requests, source)
		return nil
	}
	r := a.requests[source]
	if r == nil || !slices.Equal(r.wanted, wanted) {
		r = &adoptionRequest{wanted: wanted}
		a.requests[source] = r
	}
	select {
	case a.due <- struct{}{}: // each check repeats the request, and so triggers the retries
	default:
	}
	return r.refusal
}

// takeDue returns the requests for a plan that should be tried now.
func (a *adoptions) takeDue(p *plan.Plan) (due []*adoptionRequest) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, source := range slices.Sorted(maps.Keys(a.requests)) {
		if r := a.requests[source]; a.plan == p && !time.Now().Before(r.retryAt) {
			due = append(due, r)
		}
	}
	return due
}

func (a *adoptions) failed(r *adoptionRequest, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	r.pause = nextAdoptionPause(r.pause, err)
	r.retryAt = time.Now().Add(r.pause)
	if batch.KindOf(err) == batch.Permanent {
		r.refusal = err
	}
}

// serveAdoptions adopts the requested types and the database's views in the background, until stop is called.
func (t *term) serveAdoptions(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	go t.followViews(ctx)
	go func() {
		for {
			select {
			case <-t.adoptions.due:
				t.adoptDue(ctx)
			case <-ctx.Done():
				return
			}
		}
	}()
	return cancel
}

// adoptDue first tries all due requests in one reload, so that a view of several tables is filled only once. If that
// fails, it tries them one by one, so that one table cannot hold up the others.
func (t *term) adoptDue(ctx context.Context) {
	s := t.s
	if len(t.adoptions.takeDue(PlanOf(s))) == 0 {
		return
	}
	defer s.reloads.healing.yield()()
	s.reloads.turn.Lock()
	defer s.reloads.turn.Unlock()
	due := t.adoptions.takeDue(PlanOf(s))
	if len(due) > 1 && s.adopt(ctx, due...) == nil {
		return
	}
	for _, r := range due {
		err := s.adopt(ctx, r)
		if err == nil || ctx.Err() != nil {
			return
		}
		err = PlanOf(s).Speller().Error(err)
		s.log.Warn("the database's types cannot be adopted", "table", r.wanted[0].Source, "error", err)
		t.adoptions.failed(r, err)
	}
}

// adopt reloads the pipeline with some more adopted types. The caller holds s.reloads.turn.
func (s *Supervisor) adopt(ctx context.Context, requests ...*adoptionRequest) error {
	was := PlanOf(s)
	var wanted []receiver.Adoption
	for _, r := range requests {
		wanted = append(wanted, r.wanted...)
	}
	p, err := was.WithTypes(slices.Concat(was.Definition.Adopted, wanted))
	if err == nil {
		err = p.CheckAdopted(wanted)
	}
	if err != nil {
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "", err, "")
	}
	if _, err := read(s.store, func(db *pebblestate.DB) (any, error) { return nil, migrate.CheckReload(ctx, p, db) }); err != nil {
		return err
	}
	if _, err := reloadInTurn(ctx, s, p, func(string) {}, s.Done()); err != nil {
		return err
	}
	for _, r := range requests {
		source := r.wanted[0].Source
		s.log.Info("the database's types are adopted", "table", source, "update", p.Following.Edits[source])
	}
	return nil
}

// withAdoptedTypes returns a new version of a run's pipeline with the types that the run has adopted.
func withAdoptedTypes(ctx context.Context, s *Supervisor, p *plan.Plan) (*plan.Plan, error) {
	if p.Following.Retype == nil {
		return p, nil
	}
	return read(s.store, func(db *pebblestate.DB) (*plan.Plan, error) { return definition.TypesOn(ctx, db, p) })
}
