package pgsource

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/format/pgoutput"
)

const (
	// statusEvery is the interval between two reports to the server.
	statusEvery = time.Second
	// maxSilence is how long the server may send nothing, although each report asks for an answer. It exceeds
	// wal_sender_timeout, half of which a busy server may take. A WAL sender that is seen to be busy has no limit.
	maxSilence = 90 * time.Second
	// senderCheckEvery is the interval at which the WAL sender of a silent stream is checked.
	senderCheckEvery = 10 * time.Second
)

// feedback is what the other goroutines of a session share with the one that reads the stream. Its own goroutine is
// the only one that writes to the connection, so the server hears from us whatever the reader waits for.
type feedback struct {
	s *session
	// heard counts the signs of life: the frames that have been read, and those that watchSender finds.
	heard atomic.Uint64
	// messages counts those that are not keepalives.
	messages atomic.Uint64
	// unread says that the stream is not being read, so its silence says nothing about the server.
	unread atomic.Bool
	// consistent is the position of the last consistent checkpoint, and advanced signals that it has changed.
	consistent atomic.Uint64
	advanced   chan struct{}
	// awaited says that a Sync waits for the stream, and hurry signals that one has begun to.
	awaited atomic.Bool
	hurry   chan struct{}
	// asked signals that the server wants a report at once.
	asked chan struct{}
}

func newFeedback(s *session) *feedback {
	return &feedback{s: s, advanced: make(chan struct{}, 1), hurry: make(chan struct{}, 1), asked: make(chan struct{}, 1)}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// run reports our progress until ctx ends, and once more then.
func (f *feedback) run(ctx context.Context) error {
	ticker := time.NewTicker(min(statusEvery, f.s.db.Poll))
	defer ticker.Stop()
	heard, heardAt := uint64(0), time.Now()
	for {
		var err error
		select {
		case <-ctx.Done():
			_ = f.report(f.durable(), false, time.Second) // the slot is a mirror, and the next session repairs it
			return nil
		case <-f.asked:
			err = f.answer()
		case now := <-ticker.C:
			if n := f.heard.Load(); n != heard || f.unread.Load() {
				heard, heardAt = n, now
			}
			if now.Sub(heardAt) > maxSilence {
				return failure(opStream, errors.New("the server has stopped answering"))
			}
			err = f.report(f.durable(), true, maxSilence)
		}
		if err != nil {
			return failure(opStream, err)
		}
	}
}

// watchSender keeps a silent stream open while the server works on it, until ctx ends or a query fails.
//
// A WAL sender answers nothing while it skips the rows of a rewritten table, removes spill files or waits for a lock.
// A new connection would start that work again, and so might never get past it.
func (f *feedback) watchSender(ctx context.Context) error {
	for {
		heard := f.heard.Load()
		if delay.Sleep(ctx, senderCheckEvery) != nil {
			return context.Cause(ctx)
		}
		if f.heard.Load() != heard {
			continue
		}
		busy, err := f.s.isSenderBusy(ctx)
		if err != nil {
			return err
		}
		if busy {
			f.heard.Add(1)
		}
	}
}

// isSenderBusy reports whether our slot has a WAL sender that waits neither for us nor for more log. One whose wait event
// is hidden from our role counts as busy: if its connection is broken, wal_sender_timeout ends it.
func (s *session) isSenderBusy(ctx context.Context) (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, maxSilence)
	defer cancel()
	return s.control.holds(ctx, "check the WAL sender", `EXISTS (
	SELECT FROM pg_replication_slots JOIN pg_stat_activity ON pid = active_pid
	WHERE slot_name = %s AND coalesce(wait_event_type, '') NOT IN ('Client', 'Activity'))`, sqldb.Literal(s.state.Slot))
}

func (f *feedback) durable() pgoutput.LSN { return pgoutput.LSN(f.s.in.Durable()) }

// answer answers a request of the server. One that shuts down asks until the client has flushed all that it has sent,
// but goes by what has been received if the report confirms nothing.
func (f *feedback) answer() error {
	flushed := f.durable()
	if flushed < f.s.position() {
		flushed = 0
	}
	return f.report(flushed, false, maxSilence)
}

func (f *feedback) report(flushed pgoutput.LSN, reply bool, timeout time.Duration) error {
	now, socket := time.Now(), f.s.stream.Conn()
	frame, err := (&pgproto3.CopyData{Data: pgoutput.AppendStatus(nil, f.s.position(), flushed, now, reply)}).Encode(nil)
	if err == nil {
		err = socket.SetWriteDeadline(now.Add(timeout))
	}
	if err == nil {
		_, err = socket.Write(frame)
	}
	return err
}
