package share

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/pebblestate"
)

func TestSlotsKeepTheRowsOfAReaderThatWaitsForASlowSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 5)
		c.seed(1)
		c.run(c.draw(20, 4))
		snap, want := c.snapshot(c.master), c.want
		at := pebblestate.Point{Generation: 1, Txid: snap.Txid()}
		c.run(c.draw(20, 4))

		var requests atomic.Int64
		expire := func() {
			for _, s := range c.shares {
				s.history.expire(time.Now())
			}
		}
		c.beforeServe = func(ctx context.Context, slot int, q request) {
			requests.Add(1)
			if slot == 0 && q.op != opHold {
				_ = delay.Sleep(ctx, 2*keepPaged) // Serve reports the end of ctx
				expire()
			}
		}
		c.check(snap, want)

		requests.Store(0)
		time.Sleep(2 * keepPaged)
		if n := requests.Load(); n != 0 {
			t.Errorf("the slots got %d requests after the last reader had ended", n)
		}
		expire()
		_, err := c.shares[1].Serve(t.Context(), (&request{op: opHold, at: at}).encode())
		wantError(t, err, batch.Transient, "no longer has the rows")
	})
}

func TestASlotStopsAScanThatIsCancelled(t *testing.T) {
	c := newCluster(t, 5)
	c.seed(1)
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	q := request{
		op: opScan, at: pebblestate.Point{Generation: 1}, cursor: cursor{state: "counts"},
		access: pebblestate.Points, ranges: []pebblestate.Range{{From: []byte("a1")}}, limit: 1,
	}
	if _, err := c.shares[0].Serve(cancelled, q.encode()); !errors.Is(err, context.Canceled) {
		t.Errorf("the scan ends with %v", err)
	}
}

func TestSlotsKeepTheRowsOfACheckpointWhileOneReportsItsSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 5)
		c.seed(1)
		c.run(c.draw(20, 4))

		var once sync.Once
		c.beforeServe = func(ctx context.Context, slot int, q request) {
			if slot != 0 || q.op != opSize {
				return
			}
			once.Do(func() {
				c.run(c.draw(20, 4))
				_ = delay.Sleep(ctx, 2*keepPaged) // Serve reports the end of ctx
				for _, s := range c.shares {
					s.history.expire(time.Now())
				}
			})
		}
		if _, err := c.master.Checkpoint(t.Context(), "/copy"); err != nil {
			t.Error(err)
		}
	})
}
