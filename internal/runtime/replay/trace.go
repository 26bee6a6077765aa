package replay

import (
	"bytes"
	"context"
	"errors"
	"path/filepath"
	"slices"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/scratch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// RowStep is one batch's change to a row. Before and After are encoded values, or nil where there is no row.
type RowStep struct {
	Txid          batch.Txid
	Before, After []byte
	Expired       bool // the row was dropped with its window
}

// Traced says which batches Trace has examined.
type Traced struct {
	From, To batch.Txid // To is From-1 if there was none
	Kept     bool       // their writes were kept in the ledger, so nothing was recomputed
}

// Trace calls yield, in txid order, for each batch up to o.To that changed the row with an encoded key.
//
// It reads the kept changes if the ledger has them, and otherwise replays from the last copy of the store before
// o.From. It may therefore begin before o.From. It begins later if the ledger was trimmed, or the pipeline changed,
// after o.From. o.Savepoint should restore the newest savepoint in its range. After an error the result says how far
// Trace came.
func Trace(
	ctx context.Context, p *plan.Plan, o Options, name string, key []byte, yield func(RowStep),
) (_ Traced, err error) {
	r := newRun(p, o)
	err = r.followStore(ctx)
	if err == nil {
		err = r.choose(ctx)
	}
	if err != nil || r.o.To == 0 {
		return Traced{From: 1}, err
	}
	dir, remove, err := scratch.Make("", "tridentd-replay-")
	if err != nil {
		return Traced{From: 1}, err
	}
	defer func() { err = errors.Join(err, remove()) }()
	r.o.Dir, r.plan.Ledger.Changes = filepath.Join(dir, "store"), false
	t := &tracer{run: r, name: name, key: key, yield: yield, Traced: Traced{From: 1}}
	err = t.trace(ctx)
	return t.Traced, err
}

// tracer follows the value of one row.
type tracer struct {
	*run
	Traced
	name  string
	key   []byte
	yield func(RowStep)
	value []byte // as of To; nil if there is no row
}

// rowWrite is one batch's write to the traced row. The drop of its window precedes the write.
type rowWrite struct {
	txid    batch.Txid
	dropped bool
	write   *state.Write
}

// replaces reports whether the result is independent of the previous value.
func (w *rowWrite) replaces() bool { return w.dropped || w.write != nil && w.write.Op != state.Merge }

func (t *tracer) trace(ctx context.Context) (err error) {
	if err := t.beginNear(ctx); err != nil {
		return err
	}
	db, err := t.openStore(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	if err := t.begin(ctx, db); err != nil {
		return err
	}
	snap, err := db.Snapshot()
	if err != nil {
		return err
	}
	value, ok, err := snap.Get(ctx, t.name, t.key)
	if ok {
		t.value = append([]byte{}, value...)
	}
	if err := errors.Join(err, snap.Close()); err != nil {
		return err
	}
	t.From, t.To = t.base+1, t.base
	if t.base == t.o.To {
		return nil
	}
	if t.Kept, err = t.readKept(ctx); t.Kept || err != nil {
		return err
	}
	var failed error
	t.wrote = func(txid batch.Txid, sets []*state.WriteSet) {
		if failed == nil && txid > t.To { // the kept changes may have covered the first batches
			var w rowWrite
			w, failed = t.find(txid, sets)
			if failed == nil {
				failed = t.apply(w)
			}
		}
	}
	different, err := t.drive(ctx, db, t.base+1, t.o.To, t.o.To+1)
	if different != nil {
		return t.told(ctx, different)
	}
	return errors.Join(failed, err)
}

// beginNear restores the last base snapshot or savepoint before Options.From. If the replay can start neither there nor
// at the first batch, it restores a later one.
func (t *tracer) beginNear(ctx context.Context) error {
	s, err := t.stretch(ctx, t.o.To, true)
	if err != nil {
		return err
	}
	t.o.To, t.since, t.first = s.last, s.since, max(s.first, s.held)
	t.o.From = max(min(t.o.From, t.o.To), t.first)
	bases, err := t.bases(t.o.To)
	if err != nil {
		return err
	}
	before := slices.DeleteFunc(slices.Clone(bases), func(b pebblestate.Base) bool { return b.Txid >= t.o.From })
	after := max(t.first-1, s.held)
	if len(before) > 0 {
		after = max(after, before[len(before)-1].Txid+1)
	}
	switch ok, err := t.beginAtSavepoint(ctx, after, t.o.From-1); {
	case ok || err != nil:
		return err
	case len(before) > 0:
		return t.beginAt(ctx, before[len(before)-1])
	case t.first <= 1:
		return nil
	case len(bases) > 0:
		return t.beginAt(ctx, bases[0])
	}
	if ok, err := t.beginAtSavepoint(ctx, t.o.From, t.o.To); ok || err != nil {
		return err
	}
	return t.noBeginning()
}

// readKept traces the row through the kept changes, and reports whether no batch that it came to lacks them. It first
// searches backward from Options.From for a write that replaces the value, and then proceeds in txid order, so that
// what it has yielded is valid if it ends early.
func (t *tracer) readKept(ctx context.Context) (ok bool, err error) {
	var writes []rowWrite
	start := max(t.o.From, t.base+1)
	for txid := start - 1; txid > t.base; txid-- {
		w, ok, err := t.keptWrite(ctx, txid)
		if !ok || err != nil {
			return false, err
		}
		if w.replaces() {
			if t.value, err = w.applyTo(nil); err != nil {
				return false, err
			}
			t.From = txid + 1
			break
		}
		if w.write != nil {
			writes = append(writes, w)
		}
	}
	for _, w := range slices.Backward(writes) {
		if err := t.apply(w); err != nil {
			return false, err
		}
	}
	for t.To = start - 1; t.To < t.o.To; {
		w, ok, err := t.keptWrite(ctx, t.To+1)
		if err != nil {
			return true, err
		}
		if !ok {
			return false, nil
		}
		if err := t.apply(w); err != nil {
			return false, err
		}
	}
	return true, nil
}

// keptWrite returns a batch's write to the row. ok is false if the batch's changes were not kept.
func (t *tracer) keptWrite(ctx context.Context, txid batch.Txid) (w rowWrite, ok bool, err error) {
	sets, ok, err := t.o.Store.Changes(ctx, txid)
	if !ok && err == nil {
		e := t.entry(ctx, txid)
		ok = e != nil && NoBatch(e) != ""
	}
	write, failed := t.find(txid, sets)
	return write, ok, errors.Join(err, failed, ctx.Err())
}

// find copies a batch's write to the row.
func (t *tracer) find(txid batch.Txid, sets []*state.WriteSet) (rowWrite, error) {
	w := rowWrite{txid: txid}
	i := slices.IndexFunc(sets, func(s *state.WriteSet) bool { return s.State == t.name })
	if i < 0 {
		return w, nil
	}
	w.dropped = slices.ContainsFunc(sets[i].DropWindows, func(start []byte) bool { return bytes.HasPrefix(t.key, start) })
	write, found, err := sets[i].Find(t.key)
	if found {
		w.write = &state.Write{Op: write.Op, Value: append([]byte{}, write.Value...)}
	}
	return w, err
}

func (w *rowWrite) applyTo(value []byte) ([]byte, error) {
	if w.dropped {
		value = nil
	}
	switch {
	case w.write == nil:
		return value, nil
	case w.write.Op == state.Delete:
		return nil, nil
	case w.write.Op == state.Merge && value != nil:
		return agg.Merge(nil, value, w.write.Value)
	case w.write.Op == state.Merge:
		return agg.Folded(w.write.Value)
	}
	return w.write.Value, nil
}

// apply advances the value by one batch.
func (t *tracer) apply(w rowWrite) error {
	after, err := w.applyTo(t.value)
	if err != nil {
		return err
	}
	if (after == nil) != (t.value == nil) || !bytes.Equal(after, t.value) {
		t.yield(RowStep{Txid: w.txid, Before: t.value, After: after, Expired: w.dropped && after == nil})
	}
	t.value, t.To = after, w.txid
	return nil
}
