package command

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/server"
)

// access connects the server to a run's store. A standby opens the store only while it leads or follows, and its
// server outlives that. A standby serves the socket in the data directory only while it holds the directory.
type access struct {
	log hclog.Logger

	mu     sync.Mutex
	srv    *server.Server // nil until it has been started
	dir    string
	late   bool // the store is opened when the run begins to lead
	open   bool // the store is open
	ever   bool // it has been open
	socket bool // admit has opened the socket
}

// BeginReads is called after the store is opened. It and EndReads may be called repeatedly.
func (a *access) BeginReads() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.open, a.ever = true, true
	a.admit()
}

// wasOpened reports whether the run has ever had the store open.
func (a *access) wasOpened() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.ever
}

// EndReads is called before the store is closed. When it returns, no request is reading the store.
func (a *access) EndReads() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.open, a.socket = false, false
	if a.srv == nil {
		return
	}
	a.srv.EndReads()
	if !a.late {
		return // the socket closes with the server, and reports the status until then
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := a.srv.CloseSocket(ctx); err != nil {
		a.log.Warn("closing the socket", "error", err)
	}
}

// serve is called once the server runs.
func (a *access) serve(srv *server.Server, dir string, late bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.srv, a.dir, a.late = srv, dir, late
	a.admit()
}

// admit starts serving reads and the socket if both the server and a late store are ready. REQUIRES: a.mu is held.
func (a *access) admit() {
	if a.srv == nil || !a.open || !a.late || a.socket {
		return
	}
	a.socket = true
	a.srv.BeginReads()
	if err := a.srv.OpenSocket(a.dir); err != nil {
		a.log.Error("the commands can't reach this process by its socket", "error", err)
	}
}
