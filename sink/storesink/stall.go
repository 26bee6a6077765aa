package storesink

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
)

var errStalled = errors.New("the write has stalled")

// stallLimit is how long a write may go without reading a value or returning. A fixed deadline would not do, because
// a batch can have any size. The limit doubles with each timeout, so a store that is merely slow succeeds eventually.
type stallLimit struct {
	least  time.Duration
	raised atomic.Int64 // a time.Duration
}

// within returns a write that is canceled when it stalls.
func (write writeFunc[T]) within(l *stallLimit) writeFunc[T] {
	return func(ctx context.Context, b Batch[T]) error {
		limit := max(l.least, time.Duration(l.raised.Load()))
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		timer := time.AfterFunc(limit, func() { cancel(errStalled) })
		defer timer.Stop()
		values := b.Values
		b.Values = func(yield func(T, error) bool) {
			for v, err := range values {
				if !yield(v, err) {
					return
				}
				timer.Reset(limit)
			}
		}

		start := time.Now()
		err := write(ctx, b)
		if err == nil {
			l.raised.Store(int64(min(limit, 2*time.Since(start))))
			return nil
		}
		if batch.KindOf(err) == batch.Permanent || !errors.Is(context.Cause(ctx), errStalled) {
			return err
		}
		l.raised.Store(int64(2 * limit))
		// The cause leaves out err, which would make the timeout look like a canceled run.
		cause := fmt.Errorf("%w for %s", errStalled, limit.Round(time.Second))
		return batch.NewError(batch.Transient, batch.CodeTimeout, "write", cause,
			"check that the store answers, and that no other client holds a lock that the write needs")
	}
}
