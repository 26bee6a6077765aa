package engine

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/pebblestate"
)

// Delta is the difference between the rows that a subscriber has seen and the committed rows as of Txid. To maintain a
// copy of the rows, apply its fields in order.
type Delta[K comparable, V any] struct {
	Txid batch.Txid
	// Reset means that Rows holds all selected rows and replaces everything seen before. It is set in the first Delta,
	// and again if the subscriber falls behind by more than 64 MiB of keys.
	Reset bool
	// Expired holds the starts of windows whose rows retention has removed.
	Expired []time.Time
	// Deleted holds the window and key of each row that was deleted. The subscriber may never have seen that row.
	Deleted []Result[K, V]
	// Rows holds the current value of each row that was written, in order.
	Rows []Result[K, V]
}

// Subscribe yields the selected rows, and then their changes as batches commit. Commits never wait for a subscriber:
// while it is busy, the changes of several batches are merged into one Delta. Use a sink to receive every value.
//
// The iteration ends with an error when ctx is done, the run ends or the process loses its lock. The last batches
// before that may not be reported. It also ends when a view fails (batch.CodeViewFailed); subscribe again to resume.
// Limit and At do not apply to a subscription, and are errors.
func (r *Reader[K, V]) Subscribe(ctx context.Context) iter.Seq2[Delta[K, V], error] {
	return func(yield func(Delta[K, V], error) bool) {
		if err := r.subscribe(ctx, func(d Delta[K, V]) bool { return yield(d, nil) }); err != nil {
			yield(Delta[K, V]{}, err)
		}
	}
}

func (r *Reader[K, V]) subscribe(ctx context.Context, yield func(Delta[K, V]) bool) error {
	if r.err != nil {
		return r.err
	}
	if r.limit >= 0 || r.snap != nil {
		return readError(r.schema.Name, errors.New("a subscription cannot have a limit or a snapshot"))
	}
	stored := r.stored()
	w, err := r.h.run.Watch(run.WatchOptions{State: r.schema.Name, From: stored.from, To: stored.to})
	if err != nil {
		return err
	}
	defer w.Close()
	for {
		u, err := w.NextReadable(ctx)
		if err != nil {
			return err
		}
		d, err := r.delta(ctx, u)
		if err != nil {
			return err
		}
		if (d.Reset || len(d.Expired)+len(d.Deleted)+len(d.Rows) > 0) && !yield(d) {
			return nil
		}
	}
}

// delta reads the selected part of an update. It closes the snapshot, so that a slow subscriber cannot delay a
// shutdown.
func (r *Reader[K, V]) delta(ctx context.Context, u *run.Update) (Delta[K, V], error) {
	defer u.Snapshot.Close() //nolint:errcheck // it only reads
	d := Delta[K, V]{Txid: u.Snapshot.Txid(), Reset: u.Reset}
	if u.Reset {
		for row, err := range r.At(u.Snapshot).All(ctx) {
			if err != nil {
				return d, err
			}
			d.Rows = append(d.Rows, row)
		}
		return d, nil
	}
	for _, prefix := range u.Dropped {
		start, _, err := value.DecodeKey(prefix)
		if err != nil {
			return d, err
		}
		if !r.whole.intersect(withPrefix(prefix)).empty() {
			d.Expired = append(d.Expired, start.Time())
		}
	}
	for _, key := range u.Keys {
		if err := r.addChange(ctx, &d, u.Snapshot, key); err != nil {
			return d, err
		}
	}
	return d, nil
}

// addChange adds the row of a key that was written or deleted to d, if it is selected.
func (r *Reader[K, V]) addChange(ctx context.Context, d *Delta[K, V], snap *pebblestate.Snapshot, stored []byte) error {
	if _, key, err := r.split(stored); err != nil || !r.keys.has(key) {
		return err
	}
	row, err := r.decodeKey(stored)
	if err != nil {
		return err
	}
	b, ok, err := snap.Get(ctx, r.schema.Name, stored)
	if !ok {
		d.Deleted = append(d.Deleted, row)
		return err
	}
	err = r.decodeValue(stored, b, &row.Value)
	d.Rows = append(d.Rows, row)
	return err
}
