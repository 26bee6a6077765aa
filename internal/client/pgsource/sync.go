package pgsource

import (
	"context"
	"sync"

	"github.com/tridentd/tridentd/internal/format/pgoutput"
)

// syncs holds the calls of Sync that wait. They outlast sessions.
type syncs struct {
	requested chan struct{}

	mu sync.Mutex // a leaf
	// next is closed for the calls that have arrived since the last message was begun. It is nil if there are none.
	next chan struct{}
	// taken are those of the calls that the current message serves.
	taken []chan struct{}
}

func newSyncs() *syncs { return &syncs{requested: make(chan struct{}, 1)} }

// Sync implements receiver.Receiver.
func (r *Receiver) Sync(ctx context.Context) error {
	q := r.syncs
	q.mu.Lock()
	if q.next == nil {
		q.next = make(chan struct{})
	}
	done := q.next
	q.mu.Unlock()
	signal(q.requested)
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// take makes the next message serve all calls so far, and reports whether there are any.
func (q *syncs) take() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.next != nil {
		q.taken = append(q.taken, q.next)
		q.next = nil
	}
	return len(q.taken) > 0
}

// finish ends the calls that have been taken.
func (q *syncs) finish() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, done := range q.taken {
		close(done)
	}
	q.taken = nil
}

// serveSyncs serves the calls of Sync until ctx ends or it fails.
func (s *session) serveSyncs(ctx context.Context, f *feedback) error {
	for {
		if s.syncs.take() {
			if err := s.catchUp(ctx, f); err != nil {
				return err
			}
			s.syncs.finish()
			continue
		}
		select {
		case <-s.syncs.requested:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// catchUp commits a message, and waits until the stream has passed it. Asking for the end of the log would not do: what
// has been flushed lacks asynchronous commits, and what has been inserted may not be flushed for a long time.
func (s *session) catchUp(ctx context.Context, f *feedback) error {
	f.awaited.Store(true)
	defer f.awaited.Store(false)
	signal(f.hurry)
	end, suspects, err := s.markAndReview(ctx)
	if err != nil {
		return err
	}
	for pgoutput.LSN(f.consistent.Load()) < end {
		select {
		case <-f.advanced:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	if suspects || s.env.Bounded {
		err = s.check(ctx)
	}
	if err == nil && s.env.Bounded {
		s.awaitAdoptions(ctx)
		err = context.Cause(ctx)
	}
	return err
}

// markAndReview commits a message, and reviews the catalog while that is on its way: the stream does not show that
// another table has been given the name of ours, for example. It returns the position that the stream must reach, and
// whether there are suspicions to be decided then.
func (s *session) markAndReview(ctx context.Context) (end pgoutput.LSN, suspects bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if end, err = s.emitMessage(ctx); err != nil {
		return 0, false, err
	}
	if err := s.reviewAcknowledged(ctx); err != nil {
		return 0, false, err
	}
	for _, known := range s.state.Tables { // order: a maximum
		for _, open := range known.Suspicions {
			end = max(end, open.Until)
			suspects = true
		}
	}
	return end, suspects, nil
}

// emitMessage returns a position after all commits so far. The caller holds s.mu if the session streams.
func (s *session) emitMessage(ctx context.Context) (pgoutput.LSN, error) {
	const op = "mark the end of the log"
	row, err := s.control.values(ctx, op, "SELECT pg_logical_emit_message(true, 'tridentd', ''::text)", 1)
	if err != nil {
		return 0, err
	}
	at, err := pgoutput.ParseLSN(row[0])
	if err != nil {
		return 0, failure(op, err)
	}
	return at, nil
}
