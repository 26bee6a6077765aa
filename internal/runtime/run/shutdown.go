package run

import (
	"context"
	"sync"
	"time"
)

// After Config.Grace, these bound the rest of a shutdown.
const (
	// StopTimeout bounds the wait for calls that do not return after their batches have been dropped.
	StopTimeout = 2 * time.Second
	// CloseGrace bounds each step of closing sources, sinks, mirrors and the lock.
	CloseGrace = 2 * time.Second
)

// MirrorGrace bounds the last write to the mirrors of a bounded run that has caught up, because no later write would
// make up for it. A mirror whose server refuses the write gives up earlier.
const MirrorGrace = 30 * time.Second

// shutdown holds the two reasons for which a run stops without a failure.
type shutdown struct {
	// draining fires when no further batch may begin: on request, or because a bounded run has caught up.
	draining *event
	// requested fires only on request. A run that ends without it takes the time to finish its background jobs.
	requested *event
}

func newShutdown() *shutdown { return &shutdown{draining: newEvent(), requested: newEvent()} }

// event is something that happens at most once.
type event struct {
	c    <-chan struct{} // closed by fire
	fire func()
}

func newEvent() *event {
	c := make(chan struct{})
	return &event{c: c, fire: sync.OnceFunc(func() { close(c) })}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// expires waits for d and returns true, or returns false as soon as cancel is closed.
func expires(d time.Duration, cancel <-chan struct{}) bool {
	select {
	case <-time.After(d):
		return true
	case <-cancel:
		return false
	}
}

// withinGrace calls f with a context that ends after CloseGrace at the latest.
func withinGrace(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, CloseGrace)
	defer cancel()
	return f(ctx)
}
