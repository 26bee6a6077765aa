package plan

import (
	"fmt"
	"iter"
	"math"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/state"
)

// Deltas holds the deltas that one task has for one exchange. After Finish they are grouped by shard. A key may have
// several deltas, which apply in the order in which they were added. Keys and values share one arena, so Finish and
// Reset must not be called while slices of it are in use.
//
// Deltas that are bound to a spill.Space move to disk when memory is short. After Finish they are then all in Runs, and
// InOrder, Shard and Keys are empty.
type Deltas struct {
	deltaBuffers
	shards int
	// underused counts the consecutive uses that have needed little of the arena.
	underused int

	account spill.Account
	inOrder bool // see Bind
	runs    []*spill.Run

	// outbox is set while the deltas are an empty element of its TaskContext.Out. exchange is their index there.
	outbox   *Outbox
	exchange int
}

// deltaBuffers is the memory of Deltas.
type deltaBuffers struct {
	arena   []byte
	entries []Delta
	sorted  []Delta
	// starts holds where each shard's entries begin in sorted. It is empty for up to fewDeltas entries, as most tasks
	// of a small batch have: searching them costs less than an index of all shards.
	starts []int32
}

func (b *deltaBuffers) truncate() {
	*b = deltaBuffers{b.arena[:0], b.entries[:0], b.sorted[:0], b.starts[:0]}
}

func (b *deltaBuffers) shrink() {
	*b = deltaBuffers{slices.Clone(b.arena), slices.Clone(b.entries), slices.Clone(b.sorted), b.starts}
}

// deltaBytes is what an entry takes beyond its key and delta: a Delta in entries and one in sorted, and its place in
// the order of its shard.
const deltaBytes = 40

// maxUnspilled is the size from which the deltas of one task spill even if the budget has room. Growing, grouping and
// writing a buffer cannot be cancelled, and take seconds for gigabytes.
const maxUnspilled = 512 << 20

const fewDeltas = 16

// An arena is underused if it is larger than keptBytes plus keptTimes its content.
const (
	keptBytes    = 8 << 10
	keptTimes    = 4
	maxUnderused = 2
)

// Delta refers to one key and its delta in the arena of its Deltas.
type Delta struct {
	key    uint32 // the offset of the key, which the delta follows
	keyLen uint32
	valLen uint32
	shard  uint32
}

// Shard is the shard that the delta belongs to.
func (e Delta) Shard() int { return int(e.shard) }

// Reset empties d for a pipeline with the given number of shards. It keeps the memory, unless the last uses have needed
// little of it: otherwise hot keys, which move from task to task, would leave every buffer at their size.
func (d *Deltas) Reset(shards int) {
	if invariant.Enabled {
		clear(d.arena) // a write set that still refers to the arena now produces a visibly wrong result
	}
	if cap(d.arena) <= keptBytes+keptTimes*len(d.arena) {
		d.underused = 0
	} else {
		d.underused++
	}
	if d.underused == maxUnderused {
		*d = Deltas{}
	}
	d.truncate()
	d.shards = shards
	d.account, d.runs = spill.Account{}, nil
}

// Bind makes empty deltas spill to a space when memory is short. inOrder says that they are read in the order in which
// they were added, not by shard and key.
func (d *Deltas) Bind(space *spill.Space, inOrder bool) {
	d.account, d.inOrder = space.Account(), inOrder
}

// size is the memory that d takes, or will take while its exchange runs.
func (d *Deltas) size() int { return len(d.arena) + len(d.arena)/2 + deltaBytes*len(d.entries) }

// Add appends a key with its delta. Both are copied.
func (d *Deltas) Add(key, value []byte) error {
	return d.AddAt(state.ShardOf(key, d.shards), key, value)
}

// Shards is the number of shards.
func (d *Deltas) Shards() int { return d.shards }

// AddAt is Add with the shard chosen by the caller. It is for exchanges without a state, whose keys are never looked
// up.
func (d *Deltas) AddAt(shard int, key, value []byte) error {
	if d.outbox != nil {
		d.outbox.open(d.exchange)
	}
	off := len(d.arena)
	if off+len(key)+len(value) > math.MaxUint32 {
		return fmt.Errorf("more than 4 GiB of changes in one batch and partition; lower batch.max_records")
	}
	if size := len(key) + len(value); size > cap(d.arena)-off {
		d.arena = slices.Grow(d.arena, max(size, off)) // append would copy a large arena for each quarter that it grows
	}
	if len(d.entries) == cap(d.entries) {
		d.entries = slices.Grow(d.entries, len(d.entries))
	}
	d.arena = append(d.arena, key...)
	d.arena = append(d.arena, value...)
	d.entries = append(d.entries, Delta{
		key: uint32(off), keyLen: uint32(len(key)),
		valLen: uint32(len(value)), shard: uint32(shard),
	})
	switch size, space := d.size(), d.account.Space(); {
	case d.account.Over(size) || size > maxUnspilled && space != nil:
		d.relieve()
	case d.runs != nil && size > laterRunBytes(space):
		d.writeRun(space, d.inOrder)
		d.truncate() // the account still covers the buffers
	default:
		return nil
	}
	return d.account.Space().Err()
}

// Finish groups the entries by shard. Nothing may be added afterwards.
func (d *Deltas) Finish() { d.finish() }

// finish is Finish. If the deltas spill, it returns the buffers that they no longer need.
func (d *Deltas) finish() (free deltaBuffers) {
	if d.runs != nil || !d.account.Keep(d.size()) {
		d.relieve()
		free, d.deltaBuffers = d.deltaBuffers, free
		return free
	}
	if !d.inOrder && len(d.arena) > cachedBytes && len(d.arena) < scatteredBytes*len(d.entries) {
		d.cluster()
	}
	d.groupByShard()
	return free
}

// groupByShard fills sorted and starts.
func (d *Deltas) groupByShard() {
	d.sorted = d.sorted[:0]
	d.starts = d.starts[:0]
	if len(d.entries) <= fewDeltas {
		d.sorted = append(d.sorted, d.entries...)
		slices.SortStableFunc(d.sorted, func(a, b Delta) int { return int(a.shard) - int(b.shard) })
		return
	}
	d.starts = append(d.starts, make([]int32, d.shards+1)...)
	for _, e := range d.entries {
		d.starts[e.shard]++
	}
	for i := 1; i < len(d.starts); i++ {
		d.starts[i] += d.starts[i-1]
	}
	if cap(d.sorted) < len(d.entries) {
		d.sorted = make([]Delta, len(d.entries), cap(d.entries))
	}
	d.sorted = d.sorted[:len(d.entries)]
	for _, e := range slices.Backward(d.entries) {
		d.starts[e.shard]--
		d.sorted[d.starts[e.shard]] = e
	}
}

// cachedBytes is the size up to which an arena fits in the processor's cache, so that its order does not matter.
const cachedBytes = 16 << 10

// scatteredBytes is the mean size of entries from which a cache miss for each costs less than moving them.
const scatteredBytes = 64

var copies = sync.Pool{New: func() any { return new([]byte) }}

// cluster moves the bytes of each shard together while they are still in the processor's cache. The state stage and the
// commit read them shard by shard, and would otherwise miss the cache for each key.
func (d *Deltas) cluster() {
	was := copies.Get().(*[]byte)
	defer copies.Put(was)
	*was = append((*was)[:0], d.arena...)
	next := make([]uint32, d.shards+1)
	for _, e := range d.entries {
		next[e.shard+1] += e.keyLen + e.valLen
	}
	for i := 1; i < len(next); i++ {
		next[i] += next[i-1]
	}
	for i := range d.entries {
		e := &d.entries[i]
		both := (*was)[e.key:][:e.keyLen+e.valLen]
		e.key = next[e.shard]
		next[e.shard] += uint32(copy(d.arena[e.key:], both))
	}
}

// InOrder returns all entries in the order in which they were added.
func (d *Deltas) InOrder() []Delta { return d.entries }

// Len returns the number of deltas, including those that have spilled.
func (d *Deltas) Len() int {
	n := len(d.entries)
	for _, r := range d.runs {
		entries, _ := r.Size()
		n += int(entries)
	}
	return n
}

// Bytes is about how much memory its keys and deltas take, or would take if none had spilled.
func (d *Deltas) Bytes() int64 {
	const perDelta = 16 // a Delta
	n := int64(len(d.arena) + perDelta*(len(d.entries)+len(d.sorted)))
	for _, r := range d.runs {
		entries, bytes := r.Size()
		n += bytes + 2*perDelta*entries
	}
	return n
}

// Keys yields the keys shard by shard, in the order in which they were added. It yields a key once for each of its
// deltas.
func (d *Deltas) Keys() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for i := range d.sorted {
			if !yield(d.Key(&d.sorted[i])) {
				return
			}
		}
	}
}

// Shard returns the entries of one shard, in the order in which they were added.
func (d *Deltas) Shard(i int) []Delta {
	if len(d.starts) > 0 {
		return d.sorted[d.starts[i]:d.starts[i+1]]
	}
	from := 0
	for from < len(d.sorted) && d.sorted[from].Shard() < i {
		from++
	}
	to := from
	for to < len(d.sorted) && d.sorted[to].Shard() == i {
		to++
	}
	return d.sorted[from:to]
}

// BusyShards yields the shards that have entries, in order.
func (d *Deltas) BusyShards() iter.Seq[int] {
	return func(yield func(int) bool) {
		if len(d.starts) > 0 && len(d.sorted) >= d.shards {
			for shard := range d.shards {
				if d.starts[shard] < d.starts[shard+1] && !yield(shard) {
					return
				}
			}
			return
		}
		for i, e := range d.sorted {
			if (i == 0 || d.sorted[i-1].shard != e.shard) && !yield(e.Shard()) {
				return
			}
		}
	}
}

// prefetchedBytes is how much of an entry Prefetch loads. Beyond that, the processor notices a sequential read.
const prefetchedBytes = 512

// Prefetch brings the entries of a shard into the processor's cache. Its loop is short, so that many misses overlap.
func (d *Deltas) Prefetch(shard int) {
	entries := d.Shard(shard)
	if len(entries) == 0 {
		return
	}
	last := entries[len(entries)-1]
	if all := d.arena[entries[0].key : last.key+last.keyLen+last.valLen]; len(all) <= scatteredBytes*len(entries) {
		mem.Prefetch(all) // they share cache lines
		return
	}
	for _, e := range entries {
		d.PrefetchEntry(e)
	}
}

// PrefetchEntry is Prefetch for one entry.
func (d *Deltas) PrefetchEntry(e Delta) {
	mem.Prefetch(d.arena[e.key:][:min(e.keyLen+e.valLen, prefetchedBytes)])
}

// Key returns the key of an entry of d.
func (d *Deltas) Key(e *Delta) []byte { return d.arena[e.key : e.key+e.keyLen : e.key+e.keyLen] }

// Value returns the delta of an entry of d.
func (d *Deltas) Value(e *Delta) []byte {
	at := e.key + e.keyLen
	return d.arena[at : at+e.valLen : at+e.valLen]
}
