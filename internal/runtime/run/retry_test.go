package run

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/plan"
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

func TestBackoffOfBatchesRespectsTheSettings(t *testing.T) {
	const coordinatorsDefault = 0
	for settings, want := range map[plan.Retry]time.Duration{
		{}:                 10 * time.Second,
		{For: time.Hour}:   10 * time.Second,
		{Min: time.Minute}: time.Minute,
		{Max: time.Hour}:   time.Hour,
		{Attempts: 20}:     coordinatorsDefault,
	} {
		if got := batchRetry(settings).Max; got != want {
			t.Errorf("with %+v the maximum is %s, want %s", settings, got, want)
		}
	}
}
