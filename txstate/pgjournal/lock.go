package pgjournal

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/txstate"
)

const (
	// renewals is how often a lease is renewed within its term.
	renewals = 4
	// polls is how many times per lease term a waiting process tries to take the lock.
	polls = 20
	// expiry is the end of a lease whose term, in milliseconds, is the third parameter.
	expiry = "clock_timestamp() + $3::bigint * interval '1 millisecond'"
)

// Acquire implements txstate.Lock. If wait is false, it fails only once it has seen the holder renew its lease. It thus
// waits for the lease of a crashed holder to expire, so that a restart succeeds on the first attempt.
func (j *journal) Acquire(ctx context.Context, wait bool) (txstate.Lease, error) {
	there, err := j.exists(ctx)
	if err == nil && !there {
		_, err = j.row(ctx, "creating its tables", createTables, nil)
	}
	if err != nil {
		return nil, err
	}
	tick := time.NewTicker(j.term / polls)
	defer tick.Stop()
	for seen := ""; ; {
		var epoch batch.Epoch
		var turn int64
		sent := time.Now()
		// The row already has our token if the answer to an earlier attempt was lost.
		taken, err := j.row(ctx, "taking the lock", "INSERT INTO tridentd_journals AS j (pipeline, token, expires, holder) VALUES ($1, $2, "+expiry+", $4)"+
			" ON CONFLICT (pipeline) DO UPDATE SET token = $2, expires = excluded.expires, holder = $4, turn = j.turn + 1 WHERE j.token = $2 OR j.expires <= clock_timestamp() RETURNING epoch, turn",
			[]any{j.pipeline, j.token, j.term.Milliseconds(), j.self}, &epoch, &turn)
		if err != nil {
			return nil, err
		}
		if taken {
			j.turn.Store(turn)
			j.holder.Store(&j.self)
			return j.begin(epoch, sent), nil
		}
		var holder, expires string
		held, err := j.row(ctx, "querying the lock holder", "SELECT holder, expires::text FROM tridentd_journals WHERE pipeline = $1 AND token <> ''", []any{j.pipeline}, &holder, &expires)
		if err != nil {
			return nil, err
		}
		j.holder.Store(&holder)
		if held && !wait && seen != "" && seen != expires {
			return nil, j.failure("", phrase.NewError(batch.Permanent, batch.CodeLockHeld, "", fmt.Errorf("the lock is held by %s", holder),
				phrase.Of("stop that process first; a run can wait for it with %s", cmdline.Standby)))
		}
		seen = expires
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// Holder implements txstate.Lock.
func (j *journal) Holder() string {
	if holder := j.holder.Load(); holder != nil {
		return *holder
	}
	return ""
}

// Close implements txstate.Lock.
func (j *journal) Close(ctx context.Context) (err error) {
	if l := j.lease.Load(); l != nil {
		err = l.Release(ctx)
	}
	return errors.Join(err, j.db.Close())
}

func (j *journal) lost() error {
	return j.failure("", phrase.NewError(batch.Permanent, batch.CodeLockLost, "", errors.New("this process no longer holds the lock"),
		phrase.Of("start it again, with %s to wait for the lock; raise lease if pauses cause leaders to lose it", cmdline.Standby)))
}

// lease is a held lock. It is lost when the row says so, not when its term expires. Each write is conditional on the
// row, so a loss never has to be assumed, and even an hour of database downtime does not stop a run.
type lease struct {
	j     *journal
	epoch batch.Epoch
	// sure is the time until which no other process can hold the lock: one term after the last renewal was sent.
	sure atomic.Pointer[time.Time]
	held context.Context
	lose context.CancelCauseFunc

	stop    context.CancelFunc // ends the renewals
	stopped chan struct{}
}

var _ txstate.Confirming = (*lease)(nil)

func (j *journal) begin(epoch batch.Epoch, sent time.Time) *lease {
	l := &lease{j: j, epoch: epoch, stopped: make(chan struct{})}
	l.sure.Store(new(sent.Add(j.term)))
	l.held, l.lose = context.WithCancelCause(context.Background())
	var renewing context.Context
	renewing, l.stop = context.WithCancel(l.held)
	j.lease.Store(l)
	go l.renew(renewing)
	return l
}

func (l *lease) renew(ctx context.Context) {
	defer close(l.stopped)
	tick := time.NewTicker(l.j.term / renewals)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		// Give up on a hanging connection early enough for another one to renew the lease.
		call, cancel := context.WithTimeout(ctx, max(l.j.term/2, time.Second))
		_ = l.Confirm(call) // Lost reports a lost lease, and Pass reports a lasting failure
		cancel()
	}
}

// Confirm implements txstate.Confirming.
func (l *lease) Confirm(ctx context.Context) error {
	if err := l.Err(); err != nil {
		return err
	}
	j, sent := l.j, time.Now()
	held, err := j.row(ctx, "renewing the lease", "UPDATE tridentd_journals SET expires = "+expiry+ours+" RETURNING true", []any{j.pipeline, j.token, j.term.Milliseconds()}, new(bool))
	switch {
	case err != nil:
		return err
	case held:
		l.sure.Store(new(sent.Add(j.term)))
	default:
		l.lose(j.lost())
	}
	return l.Err()
}

// Pass implements txstate.Gate. If the lease is in doubt and can't be renewed, the failure is transient.
func (l *lease) Pass(ctx context.Context) error {
	if time.Now().Before(*l.sure.Load()) {
		return l.Err()
	}
	return l.Confirm(ctx)
}

// Epoch implements txstate.Lease.
func (l *lease) Epoch() batch.Epoch { return l.epoch }

// Claim implements txstate.Lease.
func (l *lease) Claim(ctx context.Context, epoch batch.Epoch) error {
	_, err := l.j.write(ctx, "claiming the epoch", "UPDATE tridentd_journals SET epoch = greatest(epoch, $3)"+ours+" RETURNING epoch", int64(epoch))
	return err
}

// Lost implements txstate.Lease.
func (l *lease) Lost() <-chan struct{} { return l.held.Done() }

// Err implements txstate.Lease.
func (l *lease) Err() error { return context.Cause(l.held) }

// Release implements txstate.Lease.
func (l *lease) Release(ctx context.Context) error {
	if !l.j.lease.CompareAndSwap(l, nil) {
		return nil
	}
	l.stop()
	<-l.stopped
	l.sure.Store(&time.Time{})
	_, err := l.j.row(ctx, "releasing the lock", "UPDATE tridentd_journals SET token = '', holder = '', expires = '-infinity'"+ours, []any{l.j.pipeline, l.j.token})
	return err
}
