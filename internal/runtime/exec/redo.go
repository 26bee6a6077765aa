package exec

import (
	"context"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/timing"
	"github.com/tridentd/tridentd/internal/runtime/verify"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// ResetPositions returns the positions that a reset entry leaves. was returns a partition's position before it.
func ResetPositions(e *txstate.Entry, was func(batch.Partition) txstate.SavedPosition) []txstate.SavedPosition {
	all := make([]txstate.SavedPosition, len(e.Ranges))
	for i, r := range e.Ranges {
		p := was(r.Partition)
		p.Position = r.Position()
		p.MovedAt = e.Time
		p.Txid = e.Txid
		if p.Joined == 0 {
			p.Joined = e.Txid
		}
		all[i] = p
	}
	return all
}

// redo repeats a recorded reset during a replay. before is the recorded chain of the previous entry. If compare is set
// and the chain differs, nothing is written. No batch is in flight.
func (x *Executor) redo(ctx context.Context, want *txstate.Entry, before uint64, compare bool) (d *verify.Difference, _ error) {
	e := want.Clone()
	e.States, e.Statics = nil, nil
	var c pebblestate.Commit
	if err := x.reimport(ctx, want, &c, &e); err != nil {
		return nil, x.located(err, e.Txid)
	}
	if err := x.planner.beginReset(&e); err != nil {
		return nil, x.located(err, e.Txid)
	}
	if now := compute.Chain(before, &e); want.Chain != 0 && now != want.Chain {
		d = &verify.Difference{Txid: e.Txid, What: "chain", Want: fmt.Sprintf("%016x", want.Chain), Got: fmt.Sprintf("%016x", now)}
		if compare {
			return d, nil
		}
	}
	head, _ := x.line.state()
	e.Chain = compute.Chain(head.Chain, &e)
	c.Entry, c.Keep = e, x.plan.Ledger.Changes
	c.Positions = ResetPositions(&e, func(p batch.Partition) txstate.SavedPosition {
		was, _ := x.line.position(p)
		return was
	})
	if err := x.db().Commit(ctx, []pebblestate.Commit{c}); err != nil {
		return d, x.located(err, e.Txid)
	}
	reset := &compute.Job{Batch: &batch.Batch{Txid: e.Txid, Joined: e.Joined, HeldWatermarks: head.Times.Held}}
	head.Times = x.stages.TimesAfter(reset, head.Times, nil)
	x.planner.finishReset(&e, head.Carry, c.Positions)
	if x.cfg.Hooks.OnWrites != nil {
		x.cfg.Hooks.OnWrites(e.Txid, c.Sets)
	}
	if x.cfg.Hooks.OnCommit != nil {
		x.cfg.Hooks.OnCommit(&e)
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
			p.setCursor(txstate.AdmittedAt(at))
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
func (p *planner) finishReset(e *txstate.Entry, c compute.Carry, moved []txstate.SavedPosition) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dropJoined(e.Joined)
	for _, at := range moved {
		p.setCursor(at)
	}
	p.line.advance(e, c, moved, timing.Committed{Batch: &batch.Batch{Txid: e.Txid, Time: e.Time}})
}

// reimport repeats an import of rows into states, from the copies that the original store keeps as static tables.
func (e *env) reimport(ctx context.Context, want *txstate.Entry, c *pebblestate.Commit, entry *txstate.Entry) error {
	fail := func(format string, args ...any) error {
		return batch.NewError(batch.Permanent, batch.CodeUnreplayable, "plan", fmt.Errorf(format, args...), "start from a savepoint made after the import")
	}
	schemas := compute.SchemasOf(e.plan)
	for _, v := range want.Statics {
		i := slices.IndexFunc(schemas, func(s state.Schema) bool { return compute.ImportTable(s.Name) == v.Name })
		if i < 0 {
			return fail("txid %d imported rows of %s, which the pipeline doesn't keep", want.Txid, v.Name)
		}
		name := schemas[i].Name
		t, ok, err := e.staticWith(ctx, v.Name, v.Digest)
		switch {
		case err != nil:
			return err
		case !ok || len(t.Parts) != 1:
			return fail("what txid %d imported into state %s isn't in the store any more", want.Txid, name)
		}
		s := compute.ImportedState{Schema: schemas[i]}
		for _, r := range t.Parts[0].Records {
			s.Rows = append(s.Rows, compute.ImportedRow{Key: r.Key, Value: r.Value})
		}
		compute.AddImport(c, entry, s, e.cfg.Shards)
	}
	return nil
}
