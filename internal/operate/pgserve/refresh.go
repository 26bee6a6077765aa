package pgserve

import (
	"cmp"
	"context"
	"time"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/pgerror"
)

// refreshInterval is how often REFRESH checks a view that cannot be read yet.
const refreshInterval = 100 * time.Millisecond

// refresh runs REFRESH MATERIALIZED VIEW. The pipeline maintains the view, so it only waits until that has all that the
// sources held when the statement arrived.
func (s *session) refresh(ctx context.Context, n *ast.RefreshMatViewStmt) error {
	if n.SkipData {
		return failure(pgerror.FeatureNotSupported, "WITH NO DATA is not supported").
			withHint("to free a view's rows, remove it from the pipeline's file")
	}
	// A copy that was under way may be older than the statement, so the wait for the sources comes after it.
	caughtUp := false
	for {
		unreadable, err := s.checkView(ctx, n.Relation)
		switch {
		case err != nil:
		case batch.CodeOf(unreadable) == batch.CodeLoading:
			caughtUp = false
			err = delay.Sleep(ctx, refreshInterval)
		case !caughtUp: // which may also correct a failing row
			caughtUp = true
			err = s.catchUpFor(ctx, n.Relation)
		default:
			return unreadable
		}
		if err != nil {
			return err
		}
	}
}

// catchUpFor waits for the current definition of a view, and for all that the sources hold.
func (s *session) catchUpFor(ctx context.Context, name *ast.RangeVar) error {
	_, err := s.server.pipeline.AwaitViews(ctx, func(outdated []string) []string { return namedBy(name, outdated) })
	if err != nil {
		return err
	}
	return s.server.pipeline.AwaitSources(ctx)
}

// checkView finds a materialized view as of the last commit. unreadable is the error that a query of it would get.
func (s *session) checkView(ctx context.Context, name *ast.RangeVar) (unreadable, err error) {
	v, err := s.server.latest()
	if err != nil {
		return nil, err
	}
	defer v.snap.Close() //nolint:errcheck // it only reads
	t, err := v.catalog.MaterializedView(s.activity.User, s.settings.path, name)
	if err != nil {
		return nil, err
	}
	inputs, err := v.engine.Inputs(v.snap, t)
	if err != nil {
		return nil, err
	}
	for _, input := range inputs {
		stored := input.Stored.At(v.snap)
		if err := stored.CheckLive(); err != nil {
			return nil, err
		}
		unreadable = cmp.Or(unreadable, stored.Check(ctx))
	}
	return unreadable, nil
}
