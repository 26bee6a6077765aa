package replay

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/upgrade"
	"github.com/tridentd/tridentd/txstate"
)

// A ledger may have millions of entries, so a replay keeps only those of the running batches in memory. It reads the
// ledger twice: first to collect what it must know in advance, and then to run the batches.

// outline is what a replay knows beforehand of the entries that it runs.
type outline struct {
	starts  map[string][]batch.Position // the first position of each joining partition, by source
	chain   uint64                      // the digest chain of the last entry
	records int64                       // the number of records read from Options.From on
	// keptOutputs and lastKeptOutput are as in Report.
	keptOutputs    int64
	lastKeptOutput batch.Txid

	deployments []batch.Txid // the first txid of each series of entries that one program has computed
	program     program      // of the last entry
	// earlier has the semantics versions of the batches that earlier releases have recorded.
	earlier []txstate.Semantics
}

// program identifies what has computed an entry.
type program struct {
	build     string
	plan      uint64
	semantics txstate.Semantics
}

func (o *outline) take(e *txstate.Entry, from batch.Txid) {
	for _, p := range e.Joined {
		if o.starts == nil {
			o.starts = map[string][]batch.Position{}
		}
		o.starts[p.Source] = append(o.starts[p.Source], p)
	}
	if p := (program{e.Build, e.Plan, e.Semantics}); p != o.program {
		o.program = p
		o.deployments = append(o.deployments, e.Txid)
	}
	if upgrade.IsEarlier(e.Semantics) && !e.Reset && !slices.Contains(o.earlier, e.Semantics) {
		o.earlier = append(o.earlier, e.Semantics)
	}
	o.chain = e.Chain
	if e.Txid >= from {
		o.records += e.Counts.Read
		if compute.KeepsOutput(e) {
			o.keptOutputs++
			o.lastKeptOutput = e.Txid
		}
	}
}

// entries yields the ledger entries from first to last, adapted by r.translate if that is set. A missing entry is an
// error, because all of them existed when the replay began.
func (r *run) entries(ctx context.Context, first, last batch.Txid) iter.Seq2[txstate.Entry, error] {
	return func(yield func(txstate.Entry, error) bool) {
		if first > last {
			return
		}
		next := first
		for e, err := range r.o.Store.Store().Entries(ctx, first, last) {
			if err == nil && e.Txid != next {
				break
			}
			next++
			if err == nil && r.translate != nil {
				r.translate(&e)
			}
			if !yield(e, err) || err != nil {
				return
			}
		}
		if next <= last {
			yield(txstate.Entry{}, batch.NewError(batch.Permanent, batch.CodeUnreplayable, "replay", fmt.Errorf("the ledger's entry of txid %d is gone", next),
				"replay a copy, or while nothing trims the ledger"))
		}
	}
}

// entry returns the ledger entry of a replayed batch, or nil if it cannot be read.
func (r *run) entry(ctx context.Context, txid batch.Txid) *txstate.Entry {
	for e, err := range r.entries(ctx, txid, txid) {
		if err == nil {
			return &e
		}
	}
	return nil
}
