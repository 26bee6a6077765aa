package migrate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/decide"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/fill"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// The master of a cluster can migrate its store while the rows stay in the slots (ADR 0071). The fill is the ordinary
// one, and its reads go to the slots. The slots then prepare the new rows like the write sets of a batch, and the
// migration's ledger entry commits them.

// The master holds the new rows of such a migration in memory, and each slot decodes its part. One worker may do both for
// all slots.
const (
	// maxSlotBytes bounds that memory, and so does a fraction of the memory limit.
	maxSlotBytes       = 256 << 20
	slotBytesOfLimit   = 4
	slotCopiesPerWrite = 3  // the master's, a slot's, and the spare capacity of their buffers
	slotBytesPerWrite  = 80 // a decoded state.Write, with the same allowance
)

// slotBytesLimit returns how much memory the new rows may take.
func slotBytesLimit(b exec.Budget) int64 {
	if b.Limit == 0 {
		return maxSlotBytes
	}
	return min(b.Limit/slotBytesOfLimit, maxSlotBytes)
}

// needsAllRows returns the refusal of a migration that needs a whole store. It has changed nothing.
func needsAllRows(reason string) error {
	cause := errors.New("the change needs the rows of all slots on one worker: " + reason)
	return batch.NewError(batch.Permanent, batch.CodePlanChanged, "migrate", cause, "")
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
	e.slots = &slotEdits{
		Slots: slots, count: m.db.Placement().Slots, limit: slotBytesLimit(m.memory()),
		homes: compute.Homes(m.Plan, plan.DefaultShards), is: &r.Change.Is,
	}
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
	case r.Fill.NeedsInput():
		return "it reads earlier input again"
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

// slotEdits passes the rows of a migration to the slots.
type slotEdits struct {
	Slots
	count int                             // the number of slots
	homes map[string]func(key []byte) int // for the new plan
	is    *plan.Definition
	bytes int64 // the memory that the writes take
	limit int64
}

// write passes on a write to a state that the slots hold.
func (s *slotEdits) write(name string, w state.Write) error {
	home := s.homes[name]
	size := slotBytesPerWrite + slotCopiesPerWrite*(len(name)+len(w.Key)+len(w.Value))
	if home == nil {
		size *= s.count
	}
	s.bytes += int64(size)
	switch {
	case s.bytes > s.limit:
		return needsAllRows(fmt.Sprintf("its new rows would take more than %d MiB of memory", s.limit>>20))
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
func (f *switchRows) switchWithSlots(db *pebblestate.DB, m pebblestate.Migration, taken []fill.StagedState) error {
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
	taken = slices.DeleteFunc(taken, func(s fill.StagedState) bool { return f.isInSlots(s.Schema.Name) })
	m.Filled = f.filled
	filled, err := f.moveFilledRows()
	if err != nil {
		return err
	}
	// An index that gets its first rows, such as that of the timers, is placed by the write that decides the change.
	written := slices.DeleteFunc(slices.Sorted(maps.Keys(m.Writes)), func(name string) bool { return !f.isInSlots(name) })
	if err := f.moveWrites(m.Writes); err != nil {
		return err
	}
	if err := f.slots.Prepare(f.ctx, m.Entry.Txid, slices.Concat(m.Drop, filled)); err != nil {
		return err
	}
	if err := fill.Stores.MigratePlaced(f.ctx, db, m, taken, slices.Concat(filled, written)); err != nil {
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

// moveWrites passes the writes that belong in the slots to them, and removes those from byState.
func (f *switchRows) moveWrites(byState map[string][]state.Write) error {
	for _, name := range slices.Sorted(maps.Keys(byState)) {
		if !f.isInSlots(name) {
			continue
		}
		for _, w := range byState[name] {
			if err := f.slots.write(name, w); err != nil {
				return err
			}
		}
		delete(byState, name)
	}
	return nil
}
