package pgsource

import (
	"context"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/format/pgoutput"
)

// slot is a row of pg_replication_slots.
type slot struct {
	confirmed pgoutput.LSN
	restart   pgoutput.LSN // 0 if it is lost
	lost      bool
	here      bool         // it belongs to the connection's database
	logEnd    pgoutput.LSN // of the server
}

// readSlot returns nil if there is no such slot.
func readSlot(ctx context.Context, c *conn, name string) (*slot, error) {
	const op = "read the replication slot"
	row, err := c.row(ctx, op, `SELECT coalesce(confirmed_flush_lsn, '0/0'), coalesce(restart_lsn, '0/0'), pg_current_wal_flush_lsn(),
	wal_status = 'lost', database = current_database() FROM pg_replication_slots WHERE slot_name = `+sqldb.Literal(name))
	if err != nil || row == nil {
		return nil, err
	}
	s := &slot{lost: row[3] == "t", here: row[4] == "t"}
	for i, lsn := range []*pgoutput.LSN{&s.confirmed, &s.restart, &s.logEnd} {
		if *lsn, err = pgoutput.ParseLSN(row[i]); err != nil {
			return nil, failure(op, err)
		}
	}
	return s, nil
}

// isOurs reports whether no other store has used a slot that exists under our name. position is that of the inbox.
func (s *state) isOurs(found *slot, position pgoutput.LSN) bool {
	return !s.Restored && found.here && (!s.Started || found.confirmed <= position)
}

// slotGap says why our slot, which may be nil, cannot continue at a position, or returns "". A slot that is behind the
// position is normal, because it is a mirror.
func (s *state) slotGap(found *slot, position pgoutput.LSN) string {
	switch {
	case s.Restored:
		return fmt.Sprintf("the store was restored from a savepoint, and the replication slot %s belongs to its original", s.Slot)
	case found == nil:
		return fmt.Sprintf("the replication slot %s no longer exists", s.Slot)
	case !found.here:
		return fmt.Sprintf("the replication slot %s belongs to another database", s.Slot)
	case found.lost:
		return fmt.Sprintf("the server has discarded log that the replication slot %s needed (max_slot_wal_keep_size)", s.Slot)
	case found.confirmed > position:
		return fmt.Sprintf("another client has advanced or recreated the replication slot %s: it is at %s, and the pipeline at %s",
			s.Slot, found.confirmed, position)
	}
	return ""
}

// dropSlot drops our slot, if it exists. It waits briefly for a connection that is about to release it.
func dropSlot(ctx context.Context, c *conn, name string) error {
	const attempts, pause = 20, 100 * time.Millisecond
	drop := "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = " + sqldb.Literal(name)
	for attempt := 1; ; attempt++ {
		err := c.execAsLogin(ctx, "drop the replication slot", drop)
		if sqlState(err) != objectInUse || attempt == attempts || delay.Sleep(ctx, pause) != nil {
			return err
		}
	}
}

// startOver gives up our slot, if there is one, and saves the name and the log of the next. No table may be tracked.
func (s *session) startOver(ctx context.Context, found *slot, log serverLog, sameLog bool) error {
	old := s.state
	keepsName := old.Slot != "" && !old.Restored && (found == nil || sameLog && old.isOurs(found, s.position()))
	s.state = state{Slot: old.Slot, Tables: old.Tables, Faults: old.Faults, Assumed: old.Assumed, Reconnects: true}
	s.state.Namesakes = old.Namesakes
	s.state.ReplacesSlot = old.Started || old.ReplacesSlot
	s.state.System = log.system
	s.state.Database = log.database
	s.state.Timeline = log.timeline
	s.state.Hosts = s.db.hosts()
	if !keepsName {
		s.state.Slot = newSlotName(s.env.Pipeline)
	}
	if !keepsName && found != nil {
		s.env.Logger.Warn("the pipeline takes a new replication slot, and leaves the old one, which another store may use; "+
			"if none does, drop it, or the server keeps its log indefinitely", "old", old.Slot, "new", s.state.Slot,
			"remedy", removalOf(old.Slot))
	}
	if err := s.save(ctx); err != nil {
		return err
	}
	if keepsName && found != nil {
		return dropSlot(ctx, s.control, s.state.Slot)
	}
	return nil
}

// removalOf returns the statements that remove a slot and its publication.
func removalOf(name string) string {
	return fmt.Sprintf("SELECT pg_drop_replication_slot(%s); DROP PUBLICATION IF EXISTS %s", sqldb.Literal(name), sqldb.QuoteColumn(name))
}

// createSlot creates our slot, and makes its start the inbox's position. The publication must exist.
func (s *session) createSlot(ctx context.Context) error {
	const firstWithFailover = 17
	options := "LOGICAL pgoutput NOEXPORT_SNAPSHOT"
	if s.stream.version >= firstWithFailover {
		options = "LOGICAL pgoutput (SNAPSHOT 'nothing', FAILOVER true)"
	}
	start, _, err := s.awaitSlot(ctx, s.stream, s.state.Slot, options)
	if err != nil {
		return err
	}
	s.env.Logger.Info("the replication slot is created", "slot", s.state.Slot, "position", start.String())
	s.state.Started = true
	s.state.ReplacesSlot = false
	s.createdSlot = true
	s.received.Store(uint64(start))
	if err := s.in.Commit(ctx, receiver.Checkpoint{Position: uint64(start)}); err != nil {
		return err
	}
	if err := s.save(ctx); err != nil {
		return err
	}
	return s.warnOfUnusedSlots(ctx)
}

// warnOfUnusedSlots logs the slots of other stores of the pipeline that no process reads. A data directory that was
// deleted leaves one behind.
func (s *session) warnOfUnusedSlots(ctx context.Context) error {
	pattern := fmt.Sprintf("^%s[0-9a-f]{%d}$", slotPrefix(s.env.Pipeline), 2*slotIDBytes)
	row, err := s.control.row(ctx, "list the replication slots", fmt.Sprintf(`SELECT slot_name FROM pg_replication_slots
	WHERE database = current_database() AND NOT active AND slot_name ~ '%s' AND slot_name <> '%s' ORDER BY restart_lsn`, pattern, s.state.Slot))
	if row != nil {
		s.env.Logger.Warn("another store of this pipeline has a replication slot that nothing reads; "+
			"if that store is gone, drop the slot, or the server keeps its log indefinitely", "slot", row[0], "remedy", removalOf(row[0]))
	}
	return err
}

// Detach implements receiver.Server.
func (d Database) Detach(ctx context.Context, _ receiver.Env, saved receiver.Saved) (report []string, _ error) {
	s, err := stateOf(saved)
	if err != nil || s.Slot == "" {
		return nil, err
	}
	c, err := d.connect(ctx, forQueries)
	if err != nil {
		return nil, err
	}
	defer c.close()
	found, err := readSlot(ctx, c, s.Slot)
	if err != nil {
		return nil, err
	}
	if s.Restored || found != nil && !s.isOurs(found, pgoutput.LSN(saved.Position)) {
		return []string{fmt.Sprintf("left the replication slot %s, which another store has used; to remove it, run: %s",
			s.Slot, removalOf(s.Slot))}, nil
	}
	if found != nil {
		if err := dropSlot(ctx, c, s.Slot); err != nil {
			return nil, err
		}
		report = append(report, "dropped the replication slot "+s.Slot)
	} else if s.Started {
		report = append(report, fmt.Sprintf("this server has no replication slot %s; if the pipeline has read another one, run there: %s",
			s.Slot, removalOf(s.Slot)))
	}
	dropped, err := dropPublication(ctx, c, s.Slot)
	if dropped {
		report = append(report, "dropped the publication "+s.Slot)
	}
	return report, err
}
