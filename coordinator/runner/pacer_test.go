package runner_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/coordinator"
	"github.com/tridentd/tridentd/coordinator/runner"
	"github.com/tridentd/tridentd/txstate"
)

// stream is a source of changes that notes how long each waits for its batch.
type stream struct {
	*fake
	perBatch  int   // the most changes that a batch takes
	perChange int64 // the records of a change; 0 means 1
	committed chan struct{}

	mu      sync.Mutex
	pending []time.Time
	waits   []time.Duration
	batches int
}

func (s *stream) write(changes int) {
	s.mu.Lock()
	for range changes {
		s.pending = append(s.pending, time.Now())
	}
	s.mu.Unlock()
	notify(s.ready)
}

func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (s *stream) Plan(_ context.Context, b *batch.Batch, _ bool) (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := min(len(s.pending), s.perBatch)
	if n == 0 {
		return false, nil
	}
	for _, at := range s.pending[:n] {
		s.waits = append(s.waits, time.Since(at))
	}
	s.pending = s.pending[n:]
	s.batches++
	b.Ranges = []batch.Range{{End: int64(n) * max(s.perChange, 1)}}
	return true, nil
}

func (s *stream) Success(*batch.Batch) { notify(s.committed) }

func TestGroupCommit(t *testing.T) {
	const (
		changes = 1000
		ms      = time.Millisecond
	)
	every := func(period time.Duration) func(*stream) {
		return func(s *stream) {
			for range changes {
				s.write(1)
				time.Sleep(period)
			}
		}
	}
	steady := every(997 * time.Microsecond) // no write coincides with the start of a batch
	inBulk := func(s *stream) {
		s.perChange = 1000
		steady(s)
	}
	inBursts := func(s *stream) {
		for range changes / 4 {
			for range 4 {
				s.write(1)
				time.Sleep(ms)
			}
			time.Sleep(40 * ms)
		}
	}
	afterEachCommit := func(s *stream) {
		for range changes {
			s.write(1)
			<-s.committed
		}
	}
	backlog := func(s *stream) {
		s.write(changes / 2)
		time.Sleep(30 * ms) // the rest arrives during a batch
		s.write(changes / 2)
	}
	for _, c := range []struct {
		name                   string
		write                  func(*stream)
		processing, interval   time.Duration // a commit takes 1.1 ms
		perBatch               int
		minBatches, maxBatches int
		maxWait                time.Duration
	}{
		{"a steady stream shares batches", steady, 200 * time.Microsecond, 0, changes, 143, 153, 7 * ms},
		{"cheap batches do not wait", steady, 100 * time.Microsecond, 0, changes, changes, changes, 0},
		{"large batches do not wait", inBulk, 900 * time.Microsecond, 0, changes, changes, changes, 0},
		{"lone changes do not wait", every(9 * ms), 3 * ms, 0, changes, changes, changes, 0},
		{"short bursts do not wait", inBursts, 600 * time.Microsecond, 0, changes, changes, changes, 0},
		{"a writer that waits for each commit is not delayed", afterEachCommit, ms, 0, changes, changes, changes, 0},
		{"an interval replaces the policy", steady, 600 * time.Microsecond, time.Microsecond, changes, changes, changes, 0},
		// Four batches in flight need at most 1 ms and two commits.
		{"a backlog is not slowed down", backlog, ms, 0, 1, changes, changes, changes / 4 * 3200 * time.Microsecond},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &stream{fake: newFake(0), perBatch: c.perBatch, committed: make(chan struct{}, 1)}
				s.process = func(ctx context.Context, _ *batch.Batch) error { return sleep(ctx, c.processing) }
				s.commit = func(ctx context.Context, _ []*batch.Batch) error { return sleep(ctx, 1100*time.Microsecond) }
				r, err := runner.New(runner.Config{
					Coordinator: coordinator.Config{Interval: c.interval}, Snapshot: txstate.Snapshot{Epoch: 1}, Executor: s,
				})
				if err != nil {
					t.Fatal(err)
				}
				go func() {
					synctest.Wait()
					c.write(s)
					time.Sleep(time.Minute)
					r.Drain()
				}()
				if err := r.Run(t.Context()); err != nil {
					t.Fatal(err)
				}
				if len(s.waits) != changes {
					t.Fatalf("batches took %d changes, want %d", len(s.waits), changes)
				}
				if s.batches < c.minBatches || s.batches > c.maxBatches {
					t.Errorf("%d batches, want %d to %d", s.batches, c.minBatches, c.maxBatches)
				}
				if longest := slices.Max(s.waits); longest > c.maxWait {
					t.Errorf("a change waited %s, want at most %s", longest, c.maxWait)
				}
			})
		})
	}
}
