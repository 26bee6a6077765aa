package run

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/pebblestate"
)

// When a pipeline follows the views of a database, the leader compiles its file together with the views' statements,
// and reloads whenever they change. The store records the statements with the plan, and all other processes read them
// from the store.

// importTimeout bounds one reading of the definitions, which waits for migrations that hold locks.
const importTimeout = time.Minute

// imports reads the definitions of the database's views, for the leader and for readers. It is safe for concurrent use.
type imports struct {
	urgent  chan struct{}         // a reader waits for a change
	trouble atomic.Pointer[error] // why the leader does not follow the views at present; nil if it does

	turn   chan struct{} // its holder owns the fields below
	file   *plan.Plan    // the plan that source was opened for
	source plan.ViewSource
	last   *plan.Import
	began  time.Time // the start time of the read whose result is in last
}

func newImports() *imports {
	return &imports{urgent: make(chan struct{}, 1), turn: make(chan struct{}, 1)}
}

// read returns the definitions as of some time after the call. Callers that wait together share one reading.
func (m *imports) read(ctx context.Context, p *plan.Plan) (*plan.Import, error) {
	called := time.Now()
	select {
	case m.turn <- struct{}{}:
		defer func() { <-m.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if m.file != p.AsWritten() {
		if m.source != nil {
			m.source.Close()
		}
		m.file = p.AsWritten()
		m.source = p.Following.Views.Open()
		m.began = time.Time{}
	}
	if m.began.After(called) {
		return m.last, nil
	}
	ctx, cancel := context.WithTimeout(ctx, importTimeout)
	defer cancel()
	began := time.Now()
	found, err := m.source.Read(ctx)
	if err == nil {
		m.last = found
		m.began = began
	}
	return found, err
}

func (m *imports) close() {
	m.turn <- struct{}{}
	defer func() { <-m.turn }()
	if m.source != nil {
		m.source.Close()
	}
}

// checkServer returns an error if the definitions come from a different server, or an earlier timeline, than the plan's
// import. Otherwise a wrong URL would remove every view.
func checkServer(p *plan.Plan, found *plan.Import) error {
	have := p.Import()
	if have == nil || p.Following.Views.AnyServer || len(p.Sources) == 0 {
		return nil
	}
	if found.Server == have.Server && found.Timeline >= have.Timeline {
		return nil
	}
	return batch.NewError(batch.Transient, batch.CodeUnavailable, "import",
		fmt.Errorf("the views are from %s on timeline %d, and the URL leads to %s on timeline %d",
			have.Server, have.Timeline, found.Server, found.Timeline),
		"correct the URL; if the database has moved, resync its tables")
}

// startingPlan returns the plan that a term prepares the store for. It reads the database only if the store has no views
// to begin with, or if the run will end before it could follow them.
func (t *term) startingPlan(ctx context.Context, db *pebblestate.DB) (*plan.Plan, error) {
	s := t.s
	p := PlanOf(s)
	if s.cfg.Plan.Following.Views == nil {
		return s.cfg.Plan, nil
	}
	stored, err := definition.ImportOf(ctx, db)
	if err != nil {
		return nil, err
	}
	_, last := db.Ledger()
	mayUpdate := p.Import() != nil && (last == 0 || s.cfg.UntilCaughtUp) && !hasRecorded(ctx, db)
	if stored != nil && !mayUpdate {
		return s.cfg.Plan, nil
	}
	found, err := s.imports.read(ctx, p)
	if err != nil {
		return nil, err
	}
	if err := checkServer(p, found); err != nil { // the source decides whether the run can continue
		s.log.Warn(notFollowing, "error", err)
		return p, nil
	}
	if p, err = p.Importing(found); err != nil {
		return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "import", err, "")
	}
	s.logRefusals(PlanOf(s), p)
	s.use(s.newVersion(p))
	return p, nil
}

const notFollowing = "changes of the database's views are not applied"

// refusalsOf returns a message for each view and sink that an import has left out of a plan.
func refusalsOf(p *plan.Plan) (all []string) {
	if p.Import() == nil {
		return nil
	}
	for _, r := range p.Outline.Relations {
		if r.Held != "" {
			all = append(all, describeHold(r.Name, r.Held))
		} else if r.Refused {
			all = append(all, r.Name+" "+r.Unreadable)
		}
	}
	return all
}

func newRefusals(was, is *plan.Plan) []string {
	known := refusalsOf(was)
	return slices.DeleteFunc(refusalsOf(is), func(text string) bool { return slices.Contains(known, text) })
}

func (s *Supervisor) logRefusals(was, is *plan.Plan) {
	for _, text := range newRefusals(was, is) {
		s.log.Warn(text)
	}
}

// importWarnings returns the warnings about imported views that Status shows.
func (s *Supervisor) importWarnings() []string {
	all := refusalsOf(PlanOf(s))
	if p := PlanOf(s); p.Import() != nil && len(p.Sources) == 0 {
		all = append(all, "no view of the database reads a table that can be replicated, so nothing is read")
	}
	if err := s.imports.trouble.Load(); err != nil {
		all = append(all, notFollowing+": "+(*err).Error())
	}
	return all
}

// AwaitImport blocks until the process has the definitions that the database has now, or later ones.
func AwaitImport(ctx context.Context, s *Supervisor) error {
	const rereadAfter = 500 * time.Millisecond
	for PlanOf(s).Following.Views != nil {
		found, err := s.imports.read(ctx, PlanOf(s))
		if err != nil {
			return err
		}
		before := s.imports.trouble.Load()
		for began := time.Now(); time.Since(began) < rereadAfter; {
			if has, err := s.hasImport(ctx, found); has || err != nil {
				return err
			}
			select {
			case s.imports.urgent <- struct{}{}:
			default:
			}
			if !expires(stalledPoll, ctx.Done()) {
				return ctx.Err()
			}
		}
		if now := s.imports.trouble.Load(); now != nil && before != nil {
			return batch.NewError(batch.Transient, batch.CodeUnavailable, "ask", fmt.Errorf("%s: %w", notFollowing, *now), "")
		}
	}
	return nil
}

// hasImport reports whether readers get the views of an import. It fails if waiting would not help.
func (s *Supervisor) hasImport(ctx context.Context, found *plan.Import) (bool, error) {
	st, err := s.freshness.running(ctx)
	p := st.plan
	if err != nil {
		if !s.freshness.follows() {
			return false, err
		}
		p = PlanOf(s)
	}
	have := p.Import()
	if have == nil {
		return false, nil
	}
	if errors.Is(err, errNoSources) && have.File != found.File { // the leader imports for another version of the file
		differs := func(name string) bool {
			return have.Refused[name] == "" && have.Relations[name] != found.Relations[name]
		}
		if slices.ContainsFunc(have.Views, differs) {
			return false, errLeaderDiffers
		}
		return true, nil
	}
	return have.Digest == found.Digest, nil
}
