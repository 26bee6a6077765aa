package replay

import (
	"cmp"
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/txstate"
)

// A lookup in current rows needs its table before the first record. The recorded batches may have another order, because
// they ran without that lookup.

// Arrival says when the recorded batches have read a table, compared with the streams that look it up.
type Arrival uint8

// The kinds of Arrival, from the best to the worst.
const (
	InTime      Arrival = iota // it was complete for their first record
	PerhapsLate                // it has got later rows, which may be changes or the rest of its first content
	Late                       // it was empty for their first record
	Unread                     // no run has opened it
)

// ArrivalOf compares the table of a lookup with its streams. renamed is as Filling.Sources.
func ArrivalOf(ctx context.Context, p *plan.Plan, o Options, renamed map[string]string, l fillplan.Lookup) (Arrival, error) {
	r := newRun(p, o)
	if err := r.chooseRange(ctx); err != nil {
		return InTime, err
	}
	r.first, _ = o.Store.Ledger()
	r.first = max(r.first, 1)
	if err := r.followRenames(ctx, renamed); err != nil {
		return InTime, err
	}
	hasMoved := func(at txstate.SavedPosition) bool { return at.Topic != "" && at.Txid > 0 }
	saved := r.positionsOf(renamed, l.Table)
	ofStreams := r.positionsOf(renamed, l.Streams...)
	switch {
	case !slices.ContainsFunc(ofStreams, hasMoved):
		return InTime, nil
	case !l.ComesFirst:
		return r.arrivalAlongside(ctx, l, saved, r.precedesLedger(ofStreams))
	case len(saved) == 0:
		return Unread, nil
	}
	return r.arrivalInLedger(ctx, l, saved, r.precedesLedger(ofStreams))
}

// precedesLedger reports whether batches that have been trimmed may have read from any of the positions.
func (r *run) precedesLedger(positions []txstate.SavedPosition) bool {
	return slices.ContainsFunc(positions, func(at txstate.SavedPosition) bool { return at.Joined != 0 && at.Joined < r.first })
}

// arrivalAlongside is for a table that is read alongside its streams. A running lookup would have found the same rows as
// the replay does, unless the table was added to the pipeline later. saved has the table's positions, and
// hasRecords says that the streams precede the ledger.
func (r *run) arrivalAlongside(
	ctx context.Context, l fillplan.Lookup, saved []txstate.SavedPosition, hasRecords bool,
) (Arrival, error) {
	late := Late
	if len(saved) == 0 {
		late = Unread
	}
	if hasRecords && len(saved) > 0 && !r.precedesLedger(saved) {
		return late, nil
	}
	checked := map[uint64]bool{} // the plans that have the table
	for e, err := range r.entries(ctx, r.first, r.last) {
		if err != nil {
			return InTime, err
		}
		isOfStream := func(g txstate.RangeEntry) bool { return slices.Contains(l.Streams, r.sourceName(e.Txid, g.Source)) }
		if e.Reset || checked[e.Plan] || !hasRecords && !slices.ContainsFunc(e.Ranges, isOfStream) {
			continue
		}
		was, known := r.definition(ctx, e.Plan)
		isTable := func(s plan.Part) bool { return r.sourceName(e.Txid, s.Name) == l.Table }
		if known && !slices.ContainsFunc(was.Sources, isTable) {
			return late, nil
		}
		checked[e.Plan] = true
	}
	if len(saved)+len(checked) == 0 { // the ledger has no batch that could show an earlier plan
		return Unread, nil
	}
	return InTime, nil
}

// arrivalInLedger is for a table that must come first. Its arguments are those of arrivalAlongside.
func (r *run) arrivalInLedger(
	ctx context.Context, l fillplan.Lookup, saved []txstate.SavedPosition, hasRecords bool,
) (Arrival, error) {
	table := l.Table
	mayLoad := exec.MayBeLoading(saved)
	isCopied := slices.Contains(r.plan.DatabaseTables(), table) // its first batch has all rows
	// The rows of a database's table from before an alteration lack the new columns.
	alters := func(s plandiff.LedgerStep) bool { return s.Action == plandiff.ActionAlter && s.Name == table }
	hasRows := r.precedesLedger(saved)
	for e, err := range r.entries(ctx, r.first, r.last) {
		if err != nil {
			return InTime, err
		}
		loads := isCopied && slices.ContainsFunc(plandiff.DecodeSteps(e.Migrated), alters)
		readsStream := false
		for _, g := range e.Ranges {
			source := r.sourceName(e.Txid, g.Source)
			switch {
			case e.Reset, g.Start == g.End:
			case source != table:
				readsStream = readsStream || slices.Contains(l.Streams, source)
			case !isCopied || !hasRows:
				loads = loads || mayLoad(g.Range)
			}
		}
		switch {
		case loads && hasRecords && hasRows:
			return PerhapsLate, nil
		case loads && hasRecords:
			return Late, nil
		}
		hasRows = hasRows || loads
		hasRecords = hasRecords || readsStream
	}
	return InTime, nil
}

// positionsOf returns the store's positions of some sources, with their names in the plan.
func (r *run) positionsOf(renamed map[string]string, sources ...string) (all []txstate.SavedPosition) {
	for _, at := range r.storeHead.Positions {
		at.Source = cmp.Or(renamed[at.Source], at.Source)
		if slices.Contains(sources, at.Source) {
			all = append(all, at)
		}
	}
	return all
}

// readEarly moves all records of a partition, up to the store's position, into the first synthetic batches.
func (in *input) readEarly(at txstate.SavedPosition, b beginning, most int64) {
	held, exists := in.held[at.Partition]
	if !exists || isReplaced(at.Identity, held.Identity) {
		return
	}
	g := batch.Range{Partition: at.Partition, Start: held.Start, End: at.Next, Identity: held.Identity, LeaderEpoch: batch.NoEpoch}
	if b.joins && !in.mirrored[at.Partition] {
		g.Start = max(g.Start, b.next)
	}
	if g.Start >= g.End {
		return
	}
	for i := range in.phases {
		in.phases[i].ranges = slices.DeleteFunc(in.phases[i].ranges, func(old batch.Range) bool { return old.Partition == at.Partition })
	}
	in.joined = slices.DeleteFunc(in.joined, func(p batch.Position) bool { return p.Partition == at.Partition })
	in.idle = slices.DeleteFunc(in.idle, func(p batch.Partition) bool { return p == at.Partition })
	in.addTo(&in.phases[0], g, most)
	sorting.Stable(in.phases[0].ranges, func(a, b batch.Range) int { return a.Compare(b.Partition) })
	sorting.Stable(in.joined, func(a, b batch.Position) int { return a.Compare(b.Partition) })
	in.early[at.Partition] = true
}
