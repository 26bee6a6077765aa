package exec

import (
	"errors"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
)

// Operators reject late rows in the same way under all settings. This file decides whether the user has agreed to that.
// If not, the row is a bad record, and stops its batch under the policy Stop.

// lateRemedy returns the advice for a late row of a source with event time, or nil if the pipeline's settings accept
// the loss of that row. before has the watermarks that the row was late for. isVersion says that the row is in a
// task's LateVersions.
func (x *Executor) lateRemedy(f *flight, before *watermark.Times, src *plan.Source, row *plan.Rejected, isVersion bool) phrase.Phrase {
	isLateByIdleness := !src.Time.AcceptsIdleness() && row.Delay <= before.Followed(x.plan, x.program.SourceAt[src.ID])
	if !src.Time.LatenessUnset {
		if isLateByIdleness {
			return remedy.SetIdle(src.ID)
		}
		return nil
	}
	setLateness := remedy.SetLateness(src.ID, plan.Duration(wholeSeconds(row.Delay)))
	switch {
	case isLateByIdleness: // a rebuild would repeat the idleness that the ledger records
		return phrase.Of("%s; also %s", remedy.SetIdle(src.ID), setLateness)
	case f.fixed:
		return setLateness
	case isVersion:
		return phrase.Of("%s; %s", setLateness, row.Remedy)
	}
	return phrase.Of("%s; %s", setLateness, remedy.CountLate)
}

// wholeSeconds rounds a delay up, unless that would overflow.
func wholeSeconds(d time.Duration) time.Duration {
	return max(d, (d + time.Second - 1).Truncate(time.Second))
}

// checkLate fails a batch with a late row that is a bad record. It reports the row with the longest delay, so that the
// remedy covers the others. Replays and fills may repeat a loss that the ledger already has.
func (x *Executor) checkLate(f *flight, before *watermark.Times, res *compute.Result) error {
	if f.acceptsLate {
		return nil
	}
	var failure error
	var longest time.Duration
	check := func(task int, row *plan.Rejected, isVersion bool) {
		if row.Delay <= longest {
			return
		}
		if err := x.lateError(f, before, res, task, row, isVersion); err != nil {
			failure = err
			longest = row.Delay
		}
	}
	for i := range res.Tasks {
		if res.Counts.Late > f.knownLate {
			for _, row := range res.Tasks[i].AllRejected {
				check(i, row, false)
			}
		}
		if !f.fixed || f.checksLateVersions {
			for _, row := range res.Tasks[i].LateVersions {
				check(i, &row, true)
			}
		}
	}
	return failure
}

// lateError returns the error for a late row of the given task, or nil if the row may be rejected.
func (x *Executor) lateError(
	f *flight, before *watermark.Times, res *compute.Result, task int, row *plan.Rejected, isVersion bool,
) error {
	origin := row.From
	if task < len(res.Job.Ranges) {
		origin = &plan.Origin{Partition: res.Tasks[task].Partition, Offset: row.Offset}
	}
	for _, src := range x.timedSourcesOf(res, task, origin) {
		if src.OnBad != plan.Stop {
			continue
		}
		advice := x.lateRemedy(f, before, src, row, isVersion)
		if advice == nil {
			continue
		}
		cause := errors.New("the record is " + plan.Duration(row.Delay) + " late: " + row.Cause)
		err := phrase.NewError(batch.Permanent, batch.CodeBadRecord, row.Step, cause, advice)
		if origin == nil {
			return err
		}
		return err.At(origin.Partition, origin.Offset)
	}
	return nil
}

// timedSourcesOf returns the sources whose settings decide about a late row of a task. These are the sources with event
// time that the row may come from. A row without any is late for the table of an as-of lookup, which may be any source.
func (x *Executor) timedSourcesOf(res *compute.Result, task int, origin *plan.Origin) []*plan.Source {
	var names []string
	if origin != nil {
		names = []string{origin.Partition.Source}
	}
	for _, span := range res.Spans {
		hasTask := span.First <= task && task < span.First+span.Tasks
		if origin == nil && hasTask && span.Stage < len(x.plan.Exchanges) {
			names = x.sourcesOf(x.plan.Exchanges[span.Stage])
		}
	}
	var timed, own []*plan.Source
	for _, src := range x.plan.Sources {
		if src.Time == nil {
			continue
		}
		timed = append(timed, src)
		if slices.Contains(names, src.ID) {
			own = append(own, src)
		}
	}
	if len(own) == 0 {
		return timed
	}
	return own
}
