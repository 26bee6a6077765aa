// Package catchup decides how far timers in batch time may fire while a source has unread input.
//
// A timer usually stands for the absence of a record. After a start or a stall, that record may be in the backlog. So
// the source's clock stands until the end offsets that it had then are committed.
//
// The package does no I/O and reads no clock.
package catchup

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
)

// Patience is how long a source that gets no closer to its end offsets holds its clock.
const Patience = 30 * time.Second

// maxStep limits how much of the time between two observations counts against a readable source. A longer gap is a
// stall of the pipeline, during which the source had no chance to deliver.
const maxStep = time.Second

// Observation describes a source at the time when a batch is planned.
type Observation struct {
	Now        time.Time
	Partitions []Partition
	// Stalled says that the pipeline has not kept up with its input recently.
	Stalled bool
	// Paused says that the pipeline does not read the source at present.
	Paused bool
	// Received grows while the source works through a log that it must receive before it knows its end offsets.
	Received uint64
	// Ends is the answer to the last QueryEnds, or nil until it has arrived.
	Ends map[batch.Partition]int64
	// Reached says that Ends has arrived and has been committed.
	Reached bool
}

func (o *Observation) unreadable() (all []batch.Partition) {
	for _, p := range o.Partitions {
		if p.Err != nil {
			all = append(all, p.Partition)
		}
	}
	return all
}

// Partition is the progress of one partition.
type Partition struct {
	emitter.Status
	Committed int64
	Reading   bool // a batch that has not committed yet has a range of it
}

// Action is what the caller of Step must do.
type Action uint8

const (
	// Nothing needs to be done.
	Nothing Action = iota
	// QueryEnds asks for the current end offsets of the source. Earlier answers are obsolete.
	QueryEnds
	// Warn reports that the clock runs again although the source has not caught up.
	Warn
)

// Clock is the clock of one source.
type Clock struct {
	at         time.Time         // timers may fire up to this time
	observed   time.Time         // Now of the last observation; zero before the first
	unreadable []batch.Partition // at the last observation
	paused     bool              // likewise
	hold       *hold             // nil while the clock runs
}

// hold is the wait for one set of end offsets.
type hold struct {
	began    time.Time
	waited   time.Duration // since the source last made progress
	outdated bool          // reading has been interrupted again, so a backlog may follow the end offsets
	received uint64        // the highest Observation.Received
	// reported has the first end offset that each partition has reported. They measure progress while the query has no
	// answer, which one unreadable partition can cause.
	reported map[batch.Partition]int64
	// awaited has the partitions whose progress counts meanwhile. It omits those that appear during an outage, because
	// a steady supply of new files would otherwise hold the clock for as long as one file is unreadable.
	awaited map[batch.Partition]bool
}

// New returns a clock that stands at the given time. If that is zero, it stands at the time of the first Step.
func New(at time.Time) *Clock { return &Clock{at: at} }

// Held returns the time at which the clock stands after the last Step. ok is false if it runs.
func (c *Clock) Held() (at time.Time, ok bool) { return c.at, c.hold != nil }

// Step updates the clock. Both the beginning and the end of a pause, or of an outage of any partition, count as a stall.
func (c *Clock) Step(o Observation) Action {
	unreadable := o.unreadable()
	interrupted := o.Stalled || c.observed.IsZero() || o.Paused != c.paused || !slices.Equal(unreadable, c.unreadable)
	elapsed := o.Now.Sub(c.observed)
	if len(unreadable) == 0 || len(c.unreadable) == 0 {
		elapsed = min(elapsed, maxStep)
	}
	c.observed = o.Now
	c.unreadable = unreadable
	c.paused = o.Paused
	if c.at.IsZero() {
		c.at = o.Now
	}

	h := c.hold
	switch {
	case h == nil && interrupted:
		return c.stand(o)
	case h != nil && !o.Reached:
		h.outdated = h.outdated || interrupted
		return c.wait(o, elapsed)
	case h != nil && (h.outdated || interrupted):
		c.at = h.began // all input up to then has been read, so timers still fire if every batch is slow
		return c.stand(o)
	}
	c.run(o.Now)
	return Nothing
}

func (c *Clock) stand(o Observation) Action {
	c.hold = &hold{began: o.Now, reported: map[batch.Partition]int64{}, awaited: map[batch.Partition]bool{}}
	c.hold.await(o.Partitions)
	return QueryEnds
}

func (c *Clock) run(now time.Time) {
	c.at = now
	c.hold = nil
}

// wait keeps the clock standing, unless the source has made no progress for too long.
func (c *Clock) wait(o Observation, elapsed time.Duration) Action {
	h := c.hold
	h.waited += elapsed
	if o.Ends == nil && len(c.unreadable) == 0 {
		h.await(o.Partitions)
		if o.Received > h.received {
			h.received = o.Received
			h.waited = 0
		}
	}
	for _, p := range o.Partitions {
		if h.lacks(p, o.Ends) && p.Reading {
			h.waited = 0
		}
	}
	if h.waited < Patience {
		return Nothing
	}
	c.run(o.Now)
	return Warn
}

func (h *hold) await(partitions []Partition) {
	for _, p := range partitions {
		h.awaited[p.Partition] = true
	}
}

// lacks reports whether a partition may have uncommitted records that the hold waits for.
func (h *hold) lacks(p Partition, ends map[batch.Partition]int64) bool {
	if ends != nil {
		return p.Committed < ends[p.Partition]
	}
	if !h.awaited[p.Partition] {
		return false
	}
	if _, known := h.reported[p.Partition]; !known && p.End >= 0 && p.Reading {
		h.reported[p.Partition] = p.End
	}
	end, known := h.reported[p.Partition]
	return !known || p.Committed < end
}
