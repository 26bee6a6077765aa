package run

import (
	"context"
	"errors"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/coordinator"
	"github.com/tridentd/tridentd/internal/plan"
)

// outageRetryMax is the largest backoff while a server is unavailable. However long that lasts, work must resume within
// 30 seconds of its end. That time also has to cover the jitter, and an attempt that still waits for the failed server.
const outageRetryMax = 10 * time.Second

// batchRetry returns the coordinator's policy for a pipeline's settings. With a limit on attempts, the backoff decides
// how long an outage the pipeline survives, so the coordinator's larger default applies.
func batchRetry(r plan.Retry) coordinator.Retry {
	if r.Max == 0 && r.Attempts == 0 {
		r.Max = max(outageRetryMax, r.Min)
	}
	return coordinator.Retry{Min: r.Min, Max: r.Max, Attempts: uint32(r.Attempts), For: r.For}
}

// errDrained is the cause with which retrier.interruptible cancels a context.
var errDrained = errors.New("the run was told to stop")

// retrier retries the steps that precede batches, such as taking the lock and opening the sources. The coordinator
// retries the batches themselves.
type retrier struct {
	// Each of these interrupts the retrier.
	draining, abandoned, reloading <-chan struct{}

	health   *health
	observer Observer
	log      hclog.Logger
}

// interruptible returns a context that also ends when the retrier is interrupted, for calls that may hang.
func (r retrier) interruptible(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		select {
		case <-r.draining:
		case <-r.abandoned:
		case <-r.reloading:
		case <-ctx.Done():
		}
		cancel(errDrained)
	}()
	return ctx, func() { cancel(nil) }
}

// do calls f until it succeeds or fails permanently. It returns false and no error if it is interrupted.
func (r retrier) do(
	ctx context.Context, what string, maxBackoff time.Duration, f func(context.Context) error,
) (ok bool, err error) {
	ctx, cancel := r.interruptible(ctx)
	defer cancel()
	defer func() {
		if errors.Is(err, errDrained) {
			err = nil
		}
	}()
	wait := backoff.NewExponentialBackOff()
	wait.InitialInterval, wait.MaxInterval = coordinator.DefaultRetryMin, maxBackoff
	for {
		err := f(ctx)
		if err == nil {
			r.health.setRetrying(nil)
			return true, nil
		}
		kind := batch.KindOf(err)
		if kind != batch.Permanent && ctx.Err() != nil {
			return false, context.Cause(ctx) // the cancellation caused the failure
		}
		r.observer.Failed(err)
		if kind == batch.Permanent {
			return false, err
		}
		r.health.setRetrying(err)
		d := wait.NextBackOff()
		r.log.Error(what+" failed; trying again",
			"error", err, "kind", kind.String(), "code", string(batch.CodeOf(err)), "backoff", d.Round(time.Millisecond))
		if !expires(d, ctx.Done()) {
			return false, context.Cause(ctx)
		}
	}
}
