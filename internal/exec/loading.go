package exec

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// Sources that are loaded first are read to the end that they have when loading begins before any other source takes part in a
// batch. These ends, and that a source has been loaded, are remembered in the store: a run that ends on the way doesn't move
// them. Replays follow recorded ranges and need to know nothing of it.

// loadedMark is the position by which the store remembers that a source has been loaded.
func loadedMark(source string) batch.Partition { return batch.Partition{Source: source, Number: 1} }

// beginLoading finds the sources that are still to be loaded, and their ends.
func (x *Executor) beginLoading(ctx context.Context, saved []txstate.SavedPosition) error {
	x.loading = nil
	if x.cfg.Tables != nil {
		return nil
	}
	for i, s := range x.plan.Sources {
		if !s.LoadFirst || slices.ContainsFunc(saved, func(p txstate.SavedPosition) bool { return p.Partition == loadedMark(s.ID) }) {
			continue
		}
		ends, err := x.emitters[i].Ends(ctx)
		if err == nil {
			ends, err = x.firstEnds(ctx, s.ID, ends, saved)
		}
		if err != nil {
			return fmt.Errorf("source %s, which is loaded first: %w", s.ID, err)
		}
		if x.loading == nil {
			x.loading = map[string]map[batch.Partition]int64{}
		}
		x.loading[s.ID] = ends
		x.log.Info("source is read to its end before others begin", "source", s.ID, "ends", fmt.Sprint(ends))
	}
	return nil
}

// firstEndMark is the number of the first of the markers that hold the ends of a loading: Next is the end of the partition that
// Identity names.
const firstEndMark = 2

// endOfLoading names a partition without its source, which may be renamed.
func endOfLoading(p batch.Partition) string { return fmt.Sprintf("%s-%d", p.Topic, p.Number) }

// firstEnds returns the ends that a source had when its loading began; if it begins now, it makes the present ones durable. Nothing
// is waited for that the source has lost since.
func (x *Executor) firstEnds(ctx context.Context, source string, now map[batch.Partition]int64, saved []txstate.SavedPosition) (map[batch.Partition]int64, error) {
	recorded := map[string]int64{}
	for _, p := range saved {
		if p.Source == source && isMarker(p.Partition) && p.Number >= firstEndMark {
			recorded[p.Identity] = p.Next
		}
	}
	if len(recorded) > 0 {
		ends := map[batch.Partition]int64{}
		for p, end := range now { // order: a map is made
			if was, ok := recorded[endOfLoading(p)]; ok {
				ends[p] = min(was, end)
			}
		}
		if len(ends) == 0 { // it is another input by now
			return now, nil
		}
		return ends, nil
	}
	var marks []batch.Position
	for i, p := range slices.SortedFunc(maps.Keys(now), batch.Partition.Compare) {
		at := batch.Partition{Source: source, Number: int32(firstEndMark + i)}
		marks = append(marks, batch.Position{Partition: at, Next: now[p], Identity: endOfLoading(p), LeaderEpoch: batch.NoEpoch})
	}
	return now, x.cfg.DB.Store().Admit(ctx, marks)
}

// finishLoading remembers the sources that have been loaded by what has committed.
func (x *Executor) finishLoading(ctx context.Context) error {
	for _, s := range x.plan.Sources {
		ends, loading := x.loading[s.ID]
		if !loading || !x.through(ends, func(c *cursor) int64 { return c.saved.Next }) {
			continue
		}
		mark := batch.Position{Partition: loadedMark(s.ID), LeaderEpoch: batch.NoEpoch}
		if err := x.cfg.DB.Store().Admit(ctx, []batch.Position{mark}); err != nil {
			return err
		}
		delete(x.loading, s.ID)
		x.log.Info("source has been loaded", "source", s.ID)
	}
	return nil
}

// holds tells whether a source has to wait until others are loaded: until the batches that are planned reach their ends.
func (x *Executor) holds(source string) bool {
	if _, loads := x.loading[source]; loads || len(x.loading) == 0 {
		return false
	}
	for _, ends := range x.loading { // order: whether there is one
		if !x.through(ends, func(c *cursor) int64 { return c.next }) {
			return true
		}
	}
	return false
}

// through tells whether all partitions have reached their ends, by what at tells of them.
func (x *Executor) through(ends map[batch.Partition]int64, at func(*cursor) int64) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	for p, end := range ends { // order: whether there is one
		if c := x.cursors[p]; c == nil || at(c) < end {
			return false
		}
	}
	return true
}
