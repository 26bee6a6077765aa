package exec

import (
	"errors"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
)

// While a table is suspended, the others advance. A result that combines them then reflects a state that the database
// was never in, so it must neither be sent to an external system nor stop the pipeline.

// essentialSources names the tables whose suspension blocks all batches. Their rows may be combined with another source
// and then sent to an external system that cannot be corrected afterwards.
func essentialSources(p *plan.Plan) (sources []string) {
	if p.InSQL {
		for _, s := range p.Definition.Sinks {
			if s.State == "" && len(s.Sources) > 1 {
				sources = append(sources, s.Sources...)
			}
		}
		for _, table := range plan.ReplicasOf(p) {
			if table.LookedUp { // a record would keep the outdated row that it has found
				sources = append(sources, table.Source)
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
		if in.Postpone(b.Ranges, failure) {
			return batch.NewError(batch.Transient, batch.CodeSuspended, "process", errors.New(failure.Error()),
				"none is needed yet: a table is suspended, and the batch runs again once that has been copied")
		}
	}
	return failure
}

// checkRejected postpones a batch in the same way if it rejects a row that combines a suspended table with another. A
// rejection cannot be taken back, and may be of a row that never existed.
func (x *Executor) checkRejected(f *flight, res *compute.Result) error {
	if res.Counts.Rejected == 0 || len(x.sources.inboxes) == 0 || f.fixed || !x.plan.InSQL {
		return nil
	}
	for _, span := range res.Spans {
		tasks := res.Tasks[span.First:][:span.Tasks]
		i := slices.IndexFunc(tasks, func(t compute.Task) bool { return t.CountRejected() > 0 })
		if i < 0 {
			continue
		}
		sources := x.sourcesOf(x.plan.Exchanges[span.Stage])
		if len(sources) < 2 || !slices.ContainsFunc(sources, x.sources.inboxes.suspends) {
			continue
		}
		var cause string
		for _, r := range tasks[i].AllRejected {
			cause = r.Cause
			break
		}
		failure := batch.NewError(batch.Permanent, batch.CodeBadRecord, "", errors.New(cause), "")
		if err := x.sources.inboxes.postponed(f.job.Batch, failure); batch.KindOf(err) == batch.Transient {
			return err
		}
	}
	return nil
}

// sourcesOf names the sources whose rows an exchange stores.
func (e *env) sourcesOf(exchange *plan.Exchange) []string {
	d, own := e.plan.Definition, exchange.OwnState()
	if own == nil || d.State(own.Schema.Name) == nil {
		return nil
	}
	return d.SourcesOf(d.State(own.Schema.Name).Paths)
}

// suspends reports whether the table of a source is suspended, or about to be.
func (all inboxes) suspends(source string) bool {
	return slices.ContainsFunc(all, func(in *inbox.Inbox) bool {
		return slices.ContainsFunc(in.States(), func(t lifecycle.TableState) bool { return t.Name == source && t.Suspension != nil })
	})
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
		newly, still := in.Stale(ranges, c.isImported)
		begin = append(begin, newly...)
		keep = append(keep, still...)
	}
	c.db().Retain(begin, keep)
}

// isImported reports whether a table's declaration comes from its database. If the two no longer match, as after a
// rename, the next import corrects the declaration.
func (e *env) isImported(table string) bool {
	r := e.plan.Outline.Relation(table)
	return r != nil && r.Imported
}
