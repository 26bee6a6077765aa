package deliver

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/txstate"
)

// Keeping says what the command keep-output does with each target that has output of the first recorded batch. Package
// admin has a copy of it, whose comments document the fields.
type Keeping struct {
	Txid      batch.Txid
	Ranges    []batch.Range
	Kept      []string
	Refilled  []string
	Rewritten []string
	Resent    []string
	States    []string
}

// PlanKeeping decides what Keep does about a recorded batch. With noDelete, it removes no rows from sinks.
func (c *Targets) PlanKeeping(record *txstate.Entry, noDelete bool) Keeping {
	k := Keeping{Txid: record.Txid, Ranges: inputOf(record)}
	ties := c.Ties()
	for _, t := range c.sinks {
		_, hadOutput := digestOf(record, t.name)
		mayHaveBatch := t.holds(record.Txid) || t.repeats() && hadOutput
		upserts := c.cfg.Plan.SinkTraits[t.name].Rows != ""
		// A deletion could remove the rows of a tied sink, directly or by a cascade.
		deletes := !noDelete && len(ties[t.name]) == 0 && t.findsExtraRows()
		switch {
		case !mayHaveBatch:
		case upserts && deletes:
			k.Refilled = append(k.Refilled, t.name)
		case upserts:
			k.Rewritten = append(k.Rewritten, t.name)
		case t.repeats():
			k.Resent = append(k.Resent, t.name)
		default:
			k.Kept = append(k.Kept, t.name)
		}
	}
	for _, t := range c.outside {
		if t.holds(record.Txid) {
			k.States = append(k.States, t.of.Schema.Name)
		}
	}
	return k
}

// findsExtraRows reports whether a sink can find the rows that its destination has and the store does not.
func (t *target) findsExtraRows() bool {
	_, replaces := sinkport.As[sinkport.Replacer](t.Sink)
	_, isLog := sinkport.As[sinkport.Log](t.Sink)
	return replaces || isLog
}

// Keep takes all targets but k.Kept back to the last commit, and returns the digests of the output that stays. A
// target holds the batch until it is back, so Keep can be interrupted, and then planned and called again.
func (c *Targets) Keep(ctx context.Context, head compute.Head, record *txstate.Entry, k Keeping) ([]txstate.SinkDigest, error) {
	if err := c.refillSinks(ctx, head, record.Time, k); err != nil {
		return nil, err
	}
	var kept []txstate.SinkDigest
	for _, t := range c.sinks {
		if slices.Contains(k.Kept, t.name) {
			digest, _ := digestOf(record, t.name)
			digest.Chain = t.progress.Chain
			digest.Kept = true
			kept = append(kept, digest)
		}
	}
	return kept, c.rollBackMarkersAndTables(ctx, head)
}
