package sinktest

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

// Memory is an in-memory destination. It outlives the sinks that Open returns, as a server outlives its clients.
type Memory struct {
	// Fault, if not nil, is called before and after each sink call takes effect. The call returns its error, even if it
	// has taken effect. Fault runs under the target's lock.
	Fault func(op string, done bool) error

	mu       sync.Mutex
	records  []sink.Record
	progress sink.Progress
	owner    *memorySink
}

var _ Target = (*Memory)(nil)

// Open implements Target.
func (m *Memory) Open() (sink.Sink, error) { return &memorySink{m: m}, nil }

// Records implements Target.
func (m *Memory) Records(context.Context) ([]sink.Record, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.records), nil
}

// Held returns the stored progress.
func (m *Memory) Held() sink.Progress {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.progress
}

type memorySink struct {
	m       *Memory
	pending []sink.Record
	next    *sink.Progress
}

// call runs f under the lock, and calls Fault before and after it. If owned is set, s must hold the latest claim.
func (s *memorySink) call(op string, owned bool, f func() error) error {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	fault := func(done bool) error {
		if s.m.Fault == nil {
			return nil
		}
		return s.m.Fault(op, done)
	}
	if err := fault(false); err != nil {
		return err
	}
	if owned && s.m.owner != s {
		return errors.New(op + ": the target was claimed by another process")
	}
	if err := f(); err != nil {
		return err
	}
	return fault(true)
}

func (s *memorySink) Progress(context.Context) (p sink.Progress, err error) {
	err = s.call("progress", false, func() error { p = s.m.progress; return nil })
	return p, err
}

func (s *memorySink) Claim(_ context.Context, epoch batch.Epoch) (p sink.Progress, err error) {
	err = s.call("claim", false, func() error {
		if s.m.progress.Epoch > epoch {
			return sink.Deposed("memory", s.m.progress.Epoch, epoch)
		}
		s.m.owner = s
		s.pending = nil
		s.next = nil
		s.m.progress.Epoch = epoch
		p = s.m.progress
		return nil
	})
	return p, err
}

func (s *memorySink) Prepare(_ context.Context, out *sink.Output) error {
	return s.call("prepare", true, func() error {
		s.pending, s.next = nil, &sink.Progress{Txid: out.Txid, Epoch: out.Epoch, Chain: out.Chain}
		for _, r := range out.All() {
			s.pending = append(s.pending, clone(r))
		}
		return nil
	})
}

func (s *memorySink) Commit(context.Context) error {
	return s.call("commit", true, func() error {
		if s.next == nil {
			return errors.New("commit: nothing is prepared")
		}
		s.m.records = append(s.m.records, s.pending...)
		s.m.progress = *s.next
		s.pending, s.next = nil, nil
		return nil
	})
}

func (s *memorySink) Abort(context.Context) error {
	return s.call("abort", true, func() error { s.pending, s.next = nil, nil; return nil })
}

func (s *memorySink) Forget(context.Context) error {
	return s.call("forget", true, func() error { s.m.progress = sink.Progress{Epoch: s.m.progress.Epoch}; return nil })
}

func (s *memorySink) Close(context.Context) error { return nil }

func clone(r *sink.Record) sink.Record {
	c := *r
	c.Key, c.Value = slices.Clone(r.Key), slices.Clone(r.Value)
	c.Headers = slices.Clone(r.Headers)
	return c
}
