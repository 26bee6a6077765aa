package deliver

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// Overwrite describes rows in the table of an external state that a start is about to replace, and that the store does
// not hold. Package engine has an alias for it, whose comment documents the fields.
type Overwrite struct {
	State     string
	Table     string
	Rows      int64
	TableTxid batch.Txid
	StoreTxid batch.Txid
}

// rowCounter is a sink.Table that can count its rows.
type rowCounter interface {
	CountRows(ctx context.Context) (int64, error)
}

// startsOver reports whether the run discards what its targets hold from an earlier run.
func (c *Targets) startsOver(snap *txstate.Snapshot) bool {
	return c.cfg.Fresh && snap.Txid == 0 && len(snap.Recorded) == 0
}

// approveOverwrites calls Config.ApproveOverwrite with the tables whose rows Config.Fresh or Config.Refill would
// destroy. It runs before any target loses rows or progress, so a refusal changes nothing but epochs.
func (c *Targets) approveOverwrites(ctx context.Context, snap *txstate.Snapshot) error {
	if c.cfg.ApproveOverwrite == nil {
		return nil
	}
	var all []Overwrite
	for _, t := range c.outside {
		if !c.startsOver(snap) && !slices.Contains(c.cfg.Refill, t.of.Schema.Name) {
			continue
		}
		o, err := c.overwriteOf(ctx, t, snap)
		if err != nil {
			return err
		}
		if o != nil {
			all = append(all, *o)
		}
	}
	if len(all) == 0 {
		return nil
	}
	return c.cfg.ApproveOverwrite(all)
}

// overwriteOf returns what a refill of t would destroy, or nil if t is empty or its rows come from the store's history.
func (c *Targets) overwriteOf(ctx context.Context, t *table, snap *txstate.Snapshot) (*Overwrite, error) {
	if err := t.claim(ctx, c.epoch); err != nil { // only then is the table sure to exist
		return nil, err
	}
	if t.progress.Txid == 0 && !slices.Contains(c.cfg.Refill, t.of.Schema.Name) {
		return nil, nil // Fresh overwrites only rows that a run of the pipeline wrote
	}
	_, err := t.compare(ctx, c.store(), point{snap.Txid, snap.Chain}, t.pending(snap))
	if asked := (Asked{Err: err}); !asked.Refused() {
		return nil, err
	}
	if empty, err := t.rows.Empty(ctx); err != nil {
		return nil, t.blame(err)
	} else if empty {
		return nil, nil
	}
	o := &Overwrite{State: t.of.Schema.Name, Table: t.of.Describe, Rows: -1, TableTxid: t.progress.Txid, StoreTxid: snap.Txid}
	if counter, ok := t.rows.(rowCounter); ok {
		if o.Rows, err = counter.CountRows(ctx); err != nil {
			return nil, t.blame(err)
		}
	}
	return o, nil
}
