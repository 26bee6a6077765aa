package reconcile

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/change/migrate"
	"github.com/tridentd/tridentd/internal/plan"
)

// NotFollowing begins the messages about definitions that cannot be read or applied.
const NotFollowing = "changes of the database's views are not applied"

// viewReader reads the definitions of the database's views, for the loop and for readers. It is safe for concurrent use.
type viewReader struct {
	woken signal // the loop's
	due   signal // makes follow read at once

	latest atomic.Pointer[reading]
	// accepted is the last result that follow has found to come from the right server. It is nil outside follow.
	accepted atomic.Pointer[plan.Import]
	trouble  atomic.Pointer[error] // why the last check of follow has failed, or nil

	turn   chan struct{} // its holder owns the fields below
	file   *plan.Plan    // the plan that source was opened for
	source plan.ViewSource
}

// reading is the result of one read.
type reading struct {
	file  *plan.Plan // the version of the file that it was made for
	found *plan.Import
	began time.Time
	since time.Time // when a read first gave these definitions; zero if none before it gave others
}

func newViewReader(woken signal) *viewReader {
	return &viewReader{woken: woken, due: make(signal, 1), turn: make(chan struct{}, 1)}
}

// ReadViews returns the definitions that a plan follows, as of some time after the call.
func (c *Controller) ReadViews(ctx context.Context, p *plan.Plan) (*plan.Import, error) {
	return c.imports.views.read(ctx, p)
}

// read implements ReadViews. Callers that wait together share one reading.
func (v *viewReader) read(ctx context.Context, p *plan.Plan) (*plan.Import, error) {
	called := time.Now()
	select {
	case v.turn <- struct{}{}:
		defer func() { <-v.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if v.file != p.AsWritten() {
		if v.source != nil {
			v.source.Close()
		}
		v.file = p.AsWritten()
		v.source = p.Following.Views.Open()
		v.latest.Store(nil)
	}
	last := v.latest.Load()
	if last != nil && last.began.After(called) {
		return last.found, nil
	}
	ctx, cancel := context.WithTimeout(ctx, migrate.ImportTimeout)
	defer cancel()
	began := time.Now()
	found, err := v.source.Read(ctx)
	if err != nil {
		return nil, err
	}
	next := &reading{file: v.file, found: found, began: began}
	switch {
	case last == nil:
	case last.found.Digest == found.Digest:
		next.since = last.since
	default:
		next.since = began
		defer v.woken.send()
	}
	v.latest.Store(next)
	return found, nil
}

func (v *viewReader) close() {
	v.turn <- struct{}{}
	defer func() { <-v.turn }()
	if v.source != nil {
		v.source.Close()
	}
}

// current returns the latest reading if the running plan p should follow it, and otherwise nil.
func (v *viewReader) current(p *plan.Plan) *reading {
	accepted, r := v.accepted.Load(), v.latest.Load()
	if accepted == nil || r == nil || r.file != p.AsWritten() || p.Import() == nil {
		return nil
	}
	if r.found.Server != accepted.Server || r.found.Timeline != accepted.Timeline {
		return nil
	}
	return r
}

// follow reads the definitions regularly, until ctx ends or a reload removes the setting.
func (v *viewReader) follow(ctx context.Context, host Host, log hclog.Logger) {
	defer v.accepted.Store(nil)
	defer v.trouble.Store(nil)
	for ctx.Err() == nil {
		p := host.Running().Plan
		if p.Following.Views == nil {
			return
		}
		found, err := v.read(ctx, p)
		if err == nil {
			err = checkServer(ctx, host, found)
		}
		if err == nil {
			v.accepted.Store(found)
			v.trouble.Store(nil)
		} else if ctx.Err() == nil && v.trouble.Swap(&err) == nil {
			log.Warn(NotFollowing, "error", err)
		}
		v.woken.send()
		select {
		case <-v.due:
		case <-time.After(p.Following.Views.Every):
		case <-ctx.Done():
		}
	}
}

// checkServer is Plan.CheckServer, but accepts another server if the sources do. They do if it continues the same log,
// or after a resync.
func checkServer(ctx context.Context, host Host, found *plan.Import) error {
	running := host.Running()
	other := running.Plan.CheckServer(found)
	if other == nil || running.Exec == nil {
		return other
	}
	ctx, cancel := context.WithTimeout(ctx, migrate.ImportTimeout)
	defer cancel()
	if _, err := running.Exec.LiveEnds(ctx); err != nil {
		return other
	}
	return nil
}
