// Package monitor lists the batches and fills that a process is computing, so that they can be examined and cancelled
// while they run. Package effort does the counting.
package monitor

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/plan"
)

// Monitor lists running work. The zero value is ready, and a nil Monitor lists nothing. It is safe for concurrent use.
type Monitor struct {
	mu      sync.Mutex // guards the fields below; a leaf
	running []*Work
	ended   []*Work // the last few batches that have taken some time, oldest first
}

// A batch that has ended stays available to Longest if it has taken minKept. There are at most maxKept.
const (
	minKept = 100 * time.Millisecond
	maxKept = 64
)

// Work is one attempt at a batch, one step of it on a cluster's slot, or all pieces of one round of a fill.
// Its fields do not change after Monitor.Begin.
type Work struct {
	Plan *plan.Plan
	// Txid is 0 for a fill.
	Txid batch.Txid
	Fill bool
	// Slot is 0 without a cluster.
	Slot int
	// Recorded says that the batch is in the ledger, so that it must finish with this plan.
	Recorded bool
	// Began is set by Monitor.Begin.
	Began time.Time

	tally  effort.Tally
	cancel context.CancelCauseFunc
}

type monitorKey struct{}

// With returns a context whose fills are listed in m.
func With(ctx context.Context, m *Monitor) context.Context {
	return context.WithValue(ctx, monitorKey{}, m)
}

// Of returns the monitor of a context, or nil.
func Of(ctx context.Context) *Monitor {
	m, _ := ctx.Value(monitorKey{}).(*Monitor)
	return m
}

// Begin lists work until End, and returns the context in which to do it.
func (m *Monitor) Begin(ctx context.Context, w *Work) context.Context {
	w.Began = time.Now() // clock: no result depends on it
	ctx, w.cancel = context.WithCancelCause(effort.With(ctx, &w.tally))
	if m != nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.running = append(m.running, w)
	}
	return ctx
}

// End removes work from the list, and cancels its context. Its usage stays readable.
func (m *Monitor) End(w *Work) {
	w.cancel(nil)
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.running = slices.DeleteFunc(m.running, func(other *Work) bool { return other == w })
	if w.Fill {
		return
	}
	// The work of a replaced plan would keep that whole plan in memory.
	m.ended = slices.DeleteFunc(m.ended, func(other *Work) bool { return other.Plan != w.Plan })
	if time.Since(w.Began) < minKept { // clock: no result depends on it
		return
	}
	m.ended = append(m.ended, w)
	m.ended = slices.Delete(m.ended, 0, max(len(m.ended)-maxKept, 0))
}

// Longest returns the work that shows best why a slot takes long for a batch, or nil. That is the longest of its recent
// attempts or steps. It may have ended, because the batch is being committed or has timed out.
func (m *Monitor) Longest(txid batch.Txid, slot int) (best *Work) {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	all := slices.Concat(m.ended, m.running)
	m.mu.Unlock()
	var most time.Duration
	for _, w := range all {
		if w.Txid != txid || w.Slot != slot {
			continue
		}
		if worked := w.Usage().Busiest().Worked; best == nil || w.Plan != best.Plan || worked >= most {
			best, most = w, worked
		}
	}
	return best
}

// Running returns the current work in the order in which it began. A batch that waits for its predecessor is included, and
// has no active stage.
func (m *Monitor) Running() []*Work {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.running)
}

// Usage returns what each stage that has begun has done so far, in the order of the plan.
func (w *Work) Usage() Progress { return w.tally.Usage() }

// Cancel makes the work fail with a cause, unless it has finished. It does not wait.
func (w *Work) Cancel(cause error) { w.cancel(cause) }

// Exchange returns the exchange of an effort.Usage.Stage, or nil if that is a source or a persist.
func (w *Work) Exchange(stage int) *plan.Exchange { return exchangeOf(w.Plan, stage) }

func exchangeOf(p *plan.Plan, stage int) *plan.Exchange {
	if i := stage - len(p.Sources); i >= 0 && i < len(p.Exchanges) {
		return p.Exchanges[i]
	}
	return nil
}

// KeyOf returns the key with the most rows as messages show it. ok is false if there is no such key. The text of a key
// can be empty.
func KeyOf(p *plan.Plan, u effort.Usage) (text string, ok bool) {
	e := exchangeOf(p, u.Stage)
	if e == nil || e.FormatKey == nil || len(u.Key) == 0 {
		return "", false
	}
	return e.FormatKey(u.Key), true
}
