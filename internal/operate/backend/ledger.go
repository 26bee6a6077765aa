package backend

import (
	"context"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/txstate"
)

// extent returns the first and the last txid of the ledger, or zeros if it is empty.
func (b *Backend) extent(ctx context.Context) (first, last batch.Txid, _ error) {
	e, err := b.firstEntry(ctx, 1, 0, func(*txstate.Entry) bool { return true })
	if e == nil {
		return 0, 0, err
	}
	snap, err := b.run.Store().Snapshot()
	if err != nil {
		return 0, 0, err
	}
	return e.Txid, snap.Txid(), snap.Close()
}

// firstEntry returns the first entry in [from, to] that matches, or nil. A to of 0 means the last.
func (b *Backend) firstEntry(
	ctx context.Context, from, to batch.Txid, matches func(*txstate.Entry) bool,
) (*txstate.Entry, error) {
	for e, err := range b.h.Entries(ctx, from, to) {
		if err != nil {
			return nil, err
		}
		if matches(&e) {
			return &e, nil
		}
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
	}
	return nil, nil
}

// Batches implements server.Auditor.
func (b *Backend) Batches(ctx context.Context, to batch.Txid, limit int) (page server.Batches, err error) {
	page.Batches = []server.BatchSummary{}
	if page.First, page.Last, err = b.extent(ctx); err != nil || page.Last == 0 {
		return page, err
	}
	if to == 0 || to > page.Last {
		to = page.Last
	}
	err = b.Ledger(ctx, to-min(to, batch.Txid(limit))+1, to, func(e *txstate.Entry) error {
		page.Batches = append(page.Batches, server.BatchSummaryOf(e))
		return nil
	})
	slices.Reverse(page.Batches)
	return page, err
}

// Entry implements server.Auditor.
func (b *Backend) Entry(ctx context.Context, txid batch.Txid) (*txstate.Entry, error) {
	if txid > 0 {
		if e, err := b.firstEntry(ctx, txid, txid, func(*txstate.Entry) bool { return true }); e != nil || err != nil {
			return e, err
		}
	}
	first, last, err := b.extent(ctx)
	if err != nil {
		return nil, err
	}
	return nil, notFound("txid %d is not in the ledger, which holds txids %d to %d", txid, first, last)
}

// EntryAt implements server.Auditor.
func (b *Backend) EntryAt(ctx context.Context, at time.Time) (found *txstate.Entry, _ error) {
	lo, hi, err := b.extent(ctx)
	if err != nil {
		return nil, err
	}
	for lo > 0 && lo <= hi {
		e, err := b.Entry(ctx, lo+(hi-lo)/2)
		switch {
		case err != nil:
			return nil, err
		case e.Committed.After(at):
			hi = e.Txid - 1
		default:
			found, lo = e, e.Txid+1
		}
	}
	if found == nil {
		return nil, notFound("no batch in the ledger had committed at %s", at.UTC().Format(time.RFC3339Nano))
	}
	return found, nil
}

// EntryWith implements server.Auditor. It bisects the ledger, because a partition's offsets rise with the txid. A reset
// can break that order, so it scans the ledger if that finds nothing.
func (b *Backend) EntryWith(ctx context.Context, in server.PartitionFilter, offset int64) (*txstate.Entry, error) {
	at, err := b.position(ctx, in)
	if err != nil {
		return nil, err
	}
	rangeOf := func(e *txstate.Entry) *txstate.RangeEntry {
		i := slices.IndexFunc(e.Ranges, func(r txstate.RangeEntry) bool { return r.Partition == at.Partition })
		if i < 0 || e.Reset {
			return nil
		}
		return &e.Ranges[i]
	}
	holds := func(e *txstate.Entry) bool {
		r := rangeOf(e)
		return r != nil && r.Start <= offset && offset < r.End
	}
	for lo, hi := batch.Txid(1), at.Txid; lo <= hi; {
		middle := lo + (hi-lo)/2
		e, err := b.firstEntry(ctx, middle, hi, func(e *txstate.Entry) bool { return rangeOf(e) != nil })
		switch {
		case err != nil || e != nil && holds(e):
			return e, err
		case e == nil || offset < rangeOf(e).Start:
			hi = middle - 1
		default:
			lo = e.Txid + 1
		}
	}
	if e, err := b.firstEntry(ctx, 1, at.Txid, holds); e != nil || err != nil {
		return e, err
	}
	return nil, notFound("no batch in the ledger read offset %d of %s, whose next offset is %d",
		offset, at.Partition, at.Next)
}

// position returns the committed position of the only partition that a filter selects.
func (b *Backend) position(ctx context.Context, in server.PartitionFilter) (p txstate.SavedPosition, _ error) {
	snap, err := b.h.Positions(ctx)
	if err != nil {
		return p, err
	}
	all := slices.DeleteFunc(slices.Clone(snap.Positions), func(p txstate.SavedPosition) bool {
		return p.Topic == "" || !in.Matches(p.Partition)
	})
	switch len(all) {
	case 0:
		return p, notFound("the pipeline has read no such partition")
	case 1:
		return all[0], nil
	}
	return p, forClient(cmdline.UsageErrorf("%d partitions match, such as %s and %s: pass source, topic and partition",
		len(all), all[0].Partition, all[1].Partition))
}
