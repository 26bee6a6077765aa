package run

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
)

// FailedView is a view that cannot be read. engine.FailedView documents its fields.
type FailedView struct {
	Name  string
	Rows  int64
	Row   string
	Cause string
}

const (
	// failedViewsTimeout ends the requests to slots that do not answer.
	failedViewsTimeout = 2 * time.Second
	// failedViewsDuty is how many times longer than a reading the pause after it is.
	failedViewsDuty = 50
	// failedViewsPause is the shortest pause. Waking up costs more than a quick reading does.
	failedViewsPause = 100 * time.Millisecond
)

// failedViews holds the views that the store could not read when it was last asked, because Status does no I/O.
type failedViews struct {
	mu     sync.Mutex // held during a reading, so that they are published in order
	latest atomic.Pointer[[]FailedView]
}

func (f *failedViews) get() []FailedView {
	if all := f.latest.Load(); all != nil {
		return slices.Clone(*all)
	}
	return nil
}

// followFailedViews reads the failed views after each commit, until stop is called.
func (s *Supervisor) followFailedViews() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			_, committed := s.progress.get()
			began, pause := time.Now(), time.Second
			tracks, err := s.refreshFailedViews(ctx)
			if tracks && err == nil {
				pause = min(max(failedViewsDuty*time.Since(began), failedViewsPause), pause)
			}
			if err != nil { // the store is not open, or a slot is unavailable
				select {
				case <-committed:
				case <-time.After(pause):
				case <-ctx.Done():
				}
			} else if expires(pause, ctx.Done()) {
				select {
				case <-committed:
				case <-ctx.Done():
				}
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// refreshFailedViews reads the failed views from the store, and logs how they have changed. tracks reports whether the
// pipeline has a view that can fail. After an error, the previous reading stays.
func (s *Supervisor) refreshFailedViews(ctx context.Context) (tracks bool, err error) {
	f := &s.failedViews
	f.mu.Lock()
	defer f.mu.Unlock()
	views := failingViewsOf(PlanOf(s))
	now, err := readFailedViews(ctx, s.store, views)
	if err == nil {
		logFailedViews(s.log, f.get(), now)
		f.latest.Store(&now)
	}
	return len(views) > 0, err
}

// failingViewsOf returns the sorted names of the views that can fail.
func failingViewsOf(p *plan.Plan) (names []string) {
	for _, e := range p.Exchanges {
		if own := e.OwnState(); own != nil {
			if name, isView := failing.ViewOf(own.Schema); isView {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return names
}

// readFailedViews returns those of the named views that cannot be read.
func readFailedViews(ctx context.Context, store *Store, names []string) (all []FailedView, _ error) {
	if len(names) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, failedViewsTimeout)
	defer cancel()
	snap, err := store.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // nothing was written
	for _, name := range names {
		err := query.Readable(ctx, snap, name)
		if failed, ok := errors.AsType[*failing.Error](err); ok {
			all = append(all, FailedView{Name: name, Rows: failed.Rows, Row: failed.Where, Cause: failed.Cause})
		} else if err != nil {
			return nil, err
		}
	}
	return all, nil
}

func logFailedViews(log hclog.Logger, was, now []FailedView) {
	has := func(all []FailedView, name string) bool {
		return slices.ContainsFunc(all, func(v FailedView) bool { return v.Name == name })
	}
	for _, v := range now {
		if !has(was, v.Name) {
			log.Warn("a view cannot be read until a row is corrected or deleted", "view", v.Name, "row", v.Row, "cause", v.Cause)
		}
	}
	for _, v := range was {
		if !has(now, v.Name) {
			log.Info("a view can be read again", "view", v.Name)
		}
	}
}
