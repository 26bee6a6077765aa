package pgsource

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/client/receiver"
)

// load copies the tables that need it. It takes another snapshot for those that DDL has changed before their turn.
// slot names the store's own slot.
func (s *session) load(ctx context.Context, slot string) error {
	for slices.ContainsFunc(s.tables, s.needsCopy) {
		if err := s.pauseAfterRestarts(ctx); err != nil {
			return err
		}
		if err := s.loadFromNewSnapshot(ctx, temporaryName(slot)); err != nil {
			return err
		}
	}
	return nil
}

func (s *session) loadFromNewSnapshot(ctx context.Context, temporary string) error {
	holder, err := s.db.connect(ctx, forReplication)
	if err != nil {
		return err
	}
	defer holder.close()
	at, err := s.exportSnapshot(ctx, holder, temporary)
	if err != nil {
		return err
	}
	return s.loadFrom(ctx, at)
}

// loadFrom copies the tables that need it, up to the first that the snapshot can no longer read.
// Their checkpoints are not consistent: that takes the changes of all tables up to the snapshot's point.
func (s *session) loadFrom(ctx context.Context, at snapshot) (err error) {
	tables := slices.DeleteFunc(slices.Clone(s.tables), func(t receiver.Table) bool { return !s.needsCopy(t) })
	c := &copier{session: s, at: at, emit: func(table int, record []byte) error { return s.in.Append(ctx, table, record) }}
	defer c.finish()
	cat, err := c.definitions(ctx, tables)
	if err != nil {
		return err
	}
	unpublished := func(r *relation) bool { return r.Published == "" }
	if cat.faults(tables, s.control.version, s.needsCopy) != nil || slices.ContainsFunc(cat.Tables, unpublished) {
		return errChangedSinceSnapshot // the review of the next session says how
	}
	var unsaved unsavedCopies
	defer func() {
		// Otherwise each attempt at a failing table would copy the ones before it again, and so reset s.restarts.
		if unsaved.tables > 0 && ctx.Err() == nil {
			err = cmp.Or(err, s.save(ctx))
		}
	}()
	for i, t := range tables {
		r, began := cat.Tables[i], time.Now()
		if err := s.checkCopyFits(t, r); err != nil {
			return err
		}
		if r.Inherited && t.ReadWithChildren == nil { // or else a review has named the queries
			s.env.Logger.Warn("a table has inheritance children, whose rows are not read with it; declare them as tables of their own",
				"table", t.Source)
		}
		c.progress = receiver.Copy{Table: t.Source, Done: i, Tables: len(tables)}
		known, err := c.copyTable(ctx, t, r)
		if errors.Is(err, errChangedSinceSnapshot) {
			return s.restartCopy(t, c.progress.Rows)
		}
		if err != nil {
			return err
		}
		if err := s.in.Commit(ctx, receiver.Checkpoint{Position: uint64(s.position())}); err != nil {
			return err
		}
		known.Horizon = cat.Horizon
		s.state.Tables[t.Source] = known
		s.forgetReviews()
		if known.openRange() != nil && !s.forked {
			s.ending = true // the next session suspends the table
		}
		isLast := i == len(tables)-1
		if isLast {
			c.finish() // the store notes the progress with the state
		}
		unsaved.tables++
		unsaved.took += time.Since(began)
		if isLast || s.forked || s.ending || unsaved.areDue(len(s.state.Tables)) {
			if err := s.save(ctx); err != nil {
				return err
			}
			unsaved = unsavedCopies{}
		}
		s.restarts = restarts{}
		s.env.Logger.Info("a table is copied", "table", t.Source, "rows", c.progress.Rows, "took", time.Since(began).Round(time.Millisecond))
	}
	return nil
}

// unsavedCopies are the complete copies that the next session would repeat.
type unsavedCopies struct {
	tables int
	took   time.Duration
}

// areDue reports whether they are worth saving a state that tracks this many tables. That writes all of them, so saving
// each of many small tables would take quadratic time.
func (u unsavedCopies) areDue(tracked int) bool {
	const trackedPerUnsaved, maxLoss = 8, 5 * time.Second
	return u.tables*trackedPerUnsaved >= tracked || u.took >= maxLoss
}

// Snapshot implements receiver.Server.
func (d Database) Snapshot(
	ctx context.Context, env receiver.Env, tables []receiver.Table, yield func(table int, record []byte) error,
) (err error) {
	s := &session{Receiver: d.newReceiver(env, tables)}
	defer s.close()
	if s.control, err = d.connect(ctx, forQueries); err != nil {
		return err
	}
	holder, err := d.connect(ctx, forQueries)
	if err != nil {
		return err
	}
	defer holder.close()
	exported, err := holder.values(ctx, "take a snapshot", beginRepeatable+"SELECT pg_export_snapshot()", 1)
	if err != nil {
		return err
	}
	c := &copier{session: s, at: snapshot{name: exported[0]}, whole: true, emit: yield}
	defer c.finish()
	cat, err := c.definitions(ctx, tables)
	if err != nil {
		return err
	}
	if faults := cat.faults(tables, holder.version, s.needsCopy); faults != nil {
		return together(faults)
	}
	for i, t := range tables {
		c.progress = receiver.Copy{Table: t.Source, Done: i, Tables: len(tables)}
		if _, err := c.copyTable(ctx, t, cat.Tables[i]); err != nil {
			return err
		}
	}
	return nil
}
