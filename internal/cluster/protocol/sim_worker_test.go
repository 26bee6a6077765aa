package protocol_test

import (
	"time"

	"github.com/tridentd/tridentd/batch"
)

// worker is a machine. It runs one process at a time, which plays the roles that it believes to be assigned to it.
type worker struct {
	*world
	name  string
	disks []*store // by slot

	process  *scope
	assigned []bool // by role
	roles    []role
	wakes    time.Duration // the end of the latest pause
	heard    time.Duration // by the group
}

// role is an *owner or a *leader.
type role interface {
	// broken is called when a message from or to the process may have been lost.
	broken()
	resign()
	killed()
}

// term is one claim of a role.
type term struct {
	*worker
	in   *scope
	role int
	mail *mail // nil until the claim has succeeded
}

// resign ends the term. The worker claims the role again if it still believes to have it.
func (t *term) resign() {
	if !t.in.ended() {
		t.in.over, t.roles[t.role] = true, nil
		t.mail.close()
		t.after(t.upTo(10*ms), t.process, t.reconcile)
	}
}

// proceed reports whether the term may take its next action. The process may crash between any two.
func (t *term) proceed() bool {
	if !t.in.ended() && t.chance(t.faults.crash) {
		t.crash()
	}
	return !t.in.ended()
}

// confirm stops the pipeline, unless the term has been fenced, which explains any gap that it has seen.
func (t *term) confirm(f *fence, epoch batch.Epoch, cause error) {
	t.write(t.in, f, epoch, func() {}, func(err error) {
		if err == nil {
			t.stopped = cause
		} else {
			t.note("false alarm")
		}
		t.resign()
	})
}

func (k *worker) start() {
	k.process, k.wakes = &scope{worker: k}, 0
	k.assigned, k.roles = make([]bool, k.master()+1), make([]role, k.master()+1)
	k.notify()
}

// notify lets the worker learn its assignment, possibly much later.
func (k *worker) notify() {
	delay := k.latency()
	if k.chance(k.faults.stale) {
		delay = k.upTo(300 * ms)
	}
	k.after(delay, k.process, func() {
		for role, holder := range k.holders {
			k.assigned[role] = holder == k
		}
		k.reconcile()
	})
}

func (k *worker) reconcile() {
	for role, r := range k.roles {
		switch {
		case r != nil && !k.assigned[role]:
			r.resign()
		case r == nil && k.assigned[role]:
			if k.holders[role] != k {
				k.note("claim by a zombie")
			}
			t := term{worker: k, in: &scope{worker: k, parent: k.process}, role: role}
			if role == k.master() {
				k.roles[role] = newLeader(t)
			} else {
				k.roles[role] = newOwner(t)
			}
		}
	}
}

// interrupted may crash or pause the process before its next step.
func (k *worker) interrupted() bool {
	switch {
	case k.chance(k.faults.crash):
		k.crash()
	case k.chance(k.faults.pause):
		k.note("pause")
		k.wakes = k.now + 1 + k.upTo(200*ms)
	default:
		return false
	}
	return true
}

func (k *worker) crash() {
	if k.process.over {
		return
	}
	k.note("crash")
	k.process.over = true
	for _, r := range k.roles {
		if r != nil {
			r.killed()
		}
	}
	clear(k.roles)
	if k.chance(0.5) {
		clear(k.disks)
	}
	k.after(k.upTo(3*sessionTimeout), nil, k.start)
}

func (k *worker) broken() {
	k.note("lost message")
	for _, r := range k.roles {
		if r != nil {
			r.broken()
		}
	}
}
