package pgsource

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/format/pgoutput"
)

// snapshot sees exactly what has committed before its point. Other connections can use it by its name, until the one
// that has exported it runs another command.
type snapshot struct {
	name  string
	point pgoutput.LSN
}

// begin returns the statements that begin a transaction in the snapshot.
func (at snapshot) begin() string {
	return beginRepeatable + "SET TRANSACTION SNAPSHOT " + sqldb.Literal(at.name) + "; "
}

const beginRepeatable = "BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ; "

// processID distinguishes the temporary slots of this process from those of earlier ones.
var processID = randomID(2)

// temporaryName returns a new name for a temporary slot of the store that has the given slot.
func temporaryName(slot string) string { return slot + "_" + processID + randomID(2) }

// exportSnapshot creates a temporary slot on c, and returns its snapshot.
func (s *session) exportSnapshot(ctx context.Context, c *conn, slot string) (at snapshot, err error) {
	at.point, at.name, err = s.awaitSlot(ctx, c, slot, "TEMPORARY LOGICAL pgoutput EXPORT_SNAPSHOT")
	return at, err
}

// endWithClient makes the server notice a closed connection while a statement waits. It would otherwise keep a slot or a
// lock for a process that has been killed. A replication command does not start the timer for that, so a query does,
// and the command must follow at once.
func (c *conn) endWithClient(ctx context.Context) {
	_ = c.exec(ctx, "connect", "SET client_connection_check_interval = '250ms'; SELECT") // some platforms refuse it
}

// awaitSlot creates a slot, and returns its consistent point and any snapshot. That waits for all transactions of the
// server that have written anything. Meanwhile it reports the one that it waits for.
func (s *session) awaitSlot(ctx context.Context, c *conn, name, options string) (_ pgoutput.LSN, exported string, _ error) {
	const op = "create a replication slot"
	pid := c.PID()
	defer s.setBlocked("")
	defer repeat(min(time.Second, s.db.Poll), func() { s.reportBlocker(ctx, pid, "creating a replication slot") })()
	c.endWithClient(ctx)
	row, err := c.values(ctx, op, "CREATE_REPLICATION_SLOT "+sqldb.QuoteColumn(name)+" "+options, 3)
	if err != nil {
		return 0, "", err
	}
	point, err := pgoutput.ParseLSN(row[1])
	if err != nil {
		return 0, "", failure(op, err)
	}
	return point, row[2], nil
}

// repeat calls f periodically in the background. stop returns after the last call.
func repeat(every time.Duration, f func()) (stop func()) {
	var running sync.WaitGroup
	done := make(chan struct{})
	running.Go(func() {
		ticker := time.NewTicker(every)
		defer ticker.Stop()
		for {
			select {
			case <-done:
				return
			case <-ticker.C:
				f()
			}
		}
	})
	return func() {
		close(done)
		running.Wait()
	}
}

// reportBlocker reports what a backend waits for, if anything. doing names its work.
func (s *session) reportBlocker(ctx context.Context, pid uint32, doing string) {
	row, err := s.control.row(ctx, "find a blocking transaction", fmt.Sprintf(`SELECT CASE WHEN b = 0 THEN 'a prepared transaction'
	ELSE format('the transaction of process %%s (user %%s, database %%s, application "%%s")', b, usename, datname, application_name) END
	FROM unnest(pg_blocking_pids(%d)) b LEFT JOIN pg_stat_activity ON pid = b`, pid))
	if err != nil || row == nil {
		return // the backend's own statement reports a failure
	}
	if blocked := doing + " waits for the end of " + row[0]; blocked != s.Status().Blocked {
		s.env.Logger.Warn(blocked)
		s.setBlocked(blocked)
	}
}

func (s *session) setBlocked(text string) {
	s.update(func(st *receiver.Status) { st.Blocked = text })
}
