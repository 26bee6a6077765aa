package exec

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
	"github.com/tridentd/tridentd/internal/runtime/monitor"
	"github.com/tridentd/tridentd/internal/runtime/timing"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// timeline holds the last commit and the batches in flight after it. The planner appends batches, the committer
// advances the head.
//
// Its lock is a leaf: no method blocks or takes another lock while holding it.
type timeline struct {
	mu        sync.Mutex
	head      compute.Head
	positions positionSet                    // committed, without markers and archived positions
	flights   map[batch.Txid]*flight         // from Plan until Success or Abort
	records   map[batch.Txid]*compute.Record // recorded but not committed
	// timing is here so that it learns of a batch in the same step as the timeline.
	timing *timing.Machine

	// archived returns the offset of a partition that positions lacks. It reads the store, so the lock is not held.
	archived func(batch.Partition) int64
}

// flight is one attempt of a batch between Plan and Success or Abort. The goroutine that runs the batch's current
// step owns it. Later batches read only the fields that its channels publish.
type flight struct {
	job  *compute.Job
	undo tables // the planner's static tables before this batch
	took txstate.Durations
	work *monitor.Work // set by Process, unless the batch is part of a fill

	read  chan struct{} // closed once times is set
	times *watermark.Times

	done     chan struct{} // closed once carry and overlays are set
	carry    compute.Carry
	overlays compute.Overlays
	sealed   string // carry as printed when it was published, if invariant.Enabled
	spilled  bool   // the overlays cannot be read

	committed chan struct{} // closed after Success has taken the batch out of flight

	result *compute.Result // from Process until its memory is released
	entry  *txstate.Entry  // set by Commit

	screened []string        // see forgetRefusals
	mustWait []string        // the streams that checkWatermarks wants paused
	trial    lifecycle.Batch // fixed by Plan
	fixed    bool            // the batch had its ranges before it was planned, and must keep them

	knownLate int64 // the number of late rows in its ledger entry, if it has been computed before

	acceptsLate        bool // see DriveOptions.AcceptsLate
	checksLateVersions bool // see DriveOptions.ChecksLateVersions

	shrunkTo int64 // overflows.limit when the batch was planned
}

// finish publishes the batch's result to its successors.
func (f *flight) finish(res *compute.Result) {
	f.result = res
	f.carry = res.Carry
	f.overlays = res.Overlays
	f.spilled = res.Spilled()
	if invariant.Enabled {
		f.sealed = f.carry.String()
	}
	close(f.done)
}

// await waits until the next batch can start its state stage. After a batch that has spilled, that is once it has committed.
func (f *flight) await(ctx context.Context) error {
	if err := wait(ctx, f.done); err != nil || !f.spilled {
		return err
	}
	return wait(ctx, f.committed)
}

// assertCarryUnchanged checks that no later batch has modified the carry that it shares with this one.
func (f *flight) assertCarryUnchanged() {
	if invariant.Enabled {
		now := f.carry.String()
		invariant.Check(now == f.sealed, "the carry of txid %d changed from %s to %s", f.job.Txid, f.sealed, now)
	}
}

func newTimeline(m *timing.Machine, archived func(batch.Partition) int64) *timeline {
	return &timeline{
		timing:   m,
		archived: archived,
		flights:  map[batch.Txid]*flight{},
		records:  map[batch.Txid]*compute.Record{},
	}
}

// state returns the last commit and the number of batches in flight.
func (l *timeline) state() (_ compute.Head, flying int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.head, len(l.flights)
}

// snapshot is state with the batches in flight that have not committed, oldest first.
func (l *timeline) snapshot() (_ compute.Head, pending []*batch.Batch, flying int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for txid := l.head.Txid + 1; l.flights[txid] != nil; txid++ {
		pending = append(pending, l.flights[txid].job.Batch)
	}
	return l.head, pending, len(l.flights)
}

// step passes an event to the timing machine.
func (l *timeline) step(ev timing.Event) timing.Decision {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.timing.Step(ev)
}

// ask reads from the timing machine.
func ask[T any](l *timeline, read func(*timing.Machine) T) T {
	l.mu.Lock()
	defer l.mu.Unlock()
	return read(l.timing)
}

func (l *timeline) timingState() timing.State { return ask(l, (*timing.Machine).State) }

func (l *timeline) point(epoch batch.Epoch) txstate.Point {
	l.mu.Lock()
	defer l.mu.Unlock()
	return txstate.Point{Txid: l.head.Txid, Epoch: epoch, Time: l.head.Clock, Chain: l.head.Chain, Positions: l.positions.inOrder()}
}

func (l *timeline) position(p batch.Partition) (txstate.SavedPosition, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.positions.of(p)
}

// committedThrough reports whether every partition has committed up to its offset in ends. If so, it also returns the
// event times of the last commit.
func (l *timeline) committedThrough(ends map[batch.Partition]int64) (*watermark.Times, bool) {
	times, absent, through := l.currentThrough(ends)
	if !through || slices.ContainsFunc(absent, func(p batch.Partition) bool { return l.archived(p) < ends[p] }) {
		return nil, false
	}
	return times, true
}

// currentThrough is committedThrough for the partitions that have a current position. It returns the others as absent.
func (l *timeline) currentThrough(ends map[batch.Partition]int64) (_ *watermark.Times, absent []batch.Partition, _ bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for p, end := range ends { // order: a conjunction
		switch saved, isCurrent := l.positions.of(p); {
		case saved.Next >= end: // a new partition need not be admitted while it is empty
		case isCurrent:
			return nil, nil, false
		default:
			absent = append(absent, p)
		}
	}
	return l.head.Times, absent, true
}

// forget drops archived partitions. No batch is in flight.
func (l *timeline) forget(archived []batch.Partition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.positions.remove(archived)
	l.timing.Step(timing.Archived{Partitions: archived})
	times := *l.head.Times
	times.Parts = times.Parts.Without(archived)
	l.head.Times = &times
}

// restore adds partitions of one source that were archived. No batch is in flight.
func (l *timeline) restore(returned []txstate.SavedPosition, hasEventTime bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	eventTimes := map[batch.Partition]int64{}
	for _, at := range returned {
		l.positions.put(at)
		eventTimes[at.Partition] = at.EventTime
	}
	if hasEventTime {
		times := *l.head.Times
		times.Parts = times.Parts.With(eventTimes)
		l.head.Times = &times
	}
}

// admit adds a partition whose start offset is durable.
func (l *timeline) admit(p batch.Position) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.positions.put(txstate.AdmittedAt(p))
}

// advance makes a committed batch the head.
func (l *timeline) advance(e *txstate.Entry, c compute.Carry, moved []txstate.SavedPosition, ev timing.Committed) {
	l.mu.Lock()
	defer l.mu.Unlock()
	invariant.Check(e.Txid == l.head.Txid+1, "txid %d commits after txid %d", e.Txid, l.head.Txid)
	ev.Before, ev.After = l.head.Times, c.Times
	l.timing.Step(ev)
	l.head = compute.Head{Txid: e.Txid, Chain: e.Chain, Clock: e.Time, Carry: c}
	delete(l.records, e.Txid)
	for _, p := range moved {
		l.positions.put(p)
	}
}

// refineWakes replaces the head's timer hints. No batch is in flight.
func (l *timeline) refineWakes(wakes compute.Wakes) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.head.Wakes = wakes
}

// setFailing completes the head's carry. No batch is in flight.
func (l *timeline) setFailing(rows map[string]*failing.Error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.head.Failing = rows
}

// reset sets the timeline to what the store holds. Batches that did commit stay in flight until Success. It returns the
// first batch that did not commit, or nil, and the spill spaces of all batches that did not.
func (l *timeline) reset(snap *txstate.Snapshot, c compute.Carry, records map[batch.Txid]*compute.Record) (lost *flight, spaces []*spill.Space) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.head, l.records = compute.Head{Txid: snap.Txid, Chain: snap.Chain, Clock: snap.Time, Carry: c}, records
	l.positions = positionSet{}
	for _, p := range snap.Positions {
		if !isMarker(p.Partition) {
			l.positions.put(p)
		}
	}
	lost = l.flights[snap.Txid+1]
	maps.DeleteFunc(l.flights, func(t batch.Txid, f *flight) bool {
		if t > snap.Txid {
			spaces = append(spaces, f.job.Space)
		}
		return t > snap.Txid
	})
	return lost, spaces
}

func (l *timeline) setRecord(r *compute.Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.records[r.Txid] = r
}

func (l *timeline) forgetRecords() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.records)
}

// record returns the write-ahead entry of a txid, or nil.
func (l *timeline) record(txid batch.Txid) *compute.Record {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.records[txid]
}

func (l *timeline) add(f *flight) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.flights[f.job.Txid] = f
	l.timing.Step(timing.Launched{Batch: f.job.Batch})
}

// remove takes a batch out of flight. It returns nil if the batch is not in flight.
func (l *timeline) remove(txid batch.Txid) *flight {
	l.mu.Lock()
	defer l.mu.Unlock()
	f := l.flights[txid]
	delete(l.flights, txid)
	return f
}

// flight returns the flight of a planned batch.
func (l *timeline) flight(b *batch.Batch) *flight {
	l.mu.Lock()
	defer l.mu.Unlock()
	f := l.flights[b.Txid]
	if f == nil || f.job.Batch != b {
		panic(fmt.Sprintf("exec: txid %d attempt %s was not planned", b.Txid, b.Attempt))
	}
	return f
}

// predecessor returns the batch before f if it is still in flight, and the carry of the last commit.
func (l *timeline) predecessor(f *flight) (*flight, compute.Carry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.flights[f.job.Txid-1], l.head.Carry
}

// overlaysBefore lists the uncommitted writes of the batches before f, newest first. All of them are processed.
func (l *timeline) overlaysBefore(f *flight) []compute.Overlays {
	l.mu.Lock()
	defer l.mu.Unlock()
	var all []compute.Overlays
	for t := f.job.Txid - 1; l.flights[t] != nil; t-- {
		all = append(all, l.flights[t].overlays)
	}
	return all
}
