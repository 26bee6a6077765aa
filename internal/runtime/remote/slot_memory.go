package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/runtime/cluster/protocol"
	"github.com/tridentd/tridentd/state"
)

// This file counts what a run holds on a worker. Tasks and shards report to a spill.Space, as in one process. That space
// has no file, so it fails where one process would spill. sizing.go describes what the master does then.

// The batch.Error.Op of that failure, and of a run that has waited too long for its memory.
const opOverflow, opWait = "slots", "memory"

// waitLimit ends that wait, because earlier batches may be held up for any time, and a step that does not return hangs.
const waitLimit = 5 * time.Second

const (
	// sentCopies is how often a message is in its sender's memory: as it was built, and in its envelope.
	sentCopies = 2
	// journalCopies is how often a write set is encoded at once: as the journal's record, and sealed or as the store's batch.
	journalCopies = 2
	// inboundShare divides a run's room into what may be on its way to one worker, which cannot refuse it.
	inboundShare = 2
	// fixedMargin multiplies the room of a batch whose ranges cannot change. It may have been planned for more workers.
	fixedMargin = 2
)

// allotment is what the master tells the slots about a run's memory.
type allotment struct {
	batches int   // see Sizing.Batches; with 0 or 1, the run waits until those before it are released
	workers []int // numbers the worker of each slot, from 0
}

func newAllotment(planned Sizing, owners []string) allotment {
	a, names := allotment{batches: int(planned.Batches)}, slices.Compact(slices.Sorted(slices.Values(owners)))
	for _, name := range owners {
		n, _ := slices.BinarySearch(names, name)
		a.workers = append(a.workers, n)
	}
	return a
}

func (a allotment) append(b []byte) []byte { return appendInts(appendInt(b, a.batches), a.workers) }

func readAllotment(in *enc.Reader, slots int) allotment {
	a := allotment{int(in.Uint32()), readInts(in, slots)}
	if len(a.workers) != slots {
		in.Fail("memory for %d batches on %d slots", a.batches, len(a.workers))
	}
	return a
}

// runMemory is what the slots of one worker hold for one run. Without a limit, it is nil.
type runMemory struct {
	allotment
	txid     batch.Txid
	room     int64
	space    *spill.Space
	overflow error
	slots    int // that hold the run; guarded by memory.mu
	released chan struct{}

	// What the slots have sent. A byte counts once for every worker that may send as much.
	mu      sync.Mutex // guards the fields below
	replies int64
	frames  []int64 // by worker, in the latest round
	round   int
}

// memory holds the runs of a worker. It is safe for concurrent use.
type memory struct {
	mu   sync.Mutex // guards runs; a leaf
	runs map[protocol.Run]*runMemory
}

// reserve adds a slot to those that hold a run. It also returns the runs that must be released before this one starts.
func (w *Worker) reserve(id protocol.Run, txid batch.Txid, a allotment) (_ *runMemory, earlier []*runMemory) {
	ceiling := w.cfg.Ceiling
	if ceiling == 0 {
		return nil, nil
	}
	w.memory.mu.Lock()
	defer w.memory.mu.Unlock()
	m := w.memory.runs[id]
	if m == nil {
		m = &runMemory{
			allotment: a, txid: txid, room: fixedMargin * ceiling, overflow: overflowOf(ceiling),
			frames: make([]int64, slices.Max(a.workers)+1), released: make(chan struct{}),
		}
		if a.batches > 0 {
			m.room = max(ceiling/int64(a.batches), 1)
		}
		refuse := func() (spill.File, error) { return nil, m.overflow }
		m.space = spill.NewPool(spill.Limits{Budget: m.room, Ceiling: ceiling}, w.cfg.Stages.Procs, refuse).NewSpace()
		w.memory.runs[id] = m
	}
	m.slots++
	for _, other := range w.memory.runs { // order: the caller waits for all
		if a.batches <= 1 && other.txid < txid {
			earlier = append(earlier, other)
		}
	}
	return m, earlier
}

func overflowOf(ceiling int64) *batch.Error {
	return batch.NewError(batch.Permanent, batch.CodeBatchTooLarge, opOverflow,
		fmt.Errorf("a cluster cannot spill, and one worker's part of the batch exceeds the %d MiB that the memory limit "+
			"allows for it, or its messages exceed their part of that; a source transaction, a closing window, the timers of one "+
			"moment and what one record joins cannot be divided", ceiling>>20),
		"raise memory_limit on all workers, or start more of them; a single process spills instead: see \"Moving in and out\" in "+
			"docs/guide/cluster.md")
}

// reserve waits until the run may use its memory.
func (r *slotRun) reserve(ctx context.Context, id protocol.Run, a allotment) error {
	var earlier []*runMemory
	r.memory, earlier = r.worker.reserve(id, r.job.Txid, a)
	if r.memory != nil {
		r.job.Space = r.memory.space
	}
	r.transit, r.rows = r.job.Space.Account(), r.job.Space.Account()
	if earlier == nil {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, waitLimit, batch.NewError(batch.Transient, batch.CodeTimeout, opWait,
		errors.New("earlier batches hold the memory of a worker"), ""))
	defer cancel()
	for _, m := range earlier {
		select {
		case <-m.released:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// WaitedForMemory reports whether a step has failed because earlier batches held the memory for too long.
func WaitedForMemory(err error) bool {
	e, ok := errors.AsType[*batch.Error](err)
	return ok && e.Code == batch.CodeTimeout && e.Op == opWait
}

// release removes a slot from those that hold a run.
func (w *Worker) release(id protocol.Run, m *runMemory) {
	if m == nil {
		return
	}
	w.memory.mu.Lock()
	defer w.memory.mu.Unlock()
	m.slots--
	if m.slots == 0 {
		delete(w.memory.runs, id)
		close(m.released)
	}
}

// holdMessages counts the messages of the current call.
func (r *slotRun) holdMessages(bytes int) error {
	if !r.transit.Keep(r.waiting + bytes) {
		return r.memory.overflow
	}
	return nil
}

// holdRow counts a row until the run is released.
func (r *slotRun) holdRow(key, val []byte) error {
	r.rowBytes += sentCopies * (spill.WriteBytes + len(key) + len(val))
	if r.rows.Over(r.rowBytes) {
		return r.memory.overflow
	}
	return nil
}

// turn identifies a round among those of its run.
type turn struct {
	round   int // from 1
	workers int // that take part
}

// holdOutput counts the output of a call, here and for its recipients. senders is the number of workers that read, in the
// source stage. decoded is what the reply will take on the master beyond its own bytes.
func (r *slotRun) holdOutput(reply []byte, decoded, senders int) error {
	m, t := r.memory, r.turn
	r.turn = (turn{})
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if t.round != m.round { // the frames of earlier rounds have arrived
		clear(m.frames)
		m.round = t.round
	}
	send := func(sent *int64, bytes int) bool {
		*sent += int64(bytes * cmp.Or(senders, t.workers, len(m.frames)))
		return *sent <= m.room/inboundShare
	}
	fits, size := send(&m.replies, len(reply)+decoded), len(reply)
	for slot, frame := range r.frames {
		size += len(frame)
		if m.workers[slot] != m.workers[r.number] {
			fits = fits && send(&m.frames[m.workers[slot]], len(frame))
		}
	}
	if !fits {
		return m.overflow
	}
	return r.holdMessages(sentCopies*size + journalCopies*encodedBytes(r.sets))
}

func encodedBytes(sets []*state.WriteSet) (n int) {
	for _, set := range sets {
		for _, writes := range set.Shards {
			for i := range writes {
				n += len(writes[i].Key) + len(writes[i].Value)
			}
		}
	}
	return n
}
