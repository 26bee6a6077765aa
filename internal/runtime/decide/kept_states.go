package decide

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/base/humanize"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/op/updater"
	"github.com/tridentd/tridentd/internal/plan"
)

// checkKeptStates refuses to keep rows that the new pipeline cannot continue, although the definitions do not show it.
func (d *Decision) checkKeptStates(f *Facts) error {
	if err := d.checkRetimed(); err != nil {
		return err
	}
	if !d.Request.describing && len(d.Open) == 0 { // open differences are reported first
		if err := d.checkCells(f); err != nil {
			return err
		}
	}
	return d.checkWaitingRecords(f)
}

// checkRetimed refuses to keep a state that depends on an event time which the fill computes again.
func (d *Decision) checkRetimed() error {
	p := d.Change.Plan
	for _, e := range p.Exchanges {
		own := e.OwnState()
		if own == nil || !d.Keeps(own.Schema.Name) {
			continue
		}
		for _, i := range own.TimeSources {
			if id := p.Sources[i].ID; slices.Contains(d.Retimed, id) {
				return needsRebuild(&d.Change.Is, own.Schema.Name, phrase.Of(
					"the event time of %s is recomputed, but %s is kept and depends on the previous event time",
					phrase.Source(id), phrase.State(d.Roles.Owner(own.Schema.Name))))
			}
		}
	}
	return nil
}

// checkCells returns an error if a state would keep aggregate cells that the new pipeline cannot combine with its own.
// Comparing definitions misses this if the stored definition does not record the kinds of cells, or if a removed state
// returns to the pipeline.
func (d *Decision) checkCells(f *Facts) error {
	is := &d.Change.Is
	for _, s := range is.States {
		name := s.Schema.Name
		old := d.OldName(name)
		if s.Cells != nil && old != "" && !d.Fills(name) && !d.IsRewritten(name) && !f.mayHaveCells(old, s.Cells) {
			return needsRebuild(is, name, phrase.Of("the argument of an aggregate of %s has another type than its "+
				"stored values, which cannot be combined with new ones", phrase.State(name)))
		}
	}
	return nil
}

// checkWaitingRecords refuses to keep the table of an updater that is no longer in time order while records wait for
// it. Their offsets have been committed, so they would be lost.
func (d *Decision) checkWaitingRecords(f *Facts) error {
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
			return err
		}
		if count > 0 {
			d.needsRebuild = append(d.needsRebuild, table)
			d.Refusal = d.Change.Refusal(phrase.Errorf("%s is no longer updated in time order, but %s for the watermark; "+
				"if the input has ended, drain the previous program first",
				phrase.State(table), humanize.Count(count, "record still waits", "records still wait")))
		}
	}
	return nil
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
