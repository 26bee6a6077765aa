package compute

import (
	"bytes"
	"context"
	"math/bits"
	"slices"
	"sort"
	"strings"

	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/base/keysort"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// overlay holds the values that an uncommitted batch has written to one state. Later batches may read it after that
// batch has committed, so it must not refer to the batch's deltas.
type overlay struct {
	shards [][]state.Write // in key order; the value of a deletion is nil
	// spilled, if set, holds the writes in place of shards. Only later stages of the same batch read such an overlay.
	spilled *spill.Writes
	// dropped are the encoded starts of the windows whose rows the batch removes, except for those in shards.
	dropped [][]byte
}

// hasOverlays reports whether batches in flight keep overlays of a state. Those of a mergeable state hold operands, which
// only closing windows read.
func hasOverlays(st *plan.State) bool { return !st.Mergeable || st.Emit != 0 }

// Overlays are the overlays of one batch, by state. They are immutable once the batch is processed.
type Overlays map[string]*overlay

// get returns what the batch does to a key. known is false if the batch does not change the key.
func (o *overlay) get(shard int, key []byte) (w state.Write, known bool, err error) {
	writes := o.shards[shard]
	if n := len(writes); n > 0 && bytes.Compare(key, writes[n-1].Key) <= 0 { // new keys are often greater than all before
		if w := &writes[firstFrom(writes, key)]; bytes.Equal(w.Key, key) {
			return *w, true, nil
		}
	}
	if o.spilled != nil {
		w, known, err = o.spilled.Find(shard, key)
		if known || err != nil {
			return w, known, err
		}
	}
	return state.Write{Op: state.Delete}, hasAnyPrefix(key, o.dropped), nil
}

// firstFrom returns the index of the first of the sorted writes whose key is not less than key.
func firstFrom(writes []state.Write, key []byte) int {
	return sort.Search(len(writes), func(i int) bool { return bytes.Compare(writes[i].Key, key) >= 0 })
}

// between returns the sorted writes with from <= key < to.
func between(writes []state.Write, from, to []byte) []state.Write {
	return writes[firstFrom(writes, from):firstFrom(writes, to)]
}

// within is like between, except that a nil to means that there is no upper bound.
func within(writes []state.Write, from, to []byte) []state.Write {
	if to == nil {
		return writes[firstFrom(writes, from):]
	}
	return between(writes, from, to)
}

// applyWrites returns the rows that result from applying the writes. Both arguments and the result are in key order.
// The result may be rows itself.
func applyWrites(rows, writes []state.Write) []state.Write {
	if len(writes) == 0 {
		return rows
	}
	after := make([]state.Write, 0, len(rows)+len(writes))
	for _, w := range writes {
		for ; len(rows) > 0; rows = rows[1:] {
			if order := bytes.Compare(rows[0].Key, w.Key); order < 0 {
				after = append(after, rows[0])
			} else if order > 0 {
				break
			}
		}
		if w.Op != state.Delete {
			after = append(after, w)
		}
	}
	return append(after, rows...)
}

func hasAnyPrefix(key []byte, prefixes [][]byte) bool {
	return slices.ContainsFunc(prefixes, func(p []byte) bool { return bytes.HasPrefix(key, p) })
}

// view reads one state through the overlays of uncommitted batches, newest first, and then from the store.
type view struct {
	overlays []*overlay
	base     state.Reader
	shards   int
}

func (s *Stages) viewOf(name string, batches []Overlays) (*view, error) {
	base, err := s.cfg.Store().State(name)
	if err != nil {
		return nil, err
	}
	v := &view{base: base, shards: s.Shards}
	for _, b := range batches {
		if o := b[name]; o != nil {
			v.overlays = append(v.overlays, o)
		}
	}
	return v, nil
}

func (v *view) get(ctx context.Context, shard int, key []byte) ([]byte, bool, error) {
	for _, o := range v.overlays {
		if w, known, err := o.get(shard, key); known || err != nil {
			checkIsRow(w)
			return w.Value, w.Value != nil && known, err
		}
	}
	return v.base.Get(ctx, key)
}

// checkIsRow checks a write whose value is about to be used as a whole row.
func checkIsRow(w state.Write) {
	if w.Op == state.Merge {
		invariant.Check(false, "the merge operand of key %x is read as its row", w.Key)
	}
}

// endsInOperand reports whether the last uncommitted write to a key is a merge operand. get cannot read such a key.
func (v *view) endsInOperand(shard int, key []byte) bool {
	for _, o := range v.overlays {
		if w, known, _ := o.get(shard, key); known { // the overlays of earlier batches are in memory
			return w.Op == state.Merge
		}
	}
	return false
}

// Get implements state.Reader.
func (v *view) Get(ctx context.Context, key []byte) ([]byte, bool, error) {
	if len(v.overlays) == 0 {
		return v.base.Get(ctx, key)
	}
	return v.get(ctx, state.ShardOf(key, v.shards), key)
}

// readers returns a plan.TaskContext.State for one goroutine, which reads states through the given overlays. It
// counts the keys that are read in reads.
func (s *Stages) readers(batches []Overlays, reads *int64) func(name string) state.Reader {
	var readers map[string]state.Reader
	return func(name string) state.Reader {
		if readers[name] != nil {
			return readers[name]
		}
		if !s.readable[name] {
			panic("exec: a stage reads state " + name + ", which doesn't exist or is written as merge operands")
		}
		if readers == nil {
			readers = map[string]state.Reader{}
		}
		if v, err := s.viewOf(name, batches); err != nil {
			readers[name] = failedReader{err}
		} else {
			v.base = pebblestate.ForLookups(v.base)
			readers[name] = countingReader{v, reads}
		}
		return readers[name]
	}
}

// failedReader returns an error from every read. It stands in for a state of a closed database.
type failedReader struct{ err error }

func (r failedReader) Get(context.Context, []byte) ([]byte, bool, error) { return nil, false, r.err }

// RowWriter collects individual writes to one state, in any order, by shard. A nil value is a deletion.
type RowWriter []map[string][]byte

// NewRowWriter returns a writer without writes.
func NewRowWriter(shards int) RowWriter { return make(RowWriter, shards) }

// Set copies key and val.
func (w RowWriter) Set(key, val []byte) {
	w.put(key, append(make([]byte, 0, len(val)), val...)) // never nil: an empty value is a value
}

// Delete removes a key.
func (w RowWriter) Delete(key []byte) { w.put(key, nil) }

func (w RowWriter) put(key, val []byte) {
	s := state.ShardOf(key, len(w))
	if w[s] == nil {
		w[s] = map[string][]byte{}
	}
	w[s][string(key)] = val
}

// writeSet sorts and digests the writes: see writeSetOf.
func (w RowWriter) writeSet(name string) *state.WriteSet {
	if !slices.ContainsFunc(w, func(m map[string][]byte) bool { return len(m) > 0 }) {
		return nil
	}
	return writeSetOf(name, w.sorted())
}

// sorted returns the writes of each shard in key order.
func (w RowWriter) sorted() [][]state.Write {
	shards := make([][]state.Write, len(w))
	for i, m := range w {
		for k, v := range m { // order: sorted below
			shards[i] = append(shards[i], writeOf([]byte(k), v))
		}
		slices.SortFunc(shards[i], byKey)
	}
	return shards
}

// writeOf returns the write that sets a key, or deletes it if val is nil.
func writeOf(key, val []byte) state.Write {
	if val == nil {
		return state.Write{Op: state.Delete, Key: key}
	}
	return state.Write{Op: state.Set, Key: key, Value: val}
}

func byState(a, b *state.WriteSet) int { return strings.Compare(a.State, b.State) }

func byKey(a, b state.Write) int { return bytes.Compare(a.Key, b.Key) }

// rowLog collects writes to one state by shard. It suits writes that are not read until all have been added. The zero
// value is empty.
type rowLog [][]state.Write

// put keeps key and val. A nil val is a deletion.
func (l *rowLog) put(shards int, key, val []byte) {
	if *l == nil {
		*l = make(rowLog, shards)
	}
	s := &(*l)[state.ShardOf(key, shards)]
	*s = append(*s, writeOf(key, val))
}

// adopt adds writes, and takes over their memory if they all belong to the given shard.
func (l *rowLog) adopt(shards, shard int, writes []state.Write) {
	if len(writes) > 0 && *l == nil {
		*l = make(rowLog, shards)
	}
	elsewhere := func(w state.Write) bool { return state.ShardOf(w.Key, shards) != shard }
	if len(writes) > 0 && shard < shards && (*l)[shard] == nil && !slices.ContainsFunc(writes, elsewhere) {
		(*l)[shard] = writes
		return
	}
	for _, w := range writes {
		l.put(shards, w.Key, w.Value)
	}
}

// lastWrites returns the last write of each key, by shard and sorted.
func (l rowLog) lastWrites() [][]state.Write {
	var order []uint64
	for shard, writes := range l {
		if ascends(writes) {
			continue
		}
		order = order[:0]
		for i := range writes {
			order = append(order, uint64(i))
		}
		index := uint64(1)<<bits.Len(uint(len(writes))) - 1
		keys := keysort.Sort(order, index, func(word uint64) []byte { return writes[word&index].Key })
		last := make([]state.Write, 0, keys)
		for n, word := range order {
			if n+1 == len(order) || word^order[n+1] > index {
				last = append(last, writes[word&index])
			}
		}
		l[shard] = last
	}
	return l
}

// writeSet returns the last write of each key. Its digest adds up those of the rows, because several slots may write
// to one shard.
func (l rowLog) writeSet(name string) *state.WriteSet {
	set := &state.WriteSet{State: name, Shards: l.lastWrites()}
	for _, writes := range l {
		for i := range writes {
			set.Digest += digest(seedChange).bytes(writes[i].Key).nullable(writes[i].Value).sum()
		}
		set.Writes += int64(len(writes))
	}
	if set.Writes == 0 {
		return nil
	}
	return set
}

// ascends reports whether the writes are in key order, with each key once.
func ascends(writes []state.Write) bool {
	for i := 1; i < len(writes); i++ {
		if bytes.Compare(writes[i-1].Key, writes[i].Key) >= 0 {
			return false
		}
	}
	return true
}

// writeSetOf digests writes that are sorted by key. It returns nil if there are none.
func writeSetOf(name string, shards [][]state.Write) *state.WriteSet {
	set := &state.WriteSet{State: name, Shards: shards}
	d := digest(seedChange)
	for i, writes := range shards {
		if len(writes) == 0 {
			continue
		}
		shard := digest(seedChange)
		for _, w := range writes {
			shard = shard.bytes(w.Key).nullable(w.Value)
		}
		set.Writes += int64(len(writes))
		d = d.word(uint64(i)).word(uint64(len(writes))).word(shard.sum())
	}
	if set.Writes == 0 {
		return nil
	}
	set.Digest = d.sum()
	return set
}

// Writes are the changes of one batch to its states.
type Writes struct {
	Sets     []*state.WriteSet // one for each state that changed
	Overlays Overlays          // for the states that later stages and batches read
	// Expired holds, by state, the keys that are removed only because of their age. External states may keep them.
	Expired map[string]map[string]bool
	// starts holds, by state, the encoded starts of the windows that the slots of a cluster write to.
	starts map[string][]string
	maps   mapDigests
	space  *spill.Space

	spilledOnSlots bool // see ShareOutput.Spilled
}

// add adds a write set, unless it is nil.
func (w *Writes) add(set *state.WriteSet) {
	if set != nil {
		w.Sets = append(w.Sets, set)
	}
}

// addReadable is add for a state that later stages and batches read.
func (w *Writes) addReadable(set *state.WriteSet) {
	if set != nil {
		w.add(set)
		spilled, _ := set.Spilled.(*spill.Writes)
		w.Overlays[set.State] = &overlay{shards: set.Shards, spilled: spilled}
	}
}

// include adds writes to a readable state that may have a write set already. No key is in both.
func (w *Writes) include(more *state.WriteSet) {
	set := w.SetOf(more.State)
	if set == nil {
		w.addReadable(more)
		return
	}
	if set.Spilled != nil || more.Spilled != nil {
		w.onDisk(set).Include(w.onDisk(more))
		w.Overlays[set.State].spilled = w.onDisk(set)
	}
	for shard, writes := range more.Shards {
		if len(set.Shards[shard]) == 0 {
			set.Shards[shard] = writes
		} else if len(writes) > 0 {
			set.Shards[shard] = append(set.Shards[shard], writes...)
			slices.SortFunc(set.Shards[shard], byKey)
		}
	}
	set.Writes += more.Writes
	set.Digest += more.Digest // only summed digests get here
}

// dropWindows removes all rows of the windows with the given encoded starts from a state.
func (w *Writes) dropWindows(name string, starts [][]byte, readable bool, shards int) {
	set := w.SetOf(name)
	if set == nil {
		set = &state.WriteSet{State: name, Shards: make([][]state.Write, shards)}
		w.add(set)
	}
	if readable {
		if w.Overlays[name] == nil {
			w.Overlays[name] = &overlay{shards: make([][]state.Write, shards)}
		}
		w.Overlays[name].dropped = starts
	}
	d := digest(set.Digest)
	for _, start := range starts {
		d = d.bytes(start)
	}
	set.DropWindows, set.Digest = starts, d.sum()
	set.Writes += int64(len(starts))
}

// SetOf returns the write set of a state, or nil.
func (w *Writes) SetOf(name string) *state.WriteSet {
	for _, s := range w.Sets {
		if s.State == name {
			return s
		}
	}
	return nil
}

func (w *Writes) expire(name string, key []byte) {
	if w.Expired == nil {
		w.Expired = map[string]map[string]bool{}
	}
	if w.Expired[name] == nil {
		w.Expired[name] = map[string]bool{}
	}
	w.Expired[name][string(key)] = true
}

// ValueAfter returns the value that a key of an operator's state has after the batch, given the one before it. In a
// cluster, the slots must have sent the state's rows: see shipsRows.
func (w *Writes) ValueAfter(name string, key, before []byte) ([]byte, error) {
	o := w.Overlays[name]
	if o == nil {
		set := w.SetOf(name)
		if set == nil {
			return before, nil
		}
		o = &overlay{shards: set.Shards}
	}
	write, changed, err := o.get(state.ShardOf(key, len(o.shards)), key)
	if !changed {
		return before, err
	}
	checkIsRow(write)
	return write.Value, err
}
