package pgsource

import (
	"context"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// idleReceiver is the receiver of a pipeline that reads no table at present. It empties our publication and advances our
// slot, so that neither harms the database. It has no changes to miss, so it needs no stream and creates nothing.
type idleReceiver struct{ *Receiver }

// idleSession is one call of idleReceiver.Run.
type idleSession struct {
	*session
	advanceAt time.Time // the slot is not advanced before this time
}

func newIdleSession(r *Receiver, in receiver.Inbox) *idleSession {
	return &idleSession{session: &session{Receiver: r, in: in, publishesOthers: true}}
}

// advancePause returns the pause after an advance of the slot. Each makes the server read its log from the oldest running
// transaction on, so a slow one is followed by a longer pause.
func advancePause(poll, took time.Duration) time.Duration {
	const factor, minChecks, maxChecks = 20, 2, 30
	return min(max(factor*took, minChecks*poll), maxChecks*poll)
}

// Sync implements receiver.Receiver. Readers have nothing to wait for, but a bounded run must not end before its work.
func (r idleReceiver) Sync(ctx context.Context) error {
	if !r.env.Bounded {
		return nil
	}
	return r.Receiver.Sync(ctx)
}

// Run implements receiver.Receiver.
func (r idleReceiver) Run(ctx context.Context, in receiver.Inbox) error {
	s := newIdleSession(r.Receiver, in)
	defer s.close()
	if err := s.prepareIdle(ctx); err != nil {
		return err
	}
	for {
		if s.syncs.take() {
			s.advanceAt = time.Time{}
		}
		if err := s.release(ctx); err != nil {
			return err
		}
		s.syncs.finish()
		select {
		case <-time.After(s.db.Poll):
		case <-s.syncs.requested:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// prepareIdle connects, and saves that no table is followed any longer.
func (s *idleSession) prepareIdle(ctx context.Context) (err error) {
	s.saved = s.in.Saved()
	if s.state, err = stateOf(s.saved); err != nil {
		return err
	}
	s.received.Store(s.saved.Position)
	clear(s.state.Tables)
	clear(s.state.Faults)
	clear(s.state.Assumed)
	if s.control, err = s.db.connect(ctx, forQueries); err != nil {
		return s.loginFailure(s.standbyFailure(err))
	}
	s.hasLoggedIn = true
	return s.save(ctx)
}

// release unpublishes all tables, and advances the slot if that is due. It does neither if another store has used them.
func (s *idleSession) release(ctx context.Context) error {
	found, err := readSlot(ctx, s.control, s.state.Slot)
	if err != nil || s.state.Restored || found != nil && !s.state.isOurs(found, s.position()) {
		return err
	}
	if err := s.retryUnpublishing(ctx); err != nil || found == nil || found.lost {
		return err
	}
	began := time.Now()
	if began.Before(s.advanceAt) {
		s.measure(found, began)
		return nil
	}
	err = s.advanceSlot(ctx, found)
	s.advanceAt = time.Now().Add(advancePause(s.db.Poll, time.Since(began)))
	if sqlState(err) == objectInUse { // the stream of the previous version or leader has not ended yet
		err = s.takeSlots(ctx, found)
	}
	if err != nil {
		return err
	}
	return s.measureSlot(ctx)
}

// advanceSlot moves our slot to the end of the log. The store records that position first, because a slot that is ahead
// counts as another store's. The server frees log one advance late, so even an unchanged position is confirmed again.
func (s *idleSession) advanceSlot(ctx context.Context, found *slot) error {
	target := found.confirmed
	if uint64(found.logEnd) >= uint64(target)+s.leastAdvance() {
		target = found.logEnd
		if err := s.in.Commit(ctx, receiver.Checkpoint{Position: uint64(target)}); err != nil {
			return err
		}
		s.received.Store(uint64(target))
		if err := s.save(ctx); err != nil {
			return err
		}
	}
	return s.control.execAsLogin(ctx, "advance the replication slot",
		fmt.Sprintf("SELECT pg_replication_slot_advance(%s, '%s')", sqldb.Literal(s.state.Slot), target))
}
