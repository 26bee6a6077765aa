package exec

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/coordinator"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
)

// If a batch on trial (lifecycle.Trials) fails on its rows, the sink is held or the added source is paused, and the batch is
// planned again. A failure that has another cause recurs in that batch, and stops the pipeline as usual.

// onTrial names the added sources that a batch reads and could do without. The batch is not in flight yet.
func (p *planner) onTrial(b *batch.Batch) (sources []string) {
	if len(p.added) == 0 {
		return nil
	}
	for _, s := range p.plan.Sources {
		reads := slices.ContainsFunc(b.Ranges, func(r batch.Range) bool { return r.Source == s.ID })
		if reads && p.awaitsEnds(s.ID, nil) {
			sources = append(sources, s.ID)
		}
	}
	return sources
}

// sinksOnTrial names the sinks that read a batch's sources on trial.
func (x *Executor) sinksOnTrial(f *flight) (names []string) {
	if len(f.trial.Tables) == 0 {
		return nil
	}
	for _, s := range x.plan.Definition.Sinks {
		if slices.ContainsFunc(s.Sources, func(name string) bool { return slices.Contains(f.trial.Tables, name) }) {
			names = append(names, s.Name)
		}
	}
	return names
}

// faultOf classifies the failure of a batch. sink is the one that has failed, or "".
func faultOf(sink string, failure error) lifecycle.Fault {
	ofSink := sink != "" && batch.KindOf(failure) == batch.Permanent
	switch code := batch.CodeOf(failure); {
	case failsOnRows(failure), ofSink && code == batch.CodeBatchTooLarge:
		return lifecycle.OfRows
	case errors.Is(failure, deliver.ErrEmptied), errors.Is(failure, sinkport.ErrRecreated):
		return lifecycle.OfLostRows
	case errors.Is(failure, sinkport.ErrLocked):
		return lifecycle.OfLock
	case sink != "" && deliver.NeedsRepair(failure):
		return lifecycle.OfDestination
	}
	return lifecycle.OfRun
}

// canAvoid reports whether avoid can help a failed batch.
func (x *Executor) canAvoid(f *flight, sink string, failure error) bool {
	return x.planner.holds.now().CanAvoid(f.trial, sink, faultOf(sink, failure))
}

// avoid reports a failed batch to the lifecycle.Sinks state machine, which holds the sink or pauses the sources on
// trial.
func (x *Executor) avoid(f *flight, sink string, failure error) {
	holds := &x.planner.holds
	failed := lifecycle.Failed{Batch: f.trial, Sink: sink, Fault: faultOf(sink, failure), Detail: failure.Error(), Now: x.cfg.Now()}
	remedy := "correct the row, change the destination so that it accepts the row, or change the sink and reload"
	if e, ok := errors.AsType[*batch.Error](failure); ok && slices.Contains(f.trial.Sinks, sink) {
		failure = e.Err
		failed.Detail = failure.Error()
		if failed.Fault != lifecycle.OfRows && e.Remedy != "" { // the remedy for a row is for a run that has stopped
			remedy = e.Remedy
			failed.Detail += " (" + remedy + ")"
		}
	}
	for _, a := range holds.step(failed) {
		if a.Cause.Kind != lifecycle.TablePaused {
			x.log.Error("the sink is held, because "+lifecycle.Cause{Kind: a.Cause.Kind}.String()+"; views and unrelated sinks continue",
				"sink", sink, "held", strings.Join(holds.now().Group(sink), ", "), "error", failure, "retry_in", a.RetryIn,
				"remedy", remedy)
			continue
		}
		x.log.Error("an added table is paused, because a batch fails with its rows; the other tables continue",
			"table", a.Name, "error", failure, "retry_in", a.RetryIn,
			"remedy", "change the query or the destination so that it accepts the rows, or undo the change, and reload")
	}
}

// processFailed returns the error for a batch whose computation has failed.
func (x *Executor) processFailed(ctx context.Context, f *flight, failure error) error {
	at, ofLookup := asLookupFailure(failure)
	if err := x.retryOverflow(f, failure); err != nil {
		return err
	}
	if step := x.stepToUncombine(f, failure); step != "" && (!f.fixed || isEarlier(f.job)) {
		x.planner.uncombine(step, f.job.Txid)
		return x.runAgain(f.job.Txid, coordinator.ErrInterrupted)
	}
	if x.skipWaiting(f, failure) || x.suspendCulprit(f, failure) {
		return x.runAgain(f.job.Txid, coordinator.ErrInterrupted)
	}
	b, sink := f.job.Batch, x.encodingSink(failure)
	failure = runaway.NameView(x.plan, failure)
	failure = x.located(x.sources.locate(ctx, b, failure), b.Txid)
	if ofLookup && x.avoidLookup(f, at, failure) {
		return x.runAgain(b.Txid, coordinator.ErrInterrupted)
	}
	if f.fixed || !x.canAvoid(f, sink, failure) {
		return x.sources.inboxes.postponed(b, x.check.explainStop(f.job, x.adviseSkip(f, failure)))
	}
	x.avoid(f, sink, failure)
	return x.runAgain(b.Txid, coordinator.ErrInterrupted)
}

// encodingSink names the sink that has failed to turn one of its stored rows into a record, or returns "".
func (x *Executor) encodingSink(failure error) string {
	e, ok := errors.AsType[*batch.Error](failure)
	if !ok {
		return ""
	}
	for _, s := range x.planner.holds.sinks {
		owns := func(e *plan.Exchange) bool { return e.OwnState() != nil && e.OwnState().Schema.Name == s.State }
		last := slices.IndexFunc(x.plan.Exchanges, owns)
		if !s.Upserts {
			last++ // the following exchange, which puts the deletes before the inserts
		}
		if x.plan.Exchanges[last].Name == e.Partition.Source {
			return s.Name
		}
	}
	return ""
}

// deliveryFailed returns the error for a batch that a sink has not accepted. If the batch can run without the failing
// rows, and no destination has any of its output, it discards the batch's record so that the batch is planned again. It
// also discards the records of later batches that an earlier run has left.
func (x *Executor) deliveryFailed(ctx context.Context, f *flight, sink string, failure error) error {
	txid, targets := f.job.Txid, x.committer.targets
	if !x.canAvoid(f, sink, failure) {
		return targets.AdviseAbandon(failure, txid)
	}
	untouched, err := targets.Untouched(ctx, txid, f.result)
	if err != nil {
		return err
	}
	if !untouched {
		return targets.AdviseAbandon(failure, txid)
	}
	if err := x.committer.write(func() error { return x.db().ForgetRecorded(ctx) }); err != nil {
		// Only the next start can know whether the batch is still recorded, so no retry may deliver it.
		x.log.Warn("cannot discard the batch that has failed", "txid", uint64(txid), "error", err)
		if batch.KindOf(failure) == batch.Transient {
			return batch.NewError(batch.Permanent, batch.CodeOf(failure), "", failure, "")
		}
		return failure
	}
	x.line.forgetRecords()
	targets.Withdrawn()
	if faultOf(sink, failure) != lifecycle.OfLock {
		targets.Suspect(sink)
	}
	x.avoid(f, sink, x.located(failure, txid))
	return x.runAgain(txid, coordinator.ErrWithdrawn)
}

// runAgain returns the error that makes the coordinator plan a batch again at once. how is coordinator.ErrInterrupted
// or coordinator.ErrWithdrawn.
func (x *Executor) runAgain(txid batch.Txid, how error) error {
	x.planner.holds.step(lifecycle.Dropped{Txid: txid})
	return batch.NewError(batch.Transient, batch.CodeBadRecord, "", how, "")
}

// failsOnRows reports whether an error is permanent, and depends on which rows a batch has.
func failsOnRows(err error) bool {
	ofRows := []batch.Code{batch.CodeBadRecord, batch.CodeOverflow, batch.CodeUserError, batch.CodeDeadLetters}
	return err != nil && batch.KindOf(err) == batch.Permanent && slices.Contains(ofRows, batch.CodeOf(err))
}
