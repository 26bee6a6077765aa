package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
)

// A program that embeds a pipeline expects the views of its own version. The functions in this file let it wait until
// the store has that version.

var errLeaderDiffers = batch.NewError(batch.Transient, batch.CodeUnavailable, "ask",
	fmt.Errorf("this process is a standby, and %w", query.ErrOtherVersion), "retry when this version has taken over")

// CatchUpAsOwn is AwaitOwnVersion, AwaitImport and AwaitSources, but fails if a source does not answer in time.
// A worker also waits for its cluster to have a master.
func (s *Supervisor) CatchUpAsOwn(ctx context.Context) error {
	const pause = 200 * time.Millisecond
	for {
		if err := s.AwaitOwnVersion(ctx); err != nil {
			return err
		}
		err := s.freshness.catchUp(ctx)
		if !errors.Is(err, errNoMaster) || !expires(pause, ctx.Done()) {
			return err
		}
	}
}

// AwaitOwnVersion blocks until the store is open and has the results of the run's own version. It returns an error if
// waiting would not help: the start is failing, or the process is a standby whose leader runs another version.
func (s *Supervisor) AwaitOwnVersion(ctx context.Context) error {
	for {
		if has, err := s.hasOwnVersion(ctx); has || err != nil {
			return err
		}
		if !expires(stalledPoll, ctx.Done()) {
			return ctx.Err()
		}
	}
}

func (s *Supervisor) hasOwnVersion(ctx context.Context) (bool, error) {
	c := s.health.get()
	switch st := c.term.get(); {
	case c.ended:
		return false, cmp.Or[error](c.result.err, errNoSources)
	case s.onlyReads:
		return true, nil
	case st.exec != nil:
		return s.starting.Load().hasLeftPrevious(st.plan)
	case s.member != nil:
		return c.role == Standby && s.followsOwnVersion(ctx) == nil, nil
	case s.StandingBy():
		err := s.followsOwnVersion(ctx)
		if errors.Is(err, errStandby) && s.awaitsCopy() {
			return false, c.following.err
		}
		return true, err
	case c.retrying.err != nil:
		return false, errNoSources
	}
	return false, c.following.err
}

// awaitsCopy reports whether a standby without an open store will get one: by following the journal once its leader has
// written to it, or by taking over.
func (s *Supervisor) awaitsCopy() bool { return s.cfg.Plan.Journal != nil && !s.store.shared.Load() }

// hasLeftPrevious reports whether the running plan is no longer the previous version. It returns the reload's error if
// the reload has failed permanently. r may be nil.
func (r *starting) hasLeftPrevious(running *plan.Plan) (bool, error) {
	if !r.isPrevious(running) {
		return true, nil
	}
	if failure := r.failure.Load(); failure != nil {
		return false, *failure
	}
	return false, nil
}

// followsOwnVersion returns nil if the store of a standby or a worker has this process's own version of the pipeline.
func (s *Supervisor) followsOwnVersion(ctx context.Context) error {
	migrates, err := read(s.store, func(db *pebblestate.DB) (bool, error) { return definition.Pending(ctx, db, s.cfg.Plan) })
	if err != nil {
		return err
	}
	answers, snap, err := s.Read()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	if migrates || !answers.IsOwn() {
		return errLeaderDiffers
	}
	return nil
}
