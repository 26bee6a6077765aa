package run

import (
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// progress publishes how far the pipeline has committed. It outlives terms, so a standby reports what it last knew.
type progress struct {
	mu      sync.Mutex // guards the fields below; a leaf
	at      position
	changed chan struct{} // closed and replaced whenever at is set
}

type position struct {
	epoch batch.Epoch
	txid  batch.Txid
	last  *txstate.Entry // nil until this process has committed a batch
}

func newProgress() *progress { return &progress{changed: make(chan struct{})} }

// get returns the current position and a channel that is closed when there is a newer one.
func (p *progress) get() (position, <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.at, p.changed
}

// resume publishes the position that the store holds.
func (p *progress) resume(snap *txstate.Snapshot) {
	p.update(func(at *position) { at.epoch, at.txid = snap.Epoch, snap.Txid })
}

// commit publishes a committed batch.
func (p *progress) commit(e *txstate.Entry) {
	p.update(func(at *position) { at.txid, at.last = e.Txid, e })
}

func (p *progress) update(f func(*position)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f(&p.at)
	close(p.changed)
	p.changed = make(chan struct{})
}
