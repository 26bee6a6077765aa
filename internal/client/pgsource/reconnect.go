package pgsource

import (
	"context"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/format/pgoutput"
)

// A transaction can write to a table before that is published, and commit afterwards. In the releases before those of
// fixedSenders, a WAL sender that decodes it caches that the table is not published, and leaves out its later changes.
//
// The snapshot of the table's copy waits for all such transactions, and a WAL sender does not decode what has committed
// before its start. So a table's changes are taken only from a stream that has started at the point of its copy, or
// later. That costs one connection, so it is done whatever the server's version.

// fixedSenders has the first minor release without the fault, for each major version that had it.
var fixedSenders = map[int]int{14: 18, 15: 13, 16: 9, 17: 5}

// nextReconnect returns the position at which the session's stream must end, or 0.
func (s *session) nextReconnect() (next pgoutput.LSN) {
	if s.forked || s.createdSlot { // the slot was created after the tables were published, and has waited too
		return 0
	}
	for _, t := range s.state.Tables { // order: a minimum
		if t.Point > s.position() && (next == 0 || t.Point < next) {
			next = t.Point
		}
	}
	return next
}

// mustReconnectBy reports whether a position is at or beyond the end of this stream.
func (d *decoder) mustReconnectBy(position pgoutput.LSN) bool {
	return d.reconnectAt != 0 && position >= d.reconnectAt
}

// reconnect ends the session between two transactions. The next one starts exactly at d.reconnectAt, even if the server
// has reported a later position: it does not mention a transaction of which it has left out all changes.
func (d *decoder) reconnect(ctx context.Context) error {
	if err := d.in.Commit(ctx, receiver.Checkpoint{Position: uint64(d.reconnectAt)}); err != nil {
		return err
	}
	d.received.Store(uint64(d.reconnectAt))
	return errReconnect
}

var errReconnect = fmt.Errorf("the stream has reached the copy of a table, so %w", errStartAgain)

// releaseSlot closes the stream, and waits briefly for the server to notice. The next session would otherwise report that
// the slot is in use.
func (s *session) releaseSlot(ctx context.Context) {
	const attempts, pause = 200, 10 * time.Millisecond
	pid := s.stream.PID()
	s.stream.close()
	s.mu.Lock()
	defer s.mu.Unlock()
	for range attempts {
		inUse, err := s.control.holds(ctx, "read the replication slot", "EXISTS (SELECT FROM pg_replication_slots WHERE active_pid = %d)", pid)
		if err != nil || !inUse || delay.Sleep(ctx, pause) != nil {
			return // the next session reports a failure
		}
	}
}

// senderWarnings advises a comparison if a release that did not reconnect has read from a server with the fault. version
// is the setting server_version.
func (s *state) senderWarnings(version string) []warning {
	var major, minor int
	_, _ = fmt.Sscanf(version, "%d.%d", &major, &minor) // a beta has no minor version
	if s.Reconnects || len(s.Tables) == 0 || minor >= fixedSenders[major] {
		return nil
	}
	return []warning{{
		text: fmt.Sprintf("with PostgreSQL %d.%d, earlier releases of tridentd could miss changes of a table that was added "+
			"to the pipeline after its first run", major, minor),
		remedy: cmdline.ByCaller(
			phrase.Of("%s once, and resync the tables that differ", cmdline.Resync.With(cmdline.DryRun).Run()),
			phrase.Of("copy such tables again %s", cmdline.Resync.By())),
	}}
}
