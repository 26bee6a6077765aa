// Package reset sets the source positions of a stopped pipeline, and imports the positions and rows of a new one.
//
// A reset has a txid of its own. It moves positions and processes nothing. Each of its ranges starts at the partition's
// old offset and ends at the new one: a higher end skips records, a lower end rereads them, and an equal end changes
// only the Identity. Event times and watermarks stay as they are. An import is a reset at txid 1 that may write rows.
package reset

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/client/archive"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Move sets the position of one partition.
type Move struct {
	batch.Position // the new position
	// From is used only for a partition that the store does not know yet. It is the offset at which the partition would
	// have begun, and the ledger records that it joins there.
	From int64
}

// Positions moves positions in the store of p, and returns the ledger entry.
func Positions(
	ctx context.Context, p *plan.Plan, db *pebblestate.DB, moves []Move, now time.Time,
) (txstate.Entry, error) {
	p, err := definition.PlanOn(ctx, db, p, hclog.NewNullLogger())
	if err != nil {
		return txstate.Entry{}, err
	}
	return write(ctx, db, p, Initial{Moves: moves}, now)
}

// waitingSinks names the sinks that may have unwritten changes after an entry. A run looks for them only in the last one.
func waitingSinks(p *plan.Plan, last *txstate.Entry) (names []string) {
	if len(last.Migrated) == 0 {
		return last.HeldSinks
	}
	for _, s := range p.StoredSinks() {
		names = append(names, s.Name)
	}
	slices.Sort(names)
	return names
}

// write raises the epoch, then stores the positions, the rows and a ledger entry in one synced write. in.From is empty
// unless it is an import. sinks is txstate.Entry.ResetSinks.
func write(
	ctx context.Context, db *pebblestate.DB, p *plan.Plan, in Initial, now time.Time, sinks ...string,
) (txstate.Entry, error) {
	store := db.Store()
	snap, err := archive.LoadAll(ctx, store)
	if err != nil {
		return txstate.Entry{}, err
	}
	if n := len(snap.Recorded); n > 0 {
		e := phrase.NewError(batch.Permanent, batch.CodeConfiguration, "reset", errors.New("its ranges are recorded, and it hasn't committed yet"),
			phrase.Of("run the pipeline until it has, or drop it %s; then reset", cmdline.Abandon.By()))
		e.Txid = snap.Recorded[n-1].Txid
		return txstate.Entry{}, e
	}
	e := txstate.Entry{
		Txid: snap.Txid + 1, Attempt: batch.Attempt{Epoch: snap.Epoch + 1, N: 1}, Attempts: 1, Time: now.UTC().Truncate(time.Millisecond),
		Reset: true, Imported: in.From, ResetSinks: sinks, Build: exec.Build(), Plan: p.Sum(), Committed: now.UTC(),
	}
	if e.Semantics, err = txstate.SemanticsOf(ctx, store, snap.Txid); err != nil { // only a run raises the version
		return e, err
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
			e.HeldSinks = waitingSinks(p, &last)
		}
	}
	saved := map[batch.Partition]txstate.SavedPosition{}
	for _, p := range snap.Positions {
		saved[p.Partition] = p
	}
	moves := slices.Clone(in.Moves)
	sorting.Sort(moves, func(a, b Move) int { return a.Compare(b.Partition) })
	for _, m := range moves {
		if m.Topic == "" {
			panic("reset: a reset of a partition without a topic")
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
	for _, s := range in.States {
		compute.AddImport(&c, &e, s, db.Shards())
	}
	e.Chain = compute.Chain(snap.Chain, &e)
	// The input before a reset is often gone, so a replay of the batches after it needs a starting point.
	if snap.Txid > 0 && len(sinks) == 0 {
		if _, err := db.MakeBase(ctx, now); err != nil {
			return e, err
		}
	}
	if err := store.Claim(ctx, e.Attempt.Epoch); err != nil {
		return e, err
	}
	c.Entry, c.Positions = e, exec.ResetPositions(&e, func(p batch.Partition) txstate.SavedPosition { return saved[p] })
	return e, db.Commit(ctx, []pebblestate.Commit{c})
}
