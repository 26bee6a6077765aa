package timing_test

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/timing"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// This file plays the executor, the sources and the store. The pipeline is a union of one or two sources that feeds
// tumbling windows, and an updater whose timers may wait for the first source.

const (
	idleTimeout = 5 * time.Second
	windowSize  = int64(4 * time.Second)
	maxInFlight = 3
)

type record struct {
	eventTime int64 // txstate.NoTime for a tombstone
	timestamp time.Time
}

type partition struct {
	batch.Partition
	source   int
	records  []record
	foundEnd int64 // the records that it had as a file
	isBroken bool
	isGone   bool // its source no longer lists it

	saved txstate.SavedPosition // survives a crash
	next  int64

	// The invariants rely on these, which the machine does not see.
	addedAt     time.Time
	shownAt     time.Time // the timestamp of the last committed batch with an event time from it
	disturbedAt time.Time // the last start, freeze or outage
	touchedAt   time.Time // the timestamp of the last batch with a range of it, or of the first one after a disturbance
}

type world struct {
	t     *testing.T
	rnd   *rand.Rand
	cfg   timing.Config
	now   time.Time
	parts []*partition // in order
	state *plan.State  // of the windows

	// These survive a crash.
	txid    batch.Txid
	clock   time.Time
	times   *watermark.Times
	windows map[int64]bool // the ends of the open windows

	m       *timing.Machine
	pending []*batch.Batch
	ends    map[batch.Partition]int64 // the answer to QueryEnds
	// awaited has the ends that the first source had at the start, until they have committed.
	awaited      map[batch.Partition]int64
	firstPlanned time.Time         // in this run
	wasFrozen    bool              // since the last examination
	firstRead    map[int]time.Time // by source: the earliest timestamp that a range of this run has begun with
	isAtEnd      bool              // the bounded run has committed its end offsets

	trace []string       // all decisions
	seen  map[string]int // how often each situation has occurred
}

func newWorld(t *testing.T, seed uint64, seen map[string]int) *world {
	w := &world{t: t, rnd: rand.New(rand.NewPCG(seed, 1)), now: time.Unix(1e9, 0), windows: map[int64]bool{}, seen: seen}
	p := new(plan.Plan)
	w.state = &plan.State{Clock: plan.ClockEvent, UserTimers: w.oneIn(2)}
	for i := range 1 + w.rnd.IntN(2) {
		rule := &plan.EventTime{Idle: idleTimeout, LatenessUnset: w.oneIn(2), Advances: w.oneIn(4)}
		if !rule.LatenessUnset {
			rule.Lateness = time.Second
		}
		p.Sources = append(p.Sources, &plan.Source{ID: fmt.Sprint("s", i), Time: rule})
		w.state.TimeSources = append(w.state.TimeSources, i)
	}
	p.Exchanges = []*plan.Exchange{{Kind: &plan.Fold{State: w.state}}}
	if w.oneIn(3) {
		updater := &plan.State{Clock: plan.ClockBatch, AwaitedSources: []string{"s0"}}
		p.Exchanges = append(p.Exchanges, &plan.Exchange{Kind: &plan.Process{State: updater}})
	}
	w.cfg = timing.Config{Plan: p, Bounded: w.oneIn(2)}
	w.cfg.Drains = w.cfg.Bounded && w.oneIn(3)
	w.times = watermark.New(p)
	w.start()
	for i := range p.Sources {
		for range 1 + w.rnd.IntN(3) {
			w.addPartition(i)
		}
	}
	return w
}

func (w *world) oneIn(n int) bool { return w.rnd.IntN(n) == 0 }

func (w *world) step(ev timing.Event) timing.Decision {
	d := w.m.Step(ev)
	w.trace = append(w.trace, fmt.Sprint(d))
	return d
}

// start begins a run with what the store holds.
func (w *world) start() {
	w.m = timing.New(w.cfg)
	w.pending = nil
	w.ends = nil
	w.firstPlanned = time.Time{}
	w.wasFrozen = false
	w.firstRead = map[int]time.Time{}
	w.step(timing.Restored{Clock: w.clock})
	for _, p := range w.parts {
		p.next = p.saved.Next
		p.disturb(w.now)
		w.step(timing.Positioned{At: p.saved})
	}
	w.step(timing.Opened{Now: w.now, FiredUntil: w.clock})
	w.awaited = w.endsOf(0)
}

func (p *partition) disturb(now time.Time) {
	p.disturbedAt = now
	p.touchedAt = time.Time{}
}

func (w *world) addPartition(source int) {
	name := batch.Partition{Source: w.cfg.Plan.Sources[source].ID, Topic: "t", Number: int32(len(w.parts))}
	p := &partition{Partition: name, source: source, saved: txstate.AdmittedAt(batch.Position{Partition: name})}
	if w.oneIn(3) { // a file, whose records are in no order
		for range w.rnd.IntN(12) {
			age := time.Duration(w.rnd.IntN(40)) * time.Second
			p.records = append(p.records, record{eventTime: w.now.Add(-age).UnixNano()})
		}
		p.foundEnd = p.end()
	}
	p.addedAt = w.now
	p.disturb(w.now)
	w.parts = append(w.parts, p)
	slices.SortFunc(w.parts, func(a, b *partition) int { return a.Compare(b.Partition) })
	w.step(timing.Positioned{At: p.saved})
}

func (w *world) produce(p *partition, eventTime int64) {
	p.records = append(p.records, record{eventTime: eventTime, timestamp: w.now})
}

func (p *partition) end() int64 { return int64(len(p.records)) }

func (w *world) find(name batch.Partition) *partition {
	return w.parts[slices.IndexFunc(w.parts, func(p *partition) bool { return p.Partition == name })]
}

func (w *world) endsOf(sources ...int) map[batch.Partition]int64 {
	ends := map[batch.Partition]int64{}
	for _, p := range w.parts {
		if slices.Contains(sources, p.source) && !p.isGone {
			ends[p.Partition] = p.end()
		}
	}
	return ends
}

func (w *world) hasCommitted(ends map[batch.Partition]int64) bool {
	return !slices.ContainsFunc(w.parts, func(p *partition) bool { return p.saved.Next < ends[p.Partition] })
}

// view describes the world after the given ranges have been taken from the sources.
func (w *world) view(ranges ...batch.Range) *timing.View {
	v := &timing.View{Txid: w.txid, Clock: w.clock, Times: w.times, InFlight: len(w.pending), Pending: w.pending}
	first := slices.Min(append(slices.Collect(maps.Keys(w.windows)), timing.Never))
	v.Waits = timing.Waits{States: []*plan.State{w.state}, Until: func(*plan.State) int64 { return first }}
	v.Sources = map[int]*timing.Source{0: {Ends: w.ends, Reached: w.ends != nil && w.hasCommitted(w.ends)}, 1: {}}
	for _, p := range w.parts {
		joins := func(b *batch.Batch) bool {
			return slices.ContainsFunc(b.Joined, func(at batch.Position) bool { return at.Partition == p.Partition })
		}
		if p.saved.Joined == 0 && !slices.ContainsFunc(w.pending, joins) {
			v.Joining = append(v.Joining, p.saved.Position)
		}
		if p.isGone {
			continue
		}
		st := emitter.Status{Partition: p.Partition, End: p.end(), LogEnd: p.end(), FoundEnd: p.foundEnd}
		st.AtEnd = p.nextAfter(ranges) == p.end()
		if p.isBroken {
			st.Err = errors.New("unreachable")
		}
		v.Sources[p.source].Partitions = append(v.Sources[p.source].Partitions, st)
	}
	return v
}

func (p *partition) nextAfter(ranges []batch.Range) int64 {
	for _, r := range ranges {
		if r.Partition == p.Partition {
			return r.End
		}
	}
	return p.next
}

// tick lets time pass until the next examination, and reports whether that asks for a planning.
func (w *world) tick() (replan bool) {
	w.now = w.now.Add(timing.WatchEvery)
	for _, p := range w.parts {
		if p.isBroken || w.wasFrozen {
			p.disturb(w.now)
		}
	}
	w.wasFrozen = false
	return w.m.WatchesOutages() && w.step(timing.Examined{Now: w.now, Sources: w.view().Sources}).Replan
}

// freeze lets time pass in which the process does not run.
func (w *world) freeze(d time.Duration) {
	w.now = w.now.Add(d)
	w.wasFrozen = !w.cfg.Bounded
	for _, p := range w.parts {
		p.disturb(w.now)
	}
}

func (w *world) closesWindow(t *watermark.Times) bool {
	mark := t.Least(w.state.TimeSources)
	return slices.ContainsFunc(slices.Collect(maps.Keys(w.windows)), func(end int64) bool { return end <= mark })
}

// plan plans a batch, and reports whether it has launched one.
func (w *world) plan() bool {
	b := &batch.Batch{Txid: w.txid + batch.Txid(len(w.pending)) + 1, Time: w.now}
	w.firstPlanned = cmp.Or(w.firstPlanned, w.now)
	w.step(timing.Planning{Now: w.now, BatchTime: b.Time})
	if w.m.State().Phase.IsDrain() {
		return w.planDrain(b)
	}
	for _, p := range w.parts {
		if p.next < p.end() && !p.isBroken {
			end := min(p.next+1+w.rnd.Int64N(3), p.end())
			b.Ranges = append(b.Ranges, batch.Range{Partition: p.Partition, Start: p.next, End: end})
		}
	}
	v := w.view(b.Ranges...)
	d := w.step(timing.RangesChosen{View: v, Batch: b})
	b.HeldWatermarks, b.HeldClocks = d.HeldWatermarks, d.HeldClocks
	if len(d.QueryEnds) > 0 {
		w.ends = w.endsOf(0)
	}
	w.checkClocks(b, d)
	if len(b.Ranges) == 0 && len(w.pending) > 0 {
		return false
	}
	w.chooseIdle(v, b)
	if len(b.Ranges) == 0 && !w.m.NeedsBatch(v, b) && !w.closesWindow(v.Forecast(w.cfg.Plan, b)) {
		return false
	}
	w.launch(v, b)
	return true
}

func (w *world) planDrain(b *batch.Batch) bool {
	if len(w.pending) > 0 || w.m.State().Phase == timing.Drained {
		return false
	}
	v := w.view()
	w.step(timing.DrainResumed{BatchTime: b.Time})
	if !w.closesWindow(w.times) {
		var open []timing.Open
		if len(w.windows) > 0 {
			open = []timing.Open{{State: w.state, Until: slices.Max(slices.Collect(maps.Keys(w.windows)))}}
		}
		b.Drain = w.step(timing.DrainSurveyed{View: v, Open: open}).Drain
		if len(b.Drain) == 0 {
			return false
		}
		w.seen["drain"]++
	}
	w.chooseIdle(v, b)
	w.launch(v, b)
	return true
}

func (w *world) chooseIdle(v *timing.View, b *batch.Batch) {
	d := w.step(timing.Starting{View: v, Batch: b})
	b.Idle, b.Active = d.Idleness.Idle, d.Idleness.Active
	b.Advanced = d.Advanced
	w.checkIdle(b)
	w.checkAdvanced(b)
}

func (w *world) launch(v *timing.View, b *batch.Batch) {
	b.Joined = v.Joining
	for _, r := range b.Ranges {
		p := w.find(r.Partition)
		p.next = r.End
		p.touchedAt = b.Time
	}
	w.pending = append(w.pending, b)
	w.step(timing.Launched{Batch: b})
}

func (w *world) abort() {
	b := w.pending[len(w.pending)-1]
	w.pending = w.pending[:len(w.pending)-1]
	for _, r := range b.Ranges {
		w.find(r.Partition).next = r.Start
	}
	w.step(timing.Aborted{Batch: b})
}

func (w *world) commit() {
	b := w.pending[0]
	w.pending = w.pending[1:]
	mark := w.times.Least(w.state.TimeSources)
	maps.DeleteFunc(w.windows, func(end int64, _ bool) bool { return end <= mark })
	for _, at := range b.Joined {
		saved := &w.find(at.Partition).saved
		saved.Joined = b.Txid
		saved.MovedAt = b.Time
	}
	ev := timing.Committed{Batch: b, Before: w.times}
	var highest []int64
	for _, r := range b.Ranges {
		p := w.find(r.Partition)
		latest := txstate.NoTime
		for _, rec := range p.records[r.Start:r.End] {
			latest = max(latest, rec.eventTime)
			if end := (rec.eventTime/windowSize + 1) * windowSize; rec.eventTime != txstate.NoTime && end > mark {
				w.windows[end] = true
			}
		}
		p.saved.Next = r.End
		w.firstRead[p.source] = timing.Earliest(w.firstRead[p.source], p.records[r.Start].timestamp)
		if latest != txstate.NoTime {
			p.saved.MovedAt = b.Time
			p.shownAt = b.Time
		}
		highest = append(highest, latest)
		ev.Reads = append(ev.Reads, timing.Read{
			HasRecords: true, First: p.records[r.Start].timestamp, ShowsTime: latest != txstate.NoTime, Latest: latest,
		})
	}
	ev.After = w.times.Next(w.cfg.Plan, b, highest)
	w.checkHeld(b, ev.After)
	w.txid = b.Txid
	w.clock = b.Time
	w.times = ev.After
	w.step(ev)
}

// hasEnded reports whether a bounded run may stop.
func (w *world) hasEnded(ends map[batch.Partition]int64) bool {
	if w.hasCommitted(ends) {
		w.isAtEnd = true
		w.step(timing.EndsCommitted{Ends: ends, Now: w.now, View: w.view()})
	} else {
		w.step(timing.EndsPending{Now: w.now})
	}
	state := w.m.State()
	return state.Phase == timing.Drained || state.Goal.Times != nil && !w.closesWindow(state.Goal.Times)
}
