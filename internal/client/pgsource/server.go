package pgsource

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/format/pgoutput"
)

// checkServer checks that the server can be read by logical replication.
func checkServer(ctx context.Context, c *conn) error {
	row, err := c.values(ctx, "check the server", "SELECT current_setting('wal_level')", 1)
	switch {
	case err != nil:
		return err
	case row[0] != "logical":
		return refusal(fmt.Errorf("the server has wal_level = %s, and the source needs logical", row[0]),
			"run ALTER SYSTEM SET wal_level = logical and restart the server; on RDS set rds.logical_replication = 1, "+
				"on Cloud SQL cloudsql.logical_decoding = on, and on Azure the server parameter wal_level")
	}
	return nil
}

var errStandby = errors.New("the server is a physical standby, and the source can read only a primary")

const remedyStandby = "connect to the primary, or list all hosts in the URL to follow a failover"

// requirePrimary makes a connection skip the standbys among its hosts and their addresses. It replaces the URL's
// target_session_attrs.
func requirePrimary(_ context.Context, c *pgconn.PgConn) error {
	if c.ParameterStatus("in_hot_standby") == "on" {
		return errStandby
	}
	return nil
}

// connectFailure classifies the error of a connection attempt. With several hosts, it keeps what each has answered.
func connectFailure(cfg *pgconn.Config, err error) error {
	if !errors.Is(err, errStandby) || sqlState(err) != "" {
		return failure("connect", err)
	}
	if !sqldb.HasSeveralHosts(cfg) {
		err = errStandby
	}
	return batch.NewError(batch.Transient, batch.CodeUnavailable, "connect", err, remedyStandby)
}

// standbyFailure makes errStandby permanent at the start of a run that has nothing to serve, or that is meant to end.
// Any other run waits for a promotion, and its views stay readable.
func (s *session) standbyFailure(err error) error {
	e, ok := errors.AsType[*batch.Error](err)
	waits := s.hasLoggedIn || s.state.Started && !s.env.Bounded
	if !ok || waits || !errors.Is(err, errStandby) || sqlState(err) != "" {
		return err
	}
	return refusal(e.Err, remedyStandby)
}

// serverLog identifies a server's write-ahead log.
type serverLog struct {
	system, database string
	timeline         int
	end              pgoutput.LSN
}

// identify needs a connection for replication.
func identify(ctx context.Context, c *conn) (l serverLog, _ error) {
	const op = "identify the server"
	row, err := c.values(ctx, op, "IDENTIFY_SYSTEM", 4)
	if err != nil {
		return l, err
	}
	l.system, l.database = row[0], row[3]
	if l.timeline, err = strconv.Atoi(row[1]); err == nil {
		l.end, err = pgoutput.ParseLSN(row[2])
	}
	if err != nil {
		return l, failure(op, err)
	}
	return l, nil
}

// logGap says why the server's log does not continue the one that we have read up to a position, or returns "".
func logGap(ctx context.Context, c *conn, s *state, now serverLog, read pgoutput.LSN) (string, error) {
	if now.system != s.System {
		return "this is another server: its system identifier differs", nil
	}
	if now.timeline < s.Timeline {
		return fmt.Sprintf("the server is on timeline %d, and the pipeline has read timeline %d", now.timeline, s.Timeline), nil
	}
	if now.timeline > s.Timeline {
		row, err := c.values(ctx, "read the server's history", fmt.Sprintf("TIMELINE_HISTORY %d", now.timeline), 2)
		if err != nil {
			return "", err
		}
		if fork := forkOf(row[1], s.Timeline); fork < read {
			return fmt.Sprintf("the server was promoted or recovered at %s, and lacks the log up to %s that the pipeline has read", fork, read), nil
		}
	}
	if now.end < read {
		return fmt.Sprintf("the server's log ends at %s, and the pipeline has read up to %s, so the server was restored", now.end, read), nil
	}
	return "", nil
}

// forkOf returns where a timeline ends in the content of a history file, or 0 if it is not among the ancestors.
func forkOf(history string, timeline int) pgoutput.LSN {
	for line := range strings.Lines(history) {
		if fields := strings.Fields(line); len(fields) >= 2 && fields[0] == strconv.Itoa(timeline) {
			fork, _ := pgoutput.ParseLSN(fields[1]) // 0 is right for a line that cannot be read, too
			return fork
		}
	}
	return 0
}
