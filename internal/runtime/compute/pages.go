package compute

import (
	"bytes"
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/paging"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// This file connects an operator's shards to their pages.

// pagedState is the state of a plan.Pageable.
type pagedState struct {
	*plan.State
	setsTimers, nests bool
}

func pagedStates(p *plan.Plan) (all []pagedState) {
	for _, e := range p.Exchanges {
		if e.Process() == nil {
			continue
		}
		if op, ok := e.NewOperator().(plan.Pageable); ok {
			_, nests := op.(plan.Nesting)
			all = append(all, pagedState{State: e.OwnState(), setsTimers: op.SetsTimers(), nests: nests})
		}
	}
	return all
}

// PagedStates returns the names of the states whose operators put keys in pages.
func PagedStates(p *plan.Plan) (names []string) {
	for _, st := range pagedStates(p) {
		if st.setsTimers {
			names = append(names, st.Schema.Name)
		}
	}
	return names
}

// newPages returns the pages of the program's states, with empty indexes.
func (p *Program) newPages(cfg paging.Config) map[*plan.State]*paging.State {
	indexed := 0
	for _, st := range p.paged {
		if st.setsTimers {
			indexed++
		}
	}
	all := map[*plan.State]*paging.State{}
	for _, st := range p.paged {
		own := cfg
		if !st.setsTimers {
			own.IndexBytes = paging.NoIndex
		}
		all[st.State] = paging.NewState(own, max(indexed, 1), &st.Schema, st.nests, p.Shards)
	}
	return all
}

// IsPaged reports whether a state can have keys in pages, or the timers of such keys.
func (p *Program) IsPaged(name string) bool {
	if name == TimersState {
		return len(p.paged) > 0
	}
	return slices.ContainsFunc(p.paged, func(st pagedState) bool { return st.Schema.Name == name })
}

// PlainRows yields the rows of a state as they would be without pages.
func (p *Program) PlainRows(ctx context.Context, snap *pebblestate.Snapshot, name string) paging.Rows {
	var readers []paging.Reader
	for _, st := range p.paged {
		r := paging.Reader{Snapshot: snap, Schema: &st.Schema}
		if st.Schema.Name == name {
			return r.Rows(ctx, state.Span{}, nil)
		}
		readers = append(readers, r)
	}
	stored := snap.Scan(ctx, name, nil, nil)
	if name == TimersState {
		return paging.Timers(ctx, stored, readers, TimerKey)
	}
	return stored
}

// beginPages finds the entries of the current shard that the batch needs.
func (k *keyWorker) beginPages(ctx context.Context, st *paging.State) error {
	w := k.worker
	b := paging.Batch{
		Txid:      w.job.Txid,
		Committed: w.job.Txid - 1 - batch.Txid(w.in.inFlight),
		Epoch:     w.job.Attempt.Epoch,
		Now:       w.in.Now,
		Erases:    w.in.deleted != nil,
		Space:     w.job.Space,
	}
	if err := k.pages.Begin(ctx, b, st, k.out.shard, (*pageStore)(k)); err != nil {
		return err
	}
	w.old.expectPaged(w.in, k.out.shard, k.pages.Found())
	return nil
}

// warnOfFullIndex warns if keys of the current shard have got rows for lack of memory.
func (k *keyWorker) warnOfFullIndex() {
	notices := k.worker.stages.cfg.Notices
	if notices == nil || !k.pages.OverflowsFirst() {
		return
	}
	notices.Warn(plan.Warning{
		Subject: "memory for keys that expire",
		Text:    "their index is full, so further keys take several times as long to process; the results are the same",
		Remedy:  "raise the memory limit; docs/reference/limits.md says how much such keys need",
	})
}

// pageStore implements paging.Store for the current shard.
type pageStore keyWorker

func (s *pageStore) Get(ctx context.Context, key []byte) ([]byte, bool, error) {
	w := s.worker
	w.meter.Tick()
	row, ok, err := w.in.state.Get(ctx, key)
	if ok {
		w.reads++
	}
	return row, ok, err
}

func (s *pageStore) IsCommitted() bool {
	return !slices.ContainsFunc(s.worker.in.state.overlays, func(o *overlay) bool { return len(o.shards[s.out.shard]) > 0 })
}

func (s *pageStore) EachKey(f func(key []byte)) error {
	_, _, err := s.worker.sorted.Count(f)
	return err
}

func (s *pageStore) Put(key, row []byte) error {
	s.out.nodes = append(s.out.nodes, writeOf(key, row))
	s.worker.mem.size += len(row)
	return s.worker.spillIfNeeded(s.out)
}

func (s *pageStore) MoveTimer(key []byte, was, now int64) {
	s.out.timers = append(s.out.timers, timerChange{key, was, now})
}

// Scan applies the writes of the batches in flight to a snapshot. It does no harm if the snapshot has some of them.
func (s *pageStore) Scan(ctx context.Context, from, to []byte) paging.Rows {
	w := s.worker
	shard := s.out.shard
	return func(yield func(pebblestate.Row, error) bool) {
		snap, err := w.stages.cfg.Store().Snapshot()
		if err != nil {
			yield(pebblestate.Row{}, err)
			return
		}
		defer snap.Close() //nolint:errcheck // it only reads
		pending := lastWrites(w.in.state.overlays, shard, from, to)
		yieldPending := func() bool {
			write := pending[0]
			pending = pending[1:]
			return write.Op == state.Delete || yield(pebblestate.Row{Key: write.Key, Value: write.Value}, nil)
		}
		for row, err := range snap.ScanShard(ctx, s.process.State.Schema.Name, shard, from, to) {
			w.meter.Tick()
			isReplaced := false
			for err == nil && len(pending) > 0 && bytes.Compare(pending[0].Key, row.Key) <= 0 {
				isReplaced = bytes.Equal(pending[0].Key, row.Key)
				if !yieldPending() {
					return
				}
			}
			if !isReplaced && !yield(row, err) || err != nil {
				return
			}
		}
		for len(pending) > 0 && yieldPending() {
		}
	}
}

// lastWrites returns the last write of each key with from <= key < to, in key order. The overlays are newest first.
func lastWrites(overlays []*overlay, shard int, from, to []byte) (all []state.Write) {
	for _, o := range overlays {
		all = append(all, between(o.shards[shard], from, to)...)
	}
	slices.SortStableFunc(all, byKey)
	return slices.CompactFunc(all, func(a, b state.Write) bool { return bytes.Equal(a.Key, b.Key) })
}
