package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/coordinator/runner"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/client/downtime"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
)

// Status reports the state of the run. It does no I/O and does not wait for any.
func (s *Supervisor) Status() Status {
	speller := s.Plan().Speller()
	c := s.health.get()
	t := c.term.get()
	at, _ := s.progress.get()
	st := Status{
		Pipeline: s.cfg.Plan.Name, Dir: s.cfg.Dir, Began: s.health.began, Epoch: at.epoch, Txid: at.txid, Last: at.last,
		Draining: isClosed(s.shutdown.draining.c), Role: c.role, Mirrors: t.mirrors.status(), Left: c.left,
		Ledger: s.trimmer.status.Load(),
	}
	st.Rejected, st.Warnings = s.notices.Report()
	st.Warnings = slices.Concat(st.Warnings, t.warnings, s.importWarnings(), downtime.Warnings(st.Pipeline))
	st.FailedViews = s.failedViews.get()
	st.Slow = s.slowReports()
	if open := s.open.Load(); open != nil {
		st.Open = slices.Clone(*open)
	}
	if s.saver != nil {
		st.Savepoints = new(s.saver.status())
	}
	fatal := c.closing
	if fatal.err == nil {
		fatal = t.fatal
	}
	switch {
	case c.ended && c.result.err != nil:
		st.fail(c.result)
	case c.ended:
		st.Reasons = []string{"the pipeline has ended"}
	case t.runner != nil:
		st.addBatches(t.runner.Stats())
		if fatal.err != nil {
			st.fail(fatal)
		}
		st.addCalls(t.exec.Calls())
		st.addDelays(t.commitGates.reasons(speller), speller.Error(c.retrying.err))
		if c.migrating != "" { // the previous version runs
			st.Reasons = append(st.Reasons, c.migrating)
		}
		st.addPartitions(t.exec, t.plan, s.Paused())
		st.addDatabases(t.exec, t.plan)
		st.addSuspendedViews(t.exec)
		st.addSinks(t.exec, t.plan)
		st.Watermarks = t.exec.Watermarks()
	case fatal.err != nil:
		st.fail(fatal)
	case c.role == Standby && !st.Draining:
		st.addStandby(&c, s.member != nil, speller)
	case c.retrying.err != nil:
		st.fail(c.retrying)
	case st.Draining || s.storeClosed():
		st.Reasons = []string{"stopping"}
	case s.onlyReads:
	case c.migrating != "":
		st.Reasons = []string{c.migrating}
	case t.reloading: // like a pause, it leaves the process ready, so that it keeps getting reads
	case c.lock != nil && c.role == Sole:
		st.Reasons = []string{"the lock is being taken"}
	default:
		st.Reasons = []string{"the sources are being opened"}
	}
	if c.tentative && !c.ended && t.fatal.err == nil {
		st.Failing = false
	}
	if s.member != nil && !c.ended && !st.Draining {
		if f := s.member.Fault(); f.Err != nil && st.Failing {
			st.Reasons = append(st.Reasons, speller.Error(f.Err).Error())
		} else if f.Err != nil {
			st.fail(failure{f.Err, f.Since})
		}
		st.Reasons = append(st.Reasons, s.member.Unready()...)
		if s.member.awaitsMigration(c) {
			st.Reasons = append(st.Reasons, "waiting for the master to migrate the store to this version of the pipeline")
		}
		st.Warnings = slices.Concat(st.Warnings, s.member.Warnings())
	}
	if s.member != nil {
		s.member.addMasterPause(&st)
	}
	st.spell(speller)
	return st
}

// spell rewrites the errors of a status in the pipeline's language.
func (st *Status) spell(speller phrase.Speller) {
	if st.Failure != nil {
		reason := slices.Index(st.Reasons, st.Failure.Error())
		st.Failure = speller.Error(st.Failure)
		if reason >= 0 {
			st.Reasons[reason] = st.Failure.Error()
		}
	}
	for i, p := range st.Partitions {
		st.Partitions[i].Err = speller.Error(p.Err)
	}
	for i, m := range st.Mirrors {
		st.Mirrors[i].Err = speller.Error(m.Err)
	}
	if st.Savepoints != nil {
		st.Savepoints.Err = speller.Error(st.Savepoints.Err)
	}
}

// locate returns the file and line of a record in the batch that has just committed, or "" if the record has none.
func (s *Supervisor) locate(at plan.Origin) string {
	if x := s.health.get().term.get().exec; x != nil {
		return x.Locate(context.Background(), at)
	}
	return ""
}

func (s *Supervisor) storeClosed() bool {
	_, err := s.store.current()
	return errors.Is(err, errEnded)
}

// addStandby adds what a standby is waiting for. A worker of a cluster is useful without the lock. A failure to
// request the lock must not make it unready, because that failure is recorded until the worker becomes the master.
func (st *Status) addStandby(c *condition, worker bool, speller phrase.Speller) {
	if f := c.following; f.err != nil {
		st.fail(failure{fmt.Errorf("following the journal failed, so reads may be stale: %w", f.err), f.since})
	}
	if !worker {
		st.Reasons = append(st.Reasons, "standby: "+c.standbyReason(speller))
	}
}

// standbyReason says what a standby is waiting for.
func (c *condition) standbyReason(speller phrase.Speller) string {
	if err := c.retrying.err; err != nil {
		return speller.Error(err).Error()
	}
	if c.lock != nil {
		if holder := c.lock.Holder(); holder != "" {
			return fmt.Sprintf("%s is held by %s", c.lock.Name(), holder)
		}
	}
	return "the lock is being requested"
}

// fail makes f the current failure and the only reason so far.
func (st *Status) fail(f failure) {
	st.Failure = f.err
	st.FailureSince = f.since
	st.Failing = true
	st.Reasons = []string{f.err.Error()}
}

func (st *Status) addBatches(rs runner.Stats) {
	if rs.Epoch != 0 { // a runner knows its epoch and txid only once it has started
		st.Epoch, st.Txid = rs.Epoch, rs.Committed
	}
	for _, f := range rs.InFlight {
		st.InFlight = append(st.InFlight, InFlight{Txid: f.Txid, Attempt: f.Attempt, Phase: f.Phase.String()})
	}
	if f := rs.LastFailure; f != nil {
		st.Failure, st.FailureSince = f.Err, f.Since
		if rs.Failing != nil {
			st.fail(failure{f.Err, f.Since})
		}
	}
	if rs.Cause != nil {
		st.fail(failure{rs.Cause, st.FailureSince})
	}
}

// addDelays adds the reasons for being unready other than a failed batch. retrying is the error, if any, from fetching
// the end offsets of a bounded run.
func (st *Status) addDelays(waits []string, retrying error) {
	for _, why := range waits {
		if !slices.Contains(st.Reasons, why) {
			st.Reasons = append(st.Reasons, why)
		}
	}
	if retrying != nil {
		st.Reasons = append(st.Reasons, retrying.Error())
	}
	if st.Draining {
		st.Reasons = append(st.Reasons, "stopping")
	}
}

func (st *Status) addPartitions(x *exec.Executor, pl *plan.Plan, isPaused bool) {
	times := x.EventTimes(isPaused, st.Failing)
	st.EventTimes = times.Sources
	for _, em := range x.Emitters() {
		for _, s := range em.Status() {
			ps := PartitionStatus{Partition: s.Partition, Committed: -1, End: s.End, LogEnd: s.LogEnd, Err: s.Err}
			ps.EventTime = times.Of(s.Partition)
			if at, ok := x.CommittedAt(s.Partition); ok {
				ps.Committed = at.Next
			}
			if s.Oldest != 0 {
				ps.Oldest = time.UnixMilli(s.Oldest).UTC()
			}
			if s.Err != nil {
				st.Reasons = append(st.Reasons, pl.Speller().Sprintf("%s: %v", pl.NamePartition(s.Partition), s.Err))
			}
			if ps.Err == nil { // a throttled or lagging topic does not make the pipeline unready
				ps.Err = cmp.Or(s.Throttled, x.Aligner.WhyWaiting(s.Partition))
			}
			st.Partitions = append(st.Partitions, ps)
		}
	}
	sorting.Sort(st.Partitions, func(a, b PartitionStatus) int { return a.Compare(b.Partition) })
	var stalls []string
	for _, s := range times.Sources {
		if s.Stall != nil {
			stalls = append(stalls, s.Stall.Message+" ("+s.Stall.Remedy+")")
		}
	}
	st.Warnings = slices.Concat(st.Warnings, stalls, times.Pins, x.LoadingWarnings())
}

func (st *Status) addSinks(x *exec.Executor, p *plan.Plan) {
	for i, g := range x.Given() {
		s := SinkStatus{Name: g.Sink, Describe: p.Sinks[i].Describe, Txid: g.Txid, Records: g.Records, Held: x.WhyHeld(g.Sink)}
		if traits, declared := p.SinkTraits[g.Sink]; declared && p.InSQL { // the file does not name the sink's stream
			s.Describe = traits.Destination
		}
		s.Waiting = g.Waiting.Records
		s.WaitingSince = g.Waiting.Since
		st.Sinks = append(st.Sinks, s)
		if err := g.Waiting.Failure; err != nil {
			st.Reasons = append(st.Reasons, p.Speller().Error(err).Error())
		}
		if s.Held != "" {
			st.Warnings = append(slices.Clip(st.Warnings), describeHold(s.Name, s.Held))
		}
	}
	st.addOmittedSinks(p)
	for _, s := range p.Sources {
		if cause := x.WhyPaused(s.ID); cause != "" {
			st.Warnings = append(slices.Clip(st.Warnings), cause)
		}
	}
}

// addOmittedSinks adds the sinks that an import has left out of the plan. refusalsOf has their warnings.
func (st *Status) addOmittedSinks(p *plan.Plan) {
	if p.Import() == nil {
		return
	}
	for _, r := range p.Outline.Relations {
		if r.Held != "" {
			st.Sinks = append(st.Sinks, SinkStatus{Name: r.Name, Describe: "held", Held: r.Held})
		}
	}
}

func describeHold(sink, cause string) string { return "sink " + sink + " is held, because " + cause }
