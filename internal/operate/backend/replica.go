package backend

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// maxPolled bounds the entries that one poll reads. A replica that has just caught up does not count the rest.
const maxPolled = 2000

// replica reads from the store what the leader knows from memory. It is for a standby, a worker that is not the master,
// and a run that has failed.
type replica struct {
	mu  sync.Mutex // guards now; a leaf
	now *followed  // replaced, never modified; nil unless the run follows a journal
}

// followed is what a replica has read.
type followed struct {
	head   txstate.Snapshot
	last   *txstate.Entry // nil if the ledger has none
	times  *watermark.Overview
	totals exec.Profile // of the batches since the first poll; the ledger has nothing on later stages
}

func (r *replica) get() *followed {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.now
}

// poll reads the batches that have committed since the last call. It must not be called concurrently.
func (r *replica) poll(ctx context.Context, h *engine.Handle) {
	next := readFollowed(ctx, h, r.get())
	r.mu.Lock()
	defer r.mu.Unlock()
	r.now = next
}

// readsOnly reports whether the process runs no batches, although it may have a store open.
func readsOnly(h *engine.Handle, st *engine.Status) bool {
	select {
	case <-h.Done():
		return true
	default:
		return st.Role == engine.Standby
	}
}

// readFollowed reads the store's positions, and adds the batches that have committed since before to the totals. It
// returns nil if the run is the leader or its store cannot be read; the run's status then says why.
func readFollowed(ctx context.Context, h *engine.Handle, before *followed) *followed {
	if !readsOnly(h, new(h.Status())) {
		return nil
	}
	head, err := h.Positions(ctx)
	if err != nil {
		return nil
	}
	f := &followed{head: head, totals: exec.NewProfile(run.Of(h).Plan())}
	from, counts := max(head.Txid, 1), before != nil && before.head.Txid <= head.Txid
	if counts {
		f.last, f.totals = before.last, cloneTotals(before.totals)
		from = max(before.head.Txid, head.Txid-min(head.Txid, maxPolled)) + 1
	}
	if from <= head.Txid {
		for e, err := range h.Entries(ctx, from, head.Txid) {
			if err != nil {
				return nil
			}
			f.last = &e
			if counts {
				addEntry(&f.totals, &e)
			}
		}
	}
	f.times = watermark.StoredOverview(run.Of(h).Plan(), head.Positions, f.last)
	return f
}

// cloneTotals copies what addEntry modifies.
func cloneTotals(p exec.Profile) exec.Profile {
	p.Stages = slices.Clone(p.Stages)
	p.Writes = maps.Clone(p.Writes)
	p.Output = maps.Clone(p.Output)
	return p
}

func addEntry(p *exec.Profile, e *txstate.Entry) {
	p.Batches++
	p.Records += e.Counts.Read
	p.Rejected += e.Counts.Rejected + e.Counts.Late + e.Counts.Future
	p.Took.Plan += e.Took.Plan
	p.Took.Read += e.Took.Read
	p.Took.Process += e.Took.Process
	for _, s := range e.States {
		p.Writes[s.State] += s.Writes
	}
	for _, s := range e.Sinks {
		p.Output[s.Sink] += s.Records
	}
	for i := range e.Ranges {
		r := &e.Ranges[i]
		p.Bytes += r.Bytes
		if at := slices.IndexFunc(p.Plan.Sources, func(s *plan.Source) bool { return s.ID == r.Source }); at >= 0 {
			p.Stages[at].Records += r.Records
		}
	}
}

// status returns the run's status, with the last batch and the committed offsets also if it does not lead.
func (r *replica) status(h *engine.Handle) engine.Status {
	st := h.Status()
	f := r.get()
	if f == nil || !readsOnly(h, &st) {
		return st
	}
	st.Last = f.last
	st.EventTimes = f.times.Sources
	for _, p := range f.head.Positions {
		if p.Topic != "" {
			st.Partitions = append(st.Partitions, engine.PartitionStatus{
				Partition: p.Partition, Committed: p.Next, End: batch.NoOffset, LogEnd: batch.NoOffset,
				EventTime: f.times.Of(p.Partition),
			})
		}
	}
	return st
}
