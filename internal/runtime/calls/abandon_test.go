package calls

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
)

func TestRequestsThatIgnoreTheirContextAreRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int64
		clients := echo(plan.Retry{}, func(context.Context, string) error {
			if requests.Add(1) <= 4 { // all that may run at once
				<-t.Context().Done()
			}
			return nil
		})
		began := time.Now()
		err := runBatch(t.Context(), clients, 95)
		took := time.Since(began)
		if s := clients.Stats()[0]; err != nil || s.Keys != 95 || s.TimedOut != 4 || took > 11*time.Second {
			t.Errorf("after %s: %+v, %v", took, s, err)
		}
	})
}

func TestACancelledBatchAbandonsItsRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		clients := echo(plan.Retry{}, func(context.Context, string) error {
			cancel()
			<-t.Context().Done()
			return nil
		})
		began := time.Now()
		if err := runBatch(ctx, clients, 1); !errors.Is(err, context.Canceled) || time.Since(began) > time.Second {
			t.Errorf("after %s: %v", time.Since(began), err)
		}
	})
}

func TestAbandonedRequestsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int64
		recovered := make(chan struct{})
		clients := echo(plan.Retry{Attempts: 2 * maxAbandoned}, func(context.Context, string) error {
			requests.Add(1)
			<-recovered
			return nil
		})
		err := runBatch(t.Context(), clients, 1)
		if !errors.Is(err, errTooManyAbandoned) || requests.Load() != 4+maxAbandoned {
			t.Errorf("after %d requests: %v", requests.Load(), err)
		}
		close(recovered)
		synctest.Wait()
		if err := runBatch(t.Context(), clients, 1); err != nil {
			t.Errorf("after the requests have returned: %v", err)
		}
	})
}
