package runaway

import (
	"errors"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/monitor"
	"github.com/tridentd/tridentd/txstate"
)

// checkEvery is how often a guard looks at running work. Most batches end before the first look.
const checkEvery = 100 * time.Millisecond

// Guard finds the operator that runs away. It is safe for concurrent use.
type Guard struct {
	// Plan is the plan of the whole pipeline, even when the guard watches a fill. The pipeline must be in SQL.
	Plan *plan.Plan
	// FreeBytes returns the free space on the store's device, or a negative number if that is unknown.
	FreeBytes func() int64
	// Fill is nil for batches.
	Fill *Fill

	mu          sync.Mutex                // held while the guard decides; guards the caches below
	operators   map[string]*plan.Internal // by exchange
	tables      map[string][]string       // by view or sink
	suspendable map[*plan.Internal]bool
}

// Fill adapts a guard to one round of a fill.
type Fill struct {
	// Computes reports whether the fill replaces the rows of an operator. No other can be the cause.
	Computes func(*plan.Internal) bool
	// Patience returns the factor for the timeout of an operator, or 0 if it may take any time.
	Patience func(*plan.Internal) float64
	// FreeBefore is the result of Guard.FreeBytes when the fill began.
	FreeBefore int64
}

// Watch cancels the work that runs away with an *Error, until stop is called.
func (g *Guard) Watch(running func() []*monitor.Work) (stop func()) {
	stopped := make(chan struct{})
	first := time.AfterFunc(checkEvery, func() { // clock: the ledger records what follows from it
		for {
			for _, w := range running() {
				if e := g.Judge(w, w.Usage()); e != nil {
					w.Cancel(e)
				}
			}
			select {
			case <-stopped:
				return
			case <-time.After(checkEvery): // clock: likewise
			}
		}
	})
	return func() {
		first.Stop()
		close(stopped)
	}
}

// Culprit returns the operator whose suspension avoids a failure, or nil.
func (g *Guard) Culprit(failure error) *Error {
	if e, ok := errors.AsType[*Error](failure); ok {
		return e
	}
	cause, ok := errors.AsType[*tooLarge](failure)
	if !ok {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	x := g.Plan.Outline.InternalOf(cause.operator)
	if x == nil || !g.covers(x) {
		return nil
	}
	return g.blame(x, "has exceeded memory_limit: "+g.Plan.Speller().Error(cause.error).Error())
}

// covers reports whether the guard may blame an operator.
func (g *Guard) covers(x *plan.Internal) bool {
	if g.Plan.ViewTimeouts.Of(x.Serves) == 0 || g.Fill != nil && !g.Fill.Computes(x) {
		return false
	}
	return cached(&g.suspendable, x, func() bool { return canSuspend(g.Plan, x) })
}

func (g *Guard) blame(x *plan.Internal, cause string) *Error {
	return &Error{Suspension: txstate.Suspension{Operator: x.Name, Cause: cause}, outline: g.Plan.Outline}
}

// cached returns the value of a key, and computes it if the cache lacks it.
func cached[K comparable, V any](cache *map[K]V, key K, compute func() V) V {
	v, known := (*cache)[key]
	if known {
		return v
	}
	if *cache == nil {
		*cache = map[K]V{}
	}
	v = compute()
	(*cache)[key] = v
	return v
}
