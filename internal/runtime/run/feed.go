package run

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// DefaultWatchBytes is the default of WatchOptions.MaxBytes.
const DefaultWatchBytes = 64 << 20

// WatchOptions selects the changes that a Watcher reports.
type WatchOptions struct {
	State    string
	From, To []byte // encoded keys with From <= key < To; nil is no bound
	// MaxBytes limits the memory for changes that have not been taken. Beyond it, the next Update is a Reset.
	MaxBytes int
}

// Update is what has changed between the previous Update's snapshot and this one's. It may cover several batches.
type Update struct {
	// Snapshot has the new values. The Watcher closes it at the next call of Next or Close.
	Snapshot *pebblestate.Snapshot
	// Reset means that any row may have changed. It is set in the first Update.
	Reset bool
	// Dropped are the key prefixes of expired windows. A row that was written there afterwards is among Keys.
	Dropped [][]byte
	// Keys were written or deleted. They are sorted and distinct.
	Keys [][]byte

	answers *query.Answers
}

// AnswersOfUpdate returns the version that has computed an update's snapshot.
func AnswersOfUpdate(u *Update) *query.Answers { return u.answers }

// Watcher follows the committed changes of one state. Commits never wait for it. It is for one goroutine at a time.
//
// A commit only notes the keys that it wrote. The values come from a snapshot, because a write may be a merge operand.
type Watcher struct {
	o     WatchOptions
	feed  *feed
	store *Store
	leave func() // tells the pacer that the state is no longer followed
	read  func() (*query.Answers, *pebblestate.Snapshot, error)
	// mayRefuse says that, under the plan of the last Update, a batch can make the state unreadable without changing it.
	mayRefuse bool
	wake      chan struct{}         // receives after each commit, and when the store closes
	snap      *pebblestate.Snapshot // the snapshot of the last Update
	// forReader is set once NextReadable has been called. withheld is set while NextReadable has skipped changes
	// because a table is being resynced.
	forReader, withheld bool

	// feed.mu guards the remaining fields.
	at      batch.Txid // the txid of the last Update
	seen    batch.Txid // the last published txid
	pending []written  // the changes after txid at, in txid order
	bytes   int        // the size of pending
	lost    bool       // pending is incomplete
	ended   bool
}

// written is what one batch changed in a Watcher's range.
type written struct {
	txid          batch.Txid
	dropped, keys [][]byte
	bytes         int
}

// feed passes committed writes to the watchers.
type feed struct {
	mu       sync.Mutex // guards watchers and their progress; a leaf
	watchers []*Watcher
	keyless  bool // the writes are on the slots of a cluster, so every change is a Reset
	// unlisted reports whether ledger entries omit the writes to a state. It is set in a cluster.
	unlisted func(state string) bool
}

// Watch starts to follow a state. It fails if the store is not open. A state that does not exist yet is empty.
func (s *Supervisor) Watch(o WatchOptions) (*Watcher, error) {
	o.MaxBytes = cmp.Or(o.MaxBytes, DefaultWatchBytes)
	w := &Watcher{o: o, feed: &s.feed, store: s.store, wake: make(chan struct{}, 1), lost: true}
	w.leave = s.pacer.Attend()
	w.read = func() (*query.Answers, *pebblestate.Snapshot, error) { return s.Read() }
	s.feed.mu.Lock()
	s.feed.watchers = append(s.feed.watchers, w)
	s.feed.mu.Unlock()
	if err := s.store.watchable(); err != nil {
		w.Close()
		return nil, err
	}
	return w, nil
}

// publish is called for each batch, in txid order, after its commit.
func (f *feed) publish(txid batch.Txid, sets []*state.WriteSet) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, w := range f.watchers {
		w.seen = txid
		i := slices.IndexFunc(sets, func(s *state.WriteSet) bool { return s.State == w.o.State })
		switch {
		case suspends(sets, w.o.State): // the next update has the error
			w.lost = true
		case i < 0 || txid <= w.at || w.lost:
		case f.keyless || sets[i].Spilled != nil:
			w.lost = true
		default:
			w.note(txid, sets[i])
		}
		w.signal()
	}
}

// suspends reports whether a batch with the given writes suspends a state.
func suspends(sets []*state.WriteSet, name string) bool {
	i := slices.IndexFunc(sets, func(s *state.WriteSet) bool { return s.State == runaway.State })
	if i < 0 {
		return false
	}
	_, found, err := sets[i].Find(runaway.Key(name))
	return found || err != nil
}

// followed is like publish for the batches after txid from, up to txid to, that a worker has read from the journal.
func (f *feed) followed(ctx context.Context, store txstate.Store, from, to batch.Txid) {
	f.mu.Lock()
	watched := len(f.watchers) > 0
	f.mu.Unlock()
	if !f.keyless || !watched || to <= from {
		return
	}
	written, unknown := map[string]bool{}, false
	for e, err := range store.Entries(ctx, from+1, to) {
		unknown = unknown || err != nil || e.Reset || e.Txid != from+1
		from = e.Txid
		for _, d := range e.States {
			written[d.State] = true
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, w := range f.watchers {
		w.seen = to
		w.lost = w.lost || to > w.at && (unknown || written[w.o.State] || f.unlisted(w.o.State))
		w.signal()
	}
}

// migrated is called after a migration, which may have replaced any row.
func (f *feed) migrated(txid batch.Txid) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, w := range f.watchers {
		w.seen, w.lost = txid, true
		w.signal()
	}
}

// end fails all watchers, because the store is closing.
func (f *feed) end() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, w := range f.watchers {
		w.ended = true
		w.signal()
	}
	f.watchers = nil
}

func (w *Watcher) signal() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// note copies the keys of a write set that are in range. The caller holds feed.mu.
func (w *Watcher) note(txid batch.Txid, set *state.WriteSet) {
	const perKey = 24 // a slice header
	c := written{txid: txid}
	for _, start := range set.DropWindows {
		c.dropped = append(c.dropped, bytes.Clone(start))
		c.bytes += len(start) + perKey
	}
	compare := func(w state.Write, key []byte) int { return bytes.Compare(w.Key, key) }
	for _, writes := range set.Shards {
		first, _ := slices.BinarySearchFunc(writes, w.o.From, compare)
		for _, write := range writes[first:] {
			if w.o.To != nil && compare(write, w.o.To) >= 0 {
				break
			}
			c.keys = append(c.keys, bytes.Clone(write.Key))
			c.bytes += len(write.Key) + perKey
			if w.bytes+c.bytes > w.o.MaxBytes {
				w.pending = nil
				w.bytes = 0
				w.lost = true
				return
			}
		}
	}
	if c.bytes > 0 {
		w.pending = append(w.pending, c)
		w.bytes += c.bytes
	}
}

// Next waits until something has changed. It fails when ctx ends, or the store closes at the end of the run or of a
// term. Changes that have not been taken by then are not reported.
func (w *Watcher) Next(ctx context.Context) (*Update, error) {
	w.release()
	changed := func() bool { return w.lost || len(w.pending) > 0 || w.seen > w.at && w.mayRefuse }
	if err := w.await(ctx, changed); err != nil {
		return nil, err
	}
	// Clear w.lost before taking the snapshot, so that commits record their keys again and no later batch is missed.
	w.feed.mu.Lock()
	reset := w.lost
	w.lost = false
	w.feed.mu.Unlock()
	answers, snap, err := w.read()
	if err == nil && !reset {
		w.snap = snap
		// The store holds a batch slightly before it is published.
		err = w.await(ctx, func() bool { return w.seen >= snap.Txid() })
	}
	w.feed.mu.Lock()
	if err != nil {
		w.lost = w.lost || reset
		w.feed.mu.Unlock()
		return nil, err
	}
	u := &Update{Snapshot: snap, Reset: reset || w.lost, answers: answers}
	w.mayRefuse = query.MayFail(answers.Plan(), w.o.State) || w.forReader && answers.MayBeSuspended(w.o.State)
	w.snap, w.at = snap, snap.Txid()
	n := 0
	for ; n < len(w.pending) && w.pending[n].txid <= w.at; n++ {
		w.bytes -= w.pending[n].bytes
	}
	taken := w.pending[:n]
	w.pending = slices.Clone(w.pending[n:])
	w.feed.mu.Unlock()
	if u.Reset {
		return u, nil
	}
	for _, c := range taken {
		u.Dropped = append(u.Dropped, c.dropped...)
		u.Keys = append(u.Keys, c.keys...)
	}
	slices.SortFunc(u.Keys, bytes.Compare)
	u.Keys = slices.CompactFunc(u.Keys, bytes.Equal)
	return u, nil
}

// NextReadable is like Next, but returns only updates that a client may read. If Answers.CheckRowsReadable refuses the
// state, it returns that error. It skips the empty updates that Next returns for a view that can fail.
//
// While a table that the state depends on is being resynced, the first update shows the rows from before the resync,
// and later updates are withheld. A Reset replaces them when the resync has ended.
func (w *Watcher) NextReadable(ctx context.Context) (*Update, error) {
	first := !w.forReader
	w.forReader = true
	for {
		u, err := w.Next(ctx)
		if err != nil {
			return nil, err
		}
		u.Reset = u.Reset || w.withheld
		changed := u.Reset || len(u.Keys)+len(u.Dropped) > 0
		latest := u.Snapshot
		rewound := u.answers.Rewind(latest, w.o.State)
		if rewound.Resyncing && (!first || rewound.Snapshot == latest) {
			w.withheld = changed
			continue
		}
		u.Snapshot = rewound.Snapshot
		// The update has been taken, so the end of the caller's wait must not lose it.
		if err := u.answers.CheckRowsReadable(context.WithoutCancel(ctx), u.Snapshot, w.o.State); err != nil {
			w.release()
			return nil, err
		}
		w.withheld = u.Snapshot != latest
		if changed {
			return u, nil
		}
	}
}

// await waits until ready, which it calls with feed.mu held, returns true.
func (w *Watcher) await(ctx context.Context, ready func() bool) error {
	for {
		w.feed.mu.Lock()
		ok, ended := ready(), w.ended
		w.feed.mu.Unlock()
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case ended:
			return w.store.whyClosed()
		case ok:
			return nil
		}
		select {
		case <-w.wake:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (w *Watcher) release() {
	if w.snap != nil {
		w.snap.Close() //nolint:errcheck // it only reads
		w.snap = nil
	}
}

// Close stops following the state.
func (w *Watcher) Close() {
	w.leave()
	w.release()
	w.feed.mu.Lock()
	defer w.feed.mu.Unlock()
	w.feed.watchers = slices.DeleteFunc(w.feed.watchers, func(other *Watcher) bool { return other == w })
}
