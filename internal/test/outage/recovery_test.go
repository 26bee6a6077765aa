//go:build realkafka || realzk || realsql

package outage

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"
)

const (
	// allowance is how much longer than a new client tridentd may take to recover.
	allowance = 30 * time.Second
	// patience bounds every wait.
	patience = 2 * time.Minute
	// attemptLimit bounds one call of a check, so that a paused server does not hold it up.
	attemptLimit = 5 * time.Second
	pollInterval = 250 * time.Millisecond
)

// check returns nil if a condition holds, and otherwise what it found.
type check func(context.Context) error

// poll repeats a check until it succeeds or patience ends.
func poll(ctx context.Context, c check) error {
	for deadline := time.Now().Add(patience); ; time.Sleep(pollInterval) {
		attempt, cancel := context.WithTimeout(ctx, attemptLimit)
		err := c(attempt)
		cancel()
		if err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
	}
}

// await ends the test unless a check succeeds within patience.
func await(t *testing.T, what string, c check) {
	t.Helper()
	if err := poll(t.Context(), c); err != nil {
		t.Fatalf("waiting for %s: %v", what, err)
	}
}

// requireRecovery is called right after a fault. It requires that each use advances within allowance of when a new
// client could, and logs the times.
//
// newClient connects from scratch, and does what tridentd needs of the servers. The check of a use must succeed only
// for input that was written after the fault. All checks are polled concurrently.
func requireRecovery(t *testing.T, newClient check, uses map[string]check) {
	t.Helper()
	type result struct {
		took time.Duration
		err  error
	}
	fault := time.Now()
	var polling sync.WaitGroup
	measure := func(c check) *result {
		r := new(result)
		polling.Go(func() {
			r.err = poll(t.Context(), c)
			r.took = time.Since(fault)
		})
		return r
	}
	baseline := measure(newClient)
	results := map[string]*result{}
	for name, c := range uses {
		results[name] = measure(c)
	}
	polling.Wait()

	if baseline.err != nil {
		t.Fatalf("the servers have not recovered, even for a new client: %v", baseline.err)
	}
	t.Logf("%5.1f s  a new client", baseline.took.Seconds())
	for _, name := range slices.Sorted(maps.Keys(results)) {
		r := results[name]
		line := fmt.Sprintf("%5.1f s  %s", r.took.Seconds(), name)
		switch {
		case r.err != nil:
			t.Errorf("%s: no progress: %v", line, r.err)
		case r.took > baseline.took+allowance:
			t.Errorf("%s: more than %s after a new client", line, allowance)
		default:
			t.Log(line)
		}
	}
	if t.Failed() {
		t.FailNow()
	}
}
