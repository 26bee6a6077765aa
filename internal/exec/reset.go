package exec

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// A reset is a ledger entry of its own: it has a txid, moves positions and processes nothing. Each of its ranges starts
// where the partition stood and ends where it was set to: an end above the start skips what lies between, one below it has
// that read again, an equal one only changes whose offsets they are (Identity). Event times and watermarks stay.

// Move is one partition that is set by hand.
type Move struct {
	batch.Position // where it is set to
	// From is where a partition that the store doesn't know would have begun; it joins there.
	From int64
}

// ResetOptions are what a reset's ledger entry says besides the positions.
type ResetOptions struct {
	Build   string
	PlanSum uint64
	Now     time.Time
	// Imported says where the positions, and States, come from: for an import. It isn't empty if there are States.
	Imported string
	States   []ImportedState
}

// Reset sets positions in a store at rest: one synced write holds the positions and the ledger's entry, which it returns.
// The epoch is raised before that.
func Reset(ctx context.Context, db *pebblestate.DB, moves []Move, o ResetOptions) (txstate.Entry, error) {
	store := db.Store()
	snap, err := store.Load(ctx)
	if err != nil {
		return txstate.Entry{}, err
	}
	if n := len(snap.Recorded); n > 0 {
		e := batch.NewError(batch.Permanent, batch.CodeConfiguration, "reset", errors.New("its ranges are recorded, and it hasn't committed yet"),
			"run the pipeline until it has, or drop it with the command abandon; then reset")
		e.Txid = snap.Recorded[n-1].Txid
		return txstate.Entry{}, e
	}
	e := txstate.Entry{
		Txid: snap.Txid + 1, Attempt: batch.Attempt{Epoch: snap.Epoch + 1, N: 1}, Attempts: 1, Time: o.Now.UTC().Truncate(time.Millisecond),
		Semantics: txstate.CurrentSemantics, Reset: true, Imported: o.Imported, Build: o.Build, Plan: o.PlanSum, Committed: o.Now.UTC(),
	}
	if e.Time.Before(snap.Time) {
		e.Time = snap.Time
	}
	if snap.Txid > 0 {
		for last, err := range store.Entries(ctx, snap.Txid, snap.Txid) {
			if err != nil {
				return e, err
			}
			e.Watermarks = last.Watermarks
		}
	}
	saved := map[batch.Partition]txstate.SavedPosition{}
	for _, p := range snap.Positions {
		saved[p.Partition] = p
	}
	moves = slices.Clone(moves)
	slices.SortFunc(moves, func(a, b Move) int { return a.Compare(b.Partition) })
	for _, m := range moves {
		if isMarker(m.Partition) {
			panic("exec: a reset of no partition")
		}
		was, ok := saved[m.Partition]
		if !ok {
			was = txstate.AdmittedAt(batch.Position{Partition: m.Partition, Next: m.From, Identity: m.Identity, LeaderEpoch: batch.NoEpoch})
			saved[m.Partition] = was
		}
		if was.Joined == 0 {
			e.Joined = append(e.Joined, was.Position)
		}
		e.Ranges = append(e.Ranges, txstate.RangeEntry{
			Range:     batch.Range{Partition: m.Partition, Start: was.Next, End: m.Next, Identity: m.Identity, LeaderEpoch: m.LeaderEpoch},
			EventTime: was.EventTime,
		})
	}
	var c pebblestate.Commit
	for _, s := range o.States {
		s.addTo(&c, &e, db.Shards())
	}
	e.Chain = chainOf(snap.Chain, &e)
	if err := store.Claim(ctx, e.Attempt.Epoch); err != nil {
		return e, err
	}
	c.Entry, c.Positions = e, resetPositions(&e, func(p batch.Partition) txstate.SavedPosition { return saved[p] })
	return e, db.Commit(ctx, []pebblestate.Commit{c})
}

// resetPositions are the positions that a reset leaves. was is what the store held, or what its Joined says.
func resetPositions(e *txstate.Entry, was func(batch.Partition) txstate.SavedPosition) []txstate.SavedPosition {
	all := make([]txstate.SavedPosition, len(e.Ranges))
	for i, r := range e.Ranges {
		p := was(r.Partition)
		p.Position, p.MovedAt, p.Txid = r.Position(), e.Time, e.Txid
		if p.Joined == 0 {
			p.Joined = e.Txid
		}
		all[i] = p
	}
	return all
}

// redo repeats a recorded reset during a replay. before is the recorded chain of the previous entry. If compare is set
// and the chain differs, nothing is written. No batch is in flight.
func (x *Executor) redo(ctx context.Context, want *txstate.Entry, before uint64, compare bool) (d *Difference, _ error) {
	e := want.Clone()
	e.States, e.Statics = nil, nil
	var c pebblestate.Commit
	if err := x.reimport(ctx, want, &c, &e); err != nil {
		return nil, x.located(err, e.Txid)
	}
	if err := x.planner.beginReset(&e); err != nil {
		return nil, x.located(err, e.Txid)
	}
	if now := chainOf(before, &e); want.Chain != 0 && now != want.Chain {
		d = &Difference{Txid: e.Txid, What: "chain", Want: fmt.Sprintf("%016x", want.Chain), Got: fmt.Sprintf("%016x", now)}
		if compare {
			return d, nil
		}
	}
	head, _ := x.line.state()
	e.Chain = chainOf(head.chain, &e)
	c.Entry, c.Keep = e, x.plan.Ledger.Changes
	c.Positions = resetPositions(&e, func(p batch.Partition) txstate.SavedPosition {
		was, _ := x.line.position(p)
		return was
	})
	if err := x.db().Commit(ctx, []pebblestate.Commit{c}); err != nil {
		return d, x.located(err, e.Txid)
	}
	head.times = head.times.next(x.plan, &batch.Batch{Joined: e.Joined}, nil)
	x.planner.finishReset(&e, head.carry, c.Positions)
	if x.cfg.OnCommit != nil {
		x.cfg.OnCommit(&e)
	}
	return d, nil
}

// beginReset admits the partitions that a recorded reset joins, and checks that its ranges start at the cursors.
func (p *planner) beginReset(e *txstate.Entry) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, at := range e.Joined {
		if p.cursors[at.Partition] == nil {
			p.line.admit(at)
			p.cursors[at.Partition] = &cursor{next: at.Next}
		}
	}
	for _, r := range e.Ranges {
		if !p.isAt(e.Txid, r.Range) {
			return batch.NewError(batch.Permanent, batch.CodeUnreplayable, "plan",
				fmt.Errorf("a reset of %s, which no source reads", r.Partition), remedySourceGone)
		}
	}
	return nil
}

// finishReset moves the cursors and the timeline past a committed reset.
func (p *planner) finishReset(e *txstate.Entry, c carry, moved []txstate.SavedPosition) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dropJoined(e.Joined)
	for _, at := range moved {
		p.cursors[at.Partition] = &cursor{next: at.Next, moved: at.MovedAt}
	}
	p.line.advance(e, c, moved)
}
