package pgserve

import (
	"cmp"
	"context"
	"errors"

	"github.com/tridentd/tridentd/internal/base/pgerror"
)

// avoidSuspended moves a view that nothing has read yet to a txid at which no table of a command is being resynced. That
// is the last one before the suspension, unless tridentd.read_after needs a later one.
func (s *session) avoidSuspended(ctx context.Context, c *command, v *view) error {
	r, err := v.engine.Rewind(ctx, v.snap, c.plan)
	if err != nil || !r.Resyncing {
		return err
	}
	if after := s.settings.readAfter; after.now || after.txid > r.Snapshot.Txid() {
		return s.awaitResync(ctx, c, v)
	}
	v.freshness.rewound = r.Snapshot != v.snap
	v.snap = r.Snapshot
	s.txid = v.snap.Txid()
	for _, text := range r.Notices {
		s.warn(failure(pgerror.Warning, "%s", text))
	}
	return nil
}

// awaitResync advances a view until no table of a command is being resynced. The batch that ends a resync covers all that
// the batches before it do.
func (s *session) awaitResync(ctx context.Context, c *command, v *view) error {
	ctx, cancel := s.limitReadAfter(ctx)
	defer cancel()
	for {
		r, err := v.engine.Rewind(ctx, v.snap, c.plan)
		if err != nil || !r.Resyncing {
			return err
		}
		if err := s.server.pipeline.WaitFor(ctx, v.snap.Txid()+1); err != nil {
			err = cmp.Or(context.Cause(ctx), err)
			return errors.Join(explain(err).withHint("the statement was waiting because "+r.Cause), err)
		}
		if err := s.moveToLatest(ctx, v); err != nil {
			return err
		}
		if err := s.recheck(ctx, c, v); err != nil {
			return err
		}
	}
}
