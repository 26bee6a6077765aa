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

// Each advance makes the server read its log from the oldest running transaction on. So a slow one is followed by a pause
// of idlePauseFactor times its duration, up to maxIdlePause.
const (
	idlePauseFactor = 20
	maxIdlePause    = 5 * time.Minute
)

// Sync implements receiver.Receiver. Readers have nothing to wait for, but a bounded run must not end before its work.
func (r idleReceiver) Sync(ctx context.Context) error {
	if !r.env.Bounded {
		return nil
	}
	return r.Receiver.Sync(ctx)
}

// Run implements receiver.Receiver.
func (r idleReceiver) Run(ctx context.Context, in receiver.Inbox) error {
	s := &session{Receiver: r.Receiver, in: in, publishesOthers: true}
	defer s.close()
	if err := s.prepareIdle(ctx); err != nil {
		return err
	}
	for {
		s.syncs.take()
		took, err := s.release(ctx)
		if err != nil {
			return err
		}
		s.syncs.finish()
		select {
		case <-time.After(max(2*s.db.Poll, min(idlePauseFactor*took, maxIdlePause))):
		case <-s.syncs.requested:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// prepareIdle connects, and saves that no table is followed any longer.
func (s *session) prepareIdle(ctx context.Context) (err error) {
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

// release unpublishes all tables and advances the slot, unless another store has used those. It returns how long the
// advance took.
func (s *session) release(ctx context.Context) (took time.Duration, _ error) {
	found, err := readSlot(ctx, s.control, s.state.Slot)
	if err != nil || s.state.Restored || found != nil && !s.state.isOurs(found, s.position()) {
		return 0, err
	}
	if err := s.retryUnpublishing(ctx); err != nil || found == nil || found.lost {
		return 0, err
	}
	began := time.Now()
	err = s.advanceSlot(ctx, found)
	took = time.Since(began)
	if sqlState(err) == objectInUse { // the stream of the previous version or leader has not ended yet
		err = s.takeSlots(ctx, found)
	}
	if err != nil {
		return 0, err
	}
	return took, s.measureSlot(ctx)
}

// advanceSlot moves our slot to the end of the log. The store records that position first, because a slot that is ahead
// counts as another store's. The server frees log one advance late, so even an unchanged position is confirmed again.
func (s *session) advanceSlot(ctx context.Context, found *slot) error {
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
