package zkstore

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// Lease is a held Lock. Each validity check reads the clock, so a process that was paused for longer than its session
// detects that before it acts, whichever of its goroutines runs first.
type Lease struct {
	lock    *Lock
	node    string // the path of our znode, relative to the chroot
	version int32  // the version of that znode when the lock was taken
	session int64

	wake    chan struct{} // requests a confirmation now; has a buffer of one
	release chan struct{}
	stopped chan struct{}
	lost    chan struct{}
	ctx     context.Context // of the background work
	cancel  context.CancelFunc
	once    sync.Once

	mu      sync.Mutex
	tenure  tenure
	epoch   batch.Epoch
	err     error
	changed chan struct{} // closed and replaced at each confirmation
}

var _ txstate.Lease = (*Lease)(nil)

func newLease(l *Lock, node string, version int32, s Session, epoch batch.Epoch, sent time.Duration) *Lease {
	e := &Lease{
		lock: l, node: node, version: version, session: s.ID, epoch: epoch,
		tenure:  tenure{timeout: s.Timeout, confirmed: sent},
		wake:    make(chan struct{}, 1),
		release: make(chan struct{}),
		stopped: make(chan struct{}),
		lost:    make(chan struct{}),
		changed: make(chan struct{}),
	}
	e.ctx, e.cancel = context.WithCancel(context.Background())
	go e.run()
	return e
}

// Epoch implements txstate.Lease.
func (e *Lease) Epoch() batch.Epoch {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.epoch
}

// Lost implements txstate.Lease.
func (e *Lease) Lost() <-chan struct{} { return e.lost }

// Err implements txstate.Lease.
func (e *Lease) Err() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.err
}

// Guard returns the check that makes a write to ZooKeeper conditional on the lock: Config.Guard.
func (e *Lease) Guard() []any {
	return []any{&zk.CheckVersionRequest{Path: e.node, Version: e.version}}
}

// state reads the clock and returns the current state of the lease. If it has expired, state marks it as lost.
func (e *Lease) state() (tenancy, error) {
	now, timeout := e.lock.now(), e.lock.conn.Session().Timeout
	e.mu.Lock()
	e.tenure.grant(timeout)
	t := e.tenure.state(now)
	err := e.err
	since := now - e.tenure.confirmed
	limit := e.tenure.limit()
	e.mu.Unlock()
	if err == nil && t == expired {
		err = fmt.Errorf("ZooKeeper hasn't confirmed it for %s, and after %s another process may have it",
			since.Round(time.Millisecond), limit.Round(time.Millisecond))
		if cause := e.lock.conn.Err(); cause != nil {
			err = fmt.Errorf("%w: %w (%s)", err, failure(cause).Err, batch.CodeOf(cause))
		}
		err = e.lose(lapseError{err})
	}
	if err != nil {
		return expired, err
	}
	return t, nil
}

// Pass implements txstate.Gate.
func (e *Lease) Pass(ctx context.Context) error {
	for {
		e.mu.Lock()
		changed := e.changed
		e.mu.Unlock()
		t, err := e.state()
		switch {
		case err != nil:
			return err
		case t == valid && e.lock.conn.Session().Up:
			return nil
		}
		e.poke()
		timer := time.NewTimer(recheck)
		select {
		case <-changed:
		case <-timer.C:
		case <-e.lost:
		case <-ctx.Done():
			timer.Stop()
			return context.Cause(ctx)
		}
		timer.Stop()
	}
}

// Holding returns the reason why Pass blocks batches, or nil.
func (e *Lease) Holding() error {
	t, err := e.state()
	up := e.lock.conn.Session().Up
	switch cerr := e.lock.conn.Err(); {
	case err != nil:
		return err
	case up && t == valid:
		return nil
	case cerr != nil:
		return cerr
	case t != valid:
		return batch.NewError(batch.Transient, batch.CodeZKNoAnswer, "lock", fmt.Errorf("%s hasn't been confirmed for a while", e.lock.name), "check the servers of the ensemble")
	}
	return nil
}

func (e *Lease) poke() {
	select {
	case e.wake <- struct{}{}:
	default:
	}
}

// run confirms the lease until it is lost or released.
func (e *Lease) run() {
	defer close(e.stopped)
	var gone <-chan zk.Event
	for {
		if _, err := e.state(); err != nil {
			return
		}
		if e.lock.conn.Session().Up {
			e.confirm()
			if gone == nil {
				gone = e.watch()
			}
		}
		t := time.NewTimer(e.next())
		select {
		case <-t.C:
		case <-e.wake:
			if !e.lock.conn.Session().Up { // a waiting caller retries soon
				select {
				case <-t.C:
				case <-e.release:
				}
			}
		case <-gone:
			gone = nil
		case <-e.release:
		}
		t.Stop()
		select {
		case <-e.release:
			return
		default:
		}
	}
}

// next returns the time until the next confirmation, or until the lease expires if that is sooner. While the connection
// is down, it returns at most recheck.
func (e *Lease) next() time.Duration {
	e.mu.Lock()
	t := e.tenure
	e.mu.Unlock()
	wait := t.beat()
	if !e.lock.conn.Session().Up {
		wait = min(wait, recheck)
	}
	return max(min(wait, t.left(e.lock.now())), 0)
}

// confirm checks that our znode is unchanged, and extends the tenure. It uses Multi, which goes through the ensemble's
// leader, so a server that is cut off from the ensemble cannot answer it.
func (e *Lease) confirm() {
	if !e.sameSession() {
		return
	}
	e.mu.Lock()
	limit := e.tenure.timeout / 3
	e.mu.Unlock()
	ctx, cancel := e.within(limit)
	defer cancel()
	sent := e.lock.now()
	err := e.lock.conn.Multi(ctx, e.Guard()...)
	switch {
	case errors.Is(err, zk.ErrNoNode), errors.Is(err, zk.ErrBadVersion):
		if e.sameSession() {
			e.lose(fmt.Errorf("its node %s was removed or changed", e.lock.cfg.Chroot+e.node)) //nolint:errcheck // Err returns it
		}
		return
	case err != nil || !e.sameSession():
		return
	}
	e.mu.Lock()
	e.tenure.confirm(sent)
	close(e.changed)
	e.changed = make(chan struct{})
	e.mu.Unlock()
}

// within returns the context of a request. It ends after limit, or when the lease expires if that is sooner, so that a
// hanging request does not delay noticing the loss.
func (e *Lease) within(limit time.Duration) (context.Context, context.CancelFunc) {
	e.mu.Lock()
	left := e.tenure.left(e.lock.now())
	e.mu.Unlock()
	return context.WithTimeout(e.ctx, min(limit, left))
}

// sameSession reports whether the connection still has the session in which the lock was taken. If not, it marks the
// lease as lost: the znode may still exist, but can be removed at any moment.
func (e *Lease) sameSession() bool {
	s := e.lock.conn.Session()
	if s.ID == e.session || s.ID == 0 {
		return true
	}
	e.lose(lapseError{errors.New("the session in which it was taken has ended")}) //nolint:errcheck // Err returns it
	return false
}

// watch sets a watch on our znode, so that its removal is noticed at once. It returns nil if the request fails.
func (e *Lease) watch() <-chan zk.Event {
	ctx, cancel := e.within(cleanupLimit)
	defer cancel()
	there, _, gone, err := e.lock.conn.ExistsW(ctx, e.node)
	if err != nil {
		return nil
	}
	if !there { // it was removed after the last confirmation
		e.poke()
	}
	return gone
}

// lapseError is the cause of a loss that is due to time alone, so that the lock may still be free.
type lapseError struct{ error }

func (e lapseError) Unwrap() error { return e.error }

// Lapsed makes the supervisor request the lock again.
func (lapseError) Lapsed() bool { return true }

// lose marks the lock as lost, and returns the lease's error. Only the first cause is kept. The error has no
// remedy, because the holder may request the lock again.
func (e *Lease) lose(cause error) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.err == nil {
		cause = fmt.Errorf("%s is lost: %w", e.lock.name, cause)
		b := batch.NewError(batch.Permanent, batch.CodeLockLost, "lock", cause, "")
		b.Pipeline = e.lock.cfg.Pipeline
		e.err = b
		close(e.lost)
	}
	return e.err
}

// Claim implements txstate.Lease. A claim whose reply was lost is recognised by its content.
func (e *Lease) Claim(ctx context.Context, epoch batch.Epoch) error {
	l := e.lock
	me := self(l.cfg.Now(), true)
	text := encodeNode(epochNode{Version: lockFormat, Pipeline: l.cfg.Pipeline, Epoch: epoch, Host: me.Host, PID: me.PID, Claimed: me.Since})
	var last error
	for range claims {
		if err := e.Pass(ctx); err != nil {
			return err
		}
		found, version, err := l.readEpoch(ctx)
		if err != nil {
			return err
		}
		e.mu.Lock()
		e.epoch = max(e.epoch, found)
		e.mu.Unlock()
		if last != nil && found == epoch { // no other process can have written it: our znode existed throughout
			if data, _, err := l.conn.Get(ctx, l.epoch); err != nil || string(data) == string(text) {
				return err
			}
		}
		if found >= epoch {
			return batch.NewError(batch.Transient, batch.CodeLockHeld, "lock", fmt.Errorf("epoch %d is to be claimed, %s holds %d already", epoch, l.cfg.Chroot+l.epoch, found),
				"the claim is retried with a higher epoch")
		}
		var op any = &zk.SetDataRequest{Path: l.epoch, Data: text, Version: version}
		if version < 0 {
			op = &zk.CreateRequest{Path: l.epoch, Data: text, Acl: l.cfg.ACL}
		}
		last = l.conn.Multi(ctx, append(e.Guard(), op)...)
		if last == nil {
			e.mu.Lock()
			e.epoch = epoch
			e.mu.Unlock()
			l.log.Info("epoch claimed", "epoch", uint64(epoch))
			return nil
		}
		e.poke() // check at once whether our znode is gone
	}
	return last
}

// Release implements txstate.Lease. A znode that can't be removed now expires with the session, or is removed by the
// next Acquire.
func (e *Lease) Release(ctx context.Context) error {
	e.once.Do(func() {
		close(e.release)
		e.cancel()
	})
	select {
	case <-e.stopped:
	case <-ctx.Done():
	}
	_ = e.lose(errors.New("it was released"))
	l := e.lock
	l.mu.Lock()
	if l.lease == e {
		l.lease = nil
	}
	l.mu.Unlock()
	l.withdraw(ctx)
	return nil
}

// Under implements txstate.Leased: each write is conditional on the lock, in one request.
func (r *Record) Under(lease txstate.Lease) {
	e, ok := lease.(interface{ Guard() []any })
	if !ok {
		return // the lock is not in ZooKeeper, so writes are conditional only on the versions of the znodes
	}
	r.work.Lock()
	defer r.work.Unlock()
	r.cfg.Guard = e.Guard
}

var _ txstate.Leased = (*Record)(nil)
