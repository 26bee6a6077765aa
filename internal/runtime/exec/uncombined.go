package exec

import (
	"errors"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
)

// The tasks of an agg.Combine merge the values of a key before they reach its state. If the function fails on such a
// partial result, no record can be blamed. The step then fails its batch under every policy, and the batch runs again
// with that step's values sent one by one. That can change how floats round, so the ledger entry names the step.

// uncombinedBatches is for how many batches a step stays uncombined, so that frequent bad records do not make every
// batch run twice.
const uncombinedBatches = 16

// stepToUncombine names the step that has failed while it combined values, or returns "".
func (x *Executor) stepToUncombine(f *flight, failure error) string {
	e, ok := errors.AsType[*batch.Error](failure)
	if !ok || !failsOnRows(e) || slices.Contains(f.job.Uncombined, e.Op) {
		return ""
	}
	combines := func(exchange *plan.Exchange) bool { return exchange.Custom != nil && exchange.Custom.CombinesIn(e.Op) }
	if !slices.ContainsFunc(x.plan.Exchanges, combines) {
		return ""
	}
	return e.Op
}

// uncombine makes a step send its values one by one in the next attempt of a batch, and in some batches after it.
func (p *planner) uncombine(step string, txid batch.Txid) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.uncombinedUntil[step] = txid + uncombinedBatches
}

// uncombinedIn returns txstate.Entry.Uncombined for a recorded batch. An earlier release may have combined the values of a
// step that now fails, so its batch also gets the chosen steps.
func uncombinedIn(r *compute.Record, chosen []string) []string {
	if !r.Earlier {
		return r.Uncombined
	}
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.Uncombined, chosen))))
}

// chooseUncombined returns txstate.Entry.Uncombined for a batch that is not recorded.
func (p *planner) chooseUncombined(txid batch.Txid) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.uncombinedUntil) == 0 {
		return nil
	}
	steps := slices.Sorted(maps.Keys(p.uncombinedUntil))
	return slices.DeleteFunc(steps, func(step string) bool { return txid >= p.uncombinedUntil[step] })
}
