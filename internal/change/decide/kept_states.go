package decide

import (
	"bytes"
	"cmp"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/op/updater"
	"github.com/tridentd/tridentd/internal/plan"
)

// checkKeptStates refuses to keep rows that the new pipeline cannot continue, although the definitions do not show it.
func (d *Decision) checkKeptStates(f *Facts) (*batch.Error, error) {
	waiting, err := d.checkWaitingRecords(f)
	if err != nil {
		return nil, err
	}
	if retimed := d.checkRetimed(); retimed != nil {
		return retimed, nil
	}
	for _, name := range d.Fill.Scratch {
		if d.Roles.Is(name, plan.RoleEarly) { // the filled states would never get what only the replay holds back
			return d.needsRebuild(name, phrase.Of("windows with early results must be rebuilt with whatever is filled from them: %s",
				phrase.And(plandiff.UserNames(&d.Change.Is, []string{name})))), nil
		}
	}
	cells, err := d.checkCells(f)
	return cmp.Or(cells, waiting), err
}

// needsRebuild returns the refusal to keep the rows of a state.
func (d *Decision) needsRebuild(name string, reason phrase.Phrase) *batch.Error {
	d.missing.Rebuild = union(d.missing.Rebuild, plandiff.UserNames(&d.Change.Is, []string{name}))
	return d.Change.Refusal(phrase.Errorf("%s", reason))
}

// checkRetimed refuses to keep a state that depends on an event time which the fill computes again.
func (d *Decision) checkRetimed() *batch.Error {
	p := d.Change.Plan
	for _, e := range p.Exchanges {
		own := e.OwnState()
		if own == nil || !d.Keeps(own.Schema.Name) {
			continue
		}
		for _, i := range own.TimeSources {
			if id := p.Sources[i].ID; slices.Contains(d.Retimed, id) {
				return d.needsRebuild(own.Schema.Name, phrase.Of(
					"the event time of %s is recomputed, but %s is kept and depends on the previous event time",
					phrase.Source(id), phrase.State(d.Roles.Owner(own.Schema.Name))))
			}
		}
	}
	return nil
}

// checkCells refuses to keep aggregate cells that the new pipeline cannot combine with its own.
// Comparing definitions misses this if the stored definition does not record the kinds of cells, or if a removed state
// returns to the pipeline.
//
// The slots of a cluster are asked only about the states that the definitions leave in doubt, and only by the migration
// itself. Before that, no master may be running to make them answer.
func (d *Decision) checkCells(f *Facts) (*batch.Error, error) {
	canMigrateNow := d.Request.Stopped && len(f.Head.Recorded) == 0
	if d.Request.describing || f.isInSlots() && !canMigrateNow {
		return nil, nil
	}
	for _, s := range d.Change.Is.States {
		if !d.keepsCells(s) || f.isInSlots() && !d.hasDoubtfulCells(s) {
			continue
		}
		name := s.Schema.Name
		fits, err := f.mayHaveCells(d.OldName(name), s.Cells)
		if err != nil {
			return nil, phrase.Errorf("checking the stored values of %s: %w", phrase.State(name), err)
		}
		if !fits {
			return d.needsRebuild(name, phrase.Of("the argument of an aggregate of %s has another type than its "+
				"stored values, which cannot be combined with new ones", phrase.State(name))), nil
		}
	}
	return nil, nil
}

// keepsCells reports whether an aggregate continues its stored cells as they are.
func (d *Decision) keepsCells(s plan.StateDefinition) bool {
	name := s.Schema.Name
	isStored := definition.Holds(d.Change.Stored)(d.OldName(name))
	return s.Cells != nil && isStored && !d.Fills(name) && !d.IsRewritten(name)
}

// hasDoubtfulCells reports whether an aggregate keeps cells whose kinds the stored definition does not confirm.
func (d *Decision) hasDoubtfulCells(s plan.StateDefinition) bool {
	was := d.Change.Was.State(d.OldName(s.Schema.Name))
	return d.keepsCells(s) && (was == nil || !bytes.Equal(was.Cells, s.Cells))
}

// DependsOnRows reports whether the decision includes a check that may be left out while the rows are in the slots of a
// cluster: that of failing rows, or of doubtful cells.
func (d *Decision) DependsOnRows() bool {
	return d.Change.EndsFailures(d.Resolution) || slices.ContainsFunc(d.Change.Is.States, d.hasDoubtfulCells)
}

// checkWaitingRecords refuses to keep the table of an updater that is no longer in time order while records wait for
// it. Their offsets have been committed, so they would be lost.
func (d *Decision) checkWaitingRecords(f *Facts) (*batch.Error, error) {
	inTimeOrder := func(def *plan.Definition, table string) bool {
		return def.Types.States[table].Named(updater.RecordType) != nil
	}
	was, is := &d.Change.Was, &d.Change.Is
	for _, stored := range d.Change.Stored {
		old := was.Roles.Owner(stored.Name)
		if !was.Roles.Is(stored.Name, plan.RoleTimers) || !inTimeOrder(was, old) {
			continue
		}
		table := d.NewName(old)
		if !d.Keeps(table) || d.OldName(table) != old || inTimeOrder(is, table) {
			continue
		}
		count, err := f.countWaiting(stored, updater.WaitingRecords{})
		if err != nil {
			return nil, err
		}
		if count > 0 {
			return d.needsRebuild(table, phrase.Of("%s is no longer updated in time order, but %s for the watermark; "+
				"to keep them, keep engine.UpdateInTimeOrder or, if the input has ended, drain the previous program first",
				phrase.State(table), phrase.Count(count, "record still waits", "records still wait"))), nil
		}
	}
	return nil, nil
}

// CanRestoreWindows reports whether the stored rows of single windows can replace those of a replay. They must have the
// same form, and no other filled rows may depend on them.
func (d *Decision) CanRestoreWindows(e *plan.Exchange) bool {
	st := e.Rows()
	name := st.Schema.Name
	was, is := d.Change.Was.State(name), d.Change.Is.State(name)
	if was == nil || !d.Stays(name) || len(d.Retimed) > 0 {
		return false
	}
	isPlain := e.Process() == nil && e.Custom == nil && !st.Derived && !st.Lists
	hasFollowers := e.Retract != nil || st.Emit&plan.EmitDeletes != 0
	return isPlain && !hasFollowers && reflect.DeepEqual(was.Schema, is.Schema) && bytes.Equal(was.Cells, is.Cells)
}
