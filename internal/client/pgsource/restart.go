package pgsource

import (
	"context"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

// restarts counts how often in a row DDL has made the copy of a table start again. That happens only if the DDL
// cannot be limited to a range, so it would also make a finished copy useless. If it recurs, the user must learn of it,
// and the attempts must not pile up.
type restarts struct {
	count int
	cause error
	pause time.Duration // before the next attempt; zero until the second restart
}

// The bounds of the backoff between restarts.
const (
	firstRestartPause = 250 * time.Millisecond
	maxRestartPause   = 32 * time.Second
)

// maxForkRestarts limits the abandoned copies that a fork keeps, in order not to lose the tables that it has finished.
const maxForkRestarts = 2

// restartCopy is called when a snapshot can no longer read a table, after some rows. It returns nil if the session can
// continue with a new snapshot. Ending the session frees those rows.
func (s *session) restartCopy(t receiver.Table, rows int64) error {
	s.restarts.count++
	if s.restarts.count > 1 {
		s.restarts.pause = delay.Next(s.restarts.pause, firstRestartPause, maxRestartPause)
	}
	s.restarts.cause = batch.NewError(batch.Transient, batch.CodeUnavailable, "copy",
		fmt.Errorf("table %s or one of its partitions was truncated, rewritten, attached or dropped, so its copy starts again", t.Source),
		"if a job does that regularly, pause the job until the table is copied")
	if s.forked && s.restarts.count > maxForkRestarts || !s.forked && rows > 0 {
		return s.restarts.cause
	}
	s.env.Logger.Warn(s.restarts.cause.Error())
	return nil
}

// pauseAfterRestarts backs off from the second restart on, and shows why.
func (s *session) pauseAfterRestarts(ctx context.Context) error {
	if s.restarts.pause == 0 {
		return nil
	}
	s.setBlocked(s.restarts.cause.Error())
	defer s.setBlocked("")
	return delay.Sleep(ctx, s.restarts.pause)
}
