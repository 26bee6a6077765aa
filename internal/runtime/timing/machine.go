package timing

import (
	"maps"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/catchup"
	"github.com/tridentd/tridentd/txstate"
)

// Config describes a run.
type Config struct {
	Plan *plan.Plan
	// Bounded is set for a run that stops at the end offsets of its sources.
	Bounded bool
	// Drains makes such a run close its open windows before it stops.
	Drains bool
	// Period is the longest time for which a source can rest without being read.
	Period time.Duration
}

// Machine holds what a run remembers about time. It is not safe for concurrent use.
type Machine struct {
	cfg     Config
	sources []*source // those that have event time or are awaited, in the order of the plan
	timed   []*source // those that have event time
	byName  map[string]*source

	plannedAt time.Time // the batch timestamp of the latest planning
	// foundNothing is when a planning last found no input, with no batch in flight.
	foundNothing time.Time
	// These are the decisions of the latest planning.
	heldClocks     []batch.HeldClock
	holdsWatermark bool

	watch watch
	end   ending
}

// source is what the machine remembers of a source.
type source struct {
	*plan.Source
	index int // in Plan.Sources
	// timeout is how long a partition must seem quiet to be idle. It includes Config.Period, because records may have
	// arrived while the source was resting.
	timeout      time.Duration
	feedsHistory bool
	isAwaited    bool

	partitions map[batch.Partition]*partition // without the archived ones, which are always idle
	hasArchive bool
	spell      idleSpell
	clock      *catchup.Clock // nil unless isAwaited, and before Opened
	raisedAt   time.Time      // see watermark.Progress.Raised

	firstRecord     time.Time                // the earliest Read.First of this run
	lacksTimestamps bool                     // a range of this run has had records, but no Read.First
	idleAtEnd       map[batch.Partition]bool // see findIdleAtEnd
}

// partition is what the machine remembers of a partition.
type partition struct {
	committed  int64 // the offset after the committed ranges
	next       int64 // the offset after the ranges in flight
	hadRecords bool  // in this run
	count      idleCount
	load       load
	activity   activity
}

// New returns a machine whose first event must be Restored.
func New(cfg Config) *Machine {
	m := &Machine{cfg: cfg, byName: map[string]*source{}}
	awaited := Awaited(cfg.Plan)
	for i, src := range cfg.Plan.Sources {
		s := &source{Source: src, index: i, isAwaited: slices.Contains(awaited, i), idleAtEnd: map[batch.Partition]bool{}}
		if src.Time == nil && !s.isAwaited {
			continue
		}
		m.sources = append(m.sources, s)
		m.byName[src.ID] = s
		if src.Time != nil {
			s.timeout = src.Time.IdleTimeout() + cfg.Period
			s.feedsHistory = cfg.Plan.FeedsHistory(src.ID)
			m.timed = append(m.timed, s)
		}
	}
	return m
}

// Step applies an event.
func (m *Machine) Step(event Event) (d Decision) {
	switch ev := event.(type) {
	case Restored:
		m.restore(ev)
	case Opened:
		m.watch.examinedAt = ev.Now
		m.openClocks(ev.FiredUntil)
	case Positioned:
		m.position(ev.At)
	case Archived:
		m.archive(ev.Partitions)
	case Examined:
		d.Replan = m.examine(ev)
	case Planning:
		m.plannedAt = ev.BatchTime
		if !ev.IsRecorded {
			m.restartCounts(ev)
		}
	case RangesChosen:
		d = m.holdClocks(ev.View, ev.Batch)
		d.HeldWatermarks = m.holdWatermarks(ev.View, ev.Batch)
	case Starting:
		m.end.noteStart(ev.Batch.Txid)
		m.beginCounts(ev.View, ev.Batch)
		d.Idleness = m.chooseIdle(ev.View, ev.Batch)
		d.Advanced = m.advance(ev.View, ev.Batch, d.Idleness)
	case Launched:
		m.launch(ev.Batch)
	case Aborted:
		m.abort(ev.Batch)
	case Committed:
		m.commit(ev)
	case EndsPending:
		m.postponeEnd(ev.Now)
	case EndsCommitted:
		d.Replan = m.approachEnd(ev)
	case DrainResumed:
		m.resumeDrain(ev.BatchTime)
	case DrainSurveyed:
		d.Drain = m.drain(ev.View, ev.Open)
	case Inspected:
		m.inspect(ev)
	default:
		panic("timing: unknown event")
	}
	return d
}

// State is the part of a machine's state that bears on timers and on the end of a run.
type State struct {
	Phase Phase
	Goal  Goal
	// HeldClocks is that of the latest planning.
	HeldClocks []batch.HeldClock
}

// State returns the current state. It shares nothing that a later event changes.
func (m *Machine) State() State {
	return State{Phase: m.end.phase, Goal: m.end.goal, HeldClocks: m.heldClocks}
}

// find returns nil for a partition that the machine does not track.
func (m *Machine) find(part batch.Partition) (*source, *partition) {
	s := m.byName[part.Source]
	if s == nil {
		return nil, nil
	}
	return s, s.partitions[part]
}

func (m *Machine) restore(ev Restored) {
	for _, s := range m.sources {
		s.partitions = map[batch.Partition]*partition{}
		s.hasArchive = ev.HasArchive[s.ID]
		s.raisedAt = ev.Clock
	}
	m.watch.missedAll = true
}

func (m *Machine) position(at txstate.SavedPosition) {
	if s := m.byName[at.Source]; s != nil {
		s.partitions[at.Partition] = &partition{committed: at.Next, next: at.Next, count: idleCount{since: at.MovedAt}}
	}
}

func (m *Machine) archive(parts []batch.Partition) {
	var shrunk []*source
	for _, part := range parts {
		if s := m.byName[part.Source]; s != nil {
			delete(s.partitions, part)
			shrunk = append(shrunk, s)
		}
	}
	for _, s := range slices.Compact(shrunk) {
		s.hasArchive = true
		s.partitions = maps.Collect(maps.All(s.partitions)) // a map never releases memory
	}
}

func (m *Machine) launch(b *batch.Batch) {
	for _, r := range b.Ranges {
		if s, p := m.find(r.Partition); p != nil {
			delete(s.idleAtEnd, r.Partition)
			p.next = r.End
			p.count.assumeTime(b.Time)
		}
	}
}

func (m *Machine) abort(b *batch.Batch) {
	for _, r := range b.Ranges {
		if _, p := m.find(r.Partition); p != nil {
			p.next = r.Start
		}
	}
}

func (m *Machine) commit(ev Committed) {
	b := ev.Batch
	for i, r := range b.Ranges {
		s, p := m.find(r.Partition)
		if p == nil {
			continue
		}
		p.committed = r.End
		if s.Time == nil {
			continue
		}
		read := ev.Reads[i]
		p.hadRecords = p.hadRecords || read.HasRecords
		s.firstRecord = Earliest(s.firstRecord, read.First)
		s.lacksTimestamps = s.lacksTimestamps || read.HasRecords && read.First.IsZero()
		if read.ShowsTime {
			p.count.confirmTime(b.Time)
			p.activity.noteArrival(b.Time, read)
		} else {
			p.count.retractTime(b.Time, p.next > r.End)
			m.end.missedIdleness = m.end.missedIdleness || p.count.timelessFor() >= s.timeout
		}
	}
	for _, s := range m.timed {
		if s.raisedAt.IsZero() || ev.After.Marks[s.index] > ev.Before.Marks[s.index] {
			s.raisedAt = b.Time
		}
	}
	m.end.noteCommit(b.Txid)
}
