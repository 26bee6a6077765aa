package storesink_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/sink/storesink"
)

const forever = 1000 * time.Hour

// slow is a store whose writes take time.
type slow struct {
	memory[string]
	perValue time.Duration
	claim    time.Duration // for a write without values
	commit   time.Duration // after the last value
}

func (s *slow) Write(ctx context.Context, b storesink.Batch[string]) error {
	last := s.claim
	for range b.Values {
		time.Sleep(s.perValue)
		last = s.commit
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(last):
		return s.apply(b)
	}
}

// deliver opens a target, claims it and commits values. It returns how long that has taken.
func deliver(t *testing.T, target storesink.Target[string], values ...string) (time.Duration, error) {
	t.Helper()
	start := time.Now()
	k, err := target.Open("p", "out", emitter.Env{})
	check(t, err)
	if _, err := k.Claim(t.Context(), 1); err != nil {
		return time.Since(start), err
	}
	check(t, k.Prepare(t.Context(), output(t, values...)))
	err = k.Commit(t.Context())
	return time.Since(start), err
}

func timesOut(t *testing.T, target storesink.Target[string], want time.Duration) {
	t.Helper()
	took, err := deliver(t, target, "late")
	if took != want || batch.KindOf(err) != batch.Transient || batch.CodeOf(err) != batch.CodeTimeout {
		t.Fatalf("got %v after %s, want a transient timeout after %s", err, took, want)
	}
}

func succeeds(t *testing.T, target storesink.Target[string], values ...string) {
	t.Helper()
	_, err := deliver(t, target, values...)
	check(t, err)
}

func TestStalledClaimIsCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		target := storesink.New("slow", &slow{claim: forever})
		timesOut(t, target, 30*time.Second)
		timesOut(t, target, 30*time.Second)
	})
}

func TestStallLimitFollowsTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &slow{commit: 100 * time.Second}
		target := storesink.New("slow", store)
		timesOut(t, target, 30*time.Second)
		timesOut(t, target, time.Minute)
		succeeds(t, target, "a")
		succeeds(t, target, "b")

		store.commit = time.Second
		succeeds(t, target, "c")
		store.commit = forever
		timesOut(t, target, 30*time.Second)
		holds(t, &store.memory, "a", "b", "c")
	})
}

func TestWriteThatKeepsReadingHasNotStalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &slow{perValue: 20 * time.Second, commit: 20 * time.Second}
		values := slices.Repeat([]string{"a"}, 100)
		succeeds(t, storesink.New("slow", store), values...)
		holds(t, &store.memory, values...)
	})
}

// lockedTable is a table whose rows another client has locked.
type lockedTable struct{ memory[sink.Record] }

func (*lockedTable) Empty(context.Context, string) (bool, error) { return false, nil }

func (*lockedTable) Replace(ctx context.Context, _ storesink.Batch[sink.Record], _ func([]byte) bool) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestStalledRefillIsCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := storesink.NewState("locked", new(lockedTable))
		for _, want := range []time.Duration{10 * time.Minute, 20 * time.Minute} {
			table, err := state.Open("p", sinktest.TableSchema(), emitter.Env{})
			check(t, err)
			claim(t, table, 1, 0)
			start := time.Now()
			err = table.Refill(t.Context(), sink.Refill{})
			if took := time.Since(start); took != want || batch.CodeOf(err) != batch.CodeTimeout {
				t.Fatalf("got %v after %s, want a timeout after %s", err, took, want)
			}
		}
	})
}
