package migrate

import (
	"slices"
	"sync/atomic"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/txstate"
)

// A row can be late in a fill although the recorded batch has counted it. The migration adds such rows to the rejected
// rows of the store, and reports how many there are.

// countLateRows returns a counter of the rows that a replay with the given options rejects as late.
func countLateRows(o *replay.Options) *atomic.Int64 {
	late := new(atomic.Int64)
	next := o.Committed
	o.Committed = func(e *txstate.Entry) {
		late.Add(e.Counts.Late)
		if next != nil {
			next(e)
		}
	}
	return late
}

func (f *filling) warnOfLateRows(count int64) {
	if count > 0 {
		f.r.Warn("the fill of %s has left out late rows (%d), which are in _rejected; "+
			"to count them, raise the lateness of their source and rebuild", f.subject(), count)
	}
}

// addLateRows adds the late rows of the replay to compute.RejectedState, as rejected by the given txid. It leaves the state
// alone if that has all of them.
func (f *switchRows) addLateRows(txid batch.Txid) error {
	replayed, isUsed := f.staged[f.Replayed]
	if !isUsed { // no state gets rows from a replay
		return nil
	}
	stored := f.was.Scan(f.ctx, compute.RejectedState, nil, nil)
	added := compute.UnreportedLateRows(replayed.Scan(f.ctx, compute.RejectedState, nil, nil), stored, txid)
	isAny, err := isNotEmpty(added)
	if isAny {
		f.fill(compute.RejectedSchema(), concat(stored, added))
	}
	return err
}

func isNotEmpty(source rows) (bool, error) {
	for _, err := range source {
		return err == nil, err
	}
	return false, nil
}

// clearCutoffs records that the deduplications and joins which start without rows have forgotten nothing. Without a cutoff,
// they would reject every row that is behind the watermark.
func (f *filling) clearCutoffs() {
	for _, e := range f.Plan.Exchanges {
		if st := e.OwnState(); st != nil && st.Lag > 0 && f.startsEmpty(st.Schema.Name) {
			f.cutoffs[st.Schema.Name] = txstate.NoTime
		}
	}
}

func (f *filling) startsEmpty(name string) bool {
	hasRows := definition.Holds(f.r.Change.Stored)(f.edits.oldName(name)) || f.edits.fills(name)
	return !hasRows || slices.Contains(f.r.Fill.Emptied, name)
}
