package run

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
)

// A term that stops with a permanent failure cancels the steps that are still running. They have not failed.
func TestCancelledStepIsNotReportedAsAFailure(t *testing.T) {
	var log strings.Builder
	r := retrier{health: newHealth(Sole), observer: observers{}, log: hclog.New(&hclog.LoggerOptions{Output: &log})}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ok, err := r.do(ctx, "querying", lockRetryMax, func(ctx context.Context) error {
		cancel()
		return ctx.Err()
	})
	if ok || !errors.Is(err, context.Canceled) {
		t.Errorf("do returned %v, %v", ok, err)
	}
	if retrying := r.health.get().retrying.err; retrying != nil || log.Len() > 0 {
		t.Errorf("status shows %v, and the log has %q", retrying, log.String())
	}
}
