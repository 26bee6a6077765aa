package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/cluster/fabric"
	"github.com/tridentd/tridentd/pebblestate"
)

func TestSuspensionEndsReadsThatWaitForASlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &Worker{slots: 2, post: newPost(fabric.Options{Slots: 2}, nil)}
		failsAfter := func(want time.Duration) {
			began := time.Now()
			_, err := w.Remote().Size(t.Context(), pebblestate.Point{}, "totals")
			if got := time.Since(began); got != want || batch.CodeOf(err) != batch.CodeUnavailable {
				t.Errorf("the read ends after %s with %v, want unavailable after %s", got, err, want)
			}
		}
		go failsAfter(suspensionGrace)
		synctest.Wait()
		resume := w.SuspendReads()
		failsAfter(suspensionGrace)
		failsAfter(0)
		resume()
		failsAfter(askLimit)

		w.SuspendReads()() // ends within the grace
		failsAfter(askLimit)
		synctest.Wait() // for the cancelled pings
		if n := len(w.reads.running); n != 0 {
			t.Errorf("%d requests are still registered", n)
		}
	})
}
