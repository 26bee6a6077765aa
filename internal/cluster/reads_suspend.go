package cluster

import (
	"context"
	"errors"
	"sync"
	"time"
)

// suspensionGrace is how long reads may continue in a suspension. A store waits longer for its snapshots.
const suspensionGrace = 3 * time.Second

// SuspendReads makes the reads of Remote fail with a transient error after a short grace, and until resume is called.
// That includes those that are waiting for a slot. Suspensions must not overlap.
func (w *Worker) SuspendReads() (resume func()) {
	suspended := make(chan struct{})
	grace := time.AfterFunc(suspensionGrace, func() {
		w.reads.set(handoverError(errors.New("the store was closed or replaced during the read")))
		close(suspended)
	})
	return func() {
		if !grace.Stop() {
			<-suspended
			w.reads.set(nil)
		}
	}
}

// readSwitch cancels requests for rows. Its zero value lets them run.
type readSwitch struct {
	mu      sync.Mutex // guards the fields below; a leaf
	refusal error      // nil unless reads are suspended
	running map[context.Context]context.CancelCauseFunc
}

// enter returns the context of one request.
func (s *readSwitch) enter(ctx context.Context) (_ context.Context, leave func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refusal != nil {
		cancel(s.refusal)
	}
	if s.running == nil {
		s.running = map[context.Context]context.CancelCauseFunc{}
	}
	s.running[ctx] = cancel
	return ctx, func() {
		cancel(nil)
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.running, ctx)
	}
}

func (s *readSwitch) set(refusal error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refusal = refusal
	if refusal != nil {
		for _, cancel := range s.running { // order: any will do
			cancel(refusal)
		}
	}
}
