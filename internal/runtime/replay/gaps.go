package replay

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/txstate"
)

// GapQuery says which input FindGaps examines.
type GapQuery struct {
	Sources []string          // by their names in the plan
	Renamed map[string]string // as Filling.Sources
	// Reread reads all input and compares it with the ledger's digests, which is the only way to detect compaction.
	Reread bool
	// Unlisted tries to read the partitions that their source no longer lists, instead of counting them as gone. An exact
	// replay can still read a topic or a file that has only been taken off the source's list.
	Unlisted bool
	// Patience, if not zero, limits the wait for each source's offsets. One that does not answer is then left out.
	Patience time.Duration
	// Doubts reports such a source, or one with a partition that cannot be read, as a gap instead. It is for callers
	// that no exact replay follows, which would fail on missing input.
	Doubts bool
}

// FindGaps returns the recorded input of o.Store that cannot be read again, by source.
func FindGaps(ctx context.Context, p *plan.Plan, o Options, q GapQuery) (map[string][]plan.Gap, error) {
	r := newRun(p, o)
	if err := r.chooseRange(ctx); err != nil {
		return nil, err
	}
	r.first, _ = o.Store.Ledger()
	r.first = max(r.first, 1)
	if err := r.followRenames(ctx, q.Renamed); err != nil {
		return nil, err
	}
	r.translate = func(e *txstate.Entry) {
		r.translateEntry(e, func(source string) string { return r.sourceName(e.Txid, source) })
	}
	begins, err := r.beginnings(ctx, q.Renamed)
	if err != nil {
		return nil, err
	}
	partitions := sorting.Sorted(maps.Keys(begins), batch.Partition.Compare)
	all := map[string][]plan.Gap{}
	for _, s := range p.Sources {
		own := slices.DeleteFunc(slices.Clone(partitions), func(p batch.Partition) bool { return p.Source != s.ID })
		if !slices.Contains(q.Sources, s.ID) || len(own) == 0 {
			continue
		}
		f := &gapFinder{run: r, source: s, partitions: own, begins: begins, query: q, deleted: map[batch.Partition]bool{}}
		if err := f.find(ctx); err != nil {
			return nil, fmt.Errorf("source %s: %w", s.ID, err)
		}
		if f.gaps != nil {
			all[s.ID] = f.gaps
		}
	}
	return all, nil
}

// gapFinder compares one source with the ledger.
type gapFinder struct {
	*run
	source     *plan.Source
	partitions []batch.Partition // those that have been read
	begins     map[batch.Partition]beginning
	query      GapQuery

	held    map[batch.Partition]emitter.Survey
	reader  emitter.Emitter // nil until it is needed
	openErr error
	deleted map[batch.Partition]bool // caches isDeleted
	gaps    []plan.Gap
}

func (f *gapFinder) find(ctx context.Context) (err error) {
	if f.first > 1 {
		whole := batch.Partition{Source: f.source.ID}
		f.note(plan.Gap{Kind: plan.GapTrimmed, Partition: whole, Txid: f.first - 1, Time: f.firstTime(ctx)})
	}
	if f.source.Survey == nil || f.source.Received != nil {
		return nil
	}
	if err := f.askOffsets(ctx); err != nil {
		if f.query.Patience == 0 {
			return err
		}
		f.doubt()
		return ctx.Err()
	}
	defer func() { err = errors.Join(err, f.closeReader(ctx)) }()
	if f.query.Reread && len(f.held) > 0 {
		if err := f.openReader(ctx); err != nil {
			return err
		}
	}
	if err := f.checkTrimmed(ctx); err != nil {
		return err
	}
	return f.checkRecorded(ctx)
}

// doubt notes that the source has failed to answer, if the query asks for that.
func (f *gapFinder) doubt() {
	if f.query.Doubts {
		f.note(plan.Gap{Kind: plan.GapUnanswered, Partition: batch.Partition{Source: f.source.ID}})
	}
}

// openReader sets f.reader. It tries only once.
func (f *gapFinder) openReader(ctx context.Context) error {
	if f.reader != nil || f.openErr != nil {
		return f.openErr
	}
	if f.reader, f.openErr = f.open(f.source.ID); f.openErr == nil {
		_, f.openErr = f.reader.Open(ctx, nil, false)
	}
	return f.openErr
}

func (f *gapFinder) closeReader(ctx context.Context) error {
	if f.reader == nil {
		return nil
	}
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	return f.reader.Close(closing)
}

// withPatience applies GapQuery.Patience to a context.
func (f *gapFinder) withPatience(ctx context.Context) (context.Context, context.CancelFunc) {
	if f.query.Patience == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, f.query.Patience)
}

// isDeleted reports whether the source says that the partition of a range is gone. The fill reports any other failure.
func (f *gapFinder) isDeleted(ctx context.Context, g batch.Range) bool {
	if deleted, known := f.deleted[g.Partition]; known {
		return deleted
	}
	err := f.openReader(ctx)
	if err == nil {
		reading, cancel := f.withPatience(ctx)
		defer cancel()
		err = f.reader.Read(reading, g, func(*batch.Chunk) error { return nil })
	}
	f.deleted[g.Partition] = isLoss(batch.CodeOf(err))
	if err != nil && !f.deleted[g.Partition] {
		f.doubt()
	}
	return f.deleted[g.Partition]
}

func (f *gapFinder) askOffsets(ctx context.Context) error {
	ctx, cancel := f.withPatience(ctx)
	defer cancel()
	all, err := f.source.Survey(ctx, plan.Env{Logger: f.o.Logger}, emitter.SurveyQuery{})
	f.held = map[batch.Partition]emitter.Survey{}
	for _, s := range all {
		switch {
		case s.Err == nil:
			f.held[s.Partition] = s
		case !isLoss(batch.CodeOf(s.Err)):
			return s.Err
		}
	}
	return err
}

// note adds a gap, or extends the one of its kind that the partition has.
func (f *gapFinder) note(g plan.Gap) {
	i := slices.IndexFunc(f.gaps, func(old plan.Gap) bool { return old.Kind == g.Kind && old.Partition == g.Partition })
	if i < 0 {
		f.gaps = append(f.gaps, g)
		return
	}
	f.gaps[i] = g
}

// isReplaced reports whether a partition is no longer the one that had the recorded identity.
func isReplaced(recorded, present string) bool {
	return recorded != "" && present != "" && recorded != present
}

// checkTrimmed examines the input that was read before the ledger's first entry.
func (f *gapFinder) checkTrimmed(ctx context.Context) error {
	for _, p := range f.partitions {
		b := f.begins[p]
		if b.joins || b.next == 0 {
			continue
		}
		gap := plan.Gap{Partition: p, End: b.next, Txid: f.first - 1, Time: f.firstTime(ctx), EventTime: b.eventTime}
		held, exists := f.held[p]
		if !exists || isReplaced(b.identity, held.Identity) {
			gap.Kind = plan.GapRecreated
			f.note(gap)
			continue
		}
		if held.Start > 0 {
			gap.Kind = plan.GapExpired
			gap.End = held.Start
			f.note(gap)
		}
		if !f.query.Reread || held.Start >= b.next {
			continue
		}
		rest := batch.Range{Partition: p, Start: held.Start, End: b.next, Identity: held.Identity, LeaderEpoch: batch.NoEpoch}
		end, err := f.endOfHoles(ctx, rest)
		if err != nil {
			return err
		}
		if end > 0 {
			gap.Kind = plan.GapUnproven
			gap.End = end
			f.note(gap)
		}
	}
	return nil
}

// endOfHoles returns the offset after the last one in a range that has no record, or 0 if all have one.
func (f *gapFinder) endOfHoles(ctx context.Context, g batch.Range) (end int64, _ error) {
	if g.Identity == "" { // a file is not compacted, but its header and its blank lines have offsets
		return 0, nil
	}
	next := g.Start
	err := f.reader.Read(ctx, g, func(c *batch.Chunk) error {
		for i := range c.Records {
			if c.Records[i].Offset > next {
				end = c.Records[i].Offset
			}
			next = c.Records[i].Offset + 1
		}
		return nil
	})
	if next < g.End {
		end = g.End
	}
	return end, err
}

// checkRecorded examines the input of the ledger's batches.
func (f *gapFinder) checkRecorded(ctx context.Context) error {
	for e, err := range f.entries(ctx, f.first, f.last) {
		if err != nil {
			return err
		}
		for i := range e.Ranges {
			if g := &e.Ranges[i]; g.Source == f.source.ID && !e.Reset && g.Records > 0 {
				if err := f.checkRange(ctx, &e, g); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (f *gapFinder) checkRange(ctx context.Context, e *txstate.Entry, g *txstate.RangeEntry) error {
	gap := plan.Gap{Partition: g.Partition, End: g.End, Txid: e.Txid, Time: e.Time, EventTime: g.EventTime, IsTight: true}
	switch held, exists := f.held[g.Partition]; {
	case !exists && f.query.Unlisted && !f.isDeleted(ctx, g.Range):
		return nil
	case !exists, isReplaced(g.Identity, held.Identity):
		gap.Kind = plan.GapRecreated
	case held.Start > g.Start:
		gap.Kind = plan.GapExpired
		gap.End = held.Start
		gap.IsTight = held.Start >= g.End
	case !f.query.Reread:
		return nil
	default:
		err := compute.Reread(ctx, f.reader, e.Txid, g, func(*batch.Chunk) error { return nil })
		if err == nil || !isLoss(batch.CodeOf(err)) {
			return err
		}
		gap.Kind = plan.GapChanged
	}
	f.note(gap)
	return nil
}
