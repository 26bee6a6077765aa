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
	mu  sync.Mutex // guards all; a leaf
	all []Reader
}

// AddReader notifies r whenever the store opens or closes, until remove is called.
func (s *Supervisor) AddReader(r Reader) (remove func()) {
	rs := &s.readers
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.all = append(rs.all, r)
	return func() {
		rs.mu.Lock()
		defer rs.mu.Unlock()
		rs.all = slices.DeleteFunc(rs.all, func(other Reader) bool { return other == r })
	}
}

func (rs *readers) notify(event func(Reader)) {
	rs.mu.Lock()
	all := slices.Clone(rs.all)
	rs.mu.Unlock()
	for _, r := range all {
		event(r)
	}
}
