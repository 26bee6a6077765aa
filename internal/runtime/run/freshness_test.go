package run

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
)

// lagging returns a freshness whose sources take five minutes for each answer.
func lagging(failure error) *freshness {
	answer := func(ctx context.Context) (map[batch.Partition]int64, error) {
		if err := delay.Sleep(ctx, 5*time.Minute); err != nil {
			return nil, err
		}
		return map[batch.Partition]int64{{}: 7}, failure
	}
	return &freshness{query: func(ctx context.Context, limit time.Duration) (map[batch.Partition]int64, error) {
		return within(ctx, limit, answer)
	}}
}

func TestOnlyTheReaderLimitsTheWaitForEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := lagging(nil)
		if _, err := f.Ends(t.Context()); batch.CodeOf(err) != batch.CodeUnavailable {
			t.Errorf("Ends: %v", err)
		}
		limited, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := f.AwaitEnds(limited); err == nil || limited.Err() == nil {
			t.Errorf("with a limit: %v", err)
		}
		if ends, err := f.AwaitEnds(t.Context()); err != nil || ends[batch.Partition{}] != 7 {
			t.Errorf("without a limit: %v, %v", ends, err)
		}
		refused := errors.New("refused")
		if _, err := lagging(refused).AwaitEnds(t.Context()); !errors.Is(err, refused) {
			t.Errorf("a source that fails: %v", err)
		}
	})
}

func TestAQueryOfEndsLastsOnlyWhileAReaderWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := lagging(nil)
		giveUpAfter := func(patience time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			if _, err := f.endsWithin(ctx, maxEndsTimeout); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("after %s: %v", patience, err)
			}
		}
		began := time.Now()
		go giveUpAfter(time.Minute)
		synctest.Wait()
		giveUpAfter(time.Second)        // before its query begins
		go giveUpAfter(2 * time.Minute) // it shares the query below
		if _, err := f.endsWithin(t.Context(), maxEndsTimeout); err != nil || time.Since(began) != 6*time.Minute {
			t.Errorf("the last reader gets %v after %s", err, time.Since(began))
		}
	})
}
