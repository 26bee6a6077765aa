package run

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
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
	// failedViewsDuty is the pause after a refresh, as a multiple of the time that the refresh took.
	failedViewsDuty = 50
	// failedViewsPause is the shortest pause after a refresh. Without it, waking the goroutine would cost more than the
	// quick refreshes themselves.
	failedViewsPause = 100 * time.Millisecond
)

// failedViews caches the list of views that cannot be read, because Status must do no I/O.
type failedViews struct {
	mu     sync.Mutex // guards read; held during a refresh, so that results are published in order
	read   storeVersion
	latest atomic.Pointer[[]FailedView]
	clean  cleanBatches
}

// storeVersion identifies what a snapshot holds.
type storeVersion struct {
	plan   *plan.Plan
	layout uint64
	txid   batch.Txid
}

// cleanBatches is the latest range of consecutive batches that have changed no failing row. After such batches, the
// failed views need not be read again. It is safe for concurrent use.
type cleanBatches struct {
	mu             sync.Mutex // guards the fields below; a leaf
	after, through batch.Txid
}

// note adds a committed batch.
func (c *cleanBatches) note(txid batch.Txid, sets []*state.WriteSet, roles plan.Roles) {
	fails := slices.ContainsFunc(sets, func(s *state.WriteSet) bool { return roles.Is(s.State, plan.RoleFailures) })
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case fails:
		c.after = txid
	case txid != c.through+1: // a migration or another process has committed those in between
		c.after = txid - 1
	}
	c.through = txid
}

// cover reports whether all batches between the store's versions was and is are clean, with no change of plan or
// layout.
func (c *cleanBatches) cover(was, is storeVersion) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	sameStates := was.plan == is.plan && was.layout == is.layout
	return sameStates && c.after <= was.txid && 0 < was.txid && was.txid < is.txid && is.txid <= c.through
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
	p := s.Plan()
	views := failingViewsOf(p)
	if len(views) == 0 {
		f.publish(s.log, nil)
		return false, nil
	}
	snap, err := s.store.Snapshot()
	if err != nil {
		return true, err
	}
	defer snap.Close() //nolint:errcheck // nothing was written
	version := storeVersion{plan: p, layout: pebblestate.LayoutOf(snap), txid: snap.Txid()}
	if !f.clean.cover(f.read, version) {
		now, err := readFailedViews(ctx, snap, views)
		if err != nil {
			return true, err
		}
		f.publish(s.log, now)
	}
	f.read = version
	return true, nil
}

// publish replaces the failed views. The caller holds f.mu.
func (f *failedViews) publish(log hclog.Logger, now []FailedView) {
	logFailedViews(log, f.get(), now)
	f.latest.Store(&now)
}

// failingViewsOf returns the sorted names of the views that can fail.
func failingViewsOf(p *plan.Plan) (names []string) {
	for _, e := range p.Exchanges {
		if own := e.OwnState(); own != nil {
			if name, isView := failing.ViewOf(p.Roles(), own.Schema); isView {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return names
}

// readFailedViews returns those of the named views that cannot be read.
func readFailedViews(ctx context.Context, snap *pebblestate.Snapshot, names []string) (all []FailedView, _ error) {
	ctx, cancel := context.WithTimeout(ctx, failedViewsTimeout)
	defer cancel()
	for _, name := range names {
		err := query.Failure(ctx, snap, name)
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
