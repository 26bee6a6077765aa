package run

import (
	"slices"
	"sync"
)

// Reader holds snapshots of the store for others, and must give them up when the store closes.
type Reader interface {
	// BeginReads is called after the store has been opened.
	BeginReads()
	// EndReads is called before the store is closed.
	EndReads()
}

type readers struct {
	mu   sync.Mutex // guards the fields below; held while readers are notified
	all  []Reader
	open bool
}

// AddReader notifies r whenever the store opens or closes, until remove is called. If the store is open already,
// r is notified at once. A standby that follows a journal notifies r again when it becomes the leader.
func (s *Supervisor) AddReader(r Reader) (remove func()) {
	rs := &s.readers
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.all = append(rs.all, r)
	if rs.open {
		r.BeginReads()
	}
	return func() {
		rs.mu.Lock()
		defer rs.mu.Unlock()
		rs.all = slices.DeleteFunc(rs.all, func(other Reader) bool { return other == r })
	}
}

// begin and end notify the readers that the store has been opened, and that it is about to be closed.
func (rs *readers) begin() { rs.notify(true, Reader.BeginReads) }
func (rs *readers) end()   { rs.notify(false, Reader.EndReads) }

func (rs *readers) notify(open bool, event func(Reader)) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.open = open
	for _, r := range rs.all {
		event(r)
	}
}
