package pebblestate

import (
	"cmp"
	"context"
	"math"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// writeCopy opens the Pebble checkpoint in dir, calls write with it, and closes it. o are the options of the original.
//
// The directory may belong to a client, which can remove it at any moment. No failure of the copy therefore reaches
// o.Fatal. It cancels the context of write instead. If Pebble has not closed soon after a failure, writeCopy leaves it
// behind its fence. Failed and fenced writes are hidden from Pebble, so that it still closes in the end.
func writeCopy(ctx context.Context, o *Options, dir string, write func(context.Context, *pebble.DB) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	failed := make(chan struct{})
	var once sync.Once
	fail := func(err error) {
		cancel(err)
		once.Do(func() { close(failed) })
	}
	fence := newFence(o, dir, fail)
	defer fence.close()
	listener := &pebble.EventListener{
		BackgroundError: func(err error) {
			fail(err)
			time.Sleep(throttle)
		},
		DataCorruption: func(info pebble.DataCorruptionInfo) { fail(info.Details) },
	}
	options := pebbleOptions(o, disposableFS{fence, fail}, logger{o.Logger, fence.park}, listener)
	options.L0StopWritesThreshold = math.MaxInt32 // nothing reads the copy, and after a failure no compaction can succeed
	options.DisableTableStats = true              // Close would wait until Pebble has read, or failed to read, every table
	done := make(chan error, 1)
	go func() {
		p, err := openPebble(dir, options)
		if err == nil {
			err = write(ctx, p)
			fence.hurried.Store(ctx.Err() != nil)
			err = also(err, p.Close())
		}
		done <- err
	}()
	select {
	case err := <-done:
		return cmp.Or(context.Cause(ctx), err)
	case <-failed:
	}
	select {
	case <-done: //nolint:errcheck // the failure that has ended ctx came first
	case <-fence.parked:
	case <-time.After(failureGrace):
	}
	return context.Cause(ctx)
}

// flushCopy writes the memtables of a copy to SSTables. Pebble retries a failed flush forever, so ctx ends the wait.
func flushCopy(ctx context.Context, p *pebble.DB) error {
	flushed, err := p.AsyncFlush()
	if err != nil {
		return err
	}
	select {
	case <-flushed:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
