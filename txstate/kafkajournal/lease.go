package kafkajournal

import (
	"context"
	"crypto/rand"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/txstate"
)

const (
	renewals = 4 // how often a lease is renewed within its term
	// verifyLimit bounds the check whether a write failed because the lock is lost.
	verifyLimit = 5 * time.Second
)

// lease is the lock while it is held. It is lost when the group elects another process or the journal's head has
// another token, and not when its term passes. Writes are fenced anyway, so an outage of the brokers need not stop a
// run.
type lease struct {
	j      *journal
	member *member // nil for a slot's journal
	token  string
	epoch  batch.Epoch

	// sure is the time until which no other process can be elected: a term after the last renewal was sent.
	sure    atomic.Pointer[time.Time]
	held    context.Context
	lose    context.CancelCauseFunc
	stop    context.CancelFunc // ends renew
	stopped chan struct{}

	turn       chan struct{} // holds a value while a goroutine uses the fields below
	producer   *producer     // nil after a failure
	batchBytes int           // the limit of the producer's record batches
	building   uint64        // the only image that may still be completed; 0 if there is none
}

var _ txstate.Confirming = (*lease)(nil)

// claim makes this process the journal's only writer. m must be elected, or nil.
func (j *journal) claim(ctx context.Context, m *member, batchBytes int) (*lease, error) {
	p, err := newProducer(ctx, j.reader, batchBytes)
	if err != nil {
		return nil, err
	}
	h := p.tip.head
	h.Unit = unit{}
	h.Token = rand.Text()
	h.Holder = j.self
	if m.standing() != elected {
		err = j.topic.unavailable("the group rebalanced while this process was taking the lock")
	} else {
		err = p.write(ctx, h, nil)
	}
	if err != nil {
		p.close()
		return nil, err
	}
	j.reader.note(p.tip, p.tip.after)
	l := &lease{
		j: j, member: m, token: h.Token, epoch: h.Epoch, batchBytes: batchBytes,
		stopped: make(chan struct{}), turn: make(chan struct{}, 1), producer: p,
	}
	l.sure.Store(&time.Time{})
	l.held, l.lose = context.WithCancelCause(context.Background())
	var renewing context.Context
	renewing, l.stop = context.WithCancel(l.held)
	go l.renew(renewing)
	return l, nil
}

func (l *lease) renew(ctx context.Context) {
	defer close(l.stopped)
	for l.member != nil {
		select {
		case <-time.After(l.j.group.session / renewals):
		case <-l.member.changed:
		case <-ctx.Done():
			return
		}
		_ = l.Confirm(ctx) // Lost reports a lost lease, and Pass reports a lasting failure
	}
}

// verify marks the lease as lost if another process has been elected or has claimed the journal.
func (l *lease) verify(ctx context.Context) error {
	if l.member.standing() == defeated {
		l.lose(l.j.topic.lost())
	}
	if err := l.Err(); err != nil {
		return err
	}
	last, err := l.j.reader.stable(ctx)
	if err != nil {
		return err
	}
	return l.owns(&last.head)
}

func (l *lease) owns(h *head) error {
	if h.Token != l.token {
		l.lose(l.j.topic.lost())
	}
	return l.Err()
}

// Confirm implements txstate.Confirming.
func (l *lease) Confirm(ctx context.Context) error {
	sent := time.Now()
	if err := l.verify(ctx); err != nil || l.member == nil {
		return err
	}
	if err := l.member.confirm(ctx, 0); err != nil {
		return err
	}
	l.sure.Store(new(sent.Add(l.j.group.session)))
	return l.Err()
}

// Pass implements txstate.Gate. If the lease is in doubt and cannot be renewed within a term, the failure is transient.
func (l *lease) Pass(ctx context.Context) error {
	began := time.Now()
	if l.member == nil || began.Before(*l.sure.Load()) {
		return l.Err()
	}
	for {
		err := l.Confirm(ctx)
		if err == nil || permanent(err) || time.Since(began) > l.j.group.session || delay.Sleep(ctx, retryPause) != nil {
			return err
		}
	}
}

// exclusively calls f while no other goroutine writes.
func (l *lease) exclusively(ctx context.Context, f func() error) error {
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
		return f()
	case <-ctx.Done():
		return l.j.topic.failure("waiting for another write", ctx.Err())
	}
}

// settle replaces a producer that has failed, which decides the outcome of its last write. It must be called through
// exclusively.
func (l *lease) settle(ctx context.Context) error {
	if l.producer != nil {
		return l.Err()
	}
	// Check the token twice. This check avoids fencing a successor needlessly, but may read a stale head. The check
	// after newProducer is the reliable one.
	if err := l.verify(ctx); err != nil {
		return err
	}
	if l.j.topic.tooLarge.Load() > 0 {
		now, err := l.j.topic.settings(ctx)
		if err != nil {
			return err
		}
		l.batchBytes = now.batchBytes
	}
	p, err := newProducer(ctx, l.j.reader, l.batchBytes)
	if err != nil {
		return err
	}
	if err := l.owns(&p.tip.head); err != nil {
		p.close()
		return err
	}
	l.producer = p
	return nil
}

func (l *lease) discard() {
	if l.producer != nil {
		l.producer.close()
		l.producer = nil
	}
}

// write commits one unit. edit receives the last head and turns it into the unit's, or refuses the write.
func (l *lease) write(ctx context.Context, record []byte, edit func(*tip) error) (written tip, err error) {
	err = l.exclusively(ctx, func() error {
		if err := l.settle(ctx); err != nil {
			return err
		}
		next := l.producer.tip
		next.Unit = unit{}
		if err := edit(&next); err != nil {
			return err
		}
		err := l.producer.write(ctx, next.head, record)
		if err == nil {
			written = l.producer.tip
			l.j.reader.note(written, written.after)
			return nil
		}
		l.discard()
		l.j.topic.noteTooLarge(err, l.batchBytes)
		ctx, cancel := context.WithTimeout(ctx, verifyLimit)
		defer cancel()
		if fenced(err) {
			_, _ = l.j.reader.latest(ctx) // waits for the marker of a successor's claim; verify reports any failure
		}
		if cause := l.verify(ctx); permanent(cause) {
			return cause
		}
		return err
	})
	return written, err
}

// Epoch implements txstate.Lease.
func (l *lease) Epoch() batch.Epoch { return l.epoch }

// Claim implements txstate.Lease.
func (l *lease) Claim(ctx context.Context, epoch batch.Epoch) error {
	_, err := l.write(ctx, nil, func(t *tip) error {
		t.Epoch = max(t.Epoch, epoch)
		return nil
	})
	return err
}

// Lost implements txstate.Lease.
func (l *lease) Lost() <-chan struct{} { return l.held.Done() }

// Err implements txstate.Lease.
func (l *lease) Err() error { return context.Cause(l.held) }

// Release implements txstate.Lease. Its last unit also ends a transaction that an interrupted write left open.
func (l *lease) Release(ctx context.Context) error {
	if !l.j.lease.CompareAndSwap(l, nil) {
		return nil
	}
	l.stop()
	<-l.stopped
	_, err := l.write(ctx, nil, func(t *tip) error {
		t.Token, t.Holder = "", ""
		return nil
	})
	if l.Err() != nil {
		err = nil // there was nothing left to release
	}
	l.lose(l.j.topic.lost())
	if l.member != nil {
		l.member.leave(ctx)
	}
	go func() { // do not wait for a write that is still in progress
		l.turn <- struct{}{}
		l.discard()
		<-l.turn
	}()
	return err
}
