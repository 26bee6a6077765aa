package migrate

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/changeplan"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
	"github.com/tridentd/tridentd/window"
)

// A window that began before the available input is incomplete. It keeps its stored rows if its state still has the same
// form. Otherwise the state gets a cutoff, and does not emit that window when it closes: see plan.Cutoffs. The
// same holds for a ranking of windows, the frame of an OVER window and the interval in which a join looks for a match.

// missing bounds the times of the records that a fill lacks from one source. Each is txstate.NoTime if it lacks none.
type missing struct{ eventTime, batchTime int64 }

// windowCutoffs returns the known cutoffs, and those of the states whose owners are among the given ones. bySource has
// what those owners lack.
func (f *filling) windowCutoffs(owners map[string]bool, bySource map[string]missing, known plan.Cutoffs) plan.Cutoffs {
	cutoffs := plan.Cutoffs{}
	withheld := map[string]int64{} // by state, the latest event time of a result that it does not emit
	for _, e := range f.Plan.Exchanges {
		st := e.Rows()
		if st == nil || !e.CanWithhold() && st.Reach == 0 {
			continue
		}
		name := st.Schema.Name
		cutoff, isCut := known[name]
		switch {
		case isCut:
		case owners[f.r.Roles.Owner(name)]:
			cutoff, isCut = cutoffAfter(st, f.latestMissing(e, bySource, withheld))
		case !e.CanWithhold(): // it delays the gap that a state upstream leaves
			cutoff, isCut = cutoffAfter(st, f.latestMissing(e, nil, withheld))
		}
		if isCut {
			withheld[name] = latestWithheld(e, cutoff)
		}
		if isCut && e.CanWithhold() {
			cutoffs[name] = cutoff
		}
	}
	return cutoffs
}

// cutoffAfter returns the cutoff of a state whose input lacks rows up to a time, which may be txstate.NoTime.
func cutoffAfter(st *plan.State, latest int64) (cutoff int64, isCut bool) {
	gap := max(st.Gap, 1) // a session that begins within the gap may continue a lost one
	return opstate.Plus(opstate.Plus(latest, st.Reach), gap), latest != txstate.NoTime
}

// latestWithheld returns the latest event time of a result that an exchange with a cutoff lacks, or txstate.NoTime if its
// results have none. A session can last indefinitely, so it is taken to end with the gap after the cutoff.
func latestWithheld(e *plan.Exchange, cutoff int64) int64 {
	st := e.Rows()
	switch {
	case e.OwnState().Clock == plan.ClockBatch:
		return txstate.NoTime
	case st.Schema.Window != nil:
		return lastEnd(st.Schema.Window, cutoff-1) - 1
	}
	return opstate.Plus(cutoff-1, st.Gap)
}

// cutKeptReaders cuts the windows of kept states that would have got results which a filled state now withholds. No
// batch may run.
func (f *filling) cutKeptReaders(ctx context.Context) error {
	if len(f.cutoffs) == 0 {
		return nil
	}
	pending, err := f.pendingCutoffs(ctx)
	if err != nil {
		return err
	}
	earlier, err := f.keptCutoffs(ctx)
	if err != nil {
		return err
	}
	kept := map[string]bool{}
	for _, s := range f.r.Change.Is.States {
		kept[s.Schema.Name] = !f.edits.fills(s.Schema.Name)
	}
	cutoffs := f.windowCutoffs(kept, nil, pending)
	for _, name := range slices.Sorted(maps.Keys(cutoffs)) {
		if was, wasCut := earlier[name]; kept[name] && (!wasCut || was < cutoffs[name]) {
			f.cutWindows(name, cutoffs[name])
			// The cutoff also covers the complete windows that it has emitted, so a fill cannot take those from its rows.
			f.cutReaders = append(f.cutReaders, name)
		}
	}
	return nil
}

// keptCutoffs returns the stored cutoffs of the states that keep their rows.
func (f *filling) keptCutoffs(ctx context.Context) (plan.Cutoffs, error) {
	stored, err := compute.StoredCutoffs(ctx, f.env.Host)
	return definition.OfKeptRows(f.transition(0, f.now), stored), err
}

// pendingCutoffs returns those of the fill's cutoffs that withhold results which no batch has emitted yet.
func (f *filling) pendingCutoffs(ctx context.Context) (plan.Cutoffs, error) {
	watermarks, err := f.watermarksBeforeLastBatch(ctx)
	if err != nil {
		return nil, err
	}
	pending := plan.Cutoffs{}
	for _, e := range f.Plan.Exchanges {
		if !e.CanWithhold() {
			continue
		}
		st := e.Rows()
		cutoff, isCut := f.cutoffs[st.Schema.Name]
		emitsFinal := st.Withholds || st.Emit&plan.EmitCloses != 0
		if isCut && emitsFinal && latestWithheld(e, cutoff) >= f.leastWatermark(e.OwnState(), watermarks) {
			pending[st.Schema.Name] = cutoff
		}
	}
	return pending, nil
}

// inheritCutoffs cuts the windows of states that are computed from the rows of incomplete ones. It returns the cutoffs
// with which they must be computed.
func (f *filling) inheritCutoffs(ctx context.Context, states []string) (plan.Cutoffs, error) {
	known, err := f.keptCutoffs(ctx)
	if err != nil {
		return nil, err
	}
	maps.Copy(known, f.cutoffs)
	owners := map[string]bool{}
	for _, name := range states {
		owners[f.r.Roles.Owner(name)] = true
	}
	cutoffs := f.windowCutoffs(owners, nil, known)
	for _, name := range states {
		if cutoff, isCut := cutoffs[name]; isCut {
			f.cutWindows(name, cutoff)
		}
	}
	return cutoffs, nil
}

// lastEnd returns the end of the last window that covers a time. In a time zone, it returns an upper bound.
func lastEnd(w *state.Window, at int64) int64 {
	if w.Zone != "" {
		return w.End(at)
	}
	return w.End(window.Start(at, cmp.Or(w.Slide, w.Size), w.Offset))
}

// latestMissing returns the latest time of a row that an exchange lacks, by its own clock.
func (f *filling) latestMissing(e *plan.Exchange, bySource map[string]missing, withheld map[string]int64) int64 {
	is := &f.r.Change.Is
	own := e.OwnState()
	names := []string{own.Schema.Name}
	latest := txstate.NoTime
	if own.Clock == plan.ClockBatch {
		for _, source := range f.Plan.SourcesFor(is, names) {
			if m, lacks := bySource[source]; lacks {
				latest = max(latest, m.batchTime)
			}
		}
		return latest
	}
	for _, i := range own.TimeSources {
		if m, lacks := bySource[f.Plan.Sources[i].ID]; lacks && !slices.Contains(own.LookedUp, i) {
			latest = max(latest, m.eventTime)
		}
	}
	for upstream := range is.Lineage(names) { // order: a maximum
		if at, withholds := withheld[upstream]; withholds {
			latest = max(latest, at)
		}
	}
	return latest
}

// missingIn bounds the times of the records in gaps. The ledger has only the latest event time of each batch. Where a
// gap ends within a batch, or before the ledger, a lost record is taken to be at most the source's lateness ahead of the
// first one that is left.
func (f *filling) missingIn(ctx context.Context, filler *replay.Filler, gone map[string][]plan.Gap) (map[string]missing, error) {
	db, err := f.stage(ctx)
	if err != nil {
		return nil, err
	}
	firstTimes, err := filler.FirstEventTimes(ctx, db)
	if err != nil {
		return nil, err
	}
	bySource := map[string]missing{}
	for _, s := range f.Plan.Sources {
		m := missing{txstate.NoTime, txstate.NoTime}
		for _, g := range gone[s.ID] {
			m.batchTime = max(m.batchTime, g.Time.UnixNano())
			// The offsets without records are usually the markers of transactions.
			if s.Time == nil || g.Kind == plan.GapTrimmed || g.Kind == plan.GapUnproven {
				continue
			}
			latest := g.EventTime
			if slices.Contains(f.r.Retimed, s.ID) {
				latest = txstate.NoTime
			}
			if first, known := firstTimes[g.Partition]; known && g.Kind == plan.GapExpired {
				estimate := first + int64(s.Time.Lateness)
				if latest == txstate.NoTime || !g.IsTight && estimate < latest {
					latest = estimate
				}
			}
			m.eventTime = max(m.eventTime, latest)
		}
		bySource[s.ID] = m
	}
	return bySource, nil
}

// settleWindows restores the stored rows of the incomplete windows of a replay, or else keeps their cutoffs.
func (f *filling) settleWindows(ctx context.Context, staged *pebblestate.DB, scope *replayScope, cutoffs plan.Cutoffs) error {
	stored, err := compute.StoredCutoffs(ctx, f.env.Host)
	if err != nil {
		return err
	}
	for _, e := range f.Plan.Exchanges {
		if !scope.fills(e.Rows()) {
			continue
		}
		name := e.Rows().Schema.Name
		cutoff, isCut := cutoffs[name]
		if !isCut {
			continue
		}
		if !f.r.CanRestoreWindows(e) {
			f.cutWindows(name, cutoff)
			continue
		}
		if err := f.restoreWindows(ctx, staged, name, cutoff); err != nil {
			return err
		}
		if earlier, wasCut := stored[name]; wasCut {
			f.cutWindows(name, min(earlier, cutoff))
		}
	}
	return nil
}

func (f *filling) restoreWindows(ctx context.Context, staged *pebblestate.DB, name string, cutoff int64) error {
	isOfWindows := func(l changeplan.Loss) bool { return l.What == changeplan.Windows }
	if !slices.ContainsFunc(f.r.Plan.Losses, isOfWindows) { // otherwise a view loses what its operator keeps
		f.r.Warn("%s keeps the stored rows of the windows that began by %s, because some of their input is gone",
			f.label(name), f.lastIncompleteStart(name, cutoff))
	}
	end := value.AppendKeyTime(nil, cutoff)
	if err := f.env.Restore(ctx, staged, name, state.Span{To: end}); err != nil {
		return err
	}
	prefix := value.AppendKeyString(nil, name)
	return f.env.Restore(ctx, staged, compute.WindowsSchema().Name, state.Span{From: prefix, To: slices.Concat(prefix, end)})
}

// cutWindows makes the switch store a state's cutoff.
func (f *filling) cutWindows(name string, cutoff int64) {
	f.cutoffs[name] = cutoff
	f.r.Warn("%s emits no final results for the windows that began by %s, because they are incomplete",
		f.label(name), f.lastIncompleteStart(name, cutoff))
}

// lastIncompleteStart words a state's cutoff in the time of the records.
func (f *filling) lastIncompleteStart(name string, cutoff int64) string {
	for _, e := range f.Plan.Exchanges {
		if e.CanWithhold() && e.Rows().Schema.Name == name {
			cutoff -= e.Rows().Reach
		}
	}
	return plan.TimeText(cutoff - 1)
}

// cutBegunWindows gives cutoffs to the states that start empty. No batch may run.
func (f *filling) cutBegunWindows(ctx context.Context, owners map[string]bool) error {
	head, err := f.env.Host.Store().Load(ctx)
	if err != nil {
		return err
	}
	bySource := map[string]missing{}
	for _, at := range head.Positions {
		if at.Topic == "" || at.Txid == 0 {
			continue
		}
		source := cmp.Or(f.edits.Sources[at.Source], at.Source)
		m, seen := bySource[source]
		if !seen {
			m = missing{eventTime: txstate.NoTime, batchTime: head.Time.UnixNano()}
		}
		if !slices.Contains(f.r.Retimed, source) {
			m.eventTime = max(m.eventTime, at.EventTime)
		}
		bySource[source] = m
	}
	cutoffs := f.windowCutoffs(owners, bySource, nil)
	for _, e := range f.Plan.Exchanges {
		if !e.CanWithhold() {
			continue
		}
		name := e.Rows().Schema.Name
		if cutoff, isCut := cutoffs[name]; isCut {
			f.cutWindows(name, cutoff)
		} else if owners[f.r.Roles.Owner(name)] {
			f.r.Warn("the first windows of %s may be incomplete, because no earlier event time is known", f.label(name))
		}
	}
	return nil
}
