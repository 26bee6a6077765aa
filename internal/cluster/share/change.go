package share

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// A change of the pipeline reaches a slot in pages: a list of states to clear, followed by writes. The slot turns them
// into ordinary write sets, with a deletion for each row that it has of a cleared state. The journal, its images and a
// restore therefore treat a change like a batch.

// Edits holds the pages of all slots on the master, in a temporary file if they are large. Until Finish it is for one
// goroutine, and afterwards it is safe for concurrent use.
type Edits struct {
	files     *spill.Pool
	space     *spill.Space
	pageBytes int
	cleared   []byte // the first page of every slot
	slots     []slotEdits
}

// slotEdits is the writes of one slot.
type slotEdits struct {
	pages *spill.Blocks
	open  []byte // the page that is being filled
}

// NewEdits returns edits without any write, whose file is next to db. The caller closes them.
func NewEdits(db *pebblestate.DB, slots int) *Edits {
	files := new(Config).newFiles(db, assemblyBytes)
	e := &Edits{files: files, space: files.NewSpace(), pageBytes: chunkBytesOf(slots)}
	for range slots {
		e.slots = append(e.slots, slotEdits{pages: e.space.NewBlocks()})
	}
	return e
}

// Add adds a write for a slot. The last write of a key counts.
func (e *Edits) Add(slot int, name string, w state.Write) {
	s := &e.slots[slot]
	s.open = append(enc.AppendString(s.open, name), byte(w.Op))
	s.open = enc.AppendBytes(enc.AppendBytes(s.open, w.Key), w.Value)
	if len(s.open) >= e.pageBytes {
		s.endPage()
	}
}

func (s *slotEdits) endPage() {
	if len(s.open) > 0 {
		s.pages.Append(s.open)
		s.open = nil
	}
}

// Finish sets the states whose rows are deleted before the writes. It returns any error of the file.
func (e *Edits) Finish(cleared []string) error {
	e.cleared = enc.AppendList(nil, cleared, enc.AppendString)
	for i := range e.slots {
		e.slots[i].endPage()
	}
	return e.space.Err()
}

// Page returns a page of a slot. After the last one, it returns an empty page.
func (e *Edits) Page(slot, number uint64) ([]byte, error) {
	switch {
	case slot >= uint64(len(e.slots)):
		return nil, internalError("slot %d asks for its part of a change, but there are %d slots", slot, len(e.slots))
	case number == 0:
		return e.cleared, nil
	case number > uint64(e.slots[slot].pages.Len()):
		return nil, nil
	}
	return e.slots[slot].pages.Block(int(number - 1))
}

// Close removes the temporary file. No call of Page may run or follow.
func (e *Edits) Close() { e.files.Close() }

// FetchPage returns the result of Edits.Page for one slot.
type FetchPage func(ctx context.Context, number uint64) ([]byte, error)

// stateEdits is what a change does to a slot's rows of one state.
type stateEdits struct {
	cleared bool
	runs    []*spill.Run // its writes, by shard
}

// sortBudget is that of the pool in which a slot sorts its writes. The sorter takes a sixteenth of it.
const sortBudget = 4 << 20

// editSorter sorts a slot's writes on disk.
type editSorter struct {
	space   *spill.Space
	shards  int
	byState map[string]*stateEdits

	// Writes come grouped by state, so one sorter is enough.
	name   string
	sorter *spill.Sorter
}

func (s *editSorter) of(name string) *stateEdits {
	if s.byState[name] == nil {
		s.byState[name] = new(stateEdits)
	}
	return s.byState[name]
}

// fetchAll reads all pages into byState.
func (s *editSorter) fetchAll(ctx context.Context, fetch FetchPage) error {
	for number := uint64(0); s.space.Err() == nil; number++ {
		page, err := fetch(ctx, number)
		if err != nil {
			return err
		}
		if len(page) == 0 {
			s.endState()
			break
		}
		r := enc.NewReader(page)
		if number == 0 {
			for _, name := range enc.ReadList(r, (*enc.Reader).String) {
				s.of(name).cleared = true
			}
		}
		for r.Err() == nil && len(r.Rest()) > 0 {
			name := r.String()
			s.add(name, state.Write{Op: state.Op(r.Byte()), Key: r.Bytes(), Value: r.Bytes()})
		}
		if err := r.Done(); err != nil {
			return internalError("the rows of a change: %w", err)
		}
	}
	return s.space.Err()
}

func (s *editSorter) add(name string, w state.Write) {
	if s.sorter == nil || name != s.name {
		s.endState()
		s.name = name
		s.sorter = s.space.NewSorter()
	}
	s.sorter.Add(state.ShardOf(w.Key, s.shards), spill.WriteEntry(w))
}

func (s *editSorter) endState() {
	if s.sorter != nil {
		e := s.of(s.name)
		e.runs = append(e.runs, s.sorter.Runs()...)
	}
}

// lastWrites yields the last write of each key of a shard, in key order. If it ends early, the runs' space has failed.
func lastWrites(runs []*spill.Run, shard int) iter.Seq[state.Write] {
	return func(yield func(state.Write) bool) {
		writes := spill.Merge(spill.Reduce(runs, shard), shard)
		for more := writes.Next(); more; {
			w := writes.Write()
			more = writes.Next()
			if isLast := !more || !bytes.Equal(writes.Key, w.Key); isLast && !yield(w) {
				return
			}
		}
	}
}

// Change is a slot's part of a change of the pipeline. Its write sets are in a temporary file until it is closed.
type Change struct {
	share *Share
	files *spill.Pool
	built *assembly
}

// NewChange returns a change that has not been built yet.
func (s *Share) NewChange() *Change {
	files := s.cfg.newFiles(s.DB(), assemblyBytes)
	return &Change{share: s, files: files, built: &assembly{prepared: prepared{space: files.NewSpace()}}}
}

// Build computes the write sets with which the slot's edits take effect as txid. It waits until the txid before is applied.
func (c *Change) Build(ctx context.Context, txid batch.Txid, fetch FetchPage) error {
	s := c.share
	s.mu.Lock()
	before := pebblestate.Point{Generation: s.applied.generation, Txid: txid - 1}
	s.mu.Unlock()
	snap, err := s.history.acquire(ctx, s.cfg.Slot, before)
	if err != nil {
		return err
	}
	defer s.history.release(snap, time.Now(), 0)
	files := s.cfg.newFiles(s.DB(), sortBudget)
	defer files.Close()
	edits := editSorter{space: files.NewSpace(), shards: snap.shards, byState: map[string]*stateEdits{}}
	if err := edits.fetchAll(ctx, fetch); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(edits.byState)) {
		c.built.beginSet(&state.WriteSet{State: name, Shards: make([][]state.Write, snap.shards)})
		for shard := range snap.shards {
			if err := c.addShard(ctx, snap.Snapshot, name, edits.byState[name], shard); err != nil {
				return err
			}
		}
		c.built.endSet()
	}
	c.built.sets = slices.DeleteFunc(c.built.sets, func(set *state.WriteSet) bool { return !isSpilled(set) })
	return cmp.Or(edits.space.Err(), c.built.space.Err())
}

// addShard adds the writes of one shard. If the state is cleared, it merges them with deletions of all other rows.
func (c *Change) addShard(ctx context.Context, snap *pebblestate.Snapshot, name string, e *stateEdits, shard int) error {
	next, stop := iter.Pull(lastWrites(e.runs, shard))
	defer stop()
	w, more := next()
	if e.cleared {
		for old, err := range snap.ScanShard(ctx, name, shard, nil, nil) {
			if err != nil {
				return err
			}
			for ; more && bytes.Compare(w.Key, old.Key) < 0; w, more = next() {
				c.built.addWrite(shard, w)
			}
			if !more || !bytes.Equal(w.Key, old.Key) {
				c.built.addWrite(shard, state.Write{Op: state.Delete, Key: old.Key})
			}
		}
	}
	for ; more; w, more = next() {
		c.built.addWrite(shard, w)
	}
	return cmp.Or(context.Cause(ctx), c.built.space.Err())
}

// Sets returns the result of Build, for Share.Append.
func (c *Change) Sets() []*state.WriteSet { return c.built.sets }

// Close removes the temporary file.
func (c *Change) Close() { c.files.Close() }
