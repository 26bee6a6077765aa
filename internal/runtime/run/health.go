package run

import (
	"sync"
	"time"

	"github.com/tridentd/tridentd/txstate"
)

// health records which phase of its life a run is in and what is wrong with it. Status is derived from it.
type health struct {
	began time.Time
	done  chan struct{} // closed when the run has ended

	mu  sync.Mutex // guards now; a leaf
	now condition
}

// condition is the state of a run at one moment.
type condition struct {
	role Role
	lock txstate.Lock     // nil without a lock
	term *term            // the current term, or the last one until the process steps down; nil otherwise
	left []MirrorFailures // the counts of earlier terms and plans; replaced, never modified

	compared   bool   // while the process waits for the lock, its pipeline was found to fit the stored one
	unmigrated bool   // that comparison has found that the store needs a migration
	migrating  string // what the migration at the start is doing; empty if none is being applied
	// tentative is set while the previous version runs until that migration is ready. A failure of the previous version
	// does not end the term.
	tentative bool

	retrying  failure // the failure of a step that is being retried, such as opening the sources
	following failure // why a standby cannot follow the journal
	closing   failure // why the term or the run is ending; Status shows it while closing is in progress
	ended     bool
	result    failure // valid once ended
}

// failure is an error and the time since which something has been failing. Its zero value means no failure.
type failure struct {
	err   error
	since time.Time
}

// set replaces the error. Consecutive failures keep the time of the first.
func (f *failure) set(err error) {
	if f.err == nil {
		f.since = time.Now()
	}
	f.err = err
}

func newHealth(role Role) *health {
	return &health{began: time.Now(), done: make(chan struct{}), now: condition{role: role}}
}

func (h *health) get() condition {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.now
}

// update applies a change atomically. f must only assign fields.
func (h *health) update(f func(*condition)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f(&h.now)
}

// setRetrying records the failure of a step that is retried; nil clears it.
func (h *health) setRetrying(err error) { h.update(func(c *condition) { c.retrying.set(err) }) }

// setFollowing records why a standby cannot follow the journal; nil clears it.
func (h *health) setFollowing(err error) { h.update(func(c *condition) { c.following.set(err) }) }

// setClosing records the error with which the term or the run is ending; nil changes nothing.
func (h *health) setClosing(err error) {
	if err != nil {
		h.update(func(c *condition) { c.closing.set(err) })
	}
}

// stepDown forgets a term that has lost its lock, except for the failure counts of its mirrors.
func (h *health) stepDown(role Role) {
	before := h.get()
	left := addFailures(before.left, before.term.get().mirrors.status())
	h.update(func(c *condition) { *c = condition{role: role, lock: c.lock, left: left} })
}

// end records the result of the run.
func (h *health) end(err error) {
	h.update(func(c *condition) {
		c.ended = true
		c.result.set(err)
		close(h.done)
	})
}
