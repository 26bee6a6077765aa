package pebblestate

import (
	"cmp"
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// writeCopy opens the Pebble checkpoint in dir, calls write with it, and closes it. o are the options of the original.
//
// The directory may belong to a client, which can remove it at any moment. No failure of the copy therefore reaches
// o.Fatal. It cancels the context of write instead. Failed writes are also hidden from Pebble, so that it can still be
// closed. If it cannot continue for another reason, writeCopy abandons it behind its fence.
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
	fence.FS = disposableFS{o.FS, fail}
	defer fence.close()
	listener := &pebble.EventListener{
		BackgroundError: func(err error) {
			if errors.Is(err, errFenced) {
				select {} // the copy has been abandoned, and Pebble would retry forever
			}
			fail(err)
			time.Sleep(throttle)
		},
		DataCorruption: func(info pebble.DataCorruptionInfo) { fail(info.Details) },
	}
	options := pebbleOptions(o, fence, logger{o.Logger, fence.park}, listener)
	options.L0StopWritesThreshold = math.MaxInt32 // nothing reads the copy, and after a failure no compaction can succeed
	done := make(chan error, 1)
	go func() {
		p, err := openPebble(dir, options)
		if err == nil {
			fence.armed.Store(true)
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
