package zkstore

import (
	"context"
	"errors"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// Reconcile implements txstate.Recorder. Under Continue with a non-empty store, it does not wait for unreachable
// servers: the first write does the comparison instead.
func (r *Record) Reconcile(ctx context.Context, s txstate.Standing) error {
	r.mu.Lock()
	r.standing = s
	rewind := r.rewind
	r.mu.Unlock()
	r.work.Lock()
	defer r.work.Unlock()
	optional := r.cfg.WhileAway == Continue && !s.Empty
	asking := ctx
	if optional {
		var cancel context.CancelFunc
		asking, cancel = context.WithTimeout(ctx, startLimit)
		defer cancel()
	}
	r.known = false
	err := r.readAndJudge(asking, &s, rewind)
	if err == nil {
		r.reached()
		return nil
	}
	if e := failure(err); !refuses(e) && optional && ctx.Err() == nil {
		r.mu.Lock()
		r.status.Failures[e.Code]++
		r.mu.Unlock()
		r.warnAs(e, "ZooKeeper cannot be queried; the pipeline starts, and the record is compared later", r.cfg.Now())
		return nil
	}
	return r.startupFailure(err)
}

// Carried implements txstate.Mirror. It lists the positions that this pipeline has written. If committed batches
// advanced no position, an entry without a partition carries their txid. It fails if the record is unreadable or
// belongs to another pipeline.
func (r *Record) Carried(ctx context.Context) ([]txstate.Carried, error) {
	r.work.Lock()
	defer r.work.Unlock()
	there, err := r.read(ctx)
	if err != nil {
		return nil, r.startupFailure(err)
	}
	r.reached()
	empty := txstate.Standing{Empty: true}
	for _, name := range names(there) {
		node := there[name]
		var pipeline string
		switch {
		case isDir(name):
			continue
		case name == recordName:
			rec, err := parseRecord(node.data)
			if err != nil {
				return nil, corruptNodeError(r.full(name), r.cfg.Pipeline, describeUnreadable(node.data, err))
			}
			pipeline = rec.Pipeline
			if pipeline != r.cfg.Pipeline {
				return nil, judge(ctx, r.full(name), r.cfg.Pipeline, &empty, rec, nil)
			}
			empty.Txid = rec.Committed.Txid
			empty.Epoch = rec.Epoch
		default:
			if _, err := parsePage(node.data); err != nil && there[recordName].data == nil {
				return nil, corruptNodeError(r.full(name), r.cfg.Pipeline, describeUnreadable(node.data, err))
			}
		}
	}
	all := r.carried(there)
	var last batch.Txid
	for _, c := range all {
		last = max(last, c.Txid)
	}
	if empty.Txid > last {
		all = append([]txstate.Carried{{Txid: empty.Txid, Epoch: empty.Epoch}}, all...)
	}
	return all, nil
}

// reached notes that the servers have answered. REQUIRES: r.work is held.
func (r *Record) reached() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status.Err, r.status.Since = nil, time.Time{}
}

// startupFailure records a failure at startup, and returns the error for the caller. That error becomes permanent once
// the failure has lasted for RetryFor. REQUIRES: r.work is held.
func (r *Record) startupFailure(err error) error {
	e := failure(err)
	now := r.cfg.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status.Failures[e.Code]++
	if r.status.Err == nil {
		r.status.Since = now.UTC()
	}
	r.status.Err = e
	if refuses(e) {
		return err
	}
	if lasted := now.Sub(r.status.Since); r.cfg.RetryFor > 0 && lasted >= r.cfg.RetryFor && !renewing(e) {
		return r.expired(e, lasted)
	}
	if e.Kind == batch.Permanent {
		return e
	}
	return err
}

// Shown implements txstate.Showing: it lists the positions of all sources.
func (r *Record) Shown(ctx context.Context) ([]txstate.Shown, error) {
	r.work.Lock()
	defer r.work.Unlock()
	there, err := r.read(ctx)
	if err != nil {
		return nil, failure(err)
	}
	var all []txstate.Shown
	for _, p := range positions(there) {
		s := txstate.Shown{Partition: p.Partition, Next: p.Next, Txid: p.Txid, Epoch: p.Epoch}
		if p.pipeline != r.cfg.Pipeline {
			s.By = "pipeline " + p.pipeline
			s.Txid = 0
			s.Epoch = 0
		}
		all = append(all, s)
	}
	return all, nil
}

// Export implements txstate.Exporting. It writes no batch timestamp and no digests. Use ExportPoint if they are known.
func (r *Record) Export(ctx context.Context, txid batch.Txid, epoch batch.Epoch, positions []txstate.SavedPosition) error {
	return r.ExportPoint(ctx, "", txstate.Point{Txid: txid, Epoch: epoch, Positions: positions})
}

// ExportPoint overwrites the record with the given store's position, even if the record is newer or has another writer.
// It returns once the write is acknowledged.
func (r *Record) ExportPoint(ctx context.Context, store string, p txstate.Point) error {
	r.work.Lock()
	defer r.work.Unlock()
	want := contentOf(r.cfg.Pipeline, store, &p, nil, r.cfg.Now())
	for try := 1; ; try++ {
		there, err := r.read(ctx)
		if err == nil {
			err = r.apply(ctx, there, r.mine, r.changes(there, &want, true))
		}
		if err == nil {
			return nil
		}
		if !errors.Is(err, errChanged) || try == conflicts {
			e := *failure(err)
			e.Op, e.Txid = "export", p.Txid
			return &e
		}
	}
}
