package backend

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/server"
)

// Door connects a server to a run's store, which closes and opens while the server lives: a standby has it open only
// while it leads or follows, and a migration replaces it. The socket is in the data directory, so a process that opens
// its store late serves the socket only while it holds that directory.
type Door struct {
	log hclog.Logger

	mu      sync.Mutex
	srv     *server.Server // nil until it has been started
	dir     string
	late    bool // the store is opened when the run begins to lead or to follow
	open    bool // the store is open
	ever    bool // it has been open
	stopped bool // the run has ended, and its store is a copy
	socket  bool // the server has a socket
}

// NewDoor returns a door without a server.
func NewDoor(log hclog.Logger) *Door { return &Door{log: log} }

// Serve is called once the server runs. Unless late is set, the server has its socket in dir.
func (d *Door) Serve(srv *server.Server, dir string, late bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.srv = srv
	d.dir = dir
	d.late = late
	d.socket = !late
	d.admit()
}

// ServeStopped is called when the run has ended and left the data directory, whose socket may be another process's from now on.
// If ownsDir says that no other process is meant to use the directory, the socket is served until one does.
func (d *Door) ServeStopped(ownsDir bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stopped = true
	if d.late && ownsDir && d.ever && !answers(d.dir) {
		d.openSocket()
	}
}

// WasOpened reports whether the run has ever had the store open.
func (d *Door) WasOpened() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.ever
}

// BeginReads is called after the store is opened. It and EndReads may be called repeatedly.
func (d *Door) BeginReads() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.open, d.ever = true, true
	d.admit()
}

// EndReads is called before the store is closed. It cuts off the requests that read the store.
func (d *Door) EndReads() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.open = false
	if d.srv == nil {
		return
	}
	d.srv.EndReads()
	if d.late && !d.stopped { // otherwise the socket reports the status until the server closes
		d.closeSocket()
	}
}

// admit serves reads and the socket if both the server and the store are ready. REQUIRES: d.mu is held.
func (d *Door) admit() {
	if d.srv == nil || !d.open {
		return
	}
	d.srv.BeginReads()
	if d.stopped || d.socket && answers(d.dir) {
		return
	}
	d.openSocket()
}

// openSocket serves a new socket. REQUIRES: d.mu is held.
func (d *Door) openSocket() {
	d.closeSocket() // it may be in a directory that a migration has replaced
	if err := d.srv.OpenSocket(d.dir); err != nil {
		d.log.Error("the commands can't reach this process by its socket", "error", err)
		return
	}
	d.socket = true
}

// closeSocket closes the socket, if there is one. REQUIRES: d.mu is held.
func (d *Door) closeSocket() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := d.srv.CloseSocket(ctx); err != nil {
		d.log.Warn("closing the socket", "error", err)
	}
	d.socket = false
}

func answers(dir string) bool {
	client, err := server.Dial(dir)
	if err == nil {
		client.Close()
	}
	return err == nil
}
