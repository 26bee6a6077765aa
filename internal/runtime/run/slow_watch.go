package run

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/coordinator"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/monitor"
)

const (
	// slowAfter is the time after which a batch or a fill is reported.
	slowAfter = 10 * time.Second
	// slowPoll is the time between two samples, and slowLogEvery that between two log lines about the same work.
	slowPoll     = 500 * time.Millisecond
	slowLogEvery = 30 * time.Second
	// slotsWait is how long a master waits for the progress of the slots.
	slotsWait = 2 * time.Second
)

// slowness holds the latest samples of slow work. It is safe for concurrent use.
type slowness struct {
	batch, fill atomic.Pointer[slowWork] // nil if there is none
	after       atomic.Int64             // replaces slowAfter unless it is 0
}

// SetSlowAfter changes the time after which a run's work counts as slow, so that tests need not wait for it.
func (s *Supervisor) SetSlowAfter(d time.Duration) { s.slow.after.Store(int64(d)) }

func (s *slowness) threshold() time.Duration { return cmp.Or(time.Duration(s.after.Load()), slowAfter) }

// slowBatch returns the slow batch that all others wait for, or nil.
func (s *Supervisor) slowBatch() *slowWork {
	at, _ := s.progress.get()
	if w := s.slow.batch.Load(); w != nil && w.txid > at.txid {
		return w
	}
	return nil
}

// slowReports returns Status.Slow.
func (s *Supervisor) slowReports() (all []SlowWork) {
	for _, w := range []*slowWork{s.slowBatch(), s.slow.fill.Load()} {
		if w != nil {
			all = append(all, w.report())
		}
	}
	return all
}

// LiveProfile is like Profile, but includes the time that a slow batch has taken so far. The totals therefore
// decrease again if that batch does not commit.
func (s *Supervisor) LiveProfile() exec.Profile {
	p, w := s.Profile(), s.slowBatch()
	if w == nil || w.plan != p.Plan {
		return p
	}
	p.Stages, p.Worked = slices.Clone(p.Stages), slices.Clone(p.Worked)
	for _, u := range w.progress {
		p.Stages[u.Stage].Took += u.Worked
		p.Worked[u.Stage] += u.Worked
	}
	return p
}

// watchSlowWork samples and logs slow work and stalled watermarks in the background, until stop is called.
func (s *Supervisor) watchSlowWork() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	watching.Go(func() {
		w := &slowWatch{s: s}
		var stalls stallLog
		for expires(slowPoll, ctx.Done()) {
			w.sample(ctx)
			stalls.sample(s)
		}
	})
	return func() {
		cancel()
		watching.Wait()
		s.slow.batch.Store(nil)
		s.slow.fill.Store(nil)
	}
}

// slowWatch is the state of watchSlowWork.
type slowWatch struct {
	s *Supervisor
	// oldest is the batch that the others wait for. since is when a sample first found it to be the oldest.
	oldest batchOfExecutor
	since  time.Time

	batchLogged, fillLogged time.Time
}

// batchOfExecutor identifies a batch with all its attempts.
type batchOfExecutor struct {
	exec *exec.Executor
	txid batch.Txid
}

func (w *slowWatch) sample(ctx context.Context) {
	s := w.s
	var slow *slowWork
	if t := s.health.get().term.get(); t.runner != nil {
		slow = w.oldestBatch(ctx, &t)
	} else {
		w.oldest = batchOfExecutor{}
		slow = s.slowSlots()
	}
	if was := s.slow.batch.Swap(slow); was != nil && (slow == nil || slow.txid != was.txid) {
		s.log.Info("the slow batch has ended", "txid", uint64(was.txid), "after", was.elapsed.Round(time.Second))
		w.batchLogged = time.Time{}
	}
	w.log(hclog.Warn, slow, &w.batchLogged)

	fill := s.slowFill()
	s.slow.fill.Store(fill)
	w.log(hclog.Info, fill, &w.fillLogged)
}

// log logs work, unless it is nil or the last line is recent.
func (w *slowWatch) log(level hclog.Level, work *slowWork, last *time.Time) {
	if work != nil && time.Since(*last) >= slowLogEvery {
		w.s.log.Log(level, work.report().Message)
		*last = time.Now()
	}
}

// oldestBatch returns the first batch of a term that has not committed, if it is slow or has exceeded batch.timeout.
func (w *slowWatch) oldestBatch(ctx context.Context, t *termState) *slowWork {
	stats := t.runner.Stats()
	slow := &slowWork{txid: stats.Committed + 1, plan: t.exec.RunningPlan()}
	slow.outline = slow.plan.Outline
	if f := stats.Failing; f != nil {
		slow.timedOut = f.Txid == slow.txid && isProcessingTimeout(f.Err)
	}
	planned := len(stats.InFlight) > 0 && stats.InFlight[0].Phase > coordinator.PhasePlanning
	if !planned && !slow.timedOut {
		w.oldest = batchOfExecutor{}
		return nil
	}
	if oldest := (batchOfExecutor{t.exec, slow.txid}); oldest != w.oldest {
		w.oldest, w.since = oldest, time.Now()
	}
	slow.elapsed = time.Since(w.since)
	if slow.elapsed < w.s.slow.threshold() && !slow.timedOut {
		return nil
	}
	slow.committing = planned && stats.InFlight[0].Phase > coordinator.PhaseProcessing
	slow.consider(slow.txid, w.s.progressOf(ctx, slow.plan, slow.txid))
	for _, later := range stats.InFlight {
		if later.Txid > slow.txid && slow.isWaiting() {
			slow.consider(later.Txid, w.s.progressOf(ctx, slow.plan, later.Txid))
		}
	}
	slow.elapsed = max(slow.elapsed, slow.progress.Busiest().Worked)
	return slow
}

// isProcessingTimeout reports whether batch.timeout has ended the processing of a batch. The timeout of a request to a
// server has the same code.
func isProcessingTimeout(err error) bool {
	e, ok := errors.AsType[*batch.Error](err)
	return ok && e.Code == batch.CodeTimeout && e.Op == coordinator.PhaseProcessing.String()
}

// progressOf returns the progress of the longest attempt at a batch.
func (s *Supervisor) progressOf(ctx context.Context, p *plan.Plan, txid batch.Txid) monitor.Progress {
	if s.member != nil {
		ctx, cancel := context.WithTimeout(ctx, slotsWait)
		defer cancel()
		return s.member.Progress(ctx, txid)
	}
	if work := s.monitor.Longest(txid, 0); work != nil && work.Plan == p {
		return work.Usage()
	}
	return nil
}

// slowSlots returns the slow batch of a cluster as a worker other than the master sees it: with its own slots only.
func (s *Supervisor) slowSlots() (slow *slowWork) {
	for _, work := range s.monitor.Running() {
		elapsed := time.Since(work.Began)
		if work.Fill || elapsed < s.slow.threshold() || len(work.Usage()) == 0 {
			continue
		}
		if slow == nil || work.Txid < slow.txid {
			slow = &slowWork{txid: work.Txid, working: work.Txid, elapsed: elapsed, plan: work.Plan, outline: work.Plan.Outline}
		}
		if work.Txid == slow.txid && work.Plan == slow.plan {
			slow.progress = slow.progress.Add(work.Usage())
		}
	}
	return slow
}

// slowFill returns the oldest running fill if it is slow.
func (s *Supervisor) slowFill() *slowWork {
	target := s.Plan()
	if w := s.store.filling.Load(); w != nil {
		target = w.reload.Plan
	}
	for _, work := range s.monitor.Running() {
		if elapsed := time.Since(work.Began); work.Fill && elapsed >= s.slow.threshold() {
			return &slowWork{elapsed: elapsed, plan: work.Plan, outline: target.Outline, progress: work.Usage()}
		}
	}
	return nil
}
