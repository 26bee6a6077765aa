package cluster

import (
	"errors"
	"io/fs"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/internal/cluster/fabric"
	"github.com/tridentd/tridentd/internal/plan"
)

func healthyWorker() *Worker {
	cfg := Config{Plan: new(plan.Plan), CheckDisk: func() error { return nil }}
	w := &Worker{cfg: cfg, fitness: fitness{streaks: map[string]streak{}}}
	w.forgive()
	return w
}

// keepFailing has the worker's reads fail for longer than it tolerates.
func keepFailing(w *Worker, err error) {
	for range maxFailures {
		w.attemptedRead(err)
		time.Sleep(failingLimit)
	}
}

func expectOffer(t *testing.T, w *Worker, when string, want fabric.Offer) {
	t.Helper()
	if got, fault := w.fitness.offer(); got != want {
		t.Errorf("%s: the offer is %+v, because of %v", when, got, fault.Err)
	}
}

func TestAnUnreachableSourceIsNotTheWorkersOwnFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := healthyWorker()
		w.owners = map[int]*owner{0: {ctx: t.Context()}}
		keepFailing(w, errors.New("unreachable"))
		w.forgive()
		expectOffer(t, w, "while it keeps trying", fabric.Offer{Failing: true})
		for range maxFailures {
			w.Attempted("writing", &fs.PathError{Err: fs.ErrPermission})
		}
		expectOffer(t, w, "with a broken disk too", fabric.Offer{Unfit: true})
		time.Sleep(staleFailure)
		w.forgive()
		expectOffer(t, w, "when nothing has failed for a while", fabric.Offer{})
	})
}

func TestWorkerGivesUpAgainAtTheFirstFailureOfARetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := healthyWorker()
		attempt := func(err error, unfit bool) {
			t.Helper()
			w.Attempted("reading", err)
			if (w.Fault().Err != nil) != unfit {
				t.Fatalf("after %v the fault is %v", err, w.Fault().Err)
			}
		}
		unreachable := errors.New("unreachable")
		for range 2 * maxFailures {
			attempt(unreachable, false)
		}
		time.Sleep(failingLimit)
		attempt(unreachable, true)
		w.forgive()
		attempt(unreachable, true)
		attempt(nil, false)
		attempt(unreachable, false)
	})
}

func TestMasterWhoseStoreBlocksHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := healthyWorker()
		done := w.WatchLedger()
		time.Sleep(hangLimit + time.Second)
		expectOffer(t, w, "during the write", fabric.Offer{Unfit: true})
		if w.Hanging() == nil {
			t.Error("the worker passes its liveness probe")
		}
		done()
		expectOffer(t, w, "after the write", fabric.Offer{})
	})
}
