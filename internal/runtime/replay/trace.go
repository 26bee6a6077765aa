package replay

import (
	"bytes"
	"context"
	"errors"
	"path/filepath"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/scratch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/internal/runtime/query"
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
// o.From. It may therefore begin before o.From. It begins later if the ledger was trimmed after o.From, or if a change
// of the pipeline has affected the state. o.Savepoint should restore the newest savepoint in its range. After an error
// the result says how far Trace came.
//
// It skips the txids at which the state was incomplete, as while a table was suspended. The next complete txid has their
// net change.
func Trace(
	ctx context.Context, p *plan.Plan, o Options, name string, key []byte, yield func(RowStep),
) (_ Traced, err error) {
	r := newRun(p, o)
	err = r.followStore(ctx)
	if err == nil {
		err = r.chooseRange(ctx)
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
	t := &tracer{run: r, yield: yield, Traced: Traced{From: 1}}
	if t.rows, err = rowsToTrace(p, o.Store, name, key); err == nil {
		err = t.trace(ctx, query.NewReadGate(p, query.ReadGateOptions{}))
	}
	return t.Traced, err
}

// tracer follows the value of one row.
type tracer struct {
	*run
	Traced
	yield func(RowStep)
	rows  []*tracedRow // the traced row, followed by the evidence rows for its state
	// unchecked has the upstream tables that await the check of a generated column.
	unchecked []*plan.Received

	known   bool   // a txid has been found at which the state was complete
	shown   []byte // the row's value at the last such txid
	dropped bool   // the row's window has been dropped since
}

func (t *tracer) trace(ctx context.Context, gate *query.ReadGate) (err error) {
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
	t.unchecked, err = gate.Unchecked(ctx, snap, t.rows[0].State)
	for _, row := range t.rows {
		err = errors.Join(err, row.read(ctx, snap))
	}
	if err := errors.Join(err, snap.Close()); err != nil {
		return err
	}
	if err := t.startAfter(ctx, t.base); err != nil {
		return err
	}
	if t.base == t.o.To {
		return nil
	}
	if t.Kept, err = t.readKept(ctx); t.Kept || err != nil {
		return err
	}
	var failed error
	t.wrote = func(txid batch.Txid, sets []*state.WriteSet) {
		if failed == nil && txid > t.To { // the kept changes may have covered the first batches
			var writes []rowWrite
			writes, failed = t.find(sets)
			if failed == nil {
				failed = t.apply(ctx, txid, writes)
			}
		}
	}
	err = t.replay(ctx, db)
	return errors.Join(failed, err)
}

// replay runs the batches after the base.
func (t *tracer) replay(ctx context.Context, db *pebblestate.DB) error {
	if t.focus != nil {
		_, err := t.drive(ctx, db, t.base+1, t.o.To, t.base+1)
		return t.focus.explain(err)
	}
	different, err := t.drive(ctx, db, t.base+1, t.o.To, t.o.To+1)
	if different != nil {
		return t.describe(ctx, different)
	}
	return adviseLostInput(err, remedyLostHistory)
}

// reachBack lets the trace begin before a stretch of the run's plan, if the changes before that have left the state alone.
func (t *tracer) reachBack(ctx context.Context, s *stretch) error {
	if s.first <= s.held {
		return nil
	}
	edits, err := t.readEdits(ctx, 0, s.last)
	if err != nil {
		return err
	}
	name := t.rows[0].State
	first := s.held
	if last := edits.Last(name); last != nil {
		first = last.Txid + 1
	}
	if first < t.first {
		t.first = first
		t.focus = edits.focusOn(name)
	}
	return nil
}

// beginNear restores the last base snapshot or savepoint before Options.From. If the replay can start neither there nor
// at the first batch, it restores a later one.
func (t *tracer) beginNear(ctx context.Context) error {
	s, unknown := t.stretch(ctx, t.o.To, true)
	if batch.CodeOf(unknown) == batch.CodePlanChanged { // the pipeline has an edit that has not run yet
		s.first = t.o.To + 1
		s.last = t.o.To
	} else if unknown != nil {
		return unknown
	}
	t.o.To = s.last
	t.since = s.since
	t.first = max(s.first, s.held)
	if err := t.reachBack(ctx, &s); err != nil {
		return err
	}
	if unknown != nil && t.focus == nil {
		return unknown
	}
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

// readKept traces the row through the kept changes, and returns false if it reaches a batch whose changes were not
// kept. It first searches backward from Options.From for a write that replaces the value, and then proceeds in txid
// order, so that what it has yielded is valid if it ends early. Evidence is rarely written, so a row with evidence is
// traced from the base.
func (t *tracer) readKept(ctx context.Context) (ok bool, err error) {
	if len(t.rows) == 1 {
		if ok, err := t.searchBackward(ctx); !ok || err != nil {
			return false, err
		}
	}
	for t.To < t.o.To {
		writes, ok, err := t.keptWrites(ctx, t.To+1)
		if err != nil {
			return true, err
		}
		if !ok {
			return false, nil
		}
		if err := t.apply(ctx, t.To+1, writes); err != nil {
			return false, err
		}
	}
	return true, nil
}

// searchBackward advances a row without evidence to the txid before Options.From.
func (t *tracer) searchBackward(ctx context.Context) (ok bool, err error) {
	type merge struct {
		txid   batch.Txid
		writes []rowWrite
	}
	var merges []merge
	start := max(t.o.From, t.base+1)
	for txid := start - 1; txid > t.base; txid-- {
		writes, ok, err := t.keptWrites(ctx, txid)
		if !ok || err != nil {
			return false, err
		}
		if writes[0].replaces() {
			if err := errors.Join(t.rows[0].apply(writes[0]), t.startAfter(ctx, txid)); err != nil {
				return false, err
			}
			break
		}
		if writes[0].write != nil {
			merges = append(merges, merge{txid, writes})
		}
	}
	for _, m := range slices.Backward(merges) {
		if err := t.apply(ctx, m.txid, m.writes); err != nil {
			return false, err
		}
	}
	t.To = start - 1
	return true, nil
}

// keptWrites returns a batch's write to each row. ok is false if the batch's changes were not kept.
func (t *tracer) keptWrites(ctx context.Context, txid batch.Txid) (_ []rowWrite, ok bool, err error) {
	sets, ok, err := t.o.Store.Changes(ctx, txid)
	if !ok && err == nil {
		e := t.entry(ctx, txid)
		ok = e != nil && NoBatch(e) != ""
	}
	writes, failed := t.find(sets)
	return writes, ok, errors.Join(err, failed, ctx.Err())
}

// find copies a batch's write to each row.
func (t *tracer) find(sets []*state.WriteSet) (writes []rowWrite, _ error) {
	for _, row := range t.rows {
		w, err := row.find(sets)
		if err != nil {
			return nil, err
		}
		writes = append(writes, w)
	}
	return writes, nil
}

// startAfter starts the trace after a txid. The traced rows must have their values as of that txid.
func (t *tracer) startAfter(ctx context.Context, txid batch.Txid) error {
	complete, err := t.isComplete(ctx)
	t.From = txid + 1
	t.To = txid
	t.known = complete || txid == 0
	t.shown = t.rows[0].value
	return err
}

// isComplete reports whether the present evidence allows reads.
func (t *tracer) isComplete(ctx context.Context) (bool, error) {
	for _, row := range t.rows[1:] {
		if ok, err := row.AllowsReads(ctx, row.value); !ok || err != nil {
			return false, err
		}
	}
	return len(t.unchecked) == 0, nil
}

// apply advances the values by one batch.
func (t *tracer) apply(ctx context.Context, txid batch.Txid, writes []rowWrite) error {
	for i, row := range t.rows {
		if err := row.apply(writes[i]); err != nil {
			return err
		}
	}
	t.unchecked = slices.DeleteFunc(t.unchecked, func(s *plan.Received) bool {
		e := t.entry(ctx, txid)
		return e != nil && inbox.EndsCheck(e.Ranges, s)
	})
	if !t.known {
		return t.startAfter(ctx, txid)
	}
	t.To = txid
	t.dropped = t.dropped || writes[0].dropped
	if complete, err := t.isComplete(ctx); !complete {
		return err
	}
	after := t.rows[0].value
	if (after == nil) != (t.shown == nil) || !bytes.Equal(after, t.shown) {
		t.yield(RowStep{Txid: txid, Before: t.shown, After: after, Expired: t.dropped && after == nil})
	}
	t.shown = after
	t.dropped = false
	return nil
}
