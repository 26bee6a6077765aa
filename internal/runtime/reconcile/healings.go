package reconcile

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/change/migrate"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
)

// correctionTimeout limits how long a try that a user has asked for waits for the rows that the user has corrected.
const correctionTimeout = 10 * time.Second

// healer is the part of the wanted version that has no suspended view. lifecycle.Healing decides when a fill is wanted.
type healer struct {
	log     hclog.Logger
	hurried atomic.Bool

	// The loop owns these fields.
	machine   lifecycle.Healing
	try       lifecycle.Try // zero if none is due
	subject   string        // names the views of try
	serial    int           // counts the tries that have ended without being overtaken
	trying    bool
	requested bool // a user has asked for try
}

// RetrySuspended makes the fill of each suspended view due, from the current rows.
func (c *Controller) RetrySuspended() {
	c.healings.hurried.Store(true)
	c.woken.send()
}

func (h *healer) changes(running Running) []lifecycle.Change {
	if !h.trying && running.Exec != nil {
		h.observe(running.Exec.Suspended().Errors())
	}
	if h.try.Operator == "" || h.hurried.Load() {
		return nil
	}
	id := lifecycle.ChangeID{Kind: lifecycle.Heal, Name: h.try.Operator, Version: strconv.Itoa(h.serial)}
	return []lifecycle.Change{{ChangeID: id, Priority: lifecycle.Background, Waits: running.Exec == nil || running.Paused}}
}

// observe finds the try that is due.
func (h *healer) observe(suspended []*runaway.Error) {
	var operators []string
	subjects := map[string]string{}
	for _, e := range suspended {
		operators = append(operators, e.Operator)
		subjects[e.Operator] = e.Subject()
	}
	for _, r := range h.machine.Observe(time.Now(), operators) {
		h.log.Warn("a view has been suspended again; its fill is delayed, because each one shortens the history for replays",
			"suspended", subjects[r.Operator], "retry_in", r.Pause, "remedy", "change the query, or raise the view's timeout")
	}
	if h.hurried.Swap(false) {
		h.machine.Hurry(time.Now())
		h.requested = true
	}
	h.try, _ = h.machine.Begin(time.Now())
	h.subject = subjects[h.try.Operator]
}

func (h *healer) attempt(host Host, running Running, _ []lifecycle.Change) work {
	h.log.Info("filling a suspended view again", "suspended", h.subject)
	step := Step{Plan: running.Plan, Healing: &migrate.Healing{Operator: h.try.Operator, Patience: h.try.Patience}}
	requested := h.requested
	h.requested = false
	h.trying = true
	var result Result
	run := func(ctx context.Context) (err error) {
		if requested { // a try on the rows from before the correction would fail, and lengthen the next pause
			limited, cancel := context.WithTimeout(ctx, correctionTimeout)
			defer cancel()
			_ = host.CatchUp(limited) // the try then takes the rows as they are
		}
		result, err = host.Apply(ctx, step)
		return err
	}
	end := func(err error, _ time.Duration) {
		h.trying = false
		pause := h.machine.End(time.Now(), outcomeOf(err))
		switch {
		case errors.Is(err, errOvertaken):
			return
		case err == nil:
			h.log.Info("a suspended view has been filled again", "txid", uint64(result.Txid),
				"still_suspended", host.Running().SuspendedViews())
		default:
			h.log.Warn("a view stays suspended", "suspended", h.subject, "error", running.Plan.Speller().Error(err),
				"retry_in", pause.Round(time.Second))
		}
		h.serial++
	}
	return work{run: run, end: end}
}

func outcomeOf(err error) lifecycle.Outcome {
	switch culprit, ranAway := errors.AsType[*runaway.Error](err); {
	case err == nil:
		return lifecycle.TryHealed
	case errors.Is(err, errOvertaken):
		return lifecycle.TryYielded
	case ranAway && culprit.TimedOut:
		return lifecycle.TryTimedOut
	}
	return lifecycle.TryFailed
}

// SuspendedViews lists each suspended view once, if batches run.
func (r Running) SuspendedViews() (names []string) {
	if r.Exec == nil {
		return nil
	}
	for _, e := range r.Exec.Suspended().Errors() {
		names = append(names, e.Relations()...)
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return r.Plan.Definition.Sink(name) != nil })
}
