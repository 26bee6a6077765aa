package exec

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
	"github.com/tridentd/tridentd/internal/runtime/timing"
)

// Under fail_view, a view that is looked up can lack a failing row. The result of a lookup is never revised, so a stream
// whose results that could change is paused until the row is corrected, and its records wait in their source. A batch
// that has already read such records runs again without them. So does one whose rows fail after a lookup, because the
// looked-up row may be the cause.
//
// Invariant: no committed batch has a lookup whose result would differ without the failing rows that it leaves.

const remedyFailingLookup phrase.Plain = "correct or delete the row that fails or is looked up, or change the query"

// lookupGuards has the lookups of a plan that have a plan.LookupGuard.
type lookupGuards struct {
	all     []guardedLookup
	streams []string // those that can be paused for them, sorted

	blocking     sync.Mutex    // held by blockLookups, so that an older commit never overrides a newer one
	withoutInput atomic.Uint64 // the txid of a batch that must read nothing, or 0
	afterFutile  atomic.Uint64 // the txid after such a batch that has looked nothing up, or 0

	// These are for a bounded run.
	retriedAtEnd atomic.Bool
	leftUnread   atomic.Pointer[lifecycle.Cause] // why the run ends before a stream does
}

type guardedLookup struct {
	*plan.LookupGuard
	name     string
	exchange int
	timed    []*plan.State // see timing.TimedBefore
}

func (g *lookupGuards) init(p *plan.Plan) {
	for i, e := range p.Exchanges {
		if e.Guard() != nil && !p.Skipped[e.Name] {
			g.all = append(g.all, guardedLookup{e.Guard(), e.Name, i, timing.TimedBefore(p, i)})
		}
	}
	for _, s := range p.Sources {
		feeds := func(l guardedLookup) bool { return slices.Contains(l.Streams, s.ID) }
		if s.Received == nil && slices.ContainsFunc(g.all, feeds) {
			g.streams = append(g.streams, s.ID)
		}
	}
}

// failureStates names the failure states that the lookups depend on.
func (g *lookupGuards) failureStates() (names []string) {
	for _, l := range g.all {
		names = append(names, l.Upstream...)
		if l.Own != "" {
			names = append(names, l.Own)
		}
	}
	return names
}

// readBy returns the streams that a batch reads.
func (g *lookupGuards) readBy(b *batch.Batch) (streams []string) {
	for _, name := range g.streams {
		if slices.ContainsFunc(b.Ranges, func(r batch.Range) bool { return r.Source == name }) {
			streams = append(streams, name)
		}
	}
	return streams
}

// streamsAt returns the streams that lead to the location of an error, which is a record or a row of a lookup.
func (g *lookupGuards) streamsAt(at batch.Partition) []string {
	if i := slices.IndexFunc(g.all, func(l guardedLookup) bool { return l.name == at.Source }); i >= 0 {
		return g.all[i].Streams
	}
	return []string{at.Source}
}

// failure returns the failing rows that make the results of the lookup unreliable after some batch, or nil. misses says
// that it seeks a key which the state lacks.
func (l guardedLookup) failure(after *compute.Carry, misses bool) *failing.Error {
	for _, name := range l.Upstream {
		if failed := after.Failing[name]; failed != nil {
			return failed
		}
	}
	if misses {
		return after.Failing[l.Own]
	}
	return nil
}

// hasCounted reports whether a task of a batch has counted rows under a plan.SentRows.To.
func hasCounted(res *compute.Result, to int) bool {
	matches := func(s plan.SentRows) bool { return s.To == to }
	return slices.ContainsFunc(res.Tasks, func(t compute.Task) bool { return slices.ContainsFunc(t.Rows.Sent, matches) })
}

// blockLookups pauses the streams whose lookups cannot succeed after the last commit, and resumes the others. A stream
// that also feeds the view may bring the correction itself, so it is only paused when a batch fails, and then retried.
func (p *planner) blockLookups() {
	if len(p.guards.all) == 0 || !p.cfg.Delivery.Deliver {
		return
	}
	p.guards.blocking.Lock()
	defer p.guards.blocking.Unlock()
	head, _ := p.line.state()
	blocked := lifecycle.LookupsBlocked{}
	for _, l := range p.guards.all {
		for _, name := range p.guards.streams {
			hasFailed := p.holds.now().Why(name).Kind == lifecycle.LookupFails
			failed := l.failure(&head.Carry, hasFailed)
			if failed != nil && slices.Contains(l.Streams, name) && !slices.Contains(l.Tables, name) {
				blocked[name] = failed.Error()
			}
		}
	}
	for _, a := range p.holds.step(blocked) {
		if a.Cause.Kind == lifecycle.None {
			p.log.Info("a table that was paused for a lookup is read again", "table", a.Name)
			p.sources.wakeAll()
			p.sources.signal()
			continue
		}
		p.log.Error("a table is paused until a row is corrected in a view that it looks up; the other tables continue",
			"table", a.Name, "cause", a.Cause.Detail, "remedy", string(remedyFailingLookup))
	}
}

// checkLookups fails a batch that breaks the invariant.
func (x *Executor) checkLookups(res *compute.Result) error {
	x.planner.guards.noteProgress(res)
	for _, l := range x.planner.guards.all {
		if l.failure(&res.Carry, true) == nil || !hasCounted(res, l.exchange) {
			continue
		}
		if failed := l.failure(&res.Carry, hasCounted(res, plan.MissesOf(l.exchange))); failed != nil {
			return l.errorFor(failed)
		}
	}
	return nil
}

func (l guardedLookup) errorFor(failed *failing.Error) error {
	cause := fmt.Errorf("a view that is looked up fails: %w", failed)
	err := phrase.NewError(batch.Permanent, plan.CodeAfterLookup, "", cause, remedyFailingLookup)
	return err.At(batch.Partition{Source: l.name}, batch.NoOffset)
}

// noteProgress notes whether a batch that has run again without input has looked up any row.
func (g *lookupGuards) noteProgress(res *compute.Result) {
	txid := uint64(res.Job.Txid)
	hasRows := func(l guardedLookup) bool { return hasCounted(res, l.exchange) }
	if g.withoutInput.Load() == txid && !slices.ContainsFunc(g.all, hasRows) {
		g.afterFutile.Store(txid + 1)
	}
}

// retryWithoutInput makes a failed batch run again without input, and reports whether that can help. It cannot if the
// batch before has tried the same and looked nothing up. The input is then the cause, and would never be read.
func (g *lookupGuards) retryWithoutInput(b *batch.Batch) bool {
	if len(b.Ranges) == 0 || g.afterFutile.Load() == uint64(b.Txid) {
		return false
	}
	g.withoutInput.Store(uint64(b.Txid))
	return true
}

// asLookupFailure reports whether an error has plan.CodeAfterLookup, and gives it the code that users know.
func asLookupFailure(failure error) (at batch.Partition, ok bool) {
	e, ok := errors.AsType[*batch.Error](failure)
	if !ok || e.Code != plan.CodeAfterLookup {
		return at, false
	}
	e.Code = batch.CodeBadRecord
	return e.Partition, true
}

// avoidLookup arranges for a batch to run again without the rows that have failed at a location. It reports whether
// that is possible.
func (x *Executor) avoidLookup(f *flight, at batch.Partition, failure error) bool {
	guards, b := &x.planner.guards, f.job.Batch
	if f.fixed || !x.cfg.Delivery.Deliver {
		return false
	}
	streams := f.mustWait
	if len(streams) == 0 {
		streams = intersection(guards.readBy(b), guards.streamsAt(at))
	}
	if len(streams) == 0 {
		// The rows come from a state, such as that of a window which has closed. They may succeed before the input of
		// this batch changes what they look up.
		return guards.retryWithoutInput(b)
	}
	detail := x.describeLookupFailure(f, failure)
	for _, a := range x.planner.holds.step(lifecycle.LookupFailed{Streams: streams, Detail: detail, Now: x.cfg.Now()}) {
		x.log.Error("a table is paused, because a lookup of its rows fails; the other tables continue",
			"table", a.Name, "error", detail, "retry_in", a.RetryIn)
	}
	return true
}

func intersection(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(name string) bool { return !slices.Contains(b, name) })
}

// describeLookupFailure returns the text of an error with the remedy for a run that continues.
func (x *Executor) describeLookupFailure(f *flight, failure error) string {
	e, ok := errors.AsType[*batch.Error](failure)
	if !ok {
		return failure.Error()
	}
	e = phrase.Advise(e, remedyFailingLookup)
	e.Pipeline = ""
	e.Txid = 0
	return x.plan.Speller().Error(x.adviseSkip(f, e)).Error()
}

// endsBeforeLookups reports whether a bounded run has reached all ends except those of streams that are paused for a
// lookup. Those that wait for a retry first get one more, because the rest of the input may have corrected the row.
func (p *planner) endsBeforeLookups(ends map[batch.Partition]int64) bool {
	if len(p.guards.all) == 0 {
		return false
	}
	before, _ := p.line.state()
	p.blockLookups() // the last commit may have corrected the row
	holds := p.holds.now()
	others := maps.Clone(ends)
	var cause lifecycle.Cause
	for _, name := range p.guards.streams {
		own := maps.Clone(ends)
		maps.DeleteFunc(own, func(at batch.Partition, _ int64) bool { return at.Source != name })
		if _, through := p.line.committedThrough(own); !through && holds.WaitsForLookup(name) {
			maps.DeleteFunc(others, func(at batch.Partition, _ int64) bool { return at.Source == name })
			cause = holds.Why(name)
		}
	}
	if _, through := p.line.committedThrough(others); !through || cause.Kind == lifecycle.None {
		return false
	}
	if head, _ := p.line.state(); head.Txid != before.Txid { // the run asks again after that commit
		return false
	}
	if !p.guards.retriedAtEnd.Swap(true) && !holds.NextRetry().IsZero() {
		p.holds.step(lifecycle.RetryLookups{})
		p.sources.signal()
		return false
	}
	p.guards.leftUnread.Store(&cause)
	return true
}

// PausedStream returns an error if a bounded run has ended without reading a stream to its end, because a lookup fails.
func (x *Executor) PausedStream() error {
	cause := x.planner.guards.leftUnread.Load()
	if cause == nil {
		return nil
	}
	return x.located(phrase.NewError(batch.Permanent, batch.CodeBadRecord, "", errors.New(cause.String()),
		phrase.Of("its records wait in their source; %s, and run again", remedyFailingLookup)), 0)
}
