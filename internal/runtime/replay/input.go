package replay

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// input describes the records that the sources still hold. The ledger's batches keep their boundaries and timestamps,
// so that a fill closes the same windows as the store has. Records from before the ledger's first entry are read in
// synthetic batches.
type input struct {
	held   map[batch.Partition]emitter.Survey // the partitions that still exist
	phases [2]phase                           // first the sources with LoadFirst, then the others
	joined []batch.Position                   // the partitions of both phases
	idle   []batch.Partition                  // the partitions without records from before the ledger
	clock  time.Time                          // the timestamp of the ledger's first entry
	tables []txstate.StaticVersion            // the static tables of the first batch

	// unsorted has a limit for each source without a lateness that reads files or feeds a table with a history. It holds the
	// watermark in all synthetic batches.
	unsorted []batch.HeldWatermark

	// inOrder has the sources of files with plan.Source.OrderMatters, and those whose files must not lose a column.
	inOrder map[string]bool

	// remaining has the offsets of each held partition, in partition order.
	remaining []batch.Range
	// mirrored has the partitions that addMirrored has added, which the ledger must not introduce again.
	mirrored map[batch.Partition]bool
	// early has the partitions whose records are all in synthetic batches: see readEarly.
	early map[batch.Partition]bool
}

// phase is a set of ranges that are read together. Each batch reads the same fraction of every range, which keeps their
// event times close to each other. The files of a source whose order matters count as one range.
type phase struct {
	ranges  []batch.Range
	batches int64
}

// syntheticRecords is the number of offsets that a synthetic batch reads from a partition, unless the pipeline sets a
// limit.
const syntheticRecords = 20_000

// survey queries the sources for the offsets that they still hold, and plans the synthetic batches.
func (r *run) survey(ctx context.Context, how *Filling, tables []txstate.StaticVersion, early []string) (*input, error) {
	in := &input{held: map[batch.Partition]emitter.Survey{}, inOrder: map[string]bool{}, tables: tables, clock: r.firstTime(ctx)}
	if r.first > 1 {
		in.phases[1].batches = 1 // at least one, to introduce the partitions and static tables
		how.Note(fmt.Sprintf("the ledger begins at txid %d: earlier input is read in different batches, without the imports, resets and deletions of keys of that time; "+
			"results that depend on batch boundaries, timestamps or seeds may differ", r.first))
	}
	for _, c := range r.plan.Calls() {
		if !r.plan.Skipped[c.Name] {
			how.Note(fmt.Sprintf("call %s asks its service again: the sinks, and the states that are not rebuilt, "+
				"keep the results of the old answers", c.Name))
		}
	}
	begins, err := r.beginnings(ctx, how.Sources)
	if err != nil {
		return nil, err
	}
	partitions := sorting.Sorted(maps.Keys(begins), batch.Partition.Compare)
	for _, s := range r.plan.Sources {
		if slices.Contains(r.skippedSources, s.ID) {
			continue
		}
		if s.Survey == nil {
			return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "replay",
				fmt.Errorf("source %s can be read again only through the ledger, which no longer has all its batches", s.ID),
				"let the state begin empty, or declare the source again under a new name; in Go, a source can implement emitter.Surveyed")
		}
		all, err := s.Survey(ctx, plan.Env{Logger: r.o.Logger.With("source", s.ID)}, emitter.SurveyQuery{})
		if err != nil {
			return nil, fmt.Errorf("source %s: %w", s.ID, err)
		}
		for _, p := range partitions {
			switch i := slices.IndexFunc(all, func(h emitter.Survey) bool { return h.Partition == p }); {
			case p.Source != s.ID:
			case i < 0, isLoss(batch.CodeOf(all[i].Err)):
				how.Note(fmt.Sprintf("%s isn't in the source any more: its records are left out", p))
			case all[i].Err != nil:
				return nil, fmt.Errorf("%s: %w", p, all[i].Err)
			default:
				b, start := begins[p], all[i].Start
				if start > b.next || start > 0 && !b.joins {
					how.Note(fmt.Sprintf("%s begins at offset %d: the records before it are gone, and left out", p, start))
				}
				in.holdWatermark(s, all[i].IsFile || r.plan.FeedsHistory(s.ID))
				in.hold(s, &all[i], b, cmp.Or(r.plan.Batch.MaxRecords, syntheticRecords))
			}
		}
	}
	if err := r.addMirrored(ctx, in, begins, how.Note); err != nil {
		return nil, err
	}
	in.early = map[batch.Partition]bool{}
	for _, at := range r.positionsOf(how.Sources, early...) {
		in.readEarly(at, begins[at.Partition], cmp.Or(r.plan.Batch.MaxRecords, syntheticRecords))
	}
	for i := range in.phases {
		ph := &in.phases[i]
		in.sortByTurn(ph.ranges)
		for _, total := range ph.totals(in.inOrder) { // order: a maximum
			ph.batches = max(ph.batches, (total-1)/cmp.Or(r.plan.Batch.MaxRecords, syntheticRecords)+1)
		}
	}
	return in, nil
}

// firstTime returns the timestamp of the ledger's first entry.
func (r *run) firstTime(ctx context.Context) time.Time {
	if e := r.entry(ctx, r.first); e != nil {
		return e.Time
	}
	return r.storeHead.Time
}

// beginning is the first position of a partition in the retained part of the ledger.
type beginning struct {
	next  int64
	joins bool // it wasn't read before

	identity  string
	eventTime int64 // no earlier record has a later one
}

// beginnings returns the beginning of every partition that has been read. sources maps the old names of the sources
// that are being renamed to their new names.
func (r *run) beginnings(ctx context.Context, sources map[string]string) (map[batch.Partition]beginning, error) {
	all := map[batch.Partition]beginning{}
	note := func(p batch.Partition, b beginning) {
		if _, ok := all[p]; !ok && p.Topic != "" {
			all[p] = b
		}
	}
	for e, err := range r.entries(ctx, r.first, r.last) {
		if err != nil {
			return nil, err
		}
		for _, p := range e.Joined {
			note(p.Partition, beginning{next: p.Next, joins: true})
		}
		for _, g := range e.Ranges {
			note(g.Partition, beginning{next: g.Start, identity: g.Identity, eventTime: g.EventTime})
		}
	}
	for _, p := range r.storeHead.Positions {
		p.Source = cmp.Or(sources[p.Source], p.Source)
		if p.Joined != 0 {
			note(p.Partition, beginning{next: p.Next, identity: p.Identity, eventTime: p.EventTime})
		}
	}
	return all, nil
}

// holdWatermark adds the limit of a source whose records may be unsorted, unless it states a lateness.
func (in *input) holdWatermark(s *plan.Source, mayBeUnsorted bool) {
	limit := batch.HeldWatermark{Source: s.ID, Time: txstate.NoTime}
	if mayBeUnsorted && s.Time != nil && s.Time.LatenessUnset && !slices.Contains(in.unsorted, limit) {
		in.unsorted = append(in.unsorted, limit)
	}
}

// hold notes that a partition still exists, and schedules its records from before the ledger. most is as for add.
func (in *input) hold(s *plan.Source, held *emitter.Survey, b beginning, most int64) {
	in.held[held.Partition] = *held
	in.inOrder[s.ID] = held.IsFile && (s.OrderMatters || len(s.Fields.Required) > 0)
	g := batch.Range{Partition: held.Partition, Start: held.Start, End: held.End, Identity: held.Identity, LeaderEpoch: batch.NoEpoch}
	in.remaining = append(in.remaining, g)
	if b.joins {
		return
	}
	g.End = max(g.Start, b.next)
	if isReplaced(b.identity, held.Identity) {
		g.End = g.Start
	}
	in.add(s, g, most)
}

// add schedules a range to be read before the ledger's batches. most limits its offsets in each batch. The caller must
// add ranges in partition order.
func (in *input) add(s *plan.Source, g batch.Range, most int64) {
	ph := &in.phases[1]
	if s.LoadFirst {
		ph = &in.phases[0]
	}
	in.addTo(ph, g, most)
}

func (in *input) addTo(ph *phase, g batch.Range, most int64) {
	ph.ranges = append(ph.ranges, g)
	ph.batches = max(ph.batches, (g.End-g.Start-1)/most+1)
	in.joined = append(in.joined, batch.Position{Partition: g.Partition, Next: g.Start, Identity: g.Identity, LeaderEpoch: batch.NoEpoch})
	if g.Start == g.End {
		in.idle = append(in.idle, g.Partition)
	}
}

// sortByTurn puts the files of each source whose order matters into the order in which they are applied.
func (in *input) sortByTurn(ranges []batch.Range) {
	sorting.Stable(ranges, func(a, b batch.Range) int {
		if a.Source != b.Source || !in.inOrder[a.Source] {
			return a.Compare(b.Partition)
		}
		return in.held[a.Partition].Turn - in.held[b.Partition].Turn
	})
}

// synthetic yields the ranges of each synthetic batch. A batch applies its ranges in partition order, so a file that
// follows one with a higher name begins another batch.
func (in *input) synthetic(yield func([]txstate.RangeEntry) bool) {
	for _, ph := range in.phases {
		for i := range ph.batches {
			ranges := ph.rangesOf(i, in.inOrder)
			start := 0
			for end := 1; end < len(ranges); end++ {
				if !in.inOrder[ranges[end].Source] || ranges[end-1].Compare(ranges[end].Partition) < 0 {
					continue
				}
				if !yield(ranges[start:end:end]) {
					return
				}
				start = end
			}
			if !yield(ranges[start:]) {
				return
			}
		}
	}
}

// batches returns the number of synthetic batches.
func (in *input) batches() (n int64) {
	for range in.synthetic {
		n++
	}
	return n
}

// totals returns the number of offsets that the phase reads from each of the given sources.
func (ph *phase) totals(sources map[string]bool) map[string]int64 {
	totals := map[string]int64{}
	for _, g := range ph.ranges {
		if sources[g.Source] {
			totals[g.Source] += g.End - g.Start
		}
	}
	return totals
}

// readBefore returns how many of n offsets the batches before the i-th read.
func (ph *phase) readBefore(i, n int64) int64 { return n/ph.batches*i + n%ph.batches*i/ph.batches }

// rangesOf returns the ranges that the i-th batch of the phase reads. inOrder is input.inOrder.
func (ph *phase) rangesOf(i int64, inOrder map[string]bool) (ranges []txstate.RangeEntry) {
	totals := ph.totals(inOrder)
	earlier := map[string]int64{} // by source: the offsets in the files before the current one
	for _, g := range ph.ranges {
		size := g.End - g.Start
		total, skipped := size, int64(0)
		if inOrder[g.Source] {
			total = totals[g.Source]
			skipped = earlier[g.Source]
			earlier[g.Source] += size
		}
		g.End = g.Start + min(ph.readBefore(i+1, total)-skipped, size)
		g.Start += max(ph.readBefore(i, total)-skipped, 0)
		if g.Start < g.End {
			ranges = append(ranges, txstate.RangeEntry{Range: g})
		}
	}
	return ranges
}

// withSynthetic yields the synthetic batches, and then the recorded batches without the records that the sources have
// deleted. It renumbers all of them from txid 1.
func (in *input) withSynthetic(recorded iter.Seq2[txstate.Entry, error]) iter.Seq2[txstate.Entry, error] {
	return func(yield func(txstate.Entry, error) bool) {
		var txid batch.Txid
		next := map[batch.Partition]int64{}
		for ranges := range in.synthetic {
			txid++
			e := txstate.Entry{
				Txid: txid, Attempt: batch.Attempt{Epoch: 1, N: 1}, Time: in.clock, Seed: xxhash.Sum64String(txid.String()), Ranges: ranges, Idle: in.idle,
			}
			e.HeldWatermarks = in.unsorted
			if txid == 1 {
				e.Joined, e.Statics = in.joined, in.tables
			}
			connect(&e, next)
			if !yield(e, nil) {
				return
			}
		}
		for e, err := range recorded {
			txid++
			e.Txid, e.Chain = txid, 0
			in.clip(&e)
			connect(&e, next)
			if !yield(e, err) {
				return
			}
		}
	}
}

// clip removes from an entry the partitions and offsets that the sources no longer hold, or that are read early.
func (in *input) clip(e *txstate.Entry) {
	e.Ranges = slices.DeleteFunc(e.Ranges, func(g txstate.RangeEntry) bool { return in.early[g.Partition] })
	e.Joined = slices.DeleteFunc(e.Joined, func(p batch.Position) bool { return in.early[p.Partition] })
	gone := func(p batch.Partition) bool {
		_, there := in.held[p]
		return !there
	}
	for i := range e.Ranges {
		g := &e.Ranges[i]
		held := in.held[g.Partition]
		g.Start = max(g.Start, held.Start)
		g.End = max(g.End, held.Start)
		if isReplaced(g.Identity, held.Identity) {
			g.End = g.Start
		}
	}
	for i := range e.Joined {
		p := &e.Joined[i]
		p.Next = max(p.Next, in.held[p.Partition].Start)
	}
	e.Ranges = slices.DeleteFunc(e.Ranges, func(g txstate.RangeEntry) bool { return gone(g.Partition) || g.Start == g.End && !e.Reset })
	e.Joined = slices.DeleteFunc(e.Joined, func(p batch.Position) bool { return gone(p.Partition) || in.mirrored[p.Partition] })
	e.Idle = slices.DeleteFunc(e.Idle, gone)
}

// connect makes a reset start where the previous entries have ended, which is elsewhere if the ranges of a recreated
// partition have been left out. It updates next, which has those offsets.
func connect(e *txstate.Entry, next map[batch.Partition]int64) {
	for _, p := range e.Joined {
		next[p.Partition] = p.Next
	}
	for i := range e.Ranges {
		g := &e.Ranges[i]
		if at, known := next[g.Partition]; known && e.Reset {
			g.Start = at
		}
		next[g.Partition] = g.End
	}
}
