package zkstore

import (
	"context"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// Pass implements txstate.Gate. Under Continue it never blocks, and fails only when the run must stop. Under Stall it
// lets a batch pass while the record can be written: the connection is up, the last write succeeded, and no commit has
// been unwritten for longer than UpdateInterval plus a second. If UpdateInterval is 0, no commit may be unwritten.
func (r *Record) Pass(ctx context.Context) error {
	for {
		r.mu.Lock()
		broken, changed := r.err, r.changed
		r.mu.Unlock()
		if broken != nil {
			return broken
		}
		if r.cfg.WhileAway == Continue || r.Holding() == nil {
			return nil
		}
		// If everything is written, no round is scheduled. Request one, so that the failure is logged and counts
		// towards RetryFor.
		r.urge()
		t := time.NewTimer(recheck)
		select {
		case <-changed:
		case <-t.C:
		case <-r.broken:
		case <-ctx.Done():
			t.Stop()
			return context.Cause(ctx)
		}
		t.Stop()
	}
}

// Holding returns the reason why Pass blocks batches under Stall, or nil.
func (r *Record) Holding() error {
	if r.cfg.WhileAway == Continue {
		return nil
	}
	if err := r.connectionError(); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.status.Err != nil {
		return r.status.Err
	}
	if !r.status.Pending {
		return nil
	}
	var allowed time.Duration
	if r.cfg.UpdateInterval > 0 {
		allowed = r.cfg.UpdateInterval + slack
	}
	if late := r.cfg.Now().Sub(r.behind); allowed == 0 || late > allowed {
		return batch.NewError(batch.Transient, batch.CodeZKNoAnswer, "record",
			fmt.Errorf("what has committed since txid %d is being written to %s, for %s", r.status.Txid, r.name, late.Round(time.Millisecond)), "")
	}
	return nil
}
