package exec

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
)

// An edit cannot be checked against the rows of a file or a topic that it adds for a sink. If a batch fails on them, it is
// too late to refuse the edit. So the source is paused instead, and the batch runs again without it. The sinks that read
// it stay held, the rest of the pipeline continues, and another edit can undo the change. A failure that has another cause
// recurs in that batch, and stops the pipeline as usual.

// onTrial names the added sources that a new batch reads and could do without. The batch is not in flight yet.
func (p *planner) onTrial(b *batch.Batch) (sources []string) {
	if len(p.added) == 0 || p.cfg.Bounded {
		return nil
	}
	for _, s := range p.plan.Sources {
		reads := slices.ContainsFunc(b.Ranges, func(r batch.Range) bool { return r.Source == s.ID })
		if reads && !s.LoadFirst && !p.aligner().isAligned(s.ID) && p.awaitsEnds(s.ID, nil) {
			sources = append(sources, s.ID)
		}
	}
	return sources
}

// tryOutput fails if a table refuses rows of a source on trial, and its sink could not stay held for that. Once the batch
// is recorded, it could no longer run without the source. previous may be nil.
func (x *Executor) tryOutput(ctx context.Context, f, previous *flight, res *compute.Result) error {
	if len(f.onTrial) == 0 {
		return nil
	}
	var sinks []string
	for _, s := range x.plan.Definition.Sinks {
		reads := slices.ContainsFunc(s.Sources, func(name string) bool { return slices.Contains(f.onTrial, name) })
		if reads && (s.State == "" || x.remote != nil) && !slices.Contains(f.job.HeldSinks, s.Name) {
			sinks = append(sinks, s.Name)
		}
	}
	skips := slices.ContainsFunc(x.plan.Sources, func(s *plan.Source) bool { return s.OnBad != plan.Stop })
	if len(sinks) == 0 || skips {
		return nil
	}
	if previous != nil {
		if err := wait(ctx, previous.committed); err != nil {
			return err
		}
	}
	head, _ := x.line.state()
	return x.committer.targets.Try(ctx, head, res, sinks)
}

// pauseOnTrial makes a batch's failure on its rows transient if it has sources on trial, and pauses those.
func (x *Executor) pauseOnTrial(f *flight, failure error) error {
	if len(f.onTrial) == 0 || !failsOnRows(failure) {
		return failure
	}
	holds := &x.planner.holds
	holds.rerun.Store(uint64(f.job.Txid))
	for _, source := range f.onTrial {
		pause := holds.refuse(source, fmt.Sprintf("the added table %s is paused: %v", source, failure), x.cfg.Now())
		x.log.Error("an added table is paused, because a batch fails with its rows; the other tables continue",
			"table", source, "error", failure, "retry_in", pause,
			"remedy", "change the query or the destination so that it accepts the rows, or undo the change, and reload")
	}
	return batch.NewError(batch.Transient, batch.CodeOf(failure), "process", errors.New(failure.Error()),
		"the batch runs again without "+strings.Join(f.onTrial, ", "))
}

// failsOnRows reports whether an error is permanent, and depends on which rows a batch has.
func failsOnRows(err error) bool {
	ofRows := []batch.Code{batch.CodeBadRecord, batch.CodeOverflow, batch.CodeUserError, batch.CodeDeadLetters}
	return err != nil && batch.KindOf(err) == batch.Permanent && slices.Contains(ofRows, batch.CodeOf(err))
}
