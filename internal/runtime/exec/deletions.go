package exec

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/txstate"
)

// A request to delete keys becomes a batch without ranges, which is alone in flight. Every attempt of it therefore has
// the same txid, and no record is read before it has committed. Requests are not stored: one that has been neither
// recorded nor committed ends with its executor.

// deletionRequest is an element of planner.deletions.
type deletionRequest struct {
	txstate.Deletion
	txid      batch.Txid // 0 until it is planned
	committed chan struct{}
}

// errDeletionInterrupted is the error of a deletion whose executor has closed.
var errDeletionInterrupted = batch.NewError(batch.Transient, batch.CodeUnavailable, "",
	errors.New("batches stopped before the deletion was known to have committed"),
	"once the pipeline runs again, look for the deletion in its ledger, and repeat it if it is missing")

var errStillLoading = batch.NewError(batch.Transient, batch.CodeLoading, "",
	errors.New("no key can be deleted until the pipeline has read its new tables or sources"), "let it run, and then retry")

// Delete runs a batch that deletes keys, and returns its txid once it has committed. Cancelling ctx only ends the wait.
func (x *Executor) Delete(ctx context.Context, d txstate.Deletion) (batch.Txid, error) {
	p := x.planner
	if head, _ := x.line.state(); head.Txid == 0 || p.needsFirstBatch() || x.sources.inboxes.loading() {
		return 0, errStillLoading
	}
	r := &deletionRequest{Deletion: d, committed: make(chan struct{})}
	p.mu.Lock()
	p.deletions = append(p.deletions, r)
	p.mu.Unlock()
	x.Wake()
	var err error
	select {
	case <-r.committed:
	case <-x.closed.Done():
		err = errDeletionInterrupted
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	select {
	case <-r.committed:
		return r.txid, nil
	default:
		return 0, err
	}
}

// DeletesNext reports whether the next call of Plan starts a deletion.
func (x *Executor) DeletesNext() bool {
	p := x.planner
	p.mu.Lock()
	defer p.mu.Unlock()
	_, flying := p.line.state()
	return flying == 0 && len(p.deletions) > 0
}

// chooseDeletion reports whether a deletion is requested, and whether it has become the batch with the given txid.
func (p *planner) chooseDeletion(txid batch.Txid) (requested, chosen bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.deletions) == 0 {
		return false, false
	}
	if _, flying := p.line.state(); flying > 0 {
		return true, false
	}
	p.deletions[0].txid = txid
	return true, true
}

// deletedBy returns txstate.Entry.Deleted for a batch that is not recorded.
func (p *planner) deletedBy(txid batch.Txid) []txstate.Deletion {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.deletions) == 0 || p.deletions[0].txid != txid {
		return nil
	}
	return []txstate.Deletion{p.deletions[0].Deletion}
}

// finishDeletion answers the request that a committed batch has served, if there is one. It reports whether any request
// has kept other batches from beginning. The caller holds p.mu.
func (p *planner) finishDeletion(j *compute.Job) bool {
	if len(p.deletions) == 0 {
		return false
	}
	if r := p.deletions[0]; r.txid == j.Txid {
		p.deletions = p.deletions[1:]
		close(r.committed)
	}
	return true
}
