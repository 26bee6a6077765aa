package pgsource

import (
	"context"
	"time"

	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/format/pgoutput"
)

// ownLogBytes is more log than saving a position causes if the store's journal is on the same server, with the page
// images and the bookkeeping that follow. Saving for less would keep an idle server writing indefinitely.
const ownLogBytes = 256 << 10

// watch checks the catalog periodically, and saves the position if no batch does. It returns when ctx ends, or a reason
// to end the session.
func (s *session) watch(ctx context.Context) error {
	ticker := time.NewTicker(s.db.Poll)
	defer ticker.Stop()
	durable := s.in.Durable()
	for checks := 1; ; checks++ {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-ticker.C:
		}
		if err := s.check(ctx); err != nil {
			return err
		}
		if err := s.checkDrift(ctx); err != nil {
			return err
		}
		if checks%2 == 1 {
			continue
		}
		if s.in.Durable() == durable {
			if err := s.savePosition(ctx); err != nil {
				return err
			}
		}
		durable = s.in.Durable()
	}
}

// check reviews the catalog, and measures the lag.
func (s *session) check(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, maxSilence)
	defer cancel()
	if err := s.reviewAll(ctx); err != nil {
		return err
	}
	if err := s.retryUnpublishing(ctx); err != nil {
		return err
	}
	return s.measureSlot(ctx)
}

// reviewAll is review for a session that streams, and so needs all tables that it has not suspended. The caller
// holds s.mu.
func (s *session) reviewAll(ctx context.Context) error {
	if _, err := s.review(ctx); err != nil {
		return err
	}
	if len(s.state.Tables)+len(s.suspended) < len(s.tables) { // another goroutine has found a gap
		return errStartAgain
	}
	return nil
}

// measureSlot reads our slot, and updates the status. The caller holds s.mu if the session streams.
func (s *session) measureSlot(ctx context.Context) error {
	found, err := readSlot(ctx, s.control, s.state.Slot)
	if found != nil {
		s.measure(found, time.Now())
	}
	return err
}

// savePosition lets the slot advance over log that has no changes of our tables.
func (s *session) savePosition(ctx context.Context) error {
	if s.received.Load() < s.in.Durable()+s.leastAdvance() {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.save(ctx)
}

// leastAdvance returns the bytes of log for which a new position is worth saving.
func (s *session) leastAdvance() uint64 {
	if s.env.Journaled {
		return ownLogBytes
	}
	return 1
}

// sample is the end of the server's log at a time.
type sample struct {
	end pgoutput.LSN
	at  time.Time
}

// maxSamples bounds Receiver.unread.
const maxSamples = 1024

// measure updates the status from the slot as it is now.
func (s *session) measure(found *slot, now time.Time) {
	position := s.position()
	s.update(func(st *receiver.Status) {
		for len(s.unread) > 0 && s.unread[0].end <= position {
			s.unread = s.unread[1:]
		}
		if found.logEnd > position && len(s.unread) < maxSamples {
			s.unread = append(s.unread, sample{found.logEnd, now})
		}
		st.Measured = now
		st.Lag = 0
		st.LagBytes = max(int64(found.logEnd-position), 0)
		st.RetainedBytes = found.retained()
		if len(s.unread) > 0 {
			st.Lag = now.Sub(s.unread[0].at)
		}
	})
}
