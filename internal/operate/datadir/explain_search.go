package datadir

import (
	"context"
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/internal/server"
)

// explainBatches is how many of the last batches Explain examines at least, unless it is given a first txid.
const explainBatches = 1000

// search returns the changes of a row that q selects, oldest first. It notes in x what it has examined and found. If a
// batch cannot be replayed any more, the search begins again at a later copy of the store.
func (h *history) search(ctx context.Context, x *server.Explanation, q server.ExplainQuery, key []byte) ([]replay.RowStep, error) {
	from := max(q.From, 1)
	if q.From == 0 && h.last > explainBatches {
		from = h.last - explainBatches + 1
	}
	limited, cancel := context.WithTimeout(ctx, q.Timeout)
	defer cancel()
	var begins beginning
	steps, err := h.trace(limited, x, q, key, from)
	for {
		later, failed := h.after(ctx, err)
		if failed != nil {
			return nil, failed
		}
		if later.txid <= begins.txid {
			break
		}
		begins = later
		steps, err = h.trace(limited, x, q, key, begins.txid+1)
	}
	_, different := errors.AsType[*replay.Different](err)
	switch late := err != nil && !different && limited.Err() != nil && ctx.Err() == nil; {
	case late && x.To < x.From:
		return nil, h.searchTimeout(x.From, q)
	case err != nil && !late:
		return nil, err
	case x.From < from || x.From == 1: // it has examined all that was asked for
		return steps, nil
	case begins.cause == nil:
		if begins, err = h.beginning(ctx, x.State); err != nil {
			return nil, err
		}
	}
	if begins.cause != nil && begins.txid+1 == x.From {
		x.Begins = h.Plan.Speller().Sprintf("%s", begins.describe(x.State))
	}
	return steps, nil
}

// trace is one attempt of search, for the batches from a txid on.
func (h *history) trace(
	ctx context.Context, x *server.Explanation, q server.ExplainQuery, key []byte, from batch.Txid,
) (steps []replay.RowStep, _ error) {
	x.Total = 0
	x.Older = 0
	o := replay.Options{Store: h.db, From: from, MemoryLimit: h.MemoryLimit, Savepoint: h.restoreNewest}
	traced, err := replay.Trace(ctx, h.Plan, o, x.State, key, func(s replay.RowStep) {
		if s.Txid < q.From {
			return
		}
		x.Total++
		if q.Before == 0 || s.Txid < q.Before {
			x.Older++
			steps = append(steps[max(0, len(steps)+1-q.Limit):], s)
		}
	})
	x.From = max(traced.From, q.From)
	x.To = traced.To
	x.Method = "replay"
	if traced.Kept {
		x.Method = "changes"
	}
	return steps, err
}

// after returns the first copy of the store that includes the batch which an error says cannot be replayed. The result
// is zero for other errors, and if no batch has followed such a copy.
func (h *history) after(ctx context.Context, err error) (beginning, error) {
	e, _ := errors.AsType[*batch.Error](err)
	var cause phrase.Phrase
	switch {
	case e == nil || e.Txid == 0:
		return beginning{}, nil
	case replay.LostInput(err) != nil:
		cause = phrase.Of("because the input of txid %d is gone", e.Txid)
	case e.Code == batch.CodePlanChanged:
		cause = phrase.Of("because the pipeline has changed, and today's version does not reproduce txid %d", e.Txid)
	default:
		return beginning{}, nil
	}
	txid, err := h.copyFrom(ctx, e.Txid)
	if err != nil || txid == h.last {
		return beginning{}, err
	}
	return beginning{txid, cause}, nil
}

func (h *history) searchTimeout(from batch.Txid, q server.ExplainQuery) error {
	remedy := "raise the timeout; scheduled savepoints or ledger.changes make the search shorter"
	if h.Plan.Ledger.Changes {
		remedy = "raise the timeout; scheduled savepoints make the search shorter"
	}
	return batch.NewError(batch.Transient, batch.CodeTimeout, "explain",
		fmt.Errorf("the search did not reach txid %d within %s", from, q.Timeout), remedy)
}

// restoreNewest restores the newest savepoint of the store's history with a txid in [from, to] to dir, and reports
// whether there is one.
func (h *history) restoreNewest(ctx context.Context, from, to batch.Txid, dir string) (bool, error) {
	all, _ := h.place.List(ctx) // without one, a replay starts earlier
	for i := len(all) - 1; i >= 0; i-- {
		if all[i].Txid < from || all[i].Txid > to {
			continue
		}
		if ok, err := restoreOurs(ctx, h.db, h.place, &all[i], dir); ok || err != nil {
			return ok, err
		}
	}
	return false, nil
}
