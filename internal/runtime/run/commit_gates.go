package run

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/txstate"
)

const (
	// gateNotice is how long a batch waits at a gate before Status reports it.
	gateNotice = 200 * time.Millisecond
	// gateGrace is how long a term that is ending waits for a gate, so that a short delay does not cost the batch.
	gateGrace = time.Second
)

// errCut is the cause with which waiting at a gate is cancelled.
var errCut = errors.New("the run is stopping")

// commitGates are the checks that a batch passes before it commits: the lease, and each mirror that must not fall
// behind.
type commitGates struct {
	all     []txstate.Gate
	lease   txstate.Lease // nil without a lock
	journal bool          // the lease belongs to a journal, not to ZooKeeper

	ctx context.Context // batches wait until it ends
	cut context.CancelCauseFunc

	mu      sync.Mutex // guards waiting; a leaf
	waiting []*waiter  // a batch that is being planned and one that is being committed can wait at the same time
}

// waiter is one batch at one gate.
type waiter struct {
	gate  txstate.Gate
	since time.Time
}

func newCommitGates(ctx context.Context, lease txstate.Lease, ms mirrors, journal bool) *commitGates {
	g := &commitGates{lease: lease, journal: journal}
	g.ctx, g.cut = context.WithCancelCause(ctx)
	if lease != nil {
		g.all = append(g.all, lease)
	}
	g.all = slices.AppendSeq(g.all, only[txstate.Gate](ms))
	return g
}

// cutAfter cancels all waiting gateGrace after either channel is closed. The next run repeats a batch dropped this way.
func (g *commitGates) cutAfter(draining, abandoned <-chan struct{}) {
	select {
	case <-draining:
	case <-abandoned:
	case <-g.ctx.Done():
		return
	}
	if expires(gateGrace, g.ctx.Done()) {
		g.cut(errCut)
	}
}

// beforePlan waits until the lease, if there is one, lets a batch begin.
func (g *commitGates) beforePlan(ctx context.Context, txid batch.Txid) error {
	if g.lease == nil {
		return nil
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(g.ctx, func() { cancel(context.Cause(g.ctx)) })()
	return g.pass(ctx, g.lease, "plan", txid)
}

// beforeCommit waits until every gate lets a batch commit.
func (g *commitGates) beforeCommit(txid batch.Txid) error {
	for _, gate := range g.all {
		if err := g.pass(g.ctx, gate, "commit", txid); err != nil {
			return err
		}
	}
	return nil
}

// pass waits at one gate. It adds the txid to the gate's error.
func (g *commitGates) pass(ctx context.Context, gate txstate.Gate, op string, txid batch.Txid) error {
	w := &waiter{gate: gate, since: time.Now()}
	g.mu.Lock()
	g.waiting = append(g.waiting, w)
	g.mu.Unlock()
	err := gate.Pass(ctx)
	g.mu.Lock()
	g.waiting = slices.DeleteFunc(g.waiting, func(o *waiter) bool { return o == w })
	g.mu.Unlock()

	if errors.Is(err, errCut) {
		err = batch.NewError(batch.Transient, batch.CodeUnavailable, op,
			phrase.Errorf("%s; the run stopped while waiting", g.reason(gate)), "restart the pipeline, which retries the batch")
	}
	if e, ok := errors.AsType[*batch.Error](err); ok {
		c := *e
		c.Txid = txid
		return &c
	}
	return err
}

// reasons says why batches have been waiting for longer than gateNotice.
func (g *commitGates) reasons(speller phrase.Speller) []string {
	g.mu.Lock()
	waiting := slices.Clone(g.waiting)
	g.mu.Unlock()
	var all []string
	for _, w := range waiting {
		if time.Since(w.since) >= gateNotice {
			all = append(all, g.reason(w.gate).Spell(speller))
		}
	}
	return all
}

// reason says why a gate is closed.
func (g *commitGates) reason(gate txstate.Gate) phrase.Phrase {
	if _, lease := gate.(txstate.Lease); lease && g.journal {
		return phrase.Plain("commits wait until the ledger's server has renewed the lease")
	}
	if r, ok := gate.(interface{ Holding() error }); ok {
		if err := r.Holding(); err != nil {
			return phrase.Of("commits wait for ZooKeeper: %v", err)
		}
	}
	return phrase.Plain("commits wait for ZooKeeper")
}
