package pgsource

import (
	"context"
	"time"

	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/staleness"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/format/pgoutput"
)

// The stream of an idle server looks like that of a server which withholds its log: both send only keepalives. So the
// session asks where the log ends, and notes when the stream gets there. That writes nothing to the server.

const (
	heartbeatEvery = time.Second
	// heartbeatGrace is the part of that interval in which a healthy stream reaches the end. It covers decoder.rest.
	heartbeatGrace = 200 * time.Millisecond
)

// heartbeat maintains receiver.Status.Complete and Withheld until ctx ends or a query fails.
func (s *session) heartbeat(ctx context.Context, f *feedback) error {
	var marks staleness.Marks
	var stall stall
	for {
		asked := time.Now()
		end, standbys, err := s.readLogEnd(ctx)
		if err != nil {
			return err
		}
		marks.Advance(f.consistent.Load())
		marks.Add(uint64(end), asked)
		if err := delay.Sleep(ctx, heartbeatGrace); err != nil {
			return context.Cause(ctx)
		}
		expectsNothing := marks.Advance(f.consistent.Load()) || s.in.Full()
		progress := streamProgress{s.position(), f.messages.Load()}
		s.update(func(st *receiver.Status) {
			if marks.Reached.After(st.Complete) {
				st.Complete = marks.Reached
			}
			st.Withheld = stall.verdict(st.Withheld, progress, expectsNothing, standbys, asked)
		})
		if err := delay.Sleep(ctx, heartbeatEvery-heartbeatGrace); err != nil {
			return context.Cause(ctx)
		}
	}
}

// readLogEnd returns the end of the flushed log, and the standbys that must have it before the server sends it to us.
func (s *session) readLogEnd(ctx context.Context) (_ pgoutput.LSN, standbys string, _ error) {
	const op = "read the end of the log"
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, maxSilence)
	defer cancel()
	row, err := s.control.values(ctx, op,
		"SELECT pg_current_wal_flush_lsn(), coalesce(current_setting('synchronized_standby_slots', true), '')", 2)
	if err != nil {
		return 0, "", err
	}
	end, err := pgoutput.ParseLSN(row[0])
	if err != nil {
		return 0, "", failure(op, err)
	}
	return end, row[1], nil
}

// streamProgress changes whenever the server sends more of its log. Within a transaction, only messages does.
type streamProgress struct {
	position pgoutput.LSN
	messages uint64
}

// stall measures for how long a stream that is behind has made no progress.
type stall struct {
	progress streamProgress
	since    time.Time
}

// verdict returns the next receiver.Status.Withheld. That of an earlier session stays until the stream advances.
func (s *stall) verdict(was string, progress streamProgress, expectsNothing bool, standbys string, now time.Time) string {
	if s.since.IsZero() {
		*s = stall{progress, now}
	}
	const withheld = "the server withholds its log"
	switch {
	case expectsNothing || progress != s.progress:
		*s = stall{progress, now}
		return ""
	case now.Sub(s.since) < staleness.WarnAfter:
		return was
	case standbys != "":
		return withheld + " (check the standbys of synchronized_standby_slots = '" + standbys +
			"': start one that is down, or remove it from that setting)"
	}
	return withheld + " (pg_stat_activity shows what the slot's walsender waits for)"
}
