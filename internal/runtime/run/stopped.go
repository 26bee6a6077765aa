package run

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/cluster/fabric"
	"github.com/tridentd/tridentd/internal/cluster/share"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// ServeStopped serves the last committed data of a run that has failed, until ctx ends. The run must have ended.
//
// It reads a copy of the store, and takes no lock, so a standby can take over and commands can repair the data
// directory. With a journal the copy follows it, and so stays current if another process continues.
func (s *Supervisor) ServeStopped(ctx context.Context) {
	code := batch.CodeOf(s.Wait())
	if code == batch.CodeStoreDamaged || code == batch.CodeStoreMissing {
		return // what the store holds is not what has committed
	}
	// Do not gather the slots' rows if the plan was refused. The cluster is then usually still running, and its rows
	// would change while they are gathered.
	err := serveCopy(ctx, s, s.cfg.Plan.Cluster != nil && code != batch.CodePlanChanged)
	if err != nil && ctx.Err() == nil && code == batch.CodeStoreFull && s.cfg.Plan.Cluster == nil {
		err = serveLinks(ctx, s)
	}
	if err != nil && ctx.Err() == nil {
		s.log.Warn("the committed data cannot be served", "error", err)
	}
}

func serveCopy(ctx context.Context, s *Supervisor, gather bool) error {
	c, err := s.store.newCopy()
	if err != nil {
		return err
	}
	defer c.remove()
	h := &stoppedRun{s: s, copy: c}
	defer h.withdraw()
	return h.run(ctx, gather)
}

// serveLinks serves a read-only copy that consists of hard links. It is used when the disk has no room for a writable
// copy.
func serveLinks(ctx context.Context, s *Supervisor) error {
	c, err := s.store.newCopy()
	if err != nil {
		return err
	}
	defer c.remove()
	h := &stoppedRun{s: s, copy: c}
	defer h.withdraw()
	open := func(ctx context.Context, o pebblestate.Options) (*pebblestate.DB, error) {
		return openLinks(ctx, s.cfg.Dir, o)
	}
	if err := h.open(ctx, open, c.options); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}

// stoppedRun is one call of ServeStopped.
type stoppedRun struct {
	s    *Supervisor
	copy *storeCopy
}

func (h *stoppedRun) run(ctx context.Context, gather bool) error {
	linkErr := h.copy.link(ctx, h.s.cfg.Dir)
	if h.s.cfg.Plan.Journal == nil {
		if linkErr != nil {
			return linkErr
		}
		if err := h.open(ctx, pebblestate.Open, h.copy.options); err != nil {
			return err
		}
		<-ctx.Done()
		return nil
	}
	j, err := h.s.cfg.Plan.Journal.Open(plan.Env{Logger: h.s.log})
	if err != nil {
		return err
	}
	defer withinGrace(context.WithoutCancel(ctx), j.Close) //nolint:errcheck // nothing was written
	defer h.withdraw()                                     // a follower's database must be closed before its journal
	journaled := h.copy.options
	journaled.Journal = j
	if gather {
		if err := h.serveGathered(ctx, journaled); err != nil && ctx.Err() == nil {
			h.s.log.Warn("the rows of the cluster's slots cannot be served", "error", err)
		}
		h.withdraw()
	}
	if gather || linkErr != nil { // the directory is no copy of the journal
		if err := os.RemoveAll(journaled.Dir); err != nil {
			return err
		}
	}
	return h.follow(ctx, journaled)
}

// serveGathered serves a cluster's store with the rows of its slots, until another worker commits a batch.
func (h *stoppedRun) serveGathered(ctx context.Context, journaled pebblestate.Options) error {
	if err := pebblestate.Pull(ctx, journaled); err != nil {
		return err
	}
	err := h.open(ctx, func(ctx context.Context, o pebblestate.Options) (*pebblestate.DB, error) {
		f, err := h.s.cfg.Plan.Cluster.Open(fabric.Options{Pipeline: o.Pipeline, Slots: h.s.cfg.Plan.Cluster.Slots, Logger: h.s.log})
		if err != nil {
			return nil, err
		}
		defer f.Close()
		db, err := pebblestate.Open(ctx, o)
		if err != nil {
			return nil, err
		}
		if err := share.Gather(ctx, db, f); err != nil {
			return nil, errors.Join(err, db.Close())
		}
		return db, nil
	}, h.copy.options)
	if err != nil {
		return err
	}
	_, served := h.copy.db.Ledger()
	for moved := false; !moved && expires(time.Second, ctx.Done()); {
		_ = journaled.Journal.Read(ctx, func(v txstate.JournalView) error { // after a failure the next read decides
			moved = v.Head().End.Txid != served
			return nil
		})
	}
	return nil
}

// follow keeps the copy at the end of the journal, until ctx ends or that fails permanently.
func (h *stoppedRun) follow(ctx context.Context, journaled pebblestate.Options) error {
	for pause := time.Duration(0); expires(pause, ctx.Done()); {
		var err error
		changed := false
		if h.copy.db == nil {
			err = h.open(ctx, pebblestate.OpenFollower, journaled)
		} else {
			changed, err = h.copy.db.Follow(ctx)
			if changed {
				err = errors.Join(err, h.publish(ctx))
			}
		}
		pause = followPoll
		switch {
		case err == nil:
		case errors.Is(err, pebblestate.ErrCannotFollow):
			h.withdraw()
		case batch.KindOf(err) == batch.Permanent:
			return err
		default:
			pause = followPause
		}
	}
	return nil
}

// open opens the copy, and makes it the run's store.
func (h *stoppedRun) open(
	ctx context.Context, open func(context.Context, pebblestate.Options) (*pebblestate.DB, error), o pebblestate.Options,
) (err error) {
	if h.copy.db, err = open(ctx, o); err != nil {
		return err
	}
	h.s.store.enter(storeCopied, h.copy.db)
	h.s.readers.begin()
	return h.publish(ctx)
}

func (h *stoppedRun) publish(ctx context.Context) error {
	snap, err := h.copy.db.Store().Load(ctx)
	if err == nil {
		h.s.progress.resume(&snap)
	}
	return err
}

// withdraw closes the copy, if it is open.
func (h *stoppedRun) withdraw() {
	if h.copy.db != nil {
		h.s.store.detach()
		h.s.readers.end()
		h.copy.close()
	}
}
