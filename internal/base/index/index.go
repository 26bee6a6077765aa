// Package index is the ordered index in which operators keep the rows of their keys.
//
// Each row is a key of its own in the store, so a write costs the same however many rows the key has. A row has a value,
// which [Rows.Set] and [Rows.Delete] replace without a read. The value may be a weight, the number of copies of the row.
// [Rows.Add] raises it without a read too. It reads the row to lower it, and deletes the row at zero. (Pebble 2.1 cannot
// be left to drop such rows: a merger that deletes its result corrupts compactions.) A caller that knows the weight uses
// [Rows.SetWeight] instead.
//
// A read merges the writes of the current batch, those of the batches in flight, and the store. The keys of a shard are
// processed in order, so each [Cursor] mostly moves forward.
//
// # Stored layout
//
// A key is state.IndexMark, the shard in two bytes, the number of the part in one, the operator's key, and the row. Parts
// keep apart rows that are read at different times, such as the sides of a join. A weight is a count of package aggcell,
// and is raised by a merge operand.
package index

import (
	"bytes"
	"encoding/binary"
	"errors"
	"iter"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/state"
)

// Cursor reads the committed rows of an index. Its results are valid until the next call. The key is nil if there is no
// such row.
type Cursor interface {
	// Seek returns the first row of a shard whose key is not less than from.
	Seek(shard int, from []byte) (key, value []byte, err error)
	// SeekBefore returns the last row of a shard whose key is less than to.
	SeekBefore(shard int, to []byte) (key, value []byte, err error)
}

// Index reads and writes one index, one key at a time. It is not safe for concurrent use.
type Index struct {
	// Open returns a new cursor. It is called at most once for each part. If it is nil, nothing is committed.
	Open func() Cursor
	// Overlays hold the writes that the cursors do not show yet, newest first. Each has sorted writes by shard.
	Overlays [][][]state.Write
	// Newest, if set, is an overlay on disk that is newer than those. The index must then not be written.
	Newest *spill.Writes
	// Pin, if set, receives the size of the selected key's rows that are in memory at once. It may refuse the batch.
	Pin func(size int) error
	// Meter, if set, counts the rows that are read. It can cancel any read or write.
	Meter *effort.Meter

	shard int
	key   []byte
	parts []*Rows
	pages pages // the memory of the pending writes
	err   error
	reads int64

	account spill.Account
	size    int // of the pending writes in memory
}

// Select makes the parts refer to the rows of a key, which must stay valid while they do. Before the shard changes, the
// caller takes the Writes.
func (x *Index) Select(shard int, key []byte) {
	moved := shard != x.shard
	x.shard, x.key = shard, key
	for _, r := range x.parts {
		r.prefix = r.prefix[:0]
		if moved && x.Newest != nil {
			r.loadNewest()
		}
	}
}

// Part returns the rows of the selected key in the part with the given number.
func (x *Index) Part(n int) *Rows {
	for len(x.parts) <= n {
		x.parts = append(x.parts, &Rows{index: x, part: byte(len(x.parts)), below: make([]int, len(x.Overlays))})
		if x.Newest != nil {
			x.parts[len(x.parts)-1].loadNewest()
		}
	}
	return x.parts[n]
}

// TakeReads returns the number of lookups and scans since the last call. A scan counts once, however many rows it yields.
func (x *Index) TakeReads() int64 {
	n := x.reads
	x.reads = 0
	return n
}

// Err returns the first error. After one, the results of all reads are meaningless.
func (x *Index) Err() error { return x.err }

// Fail records an error, unless there is one already.
func (x *Index) Fail(err error) {
	if x.err == nil {
		x.err = err
	}
}

// Writes returns the writes since the last call in key order, and forgets them.
func (x *Index) Writes() (all []state.Write) {
	for _, r := range x.parts {
		all = r.sorted().take(all)
	}
	x.pages.forget()
	return all
}

// join returns a and b as one slice that is never nil. It is not modified until the writes have left the memory.
func (x *Index) join(a, b []byte) []byte {
	x.size += len(a) + len(b)
	return x.pages.join(a, b)
}

// Rows are the rows of one key in one part of an index, in the order of their bytes. Methods copy what they keep.
type Rows struct {
	index   *Index
	part    byte
	prefix  []byte  // of the rows' keys; empty until it is needed
	pending pending // read it through sorted
	// unsorted has the writes that follow those of pending, as they were made.
	unsorted []state.Write
	nearest  *state.Write // the pending write that the last read has found, or nil
	cursor   Cursor
	below    []int    // for each overlay, the position of the last read
	spare    [][]byte // buffers for keys
	weight   []byte
}

// Index returns the index that the rows belong to.
func (r *Rows) Index() *Index { return r.index }

// AppendPart appends what precedes the operator's key in the stored keys of a part of a shard.
func AppendPart(dst []byte, shard, part int) []byte {
	return append(binary.BigEndian.AppendUint16(append(dst, state.IndexMark), uint16(shard)), byte(part))
}

func (r *Rows) lead() []byte {
	if len(r.prefix) == 0 {
		r.prefix = append(AppendPart(r.prefix, r.index.shard, int(r.part)), r.index.key...)
	}
	return r.prefix
}

// borrow returns the key of a row in a buffer that the caller passes to release.
func (r *Rows) borrow(row []byte) (key []byte) {
	if n := len(r.spare); n > 0 {
		key, r.spare = r.spare[n-1][:0], r.spare[:n-1]
	}
	return append(append(key, r.lead()...), row...)
}

func (r *Rows) release(key []byte) { r.spare = append(r.spare, key) }

// Set sets the value of a row.
func (r *Rows) Set(row, value []byte) { r.write(state.Set, row, r.index.join(value, nil)) }

// Delete removes a row.
func (r *Rows) Delete(row []byte) { r.write(state.Delete, row, nil) }

// ErrNotInserted results from a store whose states do not belong together, or from a Go function that no longer gives
// the result with which the row was inserted.
var ErrNotInserted = phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "retract",
	errors.New("a row is retracted that the state does not hold; "+
		"if the pipeline calls a Go function, the likely cause is that its code has changed or that it is not pure"),
	phrase.Of("rebuild the state %s, and give a spec.Function a new Version whenever its results change",
		cmdline.Migrate.With(cmdline.Rebuild.Placeholder("STATE")).By()))

// Add adds to the weight of a row. A weight below zero is an error.
func (r *Rows) Add(row []byte, n int64) {
	if n < 0 {
		r.SetWeight(row, r.Weight(row)+n)
		return
	}
	r.write(state.Merge, row, r.encode(n))
}

// SetWeight replaces the weight of a row. A weight below zero is an error.
func (r *Rows) SetWeight(row []byte, weight int64) {
	switch {
	case weight < 0:
		r.index.Fail(ErrNotInserted)
	case weight == 0:
		r.Delete(row)
	default:
		r.write(state.Set, row, r.encode(weight))
	}
}

func (r *Rows) encode(weight int64) []byte {
	if weight == 1 {
		return one
	}
	r.weight = AppendWeight(r.weight[:0], weight)
	return r.index.join(r.weight, nil)
}

// Get returns the value of a row, which is valid until the next call of any method.
func (r *Rows) Get(row []byte) (value []byte, ok bool) {
	key := r.borrow(row)
	defer r.release(key)
	if stored, known := r.find(key); known {
		return r.resolve(key, stored, withPending)
	}
	return nil, false
}

// find moves to a key for resolve, and reports whether any layer has it.
func (r *Rows) find(key []byte) (stored []byte, known bool) {
	r.index.reads++
	r.index.Meter.Examine(1)
	first, stored := r.first(key)
	return stored, bytes.Equal(first, key)
}

// Weight returns the weight of a row.
func (r *Rows) Weight(row []byte) int64 {
	value, _ := r.Get(row)
	return Weight(value)
}

// Weights returns the weight that a row had before the current batch, and the one that it has now.
func (r *Rows) Weights(row []byte) (before, now int64) {
	key := r.borrow(row)
	defer r.release(key)
	stored, known := r.find(key)
	if !known {
		return 0, 0
	}
	value, _ := r.resolve(key, stored, withoutPending)
	before = Weight(value)
	value, _ = r.resolve(key, stored, withPending)
	return before, Weight(value)
}

// AssertWeight panics unless a row has the given weight. It does not count as a read, so that the counts are the same in
// a build that checks invariants.
func (r *Rows) AssertWeight(row []byte, want int64) {
	got := r.Weight(row)
	r.index.reads--
	failed := r.index.err != nil || r.index.account.Space().Err() != nil
	invariant.Check(got == want || failed, "row %x of key %x has the weight %d, not %d", row, r.index.key, got, want)
}

// Touched yields, in order, the rows that the current batch has written, even if their weights are as before. A row is
// valid until the next one.
func (r *Rows) Touched() iter.Seq[[]byte] {
	return func(yield func(row []byte) bool) {
		key := r.borrow(nil)
		for w := r.sorted().seek(key); w != nil && bytes.HasPrefix(w.Key, r.prefix); w = r.sorted().seek(key) {
			key = append(append(key[:0], w.Key...), 0)
			if !yield(key[len(r.prefix) : len(key)-1 : len(key)-1]) {
				break
			}
		}
		r.release(key)
	}
}

// Scan yields, in order, the rows that begin with a prefix and are not less than from, with their values. A row is valid
// until the next one, and a value until the next call of any method. The rows may be read and written meanwhile.
func (r *Rows) Scan(prefix, from []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(row, value []byte) bool) {
		s := r.start(prefix, from)
		for s.next() && yield(s.row, s.value) {
			s.key = append(s.key, 0)
		}
		r.release(s.key)
	}
}

// Backward is Scan in descending order, over the rows that are less than to, which begins with the prefix.
func (r *Rows) Backward(prefix, to []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(row, value []byte) bool) {
		s := r.start(prefix, to)
		for s.previous() {
			if !yield(s.row, s.value) {
				break
			}
		}
		r.release(s.key)
	}
}
