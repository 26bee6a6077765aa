package calls

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/usercode"
	"github.com/tridentd/tridentd/internal/plan"
)

// These tests run on a fake clock. Package test/calling tests whole pipelines.

var errBusy = usercode.MarkTransient(errors.New("busy"))

// echo returns a client with 4 requests of 10 keys, whose answers are the keys. serve gets each request's first key.
func echo(retry plan.Retry, serve func(ctx context.Context, first string) error) Clients {
	call := &plan.Call{Name: "echo", RequestSize: 10, Concurrency: 4, Timeout: 10 * time.Second}
	call.Ask = func(ctx context.Context, keys [][]byte) ([][]byte, error) { return keys, serve(ctx, string(keys[0])) }
	p := new(plan.Plan)
	p.Exchanges = []*plan.Exchange{{Kind: &plan.Lookup{Call: call}}}
	p.Batch.Retry = retry
	return NewClients(p, Config{Logger: hclog.NewNullLogger()})
}

// runBatch answers n distinct keys.
func runBatch(ctx context.Context, clients Clients, n int64) error {
	return answer(ctx, &Batch{Clients: clients, Records: n})
}

// answer answers a distinct key for each record of a batch.
func answer(ctx context.Context, b *Batch) error {
	keys := b.Space.NewSortBuffer()
	for i := range b.Records {
		keys.Add(0, spill.Entry{Key: fmt.Appendf(nil, "%04d", i)})
	}
	if _, err := b.Answer(ctx, b.Clients[0].call, keys); err != nil {
		return err
	}
	b.Seal()
	return nil
}

func TestBatchesShareTheLimitAndUseAllOfIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clients := echo(plan.Retry{}, func(context.Context, string) error {
			time.Sleep(time.Second)
			return nil
		})
		began := time.Now()
		var batches sync.WaitGroup
		for _, want := range []time.Duration{2 * time.Second, 3 * time.Second, 5 * time.Second, 6 * time.Second} {
			batches.Go(func() {
				if err := runBatch(t.Context(), clients, 60); err != nil || time.Since(began) != want {
					t.Errorf("a batch ended after %s, not %s: %v", time.Since(began), want, err)
				}
			})
			synctest.Wait()
		}
		batches.Wait()
	})
}

func TestOnlyTheFailedRequestIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failed, hung atomic.Bool
		clients := echo(plan.Retry{}, func(ctx context.Context, first string) error {
			if first == "0010" && !failed.Swap(true) {
				return errBusy
			}
			if first == "0020" && !hung.Swap(true) {
				<-ctx.Done()
			}
			return nil
		})
		err := runBatch(t.Context(), clients, 95)
		if s := clients.Stats()[0]; err != nil || s.Answered != 10 || s.Keys != 95 || s.Failed != 1 || s.TimedOut != 1 {
			t.Errorf("%+v, %v", s, err)
		}
	})
}

func TestRetriesEndAtTheirLimit(t *testing.T) {
	for retry, want := range map[plan.Retry]int64{{Attempts: 4}: 4, {For: time.Millisecond}: 2, {}: fewAttempts} {
		synctest.Test(t, func(t *testing.T) {
			clients := echo(retry, func(context.Context, string) error { return errBusy })
			err := runBatch(t.Context(), clients, 1)
			if s := clients.Stats()[0]; batch.KindOf(err) != batch.Permanent || !errors.Is(err, errBusy) || s.Failed != want {
				t.Errorf("%+v: %+v, %v", retry, s, err)
			}
		})
	}
}

func TestAPermanentFailureCancelsTheOtherRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		denied := errors.New("denied")
		clients := echo(plan.Retry{}, func(ctx context.Context, first string) error {
			if first != "0030" {
				<-ctx.Done()
			}
			return cmp.Or(ctx.Err(), denied)
		})
		began := time.Now()
		err := runBatch(t.Context(), clients, 1000)
		if s := clients.Stats()[0]; !errors.Is(err, denied) || time.Since(began) > 0 || s.InFlight > 0 {
			t.Errorf("after %s: %+v, %v", time.Since(began), s, err)
		}
	})
}

func TestBatchesFollowTheLatency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var latency time.Duration
		clients := echo(plan.Retry{}, func(context.Context, string) error {
			time.Sleep(latency)
			return nil
		})
		for _, phase := range []struct{ milliseconds, records int64 }{{20, 1000}, {2000, 40}, {45, 440}} {
			latency = time.Duration(phase.milliseconds) * time.Millisecond
			for range 12 {
				if err := runBatch(t.Context(), clients, clients.Limit(9999)); err != nil {
					t.Fatal(err)
				}
			}
			if got := clients.Limit(9999); got != phase.records {
				t.Errorf("at %s, a batch has %d records, not %d", latency, got, phase.records)
			}
		}
	})
}

// A source transaction, for example, stays whole under any limit.
func TestABatchThatCannotShrinkRunsInTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clients := echo(plan.Retry{}, func(context.Context, string) error { return nil })
		keyless := &Batch{Clients: clients, Records: 1000}
		keyless.Seal()
		for _, want := range []error{ErrTooManyKeys, nil} {
			b := &Batch{Clients: clients, Records: 1000, Limit: clients.Limit(9999)}
			if err := answer(t.Context(), b); !errors.Is(err, want) {
				t.Fatalf("under a limit of %d: got %v, want %v", b.Limit, err, want)
			}
		}
		if s := clients.Stats()[0]; s.Keys != 1000 {
			t.Errorf("the requests had %d keys", s.Keys)
		}
	})
}
