package compute

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/internal/plan"
)

const (
	// lookaheadBytes is the minimum size of a batch's deltas at which additional goroutines are worth their cost.
	lookaheadBytes = 1 << 20
	// lookaheadBytesPerPair raises that for each pair of exchanges, because each early run copies maps with an entry
	// for each state. It matters from about 500 exchanges on.
	lookaheadBytesPerPair = 4
	// lookaheadWindow is the number of exchanges after the current one that may start early. It bounds the cost of
	// looking for one.
	lookaheadWindow = 256
)

// lookahead is the Runner of one batch that keeps cores busy while an exchange has few shards, or merges their output.
// It starts later exchanges as soon as their plan.Upstream has finished, on at most half of the cores.
//
// The batch takes the output or the error of such an exchange only in its turn, so task order, digests and the first
// error stay as they are.
type lookahead struct {
	*Stages

	// Only the batch's own goroutine uses these.
	counted int                // the number of tasks whose deltas are in bytes
	bytes   int64              // the total size of those tasks' deltas
	cancel  context.CancelFunc // nil until the batch has proved large

	ctx        context.Context // the context of the early runs
	goroutines sync.WaitGroup

	mu       sync.Mutex  // guards the rest, and earlyRun.ended; taken before the lock of an effort.Tally
	current  Step        // the step of the exchange whose turn it is
	overlays Overlays    // the writes of the exchanges before the current one
	agenda   agenda      // includes the work that early runs have caused
	early    []*earlyRun // indexed like Plan.Exchanges; nil if not started early
	running  int
}

// canLookAhead reports whether the exchanges of a job may run out of order. Persists and transfers have effects
// that must come in order.
func (s *Stages) canLookAhead(j *Job) bool {
	hasEffects := len(s.plan.Persists) > 0 || s.cfg.Exchange != nil
	return s.cfg.Procs > 1 && len(s.plan.Exchanges) > 1 && j.Runner == nil && !hasEffects
}

// maxEarlyRuns is the number of exchanges that may run before their turn at once.
func (s *Stages) maxEarlyRuns() int { return s.cfg.Procs / 2 }

// RunExchange implements Runner.
func (l *lookahead) RunExchange(ctx context.Context, step *Step) ([]Task, error) {
	if l.cancel == nil {
		if !l.isLarge(step) {
			return l.Stages.RunExchange(ctx, step)
		}
		l.ctx, l.cancel = context.WithCancel(ctx)
		l.agenda = l.newAgenda(step.Job, &step.prior.Carry)
		l.early = make([]*earlyRun, len(l.plan.Exchanges))
	}
	if run := l.advanceTo(step); run != nil {
		return run.finishInTurn(ctx, step)
	}
	return l.Stages.RunExchange(ctx, step)
}

// isLarge reports whether a batch has enough work. The determinism check always looks ahead, to vary the schedule.
func (l *lookahead) isLarge(step *Step) bool {
	for ; l.counted < len(step.Tasks); l.counted++ {
		for _, d := range step.Tasks[l.counted].Deltas {
			l.bytes += d.Bytes()
		}
	}
	exchanges := int64(len(l.plan.Exchanges))
	enough := max(lookaheadBytes, lookaheadBytesPerPair*exchanges*exchanges)
	return l.bytes >= enough || step.Job.Space.Written() > 0 || l.order != nil
}

// advanceTo makes a step the current one, and returns its early run, or nil.
func (l *lookahead) advanceTo(step *Step) *earlyRun {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.agenda.addFed(l.Program, step.Tasks[len(l.current.Tasks):])
	l.current = *step
	l.overlays = maps.Clone(step.out.Overlays)
	run := l.early[step.Number]
	l.early[step.Number] = nil
	if run != nil && !run.ended {
		l.running-- // it now counts as the batch's own goroutine
	}
	l.startReady()
	return run
}

// startReady starts the first exchanges that are ready. The caller holds l.mu.
func (l *lookahead) startReady() {
	if l.running >= l.maxEarlyRuns() || l.ctx.Err() != nil {
		return
	}
	for exchange := range l.ready {
		l.start(exchange)
		if l.running >= l.maxEarlyRuns() {
			return
		}
	}
}

// ready yields the exchanges that can start early, have work and wait for no other. The caller holds l.mu.
//
// The output of the current exchange is unavailable until its turn ends, even if it has run early. plan.Upstream omits
// indirect dependencies, so a run that has followed it does not count as finished meanwhile.
func (l *lookahead) ready(yield func(exchange int) bool) {
	first := l.current.Number
	var finished [lookaheadWindow + 1]bool // from the current exchange on
	isReady := func(i int) bool {
		upstream := l.plan.Exchanges[i].Upstream
		if upstream == nil {
			return false
		}
		for _, from := range upstream.Exchanges {
			if from >= first && !finished[from-first] {
				return false
			}
		}
		return true
	}
	end := min(first+len(finished), len(l.plan.Exchanges))
	for i := first + 1; i < end; i++ {
		switch e := l.plan.Exchanges[i]; {
		case !isReady(i):
		case l.early[i] != nil:
			finished[i-first] = l.early[i].hasSucceeded()
		case !l.agenda.has(i) || l.skips(l.current.Job, i):
			finished[i-first] = true
		case goesByDeltas(e) && l.hasSpilledInput(i): // it would spill the rest while its turn reads the keys: see StepAhead
		case e.Previewed() == 0 && e.Parallel == 0:
			if !yield(i) {
				return
			}
		}
	}
}

// hasSpilledInput reports whether some deltas for an exchange that has not started are on disk. The caller holds l.mu.
func (l *lookahead) hasSpilledInput(exchange int) bool {
	deltas := deltasFor(l.current.Tasks, exchange)
	for _, before := range l.early[l.current.Number:exchange] {
		if before != nil && before.hasSucceeded() {
			deltas = append(deltas, deltasFor(before.tasks, exchange)...)
		}
	}
	return slices.ContainsFunc(deltas, func(d *plan.Deltas) bool { return d.Runs() != nil })
}

// start runs an exchange early, on the output of those before it that have finished. The caller holds l.mu.
func (l *lookahead) start(exchange int) {
	run := l.newEarlyRun(l.ctx, &l.current, exchange)
	run.follow(l.current.Tasks, l.overlays)
	for _, before := range l.early[l.current.Number:exchange] {
		if before != nil && before.hasSucceeded() {
			run.follow(before.tasks, before.step.out.Overlays)
		}
	}
	l.early[exchange] = run
	l.running++
	l.goroutines.Go(func() {
		RefuseGoexit(func() { run.try(l.ctx) })
		l.noteEnd(exchange, run)
		close(run.done)
	})
}

// noteEnd starts the next exchange in the place of one that has ended before its turn.
func (l *lookahead) noteEnd(exchange int, run *earlyRun) {
	l.mu.Lock()
	defer l.mu.Unlock()
	run.ended = true
	if exchange > l.current.Number {
		l.running--
		l.agenda.addFed(l.Program, run.tasks)
		l.startReady()
	}
}

// stop cancels the exchanges whose turn has not come, and waits for them.
func (l *lookahead) stop() {
	if l.cancel != nil {
		l.cancel()
		l.goroutines.Wait()
	}
}
