package exec

import (
	"errors"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
)

// While a table is suspended, the others advance. What is computed from both is then no state that the database was in,
// so it must neither leave the process nor stop it.

// essentialSources names the tables whose suspension holds all batches, because they may meet another source on the way
// to an external system that cannot be corrected afterwards.
func essentialSources(p *plan.Plan) (sources []string) {
	if p.IsSQL() {
		for _, s := range p.Definition.Sinks {
			if s.State == "" && len(s.Sources) > 1 {
				sources = append(sources, s.Sources...)
			}
		}
		return sources
	}
	hasSinks := slices.ContainsFunc(p.Sinks, func(s *plan.Sink) bool { return s.Name != plan.DeadLettersSink })
	if len(p.Sources) > 1 && (hasSinks || len(p.ExternalStates) > 0) {
		return p.DatabaseTables()
	}
	return nil
}

// isSuspended reports whether the table of a source is suspended after the next batch, which has the given ranges.
func (p *planner) isSuspended(source string, ranges []batch.Range) bool {
	i, listed := p.program.SourceAt[source]
	if !listed || p.plan.Sources[i].Received == nil || len(p.sources.inboxes) == 0 {
		return false
	}
	part := p.plan.Sources[i].Received.Partition()
	end := p.cursorOf(part)
	for _, r := range ranges {
		if r.Partition == part {
			end = r.End
		}
	}
	return slices.ContainsFunc(p.sources.inboxes, func(in *inbox.Inbox) bool { return in.SuspensionAt(part, end) != nil })
}

// postponed makes a batch's failure on its rows transient if a table is suspended. The batch then waits, and runs
// together with the end of the suspension.
func (all inboxes) postponed(b *batch.Batch, failure error) error {
	if !failsOnRows(failure) {
		return failure
	}
	for _, in := range all {
		if in.HoldAfter(b.Ranges, failure) {
			return batch.NewError(batch.Transient, batch.CodeSuspended, "process", errors.New(failure.Error()),
				"none is needed yet: a table is suspended, and the batch runs again once that has been copied")
		}
	}
	return failure
}

// retainForReaders makes the store keep the last snapshot before each suspension. It is called before batches commit.
func (c *committer) retainForReaders(batches []pending) {
	if len(c.sources.inboxes) == 0 {
		return
	}
	var ranges []batch.Range
	for _, b := range batches {
		ranges = append(ranges, b.Job.Ranges...)
	}
	var begin, keep []string
	for _, in := range c.sources.inboxes {
		newly, still := in.Stale(ranges)
		begin = append(begin, newly...)
		keep = append(keep, still...)
	}
	c.db().Retain(begin, keep)
}
