package run

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
	"github.com/tridentd/tridentd/internal/runtime/migrate"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
)

// A suspended view heals by a reload of the running plan that fills it. lifecycle.Healing decides when that is tried.

// healPoll is how often the healer looks for a try that is due. That does no I/O.
const healPoll = 250 * time.Millisecond

var errYielded = errors.New("the fill has yielded to a reload")

// healControl lets other goroutines interrupt the healer.
type healControl struct {
	hurried atomic.Bool
	rivals  atomic.Int32                            // the reloads that wait for their turn, or have it
	cancel  atomic.Pointer[context.CancelCauseFunc] // ends the latest try; nil before the first
}

// yield ends a running try, and keeps another from beginning until resume is called.
func (c *healControl) yield() (resume func()) {
	c.rivals.Add(1)
	if cancel := c.cancel.Load(); cancel != nil {
		(*cancel)(errYielded)
	}
	return func() { c.rivals.Add(-1) }
}

// RetrySuspended starts to fill the suspended views from the current rows, in the background. It returns a message for
// each suspension.
func RetrySuspended(s *Supervisor) (lines []string) {
	for _, e := range s.suspendedViews() {
		lines = append(lines, e.Subject()+": suspended, and being filled again in the background")
	}
	if len(lines) > 0 {
		defer s.reloads.healing.yield()()
		s.reloads.healing.hurried.Store(true)
	}
	return lines
}

// suspendedViews returns the suspensions as of the last commit, if batches run.
func (s *Supervisor) suspendedViews() []*runaway.Error {
	if x := s.health.get().term.get().exec; x != nil {
		return x.Suspended().Errors()
	}
	return nil
}

func (st *Status) addSuspendedViews(x *exec.Executor) {
	for _, e := range x.Suspended().Errors() {
		st.Warnings = append(slices.Clip(st.Warnings), e.Sentence())
	}
}

// suspendedViewNames lists each suspended view once.
func (s *Supervisor) suspendedViewNames() (names []string) {
	for _, e := range s.suspendedViews() {
		names = append(names, e.Relations()...)
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return PlanOf(s).Definition.Sink(name) != nil })
}

// healer fills the suspended views of a term. It has one goroutine.
type healer struct {
	t       *term
	machine lifecycle.Healing
	over    chan struct{} // closed when the term takes no more requests
}

// healViews runs a healer until stop is called.
func (t *term) healViews(ctx context.Context) (stop func()) {
	if t.s.cfg.UntilCaughtUp || t.onlyRecorded || !PlanOf(t.s).IsSQL() {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	h := &healer{t: t, over: make(chan struct{})}
	var running sync.WaitGroup
	running.Go(func() {
		for expires(healPoll, ctx.Done()) {
			h.step(ctx)
		}
	})
	return func() {
		cancel()
		close(h.over)
		running.Wait()
	}
}

// step runs the next try to fill a suspended view, if one is due and no reload is running or waiting.
func (h *healer) step(ctx context.Context) {
	s := h.t.s
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s.reloads.healing.cancel.Store(&cancel)
	if s.reloads.healing.rivals.Load() > 0 || s.paused.Load() || !s.reloads.turn.TryLock() {
		return
	}
	defer s.reloads.turn.Unlock()
	x := h.t.get().exec
	if x == nil {
		return
	}
	hurried := s.reloads.healing.hurried.Swap(false)
	suspended := x.Suspended().Errors()
	var operators []string
	for _, e := range suspended {
		operators = append(operators, e.Operator)
	}
	subjectOf := func(operator string) string { return suspended[slices.Index(operators, operator)].Subject() }
	for _, r := range h.machine.Observe(time.Now(), operators) {
		s.log.Warn("a view has been suspended again; its fill is delayed, because each one shortens the history for replays",
			"suspended", subjectOf(r.Operator), "retry_in", r.Pause, "remedy", "change the query, or raise the view's timeout")
	}
	if hurried {
		h.awaitCorrection(ctx)
		h.machine.Hurry(time.Now())
	}
	if try, due := h.machine.Begin(time.Now()); due {
		h.fill(ctx, try, subjectOf(try.Operator))
	}
}

// awaitCorrection lets the batches apply what the user has corrected just before a reload. A try on the rows from before
// that would fail, and lengthen the next pause.
func (h *healer) awaitCorrection(ctx context.Context) {
	const limit = 10 * time.Second
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	_ = CatchUp(ctx, h.t.s) // the try then takes the rows as they are
}

// fill tries to fill a suspended view, and logs the outcome. The caller holds s.reloads.turn.
func (h *healer) fill(ctx context.Context, try lifecycle.Try, subject string) {
	s := h.t.s
	s.log.Info("filling a suspended view again", "suspended", subject)
	w := newReloadWork(ctx, s, PlanOf(s), func(string) {})
	w.reload.Healing = &migrate.Healing{Operator: try.Operator, Patience: try.Patience}
	result, err := w.run(s, h.over)
	outcome := outcomeOfTry(ctx, err)
	pause := h.machine.End(time.Now(), outcome)
	switch outcome {
	case lifecycle.TryHealed:
		s.log.Info("a suspended view has been filled again", "txid", uint64(result.Txid), "still_suspended", s.suspendedViewNames())
	case lifecycle.TryTimedOut, lifecycle.TryFailed:
		s.log.Warn("a view stays suspended", "suspended", subject, "error", PlanOf(s).Speller().Error(err),
			"retry_in", pause.Round(time.Second))
	case lifecycle.TryYielded:
	}
}

func outcomeOfTry(ctx context.Context, err error) lifecycle.Outcome {
	switch culprit, ranAway := errors.AsType[*runaway.Error](err); {
	case err == nil:
		return lifecycle.TryHealed
	case ctx.Err() != nil:
		return lifecycle.TryYielded
	case ranAway && culprit.TimedOut:
		return lifecycle.TryTimedOut
	}
	return lifecycle.TryFailed
}
