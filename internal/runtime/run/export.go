package run

import (
	"context"
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// ExportRecord overwrites the record in ZooKeeper with the position of a stopped pipeline, under the pipeline's lock if
// it has one. It returns the name of the record and the position.
func ExportRecord(
	ctx context.Context, p *plan.Plan, db identified, env plan.Env,
) (name string, at txstate.Point, err error) {
	if p.Coordination == nil || p.Coordination.Record == nil {
		return "", at, batch.NewError(batch.Permanent, batch.CodeConfiguration, "export",
			fmt.Errorf("pipeline %s names no ZooKeeper", p.Name), "add zookeeper to the pipeline")
	}
	snap, err := db.Store().Load(ctx)
	if err != nil {
		return "", at, err
	}
	id, err := db.Identity(ctx)
	if err != nil {
		return "", at, err
	}
	at = txstate.Point{Txid: snap.Txid, Epoch: snap.Epoch, Time: snap.Time, Chain: snap.Chain, Positions: snap.Positions}
	finally := func(f func(context.Context) error) {
		err = errors.Join(err, withinGrace(context.WithoutCancel(ctx), f))
	}
	var lease txstate.Lease
	if newLock := p.NewLock(); newLock != nil {
		lock, err := newLock(env)
		if err != nil {
			return "", at, err
		}
		defer finally(lock.Close)
		if lease, err = lock.Acquire(ctx, false); err != nil {
			return "", at, exportRefused(p.Name, err)
		}
		defer finally(lease.Release)
	}
	m, err := p.Coordination.Record(env)
	if err != nil {
		return "", at, err
	}
	defer finally(m.Close)
	r, ok := m.(txstate.Recorder)
	if !ok {
		return "", at, fmt.Errorf("%s does not support export", m.Name())
	}
	if l, ok := m.(txstate.Leased); ok && lease != nil {
		l.Under(lease)
	}
	return m.Name(), at, r.ExportPoint(ctx, id, at)
}

// exportRefused rewrites the error for a lock that another process holds, so that its remedy suits an export. It
// returns other errors unchanged.
func exportRefused(pipeline string, err error) error {
	e, ok := errors.AsType[*batch.Error](err)
	if !ok || e.Code != batch.CodeLockHeld {
		return err
	}
	c := *e
	c.Op, c.Pipeline = "export", pipeline
	c.Remedy = "stop the process that holds the lock, which writes the record itself, then export"
	return &c
}
