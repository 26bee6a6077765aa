package pgsource

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// A leader that hangs or is cut off keeps its connections, and with them our slot, until wal_sender_timeout. Its
// successor ends them.
//
// A fenced leader must not do the same to its successor. So a session first lists the connections, then writes to the
// store, and only then ends those that it has listed. The write fails if there is a successor, so if it succeeds, none of
// the listed connections is a successor's.

// takeSlots ends the server's processes that hold a slot for an earlier run on this store. found is our slot, or nil.
func (s *session) takeSlots(ctx context.Context, found *slot) error {
	const op = "take over the replication slot"
	if s.state.Slot == "" || s.state.Restored {
		return nil
	}
	// Without a lock, the reader of a finished slot may be a copy of the data directory.
	isSuccessor := s.env.Locked && found != nil && s.state.isOurs(found, s.position())
	slots := fmt.Sprintf(`pg_replication_slots WHERE database = current_database() AND (
	  temporary AND starts_with(slot_name, %s) AND NOT starts_with(slot_name, %s)
	  OR slot_name = %s AND (confirmed_flush_lsn IS NULL OR %t))`,
		sqldb.Literal(s.state.Slot+"_"), sqldb.Literal(s.state.Slot+"_"+processID), sqldb.Literal(s.state.Slot), isSuccessor)
	row, err := s.control.values(ctx, op, "SELECT string_agg(active_pid::text, ', ') FROM "+slots, 1)
	if err != nil || row[0] == "" {
		return err
	}
	if err := s.save(ctx); err != nil {
		return err
	}
	pids := row[0]
	s.env.Logger.Info("an earlier connection still has the replication slot, and is ended", "slot", s.state.Slot, "pid", pids)
	terminate := fmt.Sprintf("SELECT pg_terminate_backend(active_pid, 500) FROM %s AND active_pid IN (%s);", slots, pids)
	// A process whose client does not read can block while it reports the first signal. The second one ends it.
	err = s.control.execAsLogin(ctx, op, terminate+terminate)
	if sqlState(err) == insufficientPrivilege {
		s.env.Logger.Warn("that connection is another user's, so it keeps the slot until it times out",
			"remedy", "let all replicas connect as the same user")
		return nil
	}
	return err
}
