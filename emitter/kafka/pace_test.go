package kafka

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tridentd/tridentd/emitter"
)

// manualPacer lets sources rest until the test sends a tick.
type manualPacer struct {
	ticks           chan struct{}
	resting, behind atomic.Int32
}

func (p *manualPacer) Rest(ctx context.Context) bool {
	p.resting.Add(1)
	defer p.resting.Add(-1)
	select {
	case <-p.ticks:
	case <-ctx.Done():
	}
	return true
}

func (p *manualPacer) Behind() { p.behind.Add(1) }

func TestAFetcherRestsOnlyOnceItHasCaughtUp(t *testing.T) {
	const backlog = 20
	c := fakeCluster(t)
	c.create("t", 1, nil)
	for range backlog {
		c.produce("t", 0, strings.Repeat("x", 100))
	}
	cfg := c.config("t")
	cfg.FetchMaxBytes = 1
	pacer := &manualPacer{ticks: make(chan struct{})}
	e, err := New("src", cfg, emitter.Env{Pacer: pacer})
	if err != nil {
		t.Fatal(err)
	}
	s := &source{Emitter: e, t: t}
	t.Cleanup(s.close)
	starts, err := s.Open(t.Context(), nil, true)
	if err != nil {
		t.Fatal(err)
	}
	s.Admit(starts)
	p := part("t", 0)
	_, at := s.read(p, 0, backlog)
	s.eventually("a rest", func() bool { return pacer.resting.Load() == 1 })
	if pacer.behind.Load() == 0 {
		t.Error("the backlog was not reported")
	}

	c.produce("t", 0, "next")
	if end := s.status(p).End; end != backlog {
		t.Errorf("the resting fetcher has seen the end %d", end)
	}
	pacer.ticks <- struct{}{}
	values, _ := s.read(p, at.Next, 1)
	equalValues(t, "after the tick", values, []string{"next"})
}
