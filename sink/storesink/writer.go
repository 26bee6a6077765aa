package storesink

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

const (
	callTimeout = 30 * time.Second
	// claimAttempts limits how often a claim is repeated without backoff while a former leader is still writing.
	claimAttempts = 100
)

var (
	errUnclaimed  = errors.New("the store is not claimed")
	errUnprepared = errors.New("nothing is prepared")
	errConflict   = errors.New("another write has changed the store's progress")
)

// writer is the sink of one run. Each of its changes is a compare-and-swap of the stored progress.
type writer[T any] struct {
	Target[T]
	name     string
	held     *stored      // what this writer has stored last; nil without a claim
	prepared *sink.Output // the output that awaits Commit, or nil
}

// Streamer implements sink.Streamer.
func (w *writer[T]) Streamer() sink.Streamer { return w }

// Progress implements sink.Sink.
func (w *writer[T]) Progress(ctx context.Context) (sink.Progress, error) {
	found, err := w.read(ctx)
	return found.progress(), err
}

// Claim implements sink.Sink. It writes even if the store has the epoch already, so that a write whose outcome is
// unknown cannot take effect later.
func (w *writer[T]) Claim(ctx context.Context, epoch batch.Epoch) (p sink.Progress, err error) {
	w.release()
	for range claimAttempts {
		p, err = w.tryClaim(ctx, epoch)
		if !errors.Is(err, errConflict) {
			break
		}
	}
	return p, err
}

func (w *writer[T]) tryClaim(ctx context.Context, epoch batch.Epoch) (sink.Progress, error) {
	found, err := w.read(ctx)
	if err != nil {
		return sink.Progress{}, err
	}
	if found.Epoch > epoch {
		return sink.Progress{}, sink.Deposed("store", found.Epoch, epoch)
	}
	p := found.progress()
	p.Epoch = epoch
	claim, err := w.swap(ctx, found, p, noValues, w.writeProgress)
	if err != nil {
		return sink.Progress{}, err
	}
	if err := w.checkStored(ctx, found, claim); err != nil {
		return sink.Progress{}, err
	}
	w.held = &claim
	return p, nil
}

// checkStored detects a store that drops or reformats the progress. Its writes would otherwise be retried forever.
func (w *writer[T]) checkStored(ctx context.Context, previous, written stored) error {
	found, err := w.read(ctx)
	if err != nil {
		return err
	}
	reformatted := found.WriteID == written.WriteID && found != written
	if found == previous || reformatted {
		return brokenContract("Write has accepted the progress %#q, but Progress returns %#q", written.text, found.text)
	}
	return nil
}

// Prepare implements sink.Sink. It sends nothing, but checks that all values can be read before any sink commits.
func (w *writer[T]) Prepare(_ context.Context, out *sink.Output) (err error) {
	defer catchPanic(&err) // in a value's unmarshaler
	w.prepared = nil
	if w.held == nil {
		return errUnclaimed
	}
	for _, err := range w.codec.values(out) {
		if err != nil {
			return err
		}
	}
	w.prepared = out
	return nil
}

// Commit implements sink.Sink.
func (w *writer[T]) Commit(ctx context.Context) error {
	out := w.prepared
	if out == nil {
		return errUnprepared
	}
	write := writeFunc[T](w.store.Write).within(w.writeLimit)
	return w.advance(ctx, sink.Progress{Txid: out.Txid, Chain: out.Chain}, w.codec.values(out), write)
}

// Abort implements sink.Sink.
func (w *writer[T]) Abort(context.Context) error {
	w.prepared = nil
	return nil
}

// Forget implements sink.Sink.
func (w *writer[T]) Forget(ctx context.Context) error {
	return w.advance(ctx, sink.Progress{}, noValues, w.writeProgress)
}

// Close implements sink.Sink.
func (w *writer[T]) Close(context.Context) error {
	w.release()
	return nil
}

func (w *writer[T]) release() {
	w.held = nil
	w.prepared = nil
}

// advance writes values and their progress under the current claim. After an error, the writer needs a new claim.
func (w *writer[T]) advance(
	ctx context.Context, to sink.Progress, values iter.Seq2[T, error], write writeFunc[T],
) error {
	if w.held == nil {
		return errUnclaimed
	}
	previous := *w.held
	w.release()
	to.Epoch = previous.Epoch
	next, err := w.swap(ctx, previous, to, values, write)
	if err != nil {
		return err
	}
	w.held = &next
	return nil
}

// swap replaces the stored progress. After a transient error, it reads the progress to find out what has happened.
func (w *writer[T]) swap(
	ctx context.Context, previous stored, to sink.Progress, values iter.Seq2[T, error], write writeFunc[T],
) (stored, error) {
	next, err := newStored(to)
	if err != nil {
		return stored{}, err
	}
	err = write.checked(ctx, Batch[T]{Name: w.name, Previous: previous.text, Progress: next.text, Values: values})
	if err == nil || batch.KindOf(err) == batch.Permanent {
		return next, err
	}
	found, readErr := w.read(ctx)
	switch {
	case readErr != nil || found == previous:
		return stored{}, err // the write may still take effect, until the next claim
	case found == next:
		return next, nil
	case found.Epoch > to.Epoch:
		return stored{}, sink.Deposed("store", found.Epoch, to.Epoch)
	}
	return stored{}, errConflict
}

// writeProgress writes a batch without values. Its limit is fixed, and does not affect that of other writes.
func (w *writer[T]) writeProgress(ctx context.Context, b Batch[T]) error {
	write := writeFunc[T](w.store.Write).within(&stallLimit{least: callTimeout})
	return write(ctx, b)
}

func (w *writer[T]) read(ctx context.Context) (_ stored, err error) {
	defer catchPanic(&err)
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	text, err := w.store.Progress(ctx, w.name)
	if err != nil {
		return stored{}, err
	}
	return parseStored(w.name, text)
}

func noValues[T any](func(T, error) bool) {}
