package migrate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/decide"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// The master of a cluster can migrate its store while the rows stay in the slots (ADR 0071). The fill is the ordinary
// one, and its reads go to the slots. The slots then prepare the new rows like the write sets of a batch, and the
// migration's ledger entry commits them.

// ErrNeedsAllRows is wrapped by the refusal of a migration that needs a whole store. It has changed nothing.
var ErrNeedsAllRows = errors.New("the change needs the rows of all slots on one worker")

func needsAllRows(reason string) error {
	return batch.NewError(batch.Permanent, batch.CodePlanChanged, "migrate", fmt.Errorf("%w: %s", ErrNeedsAllRows, reason), "")
}

// Slots are the slots of a cluster, as its master sees them during one attempt at a migration.
type Slots interface {
	// Attempt returns the attempt that the migration's ledger entry must have.
	Attempt() batch.Attempt
	// Write adds a write to the part of the slot that has the shard home. If home is negative, every slot gets it.
	// The last write of a key counts.
	Write(home int, name string, w state.Write)
	// Prepare returns when each slot has made its part durable: the deletion of all its rows of the cleared states,
	// and then its writes. The parts take effect only if the ledger commits that txid and attempt. It is called once.
	Prepare(ctx context.Context, txid batch.Txid, cleared []string) error
	// Commit tells the slots that the ledger has the entry.
	Commit()
}

// OnSlots is InPlace for the store of a cluster's master, which HasCurrentFormat. It also applies a declared migration.
func (d Run) OnSlots(ctx context.Context, slots Slots) (Result, error) {
	m := d.migration(decide.Request{Automatic: d.Plan.AutoMigration, Stopped: true})
	result, r, e, err := m.decideInPlace(ctx)
	if err != nil || len(e.Did) == 0 {
		return result, decide.Misfit(d.Plan, err)
	}
	if reason := whyNotOnSlots(m.Plan, r); reason != "" {
		return result, needsAllRows(reason)
	}
	homes := compute.Homes(m.Plan, plan.DefaultShards)
	if err := checkNoneOnMaster(ctx, m.db, homes, r); err != nil {
		return result, err
	}
	e.slots = &slotEdits{Slots: slots, homes: homes, is: &r.Change.Is, written: map[string]bool{}}
	result, err = m.applyInPlace(ctx, result, r, e, m.apply)
	return result, decide.Misfit(d.Plan, err)
}

// whyNotOnSlots returns why a change needs a whole store, or "" if it does not.
func whyNotOnSlots(p *plan.Plan, r *resolution) string {
	rewrites := len(r.Alterations) + len(r.Rewrites) + len(r.Reshaped) + len(r.Timers) + len(r.CorrectedTables())
	isOfSink := func(s plandiff.Step) bool { return s.Kind == plandiff.Sink }
	isReplaced := func(s *plan.Source) bool { return !r.Keeps(s.ID) }
	changesSink := len(r.Resends) > 0 || slices.ContainsFunc(r.Steps, isOfSink)
	switch {
	case len(r.Renames()) > 0: // the slots' journals know states by their names
		return "it renames stored rows"
	case len(r.Change.Was.Split) > 0: // the master and the slots each have a part of those states
		return "an earlier release has split some states"
	case rewrites > 0:
		return "it rewrites stored rows"
	case r.Copies.Write != nil && slices.ContainsFunc(r.Copies.Write.Sources, isReplaced):
		return "an operator keeps a copy of rows that are replaced" // reads would go to the slots of the new rows
	case r.Change.EndsFailures(r.Resolution):
		return "it depends on whether a row is failing"
	case changesSink && p.SlotSinks() != nil: // the slots' receipts may not fit the new sink
		return "it changes a sink, and the slots deliver output"
	}
	return ""
}

// checkNoneOnMaster refuses a change after which the slots would run a state whose rows the master has. A distribution
// leaves there the rows of the states that the pipeline has lost by then, and such a state can return.
func checkNoneOnMaster(ctx context.Context, db *pebblestate.DB, homes map[string]func([]byte) int, r *resolution) error {
	snap, err := db.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	for _, name := range slices.Sorted(maps.Keys(homes)) {
		if pebblestate.InSlots(snap, name) || r.Fills(name) {
			continue
		}
		last, err := snap.LastKey(ctx, name)
		if err != nil {
			return err
		}
		if last != nil {
			return needsAllRows("a removed state returns, whose rows were never distributed")
		}
	}
	return nil
}

// slotEdits passes the rows of a migration to the slots.
type slotEdits struct {
	Slots
	homes map[string]func(key []byte) int // for the new plan
	is    *plan.Definition
	// written has the states of all writes so far.
	written map[string]bool
}

// write passes on a write to a state that the slots hold.
func (s *slotEdits) write(name string, w state.Write) error {
	home := s.homes[name]
	s.written[name] = true
	switch {
	case home != nil:
		s.Write(home(w.Key), name, w)
	case w.Op == state.Delete: // of a timer, after the last operator with timers has been removed
		s.Write(-1, name, w)
	default:
		return needsAllRows("no slot is known for the rows of " + name)
	}
	return nil
}

// isInSlots reports whether the slots hold a state after the migration.
func (f *switchRows) isInSlots(name string) bool {
	return f.slots.homes[name] != nil || pebblestate.InSlots(f.was, name)
}

// switchWithSlots has the slots prepare their part of a migration, and then commits it together with the master's part.
func (f *switchRows) switchWithSlots(db *pebblestate.DB, m pebblestate.Migration, taken []pebblestate.StagedState) error {
	for _, s := range taken {
		if name := s.Schema.Name; !f.isInSlots(name) && f.slots.is.State(name) != nil {
			return needsAllRows("no slot is known for the rows of " + name)
		}
	}
	for _, s := range taken {
		if f.isInSlots(s.Schema.Name) {
			f.fill(s.Schema, f.scan(f.staged[s.Store], s.Name))
		}
	}
	taken = slices.DeleteFunc(taken, func(s pebblestate.StagedState) bool { return f.isInSlots(s.Schema.Name) })
	m.Filled = f.filled
	filled, err := f.moveFilledRows()
	if err != nil {
		return err
	}
	// An index that gets its first rows, such as that of the timers, is placed by the write that decides the change.
	written := slices.Sorted(maps.Keys(f.slots.written))
	if err := f.slots.Prepare(f.ctx, m.Entry.Txid, slices.Concat(m.Drop, filled)); err != nil {
		return err
	}
	if err := pebblestate.MigratePlaced(f.ctx, db, m, taken, slices.Concat(filled, written)); err != nil {
		return err
	}
	f.slots.Commit()
	return nil
}

// moveFilledRows passes the rows of the filled states that belong in the slots to them, and returns their names. The
// master's store gets those states without rows.
func (f *switchRows) moveFilledRows() (names []string, _ error) {
	for i, s := range f.filled {
		if !f.isInSlots(s.Name) {
			continue
		}
		err := eachRow(f.sources[i], func(key, val []byte) error {
			return f.slots.write(s.Name, state.Write{Op: state.Set, Key: key, Value: val})
		})
		if err != nil {
			return nil, err
		}
		f.sources[i] = concat()
		names = append(names, s.Name)
	}
	return names, nil
}

// updateInSlots deletes some rows of an index that the slots hold, and then sets others.
func (f *switchRows) updateInSlots(index string, leaving, entering rows) error {
	write := func(op state.Op) putRow {
		return func(key, val []byte) error { return f.slots.write(index, state.Write{Op: op, Key: key, Value: val}) }
	}
	if err := eachRow(leaving, write(state.Delete)); err != nil {
		return err
	}
	return eachRow(entering, write(state.Set))
}
