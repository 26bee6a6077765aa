package exec

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// A source that is loaded first is read up to the end offsets that it has when loading begins, before any other source
// is read. The store keeps those offsets, so a restart does not move them. Replays follow recorded ranges and ignore
// all of this.
//
// A source that an edit adds is loaded in the same way, but only the sinks that read it wait: see held_sinks.go.

// loadedMark is the position that records that a source has been loaded.
func loadedMark(source string) batch.Partition { return batch.Partition{Source: source, Number: 1} }

// beginLoading finds the sources that are still to be loaded, and their ends.
func (p *planner) beginLoading(ctx context.Context, saved []txstate.SavedPosition) error {
	for i, s := range p.plan.Sources {
		loaded := slices.ContainsFunc(saved, func(at txstate.SavedPosition) bool { return at.Partition == loadedMark(s.ID) })
		_, generated := p.sources.emitters[i].(*gen.Emitter) // its end may be in the future
		added := !generated && p.isAdded(s, saved)
		if loaded || !s.LoadFirst && !added {
			continue
		}
		ends, err := p.endsToLoad(ctx, s, p.sources.emitters[i])
		endless := batch.CodeOf(err) == batch.CodeConfiguration
		if err != nil && !s.LoadFirst && (endless || !p.feedsSink(s.ID)) {
			continue
		}
		if err == nil && len(ends) == 0 && s.LoadFirst {
			err = p.checkEmptyLoad(i, saved)
		}
		if err == nil {
			ends, err = p.firstEnds(ctx, s.ID, ends, saved)
		}
		if err != nil {
			return fmt.Errorf("source %s, which is loaded first: %w", s.ID, err)
		}
		if added {
			p.added[s.ID] = ends
		}
		if s.LoadFirst {
			p.mu.Lock()
			p.loading[s.ID] = ends
			p.mu.Unlock()
			p.log.Info("source is read to its end before others begin", "source", s.ID, "ends", fmt.Sprint(ends))
		}
	}
	return nil
}

// checkEmptyLoad refuses to load a source whose patterns have never matched a file or a topic. It would count as loaded,
// and the lookups of the other sources would find nothing.
func (p *planner) checkEmptyLoad(source int, saved []txstate.SavedPosition) error {
	id := p.plan.Sources[source].ID
	isItsPartition := func(at txstate.SavedPosition) bool { return at.Source == id && !isMarker(at.Partition) }
	if len(p.plan.Sources) == 1 || slices.ContainsFunc(saved, isItsPartition) {
		return nil
	}
	alongside := phrase.Set(phrase.Option("load", "alongside").InGo("engine.LoadAlongside"))
	refusal := func(code batch.Code, what string) error {
		return phrase.NewError(batch.Permanent, code, "open", fmt.Errorf("no %s matches, so lookups would find no rows", what),
			phrase.Of("correct the pattern, or start once the %s is there; to begin with an empty table, %s", what, alongside))
	}
	switch p.sources.emitters[source].(type) {
	case emitter.Locator:
		return refusal(batch.CodeFileMissing, "file")
	case emitter.Transactional:
		return refusal(batch.CodeTopicMissing, "topic")
	}
	return nil
}

// endsToLoad returns the current end offsets of a source that is to be loaded.
func (p *planner) endsToLoad(ctx context.Context, s *plan.Source, em emitter.Emitter) (map[batch.Partition]int64, error) {
	// A lookup must also find the rows that have been committed after the start of another producer's open transaction.
	if log, ok := em.(emitter.Transactional); ok && s.LoadFirst {
		return log.LogEnds(ctx)
	}
	live := !p.cfg.Bounded && !s.LoadFirst // a file that is loaded first is complete, even without a final line end
	return endsOf(ctx, em, live)
}

// isAdded reports whether a source in SQL must be loaded as an added one. That requires that it is new to a pipeline
// that has run, or that its loading has begun, and that a sink or a trial depends on it. A database's table never
// counts, because its copy is applied in one batch.
func (p *planner) isAdded(s *plan.Source, saved []txstate.SavedPosition) bool {
	head, _ := p.line.state()
	matters := p.feedsSink(s.ID) || p.plan.InSQL && !p.cfg.Bounded && p.cfg.Delivery.Deliver
	if head.Txid == 0 || !matters || p.sources.inboxes.emitter(s.ID) != nil {
		return false
	}
	read := false
	for _, at := range saved {
		if at.Source == s.ID && isEndMark(at.Partition) {
			return true
		}
		read = read || at.Source == s.ID && at.Txid > 0
	}
	return !read
}

func (p *planner) feedsSink(source string) bool {
	reads := func(q plan.QuerySink) bool { return slices.Contains(q.Sources, source) }
	return p.plan.InSQL && slices.ContainsFunc(p.plan.Definition.Sinks, reads)
}

func isEndMark(p batch.Partition) bool {
	return isMarker(p) && p.Number >= firstEndMark && p.Number < firstLeftOutMark
}

// firstEndMark is the number of the first marker that stores an end offset for loading. In each such marker, Identity
// names a partition and Next is its end offset.
const firstEndMark = 2

// nameInMarker names a partition without its source, which may be renamed.
func nameInMarker(at batch.Partition) string { return fmt.Sprintf("%s-%d", at.Topic, at.Number) }

// MayBeLoading returns a function that reports whether a range may be a part of a source's first content. saved has the
// positions of that source alone. Unless it has been loaded, nothing says where that content ends.
func MayBeLoading(saved []txstate.SavedPosition) func(batch.Range) bool {
	isKnown := false
	ends := map[string]int64{}
	for _, at := range saved {
		if isEndMark(at.Partition) {
			ends[at.Identity] = at.Next
		}
		isKnown = isKnown || isEndMark(at.Partition) || at.Partition == loadedMark(at.Source)
	}
	return func(g batch.Range) bool { return !isKnown || g.Start < ends[nameInMarker(g.Partition)] }
}

// firstEnds returns the end offsets that a source had when its loading began. If loading begins now, it stores the
// current ones. The result never exceeds the current offsets, so nothing waits for records that the source has lost
// since.
func (p *planner) firstEnds(ctx context.Context, source string, now map[batch.Partition]int64, saved []txstate.SavedPosition) (map[batch.Partition]int64, error) {
	recorded := map[string]int64{}
	for _, at := range saved {
		if at.Source == source && isEndMark(at.Partition) {
			recorded[at.Identity] = at.Next
		}
	}
	if len(recorded) > 0 {
		ends := map[batch.Partition]int64{}
		for at, end := range now { // order: a map is made
			if was, ok := recorded[nameInMarker(at)]; ok {
				ends[at] = min(was, end)
			}
		}
		if len(ends) == 0 { // none of the recorded partitions exists any more
			return now, nil
		}
		return ends, nil
	}
	var marks []batch.Position
	for i, at := range sorting.Sorted(maps.Keys(now), batch.Partition.Compare) {
		mark := batch.Partition{Source: source, Number: int32(firstEndMark + i)}
		marks = append(marks, batch.Position{Partition: mark, Next: now[at], Identity: nameInMarker(at), LeaderEpoch: batch.NoEpoch})
	}
	return now, p.db().Store().Admit(ctx, marks)
}

// finishLoading durably marks the sources as loaded whose end offsets have been committed.
func (p *planner) finishLoading(ctx context.Context) error {
	if len(p.loading)+len(p.added) == 0 {
		return nil
	}
	for _, s := range p.plan.Sources {
		ends, loading := p.loading[s.ID]
		if !loading {
			ends, loading = p.added[s.ID]
		}
		if _, through := p.line.committedThrough(ends); !loading || !through {
			continue
		}
		mark := batch.Position{Partition: loadedMark(s.ID), LeaderEpoch: batch.NoEpoch}
		if err := p.db().Store().Admit(ctx, []batch.Position{mark}); err != nil {
			return err
		}
		p.mu.Lock()
		delete(p.loading, s.ID)
		p.mu.Unlock()
		delete(p.added, s.ID)
		p.log.Info("source has been loaded", "source", s.ID)
	}
	return nil
}

// waitsForLoading reports whether a source must wait, because the planned batches have not reached the end of a source
// that is loaded first.
func (p *planner) waitsForLoading(source string) bool {
	if _, loads := p.loading[source]; loads || len(p.loading) == 0 {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for first, ends := range p.loading { // order: whether there is one
		if p.holds.now().IsPaused(first) && !p.mustFollow(source, first) {
			continue
		}
		for part, end := range ends { // order: whether there is one
			if c := p.cursors[part]; c == nil || c.next < end {
				return true
			}
		}
	}
	return false
}

// mustFollow reports whether a query in SQL could keep a wrong result if a source were read before one that is loaded
// first. Appended rows and lookups are not corrected afterwards.
func (p *planner) mustFollow(source, first string) bool {
	d := p.plan.Definition
	hasBoth := func(sources []string) bool {
		return slices.Contains(sources, source) && slices.Contains(sources, first)
	}
	if slices.ContainsFunc(d.Sinks, func(s plan.QuerySink) bool { return s.State == "" && hasBoth(s.Sources) }) {
		return true
	}
	timed := p.plan.Sources[p.program.SourceAt[first]].Time != nil
	mayLookUp := timed || slices.ContainsFunc(p.plan.Exchanges, (*plan.Exchange).IsLookup)
	return mayLookUp && slices.ContainsFunc(d.Flows, func(f plan.Flow) bool { return hasBoth(f.Sources) })
}

// awaitsEnds reports whether an added source has yet to reach its ends after the planned batches and the given ranges.
func (p *planner) awaitsEnds(source string, ranges []batch.Range) bool {
	ends, added := p.added[source]
	if !added {
		return false
	}
	ends = p.aligner().reachable(ends)
	planned := map[batch.Partition]int64{}
	for _, r := range ranges {
		planned[r.Partition] = r.End
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for part, end := range ends { // order: whether there is one
		next := planned[part]
		if c := p.cursors[part]; c != nil {
			next = max(next, c.next)
		}
		if part.Source == source && next < end {
			return true
		}
	}
	return false
}
