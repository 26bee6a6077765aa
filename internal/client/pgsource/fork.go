package pgsource

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/format/pgoutput"
)

// fork implements receiver.Fork. It works like PostgreSQL's own table synchronization: a temporary slot gives it the
// snapshot, and then the changes that follow. It shares the publication of the original receiver.
type fork struct {
	*Receiver
	original *Receiver
	saved    []byte // the state of the original
}

// Fork implements receiver.Receiver.
func (r *Receiver) Fork(state []byte, tables []receiver.Table) receiver.Fork {
	r.forks.Add(1)
	f := &fork{Receiver: r.db.newReceiver(r.env, tables), original: r, saved: state}
	f.forked = true
	f.originals = r.tables
	f.db.Resync = true // a gap ends the fork, and not the run
	return f
}

// Close implements receiver.Fork.
func (f *fork) Close() { f.original.forks.Add(-1) }

// sharesPublication reports whether another receiver may need tables of the publication that this one lacks.
func (r *Receiver) sharesPublication() bool { return r.forked || r.forks.Load() > 0 }

var errOtherLog = batch.NewError(batch.Transient, batch.CodeUnavailable, "copy",
	errors.New("the server or the replication slot has changed during the copy"), "")

// Run implements receiver.Receiver.
func (f *fork) Run(ctx context.Context, in receiver.Inbox) error {
	original, err := stateOf(receiver.Saved{State: f.saved})
	if err != nil {
		return err
	}
	s := &session{Receiver: f.Receiver, in: in}
	defer s.close()
	at, err := s.prepareFork(ctx, &original)
	if err != nil {
		return err
	}
	if err := s.loadFrom(ctx, at); err != nil {
		return err
	}
	if err := s.load(ctx, original.Slot); err != nil {
		return err
	}
	if err := s.follow(ctx); !errors.Is(err, errStartAgain) {
		return err
	}
	return errChangedSinceSnapshot
}

// prepareFork is prepare for a fork. It returns the snapshot of the session's temporary slot.
func (s *session) prepareFork(ctx context.Context, original *state) (snapshot, error) {
	if original.ReplacesSlot {
		return snapshot{}, batch.NewError(batch.Transient, batch.CodeUnavailable, "copy", receiver.ErrResubscribing, "")
	}
	log, err := s.connect(ctx)
	if err != nil {
		return snapshot{}, err
	}
	s.state = state{
		Slot: original.Slot, Started: true, System: log.system, Database: log.database, Timeline: log.timeline,
		Tables: map[string]*tracked{},
	}
	if !original.Started { // its slot may be waiting for a long transaction
		return snapshot{}, batch.NewError(batch.Transient, batch.CodeUnavailable, "copy", receiver.ErrNotSubscribed, "")
	}
	if !original.readsSameLog(&s.state) {
		return snapshot{}, errOtherLog
	}
	cat, err := s.review(ctx)
	if err != nil {
		return snapshot{}, err
	}
	if err := s.publish(ctx, cat); err != nil {
		return snapshot{}, err
	}
	s.db.Publication = s.publicationName()
	s.state.Slot = temporaryName(original.Slot)
	at, err := s.exportSnapshot(ctx, s.stream, s.state.Slot)
	s.received.Store(uint64(at.point))
	return at, err
}

func (s *state) readsSameLog(other *state) bool {
	return s.Started && !s.Restored && s.System == other.System && s.Database == other.Database && s.Timeline == other.Timeline
}

// Join implements receiver.Fork.
func (f *fork) Join(original, own []byte, position uint64) ([]byte, error) {
	began, errBegan := stateOf(receiver.Saved{State: f.saved})
	joined, errOriginal := stateOf(receiver.Saved{State: original})
	copied, errOwn := stateOf(receiver.Saved{State: own})
	if err := cmp.Or(errBegan, errOriginal, errOwn); err != nil {
		return nil, err
	}
	if !joined.readsSameLog(&copied) || joined.Slot != began.Slot {
		return nil, errOtherLog
	}
	for _, t := range f.tables {
		known := copied.Tables[t.Source]
		if known == nil {
			return nil, errChangedSinceSnapshot
		}
		if t.Range != nil {
			rest := joined.Tables[t.Source]
			if rest == nil || !rest.closeRange(t, known, pgoutput.LSN(position)) {
				return nil, errChangedSinceSnapshot
			}
			continue
		}
		known.Point = pgoutput.LSN(position)
		joined.Tables[t.Source] = known
		joined.setAssumed(t.Source, slices.Concat(joined.Assumed[t.Source], copied.Assumed[t.Source]))
		delete(joined.Faults, t.Source)
	}
	return joined.encode(), nil
}

// closeRange notes that a fork has resynced the range of a table up to a position. It returns false if that range is no
// longer the one to resync.
func (t *tracked) closeRange(table receiver.Table, copied *tracked, position pgoutput.LSN) bool {
	open := t.openRange()
	if open == nil || open.Encode() != table.Range.Encode() {
		return false
	}
	open.Point = position
	if missed := copied.openRange(); missed != nil {
		t.miss(*missed, false)
	}
	for _, leaf := range t.Seen.leaves() {
		staysEmpty := hasBound(table.Range, leaf.Bound) && slices.Contains(copied.Empty, leaf.OID)
		if staysEmpty && !t.leavesOut(leaf, position) && !slices.Contains(t.Empty, leaf.OID) {
			t.Empty = append(t.Empty, leaf.OID)
		}
	}
	for column, cause := range copied.Lost { // order: any cause will do
		if t.Lost[column] == "" {
			t.noteColumn(table, column, doubtful("%s", cause))
		}
	}
	return true
}

// Incomplete implements receiver.Fork.
func (f *fork) Incomplete(own []byte) (map[string]receiver.Suspension, error) {
	copied, err := stateOf(receiver.Saved{State: own})
	all := map[string]receiver.Suspension{}
	for source, known := range copied.Tables { // order: a map is made
		if missed := known.openRange(); missed != nil {
			all[source] = missed.suspension()
		}
	}
	return all, err
}
