package exec

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/definition"
)

// A sink is held while a table that it reads is incomplete, because its query then has rows that were never true. Its
// state keeps the changes (plan.HeldClock), and the first batch that does not hold it writes the net result. The planner
// decides this for each batch, and the ledger records it. failing_sinks.go and trial.go have the other causes.

// The pause before a refused correction is retried doubles between these limits.
const (
	firstHoldPause = 2 * time.Second
	maxHoldPause   = 5 * time.Minute
)

// sinkHolds tracks the held sinks of a run. All maps are by the name of the sink.
type sinkHolds struct {
	// These are fixed once open has returned.
	sinks  []plan.QuerySink    // those that can be held
	groups map[string][]string // the sinks that are held with it, including itself
	// widened has the sinks that read an adopted type, which their destination may not hold. Each batch counts as a
	// correction of those, so that a refused row holds the sink.
	widened  map[string]bool
	failures map[string][]string // see failing.OfSink; only for the sinks that have any
	outlived map[string]error    // see definition.OutlivedSinks

	// rerun is the last txid that has been planned again. It runs even without data, because only a commit ends a failure.
	rerun atomic.Uint64
	// rehearsed names the sinks that HoldForRehearsal holds. It may be nil.
	rehearsed atomic.Pointer[[]string]
	// reported names the sinks whose failing rows have been logged. Only decideHolds uses it.
	reported []string

	mu          sync.Mutex            // guards the fields below; a leaf
	causes      map[string]string     // why the next batch holds it
	uncorrected map[string]batch.Txid // the last that has held or migrated it, unless a later one has corrected it
	foreseen    map[string]foreseen
	refusals    map[string]refusal // also of sources, which in SQL cannot have the name of a sink
}

// refusal is the last failed attempt to correct a sink, or to read a source on trial.
type refusal struct {
	cause string
	pause time.Duration
	retry time.Time // zero once it has passed
}

// whyIncomplete says why the sinks that read a source must be held in a batch with the given ranges, or returns "".
func (p *planner) whyIncomplete(source string, ranges []batch.Range) string {
	if p.awaitsEnds(source, ranges) {
		return "table " + source + " has been added and is still being read"
	}
	if p.isSuspended(source, ranges) {
		return "table " + source + " is suspended"
	}
	return ""
}

// openHolds finds the sinks that await a correction. ties is the result of deliver.Targets.Ties.
func (p *planner) openHolds(ctx context.Context, ties map[string][]string) error {
	h := &p.holds
	h.sinks = p.plan.StoredSinks()
	h.outlived = definition.OutlivedSinks(p.plan)
	histories, err := definition.SinkHistories(ctx, p.db())
	if err != nil {
		return err
	}
	h.groups = map[string][]string{}
	h.uncorrected = map[string]batch.Txid{}
	h.failures = map[string][]string{}
	h.foreseen = map[string]foreseen{}
	h.widened = map[string]bool{}
	hasAdopted := func(source string) bool { return p.plan.Following.Edits[source] != nil }
	h.refusals = map[string]refusal{}
	for _, s := range h.sinks {
		h.groups[s.Name] = h.groupOf(s.Name, ties)
		h.widened[s.Name] = histories[s.Name].Widened || slices.ContainsFunc(s.Sources, hasAdopted)
		if states := failing.OfSink(p.plan.Definition, s); states != nil {
			h.failures[s.Name] = states
		}
	}
	head, _ := p.line.state()
	if head.Txid == 0 || len(h.sinks) == 0 {
		return nil
	}
	for last, err := range p.db().Store().Entries(ctx, head.Txid, head.Txid) {
		if err != nil {
			return err
		}
		for _, s := range h.sinks {
			if len(last.Migrated) > 0 || slices.Contains(last.HeldSinks, s.Name) {
				h.uncorrected[s.Name] = head.Txid
			}
		}
	}
	return nil
}

// groupOf returns a sink and those that are tied to it, directly or not, as far as they can be held.
func (h *sinkHolds) groupOf(name string, ties map[string][]string) []string {
	group := []string{name}
	for i := 0; i < len(group); i++ {
		for _, s := range h.sinks {
			if slices.Contains(ties[group[i]], s.Name) && !slices.Contains(group, s.Name) {
				group = append(group, s.Name)
			}
		}
	}
	return group
}

// decideHolds chooses the sinks that the next batch holds, given its ranges and its timestamp.
func (p *planner) decideHolds(ranges []batch.Range, now time.Time) {
	h := &p.holds
	if len(h.sinks) == 0 {
		return
	}
	head, _ := p.line.state()
	causes := map[string]string{}
	var failed []string
	for _, s := range h.sinks {
		cause := h.whyPaused(s.Name, now)
		if h.outlived[s.Name] != nil {
			cause = "its stored plan is out of date until you rebuild it"
		}
		for i := 0; i < len(s.Sources) && cause == ""; i++ {
			cause = p.whyIncomplete(s.Sources[i], ranges)
		}
		if why := h.whyFailing(s.Name, &head); cause == "" && why != "" {
			cause = why
			failed = append(failed, s.Name)
		}
		if tried := h.rehearsed.Load(); cause == "" && tried != nil && slices.Contains(*tried, s.Name) {
			cause = "a reload is trying the rows that replace its own"
		}
		if cause == "" {
			continue
		}
		causes[s.Name] = cause
		for _, tied := range h.groups[s.Name] {
			if causes[tied] == "" {
				causes[tied] = "it shares a table or a foreign key with sink " + s.Name + ", which is held"
			}
		}
	}
	h.mu.Lock()
	before := h.causes
	h.causes = causes
	h.mu.Unlock()
	defer func() { h.reported = failed }()
	for _, s := range h.sinks {
		switch was, is := before[s.Name], causes[s.Name]; {
		case was == is:
		case is == "":
			p.log.Info("the next batch corrects a sink that was held", "sink", s.Name)
		case slices.Contains(failed, s.Name):
			if !slices.Contains(h.reported, s.Name) {
				p.log.Error("a sink is held until a row is corrected; views and unrelated sinks continue",
					"sink", s.Name, "cause", is, "remedy", remedyFailingSink)
			}
		default:
			p.log.Info("a sink is held, and will be corrected afterwards", "sink", s.Name, "cause", is)
		}
	}
}

// whyPaused returns the cause of a refusal until it is time to retry.
func (h *sinkHolds) whyPaused(name string, now time.Time) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	r, refused := h.refusals[name]
	if !refused || now.Before(r.retry) {
		return r.cause
	}
	r.retry = time.Time{}
	h.refusals[name] = r
	return ""
}

// isPaused reports whether a refusal still waits for its retry.
func (h *sinkHolds) isPaused(name string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return !h.refusals[name].retry.IsZero()
}

// isHeld reports whether a state is that of a held sink, whose timers do not fire.
func (p *planner) isHeld(st *plan.State) bool {
	p.holds.mu.Lock()
	defer p.holds.mu.Unlock()
	return p.holds.causes[p.program.SinkOf[st.Schema.Name]] != ""
}

// names lists the sinks that decideHolds has chosen.
func (h *sinkHolds) names() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.causes) == 0 {
		return nil
	}
	return slices.Sorted(maps.Keys(h.causes))
}

// begin notes the sinks that a planned batch holds, and returns those that it corrects.
func (h *sinkHolds) begin(txid batch.Txid, held []string) (corrects []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range h.sinks {
		if slices.Contains(held, s.Name) {
			h.uncorrected[s.Name] = txid
		} else if h.uncorrected[s.Name] != 0 || h.widened[s.Name] {
			corrects = append(corrects, s.Name)
		}
	}
	return corrects
}

// finish is called when a batch that corrects some sinks has committed. A later one may hold them already.
func (h *sinkHolds) finish(txid batch.Txid, corrects []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, name := range corrects {
		if h.uncorrected[name] <= txid && h.refusals[name].retry.IsZero() {
			delete(h.uncorrected, name)
			delete(h.refusals, name)
		}
	}
}

// passed is called when a batch with sources on trial has committed. A later one may have paused them already.
func (h *sinkHolds) passed(sources []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, name := range sources {
		if h.refusals[name].retry.IsZero() {
			delete(h.refusals, name)
		}
	}
}

// refuse notes a refusal, and returns the pause before the next attempt.
func (h *sinkHolds) refuse(name, cause string, now time.Time) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	pause := min(max(2*h.refusals[name].pause, firstHoldPause), maxHoldPause)
	h.refusals[name] = refusal{cause: cause, pause: pause, retry: now.Add(pause)}
	return pause
}

// nextRetry returns when the first pause ends, in nanoseconds, or compute.Never.
func (h *sinkHolds) nextRetry() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	first := int64(compute.Never)
	for _, r := range h.refusals { // order: a minimum
		if !r.retry.IsZero() {
			first = min(first, r.retry.UnixNano())
		}
	}
	return first
}

// HoldForRehearsal holds some sinks until release is called, so that batches do not wait for the locks on their rows.
func (x *Executor) HoldForRehearsal(sinks []string) (release func()) {
	x.planner.holds.rehearsed.Store(&sinks)
	return func() {
		x.planner.holds.rehearsed.Store(nil)
		x.Wake()
	}
}

// WhyHeld says why a sink gets no rows at present or why a source is paused, or returns "".
func (x *Executor) WhyHeld(name string) string {
	h := &x.planner.holds
	h.mu.Lock()
	defer h.mu.Unlock()
	if r, refused := h.refusals[name]; refused {
		return r.cause
	}
	if x.plan.IsSQL() && len(h.refusals) > 0 {
		for _, source := range cmp.Or(x.plan.Definition.Sink(name), new(plan.QuerySink)).Sources {
			if _, paused := h.refusals[source]; paused {
				return "the added table " + source + " is paused"
			}
		}
	}
	return h.causes[name]
}

// Pauses describes the sources that are paused.
func (x *Executor) Pauses() (causes []string) {
	h := &x.planner.holds
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range x.plan.Sources {
		if r, paused := h.refusals[s.ID]; paused {
			causes = append(causes, r.cause)
		}
	}
	return causes
}
