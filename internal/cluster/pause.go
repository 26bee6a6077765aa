package cluster

import (
	"context"
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
)

// Pause is the state of a paused master.
type Pause struct {
	// Batches are the last committed batch and those in flight. A worker sees the pause as complete once its ledger has
	// all of them.
	Batches []Batch
}

// Batch is a batch that has begun.
type Batch struct {
	Txid    batch.Txid
	Attempt batch.Attempt
	Phase   string
}

// SetPaused pauses or resumes the master, wherever it runs. Afterwards MasterPause reflects that.
func (w *Worker) SetPaused(ctx context.Context, paused bool) error {
	return w.askView(ctx, askPause, enc.AppendBool(enc.AppendUint64(nil, rand.Uint64()), paused))
}

// MasterPause returns the pause of a master in another process, or nil if it has reported none.
func (w *Worker) MasterPause() *Pause {
	v, _ := w.bulletin.view()
	return v.Pause
}

// pauseRequests applies each request to pause or resume once. Otherwise a late repetition would undo a later request.
type pauseRequests struct {
	mu      sync.Mutex // guards the fields below, and is held while a request is applied
	applied map[uint64]time.Time
	closed  bool
}

func (p *pauseRequests) apply(request []byte, setPaused func(bool)) error {
	in := enc.NewReader(request)
	id, paused := in.Uint64(), in.Bool()
	if err := in.Done(); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return errNotYet
	}
	if _, repeated := p.applied[id]; repeated {
		return nil
	}
	if p.applied == nil {
		p.applied = map[uint64]time.Time{}
	}
	maps.DeleteFunc(p.applied, func(_ uint64, at time.Time) bool { return time.Since(at) > time.Hour })
	p.applied[id] = time.Now()
	setPaused(paused)
	return nil
}

// close leaves further requests to the next master.
func (p *pauseRequests) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
}
