package exec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/client/archive"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/align"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
	"github.com/tridentd/tridentd/internal/runtime/timing"
	"github.com/tridentd/tridentd/txstate"
)

// planner decides what each batch reads and when a batch without data is needed. It owns the cursors, which run ahead
// of the committed positions by the batches in flight.
type planner struct {
	*env
	line    *timeline
	sources *sources
	groups  []*align.Group // indexed like Plan.Transactions; fixed once open has returned
	backlog backlog
	holds   sinkHolds
	guards  lookupGuards
	// patterns is fixed once open has returned.
	patterns []*topicPattern
	// shedding has the sources whose partitions can be archived, by name. It is fixed once open has returned.
	shedding map[string]archive.Source
	// overflows limits the ranges of a cluster.
	overflows overflows
	// suspended has the operators that the next batch skips. Writers hold mu.
	suspended atomic.Pointer[runaway.Set]
	// firstBatch is fixed once open has returned.
	firstBatch firstBatch

	// Only open and planBatch use these, and the runner never calls them concurrently. The status also reads loading, so
	// its writers hold mu.
	appeared   [][]batch.Position                   // by source: new partitions whose start offsets are not durable yet
	loading    map[string]map[batch.Partition]int64 // by source that is loaded first: the offsets that others wait for
	added      map[string]map[batch.Partition]int64 // by source that an edit has added: the offsets that sinks wait for
	awake      []int                                // the sources that this planning visits: see RestAfter
	active     []int                                // by source: how many partitions had data in the last batch
	fills      emitter.Filling                      // the source that the next batch waits for, if any
	perRange   int64                                // the limit on bytes in the batch being planned; 0 for fixed ranges
	shrunkTo   int64                                // overflows.limit for the batch that is being planned
	forCalls   int64                                // calls.Batch.Limit for the batch that is being planned
	forTargets int64                                // deliver.Sizer.Limit for the batch that is being planned
	leftOut    map[string]map[batch.Partition]bool  // by source, until its next ranges are requested: see leaveOutRanges
	rekeyAt    batch.Txid                           // the batch that changes the keys of a sink, or 0

	loggedBlockedLoad bool // see logBlockedLoads

	// mu is held whenever a batch enters or leaves the timeline, so that the cursors always match the batches in
	// flight. It is taken before timeline.mu and is never held during I/O.
	mu      sync.Mutex
	cursors map[batch.Partition]*cursor
	joining []batch.Position // admitted since the last planned batch, in partition order
	tables  tables           // as the last planned batch leaves them
	waiting bool             // backpressure has delayed a batch
	first   firstWait

	waitingSkips    map[batch.Txid][]txstate.Location // see skipWaiting
	uncombinedUntil map[string]batch.Txid             // by step: see uncombine
	deletions       []*deletionRequest                // those that have not committed, oldest first
}

// cursor is the planned position of a partition.
type cursor struct {
	next    int64     // where the next range starts
	movedAt time.Time // when the partition last had its turn: see sortByTurn
}

// setCursor adds or replaces the cursor of a partition. The caller holds p.mu.
func (p *planner) setCursor(at txstate.SavedPosition) {
	p.cursors[at.Partition] = &cursor{next: at.Next, movedAt: at.MovedAt}
	p.line.step(timing.Positioned{At: at})
}

func newPlanner(e *env, line *timeline, src *sources) *planner {
	p := &planner{
		env: e, line: line, sources: src,
		appeared: make([][]batch.Position, len(e.plan.Sources)),
		active:   make([]int, len(e.plan.Sources)),
		loading:  map[string]map[batch.Partition]int64{},
		added:    map[string]map[batch.Partition]int64{},
		leftOut:  map[string]map[batch.Partition]bool{},
		cursors:  map[batch.Partition]*cursor{},
		shedding: map[string]archive.Source{},

		waitingSkips:    map[batch.Txid][]txstate.Location{},
		uncombinedUntil: map[string]batch.Txid{},
	}
	p.guards.init(e.plan)
	return p
}

// planBatch chooses b's ranges, or adopts recorded ones, and puts the batch in flight.
func (p *planner) planBatch(ctx context.Context, b *batch.Batch, recorded bool) (ok bool, err error) {
	began := p.cfg.Now()
	if b.Txid == p.firstBatch.after+1 { // the first batch needs every source's input, even without a signal
		p.sources.wakeAll()
	}
	p.awake = p.sources.appendAwake(p.awake[:0])
	waits, err := p.admitDiscovered(ctx)
	if err == nil && !waits && !recorded {
		waits, err = p.archiveGone(ctx)
	}
	if err != nil || waits && !recorded {
		return false, err
	}
	if err := p.finishLoading(ctx); err != nil {
		return false, err
	}
	p.logBlockedLoads()
	if err := p.loadFailures(ctx); err != nil {
		return false, err
	}
	p.blockLookups()
	p.mu.Lock()
	tables := p.tables.clone()
	p.mu.Unlock()
	p.perRange = 0
	p.forCalls = 0
	p.forTargets = p.sizer.Limit()
	p.shrunkTo = p.overflows.limit()
	p.holds.step(lifecycle.Tick{Now: b.Time})
	running := p.runningBeforeWindows()
	p.line.step(timing.Planning{Now: p.cfg.Now(), BatchTime: b.Time, IsRecorded: recorded})
	if !recorded {
		p.forCalls = p.clients.Limit(math.MaxInt64)
		if ok, err := p.choose(ctx, b); err != nil || !ok {
			return false, err
		}
	}
	j, rec := &compute.Job{Batch: b}, p.line.record(b.Txid)
	j.Suspended = p.suspended.Load()
	j.Skipped = p.chooseSkipped(b)
	j.Uncombined = p.chooseUncombined(b.Txid)
	j.Deleted = p.deletedBy(b.Txid)
	if recorded && rec != nil {
		if err := p.checkSkipped(b, rec.Skipped); err != nil {
			return false, err
		}
		j.Skipped = rec.Skipped
		j.Lookups = compute.LookupsIn(&rec.Entry)
		j.Uncombined = uncombinedIn(rec, j.Uncombined)
		j.Deleted = rec.Deleted
		j.Record = rec
		j.HeldSinks = rec.HeldSinks
		j.Suspended = p.skippedBy(&rec.Entry)
	} else if !recorded {
		j.HeldSinks = p.holds.now().Held()
	} else if p.cfg.Delivery.Deliver { // the write of its record has failed
		p.decideHolds(b.Ranges)
		j.HeldSinks = p.holds.now().Held()
	}
	if !p.cfg.replaying() {
		j.Peeks = compute.NewPeekLog(p.log, b.Txid)
	}
	if err := tables.assign(ctx, p.env, j, rec); err != nil {
		return false, err
	}
	f := &flight{job: j, read: make(chan struct{}), done: make(chan struct{}), committed: make(chan struct{})}
	f.trial = p.holds.now().Batch(b.Txid, j.HeldSinks, p.onTrial(b))
	f.trial.Streams = slices.Compact(slices.Sorted(slices.Values(append(running, p.guards.readBy(b)...))))
	p.holds.step(lifecycle.Planned(f.trial))
	f.fixed = recorded
	if j.Record != nil {
		f.knownLate = j.Record.Counts.Late
	}
	f.shrunkTo = p.shrunkTo
	p.postponeRekey(j)
	f.took.Plan = p.cfg.Now().Sub(began)
	j.Space = p.memory.NewSpace()
	j.Answers = p.newAnswers(j, p.forCalls)
	if err := p.launch(f, tables, recorded); err != nil {
		j.Space.Close()
		return false, err
	}
	p.remote.Begin(j, p.perRange)
	return true, nil
}

// launch moves the cursors past a batch and adds it to the timeline.
func (p *planner) launch(f *flight, after tables, recorded bool) error {
	b := f.job.Batch
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range b.Ranges {
		if !p.isAt(b.Txid, r) {
			return batch.NewError(batch.Permanent, batch.CodeUnreplayable, "plan",
				errors.New("a recorded range of a partition that no source reads"), remedySourceGone).At(r.Partition, r.Start)
		}
	}
	if recorded {
		p.dropJoined(b.Joined)
	} else {
		b.Joined, p.joining = p.joining, nil
	}
	for _, r := range b.Ranges {
		*p.cursors[r.Partition] = cursor{next: r.End, movedAt: b.Time}
	}
	f.undo, p.tables = p.tables, after
	p.line.add(f)
	return nil
}

const remedySourceGone = "put its source back into the pipeline until the batch has committed"

// isAt reports whether a source reads r's partition, and panics if r does not start at its cursor. The caller holds
// p.mu.
func (p *planner) isAt(txid batch.Txid, r batch.Range) bool {
	c := p.cursors[r.Partition]
	if _, listed := p.program.SourceAt[r.Source]; c == nil || !listed {
		return false
	}
	if c.next != r.Start {
		panic(fmt.Sprintf("exec: txid %d: %s does not start at %d, where the batch before ended", txid, r, c.next))
	}
	return true
}

// dropJoined removes the partitions that a recorded batch has joined from p.joining. The caller holds p.mu.
func (p *planner) dropJoined(joined []batch.Position) {
	for _, at := range joined {
		// A replay begins with all files that it will read, and these mostly join in the order of their names.
		if i, found := slices.BinarySearchFunc(p.joining, at, byPartition); found {
			copy(p.joining[1:], p.joining[:i])
			p.joining = p.joining[1:]
		}
	}
}

func byPartition(a, b batch.Position) int { return a.Compare(b.Partition) }

// retire takes a committed batch out of flight and reports whether another batch may have been waiting for that.
func (p *planner) retire(f *flight) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.line.remove(f.job.Txid)
	waiting := p.finishDeletion(f.job) || p.waiting
	p.waiting = false
	p.holds.step(lifecycle.Committed(f.trial))
	mayResume := slices.ContainsFunc(p.guards.streams, p.holds.now().IsPaused)
	holdsClock := len(p.line.timingState().HeldClocks) > 0
	return waiting || mayResume || len(f.job.HeldSinks) > 0 || holdsClock || p.program.Loads || len(p.groups) > 0
}

// abort takes batches out of flight, newest first, and rewinds the cursors. It returns their flights.
func (p *planner) abort(bs []*batch.Batch) (dropped []*flight) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, b := range bs {
		f := p.line.remove(b.Txid)
		if f == nil {
			continue
		}
		for _, r := range b.Ranges {
			p.cursors[r.Partition].next = r.Start
		}
		p.line.step(timing.Aborted{Batch: b})
		p.joining = append(slices.Clone(b.Joined), p.joining...)
		p.tables = f.undo
		dropped = append(dropped, f)
	}
	p.sources.wakeAll()
	sorting.Sort(p.joining, byPartition)
	return dropped
}

// reset sets the cursors and the timeline to what the store holds.
func (p *planner) reset(
	snap *txstate.Snapshot, c compute.Carry, records map[batch.Txid]*compute.Record, hasArchive map[string]bool,
) {
	var spaces []*spill.Space
	defer func() {
		for _, s := range spaces {
			s.Close()
		}
	}()
	p.mu.Lock()
	defer p.mu.Unlock()
	head, pending, _ := p.line.snapshot()
	for _, b := range pending {
		if b.Txid <= snap.Txid { // its write has reported a failure
			ev := committedEvent(p.program, p.line.flight(b).result)
			ev.Before, ev.After = head.Times, c.Times
			p.line.step(ev)
		}
	}
	var lost *flight
	lost, spaces = p.line.reset(snap, c, records)
	if lost != nil {
		p.tables = lost.undo
	}
	clear(p.cursors)
	p.line.step(timing.Restored{Clock: snap.Time, HasArchive: hasArchive})
	p.sources.wakeAll()
	p.joining = nil
	for _, at := range snap.Positions {
		if isMarker(at.Partition) {
			continue
		}
		p.setCursor(at)
		if _, listed := p.program.SourceAt[at.Source]; listed && at.Joined == 0 {
			p.joining = append(p.joining, at.Position)
		}
	}
	sorting.Sort(p.joining, byPartition)
}

// choose fills in the ranges and idle partitions of a new batch, and reports whether the batch should run now.
func (p *planner) choose(ctx context.Context, b *batch.Batch) (bool, error) {
	if requested, chosen := p.chooseDeletion(b.Txid); requested {
		if !chosen {
			return false, nil
		}
		p.chooseHeld(new(p.planningView()), b)
		p.decideHolds(nil)
		err := definition.NoteDeletion(ctx, p.db(), p.deletedBy(b.Txid)[0], b.Txid)
		return err == nil, err
	}
	if p.line.timingState().Phase.IsDrain() {
		p.decideHolds(nil)
		ok, err := p.chooseDrain(ctx, b)
		if ok {
			p.chooseIdle(new(p.planningView()), b)
		}
		return ok, err
	}
	if p.guards.withoutInput.Load() == uint64(b.Txid) {
		p.chooseHeld(new(p.planningView()), b)
		p.decideHolds(nil)
		return true, nil
	}
	pressed := p.cfg.Limits.Pressed != nil && p.cfg.Limits.Pressed()
	large := p.backlog.large.Load() && !pressed
	p.reserve(large)
	if p.backpressure(pressed, large) {
		return false, nil
	}
	limit, records := p.limit(pressed, large)
	received, ok := p.chooseReceived(limit)
	if !ok || p.waitsForFirstInput(ctx, b) || p.filling(limit) {
		return false, nil
	}
	if ok, err := p.aligner().resetGroups(ctx); err != nil || !ok {
		return false, err
	}
	p.chooseRanges(b, limit, records)
	// A cluster has no prefetch limit that would bound the partitions which had no data last time.
	if lower, records := p.limit(pressed, large); p.remote != nil && lower.Bytes < limit.Bytes {
		b.Ranges, limit = nil, lower
		p.chooseRanges(b, limit, records)
	}
	merged, waits, err := p.mergeRanges(ctx, b)
	if err != nil || waits {
		b.Ranges = nil
		return false, err
	}
	p.leaveOutRanges(b, merged)
	p.perRange = limit.Bytes
	if err := p.aligner().chooseAligned(ctx, b, limit); err != nil {
		return false, err
	}
	b.Ranges = append(b.Ranges, received...)
	if p.waitsForFirstTransaction(b) {
		b.Ranges = nil
		return false, nil
	}
	sorting.Sort(b.Ranges, func(a, b batch.Range) int { return a.Compare(b.Partition) })
	p.noteBacklog(b)
	p.chooseReadThrough(b)
	v := p.planningView()
	p.chooseHeld(&v, b)
	p.decideHolds(b.Ranges)
	if len(b.Ranges) == 0 {
		if due, err := p.dueWithoutData(ctx, &v, b); err != nil || !due {
			return false, err
		}
	}
	p.chooseIdle(&v, b)
	return true, nil
}

const (
	// pressedShare divides the size of a batch while memory is short.
	pressedShare = 4
	// deltaCopies is the number of copies of a delta in memory until it commits: the delta itself, its write and
	// Pebble's batch.
	deltaCopies = 3
)

// backpressure reports whether the next batch must wait for a commit or for compaction. Either signals when it ends.
//
// When records hardly combine, their deltas outweigh them and the store sets the pace. More than one batch committing
// and one computing would then only occupy memory.
func (p *planner) backpressure(pressed, large bool) bool {
	behind := p.db().Behind(p.sources.signal)
	p.mu.Lock()
	defer p.mu.Unlock()
	_, n := p.line.state()
	tooManyBatches := pressed && n > 0 || large && n >= largeBatches
	tooManyDeltas := n > 1 && int64(n+1)*deltaCopies*p.backlog.deltaBytes.Load() > p.maxBytes()
	wait := behind || tooManyBatches || tooManyDeltas
	if wait && !p.waiting && p.cfg.Hooks.OnPutOff != nil {
		p.cfg.Hooks.OnPutOff()
	}
	p.waiting = wait || p.backlog.probe.Load() > 0 && n > 0
	return p.waiting
}

func (e *env) maxBytes() int64 {
	return cmp.Or(e.cfg.Limits.MaxBytes, e.plan.Batch.MaxBytes, plan.DefaultMaxBytes)
}

func (e *env) maxPending() int64 {
	return int64(cmp.Or(max(e.plan.Batch.MaxPending, 0), plan.DefaultMaxPending))
}

// limit returns the limit of each range in the next batch, and the number of records that the whole batch may have.
// The batch is divided evenly among the partitions that had data last time. Prefetch limits bound the others.
func (p *planner) limit(pressed, large bool) (_ emitter.Limit, records int64) {
	batches, bytes := p.maxPending(), p.maxBytes()
	if pressed {
		batches *= pressedShare
	} else if large {
		batches, bytes = largeBatches, p.cfg.Limits.BacklogBytes
	}
	var active int64
	for _, i := range p.awake {
		active += int64(p.active[i])
	}
	records = cmp.Or(p.cfg.Limits.MaxRecords, math.MaxInt64) / batches
	workers := max(min(p.remote.Spread(), active), 1)
	bytes, records = bytes*workers, min(records, math.MaxInt64/workers)*workers
	records = min(records, p.forCalls, p.forTargets)
	share := func(all int64) int64 { return max(all/max(active, 1), 1) }
	return emitter.Limit{
		Records: min(cmp.Or(max(p.plan.Batch.MaxRecords, 0), plan.DefaultMaxRecords), share(records), cmp.Or(p.shrunkTo, math.MaxInt64)),
		Bytes:   share(bytes / batches),
	}, records
}

// filling reports whether the next batch waits for more of a backlog to be fetched. It waits for one source only, so
// that the waits do not add up.
func (p *planner) filling(limit emitter.Limit) bool {
	if p.fills != nil {
		if !p.fills.Filling(limit) {
			p.fills = nil
		}
		return p.fills != nil
	}
	for _, i := range p.awake {
		if f, ok := p.sources.emitters[i].(emitter.Filling); ok && p.active[i] > 0 && f.Filling(limit) {
			p.fills = f
			return true
		}
	}
	return false
}

// isPaused reports whether the next batch must not read a source.
func (p *planner) isPaused(source string) bool {
	return p.holds.now().IsPaused(source) || p.waitsForLoading(source)
}

// chooseRanges requests the next range of each partition. If more partitions have data than last time, the batch's
// records run out early. The remaining partitions get one record each, and so a full share of the next batch.
func (p *planner) chooseRanges(b *batch.Batch, limit emitter.Limit, records int64) {
	for _, i := range p.awake {
		em := p.sources.emitters[i]
		if p.aligner().isAligned(em.ID()) {
			p.active[i] = 0 // chooseAligned counts them
			continue
		}
		if p.isPaused(em.ID()) {
			continue
		}
		delete(p.leftOut, em.ID())
		n := 0
		for _, part := range em.Partitions() {
			from := p.cursorOf(part)
			limit.Records = max(min(limit.Records, records), 1)
			if r, ok := em.Plan(part, from, p.remote.Bound(part, from, limit)); ok {
				if r.Start != from || r.End <= from {
					panic(fmt.Sprintf("exec: emitter %s planned %s from offset %d", em.ID(), r, from))
				}
				b.Ranges = append(b.Ranges, r)
				records -= min(r.End-r.Start, limit.Records) // offsets without records take no memory
				n++
			}
		}
		p.active[i] = n
		if n == 0 {
			p.sources.misses[i].Add(1)
		} else {
			p.sources.misses[i].Store(0)
		}
	}
}
