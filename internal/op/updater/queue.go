package updater

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/keysort"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan/roworder"
	"github.com/tridentd/tridentd/txstate"
)

// queue is a priority queue of the records that wait for one key. A record's sort key is its encoded Rank, followed by
// the number of its arrival.
//
// A stored row for each record would cost a busy key many times more than its function does. The queue therefore works
// like an external merge sort. It sorts new records and stores them in chunks, without reading any older ones. It
// merges the chunks as they become due, and stores what is left of each under its new first key.
//
// The calls for a key are open, add, flush, then first and pop, and finally save. Errors go to the index.
type queue struct {
	queueHeader
	index  *index.Index
	chunks opstate.Map

	added      []chunk // one for each record since the last flush
	addedBytes []byte  // holds them

	merging      []chunk // taken out of chunks; in descending order, so the last one has the next record
	mergingBytes int

	buf []byte
}

// These sizes bound the memory of a queue. Results do not depend on them.
const (
	chunkBytes      = 2 << 10
	maxAddedBytes   = 256 << 10
	maxMergingBytes = 1 << 20
	maxExtraBytes   = 32 << 10
)

// queueMap is the number of the queue's opstate.Map. The timers have number 0.
const queueMap = 1

// chunk is a list of records in the order of their sort keys.
type chunk struct {
	key  []byte // of the first record
	rest []byte // its value, and the key and the value of each further record, all with their lengths
}

// size is the memory that a chunk counts for. The minimum also limits the number of chunks that are merged at once.
func (c chunk) size() int { return max(len(c.key)+len(c.rest), chunkBytes) }

// queueHeader precedes the stored chunks. It can be read without the index.
type queueHeader struct {
	count    int64
	latest   int64  // the time of the last record
	arrivals uint64 // counts from 0 again once the queue has been stored empty
	// stalledAt is the time of the key's last call if it has reached maxCatchUp, and otherwise txstate.NoTime.
	stalledAt int64
}

// readQueueHeader returns the header of an empty queue if r has no bytes.
func readQueueHeader(r *enc.Reader) queueHeader {
	h := queueHeader{latest: txstate.NoTime, stalledAt: txstate.NoTime}
	if len(r.Rest()) == 0 {
		return h
	}
	if isStalled := r.Bool(); isStalled {
		h.stalledAt = r.Varint()
	}
	h.count = int64(r.Uvarint())
	if h.count > 0 {
		h.latest = opstate.ReadTime(r)
		h.arrivals = r.Uvarint()
	}
	return h
}

func (h *queueHeader) isStalled() bool { return h.stalledAt != txstate.NoTime }

func (h *queueHeader) append(dst []byte) []byte {
	dst = enc.AppendBool(dst, h.isStalled())
	if h.isStalled() {
		dst = enc.AppendVarint(dst, h.stalledAt)
	}
	dst = enc.AppendUvarint(dst, uint64(h.count))
	if h.count > 0 {
		dst = opstate.AppendTime(dst, h.latest)
		dst = enc.AppendUvarint(dst, h.arrivals)
	}
	return dst
}

// open loads what save has returned, or an empty queue if that is nil.
func (q *queue) open(x *index.Index, stored []byte) {
	r := enc.NewReader(stored)
	q.queueHeader = readQueueHeader(r)
	q.index = x
	q.chunks.Open(x, queueMap, r.Rest())
	q.chunks.ExtraBytes = 0
	q.check(r)

	// The previous key may have failed before its save.
	q.added, q.addedBytes = q.added[:0], q.addedBytes[:0]
	q.merging, q.mergingBytes = q.merging[:0], 0
}

// check reports whether r has read well-formed bytes, and otherwise fails the batch.
func (q *queue) check(r *enc.Reader) bool {
	if r.Err() != nil {
		q.index.Fail(opstate.Corrupt(r.Err()))
	}
	return r.Err() == nil
}

// add copies a row of AppendRanked.
func (q *queue) add(row []byte) {
	r := enc.NewReader(row)
	rank := r.Bytes()
	if !q.check(r) {
		return
	}
	start := len(q.addedBytes)
	q.addedBytes = roworder.AppendNumber(append(q.addedBytes, rank...), int64(q.arrivals))
	keyEnd := len(q.addedBytes)
	q.addedBytes = enc.AppendBytes(q.addedBytes, r.Rest())
	q.added = append(q.added, chunk{key: q.addedBytes[start:keyEnd], rest: q.addedBytes[keyEnd:]})
	q.count++
	q.arrivals++
	q.latest = max(q.latest, opstate.TimeOf(rank))
	if len(q.addedBytes) >= maxAddedBytes {
		q.flush()
	}
}

// flush sorts the added records, and stores them in chunks.
//
// In a backlog, most records are due in the next batch. As rows of the index, their chunks would be written, sought and
// deleted at once. The key's value may therefore grow by as much as the batch adds, which has to be written anyway.
func (q *queue) flush() {
	q.chunks.ExtraBytes = min(q.chunks.ExtraBytes+len(q.addedBytes), maxExtraBytes)
	if !slices.IsSortedFunc(q.added, func(a, b chunk) int { return bytes.Compare(a.key, b.key) }) {
		keysort.Stable(nil, q.added, func(c *chunk) []byte { return c.key })
	}
	for records := q.added; len(records) > 0; {
		first := records[0]
		q.buf = append(q.buf[:0], first.rest...)
		records = records[1:]
		for len(records) > 0 && len(q.buf)+len(records[0].rest) < chunkBytes {
			q.buf = append(enc.AppendBytes(q.buf, records[0].key), records[0].rest...)
			records = records[1:]
		}
		q.chunks.Set(first.key, q.buf)
	}
	q.added, q.addedBytes = q.added[:0], q.addedBytes[:0]
}

// front returns the chunk that has the next record, and whether it is still stored. Its key is nil if there is none.
func (q *queue) front() (_ chunk, isStored bool) {
	stored, ok := q.chunks.Front()
	if n := len(q.merging); n > 0 && (!ok || bytes.Compare(q.merging[n-1].key, stored.Key) < 0) {
		return q.merging[n-1], false
	}
	return chunk{key: stored.Key, rest: stored.Value}, true
}

// first returns the time of the next record, or never.
func (q *queue) first() int64 {
	if c, _ := q.front(); c.key != nil {
		return opstate.TimeOf(c.key)
	}
	return never
}

// pop removes the next record, which must exist. The results are valid until the next open.
func (q *queue) pop() (key, value []byte) {
	c, isStored := q.front()
	if isStored {
		q.chunks.Delete(c.key)
	} else {
		q.merging = q.merging[:len(q.merging)-1]
		q.mergingBytes -= c.size()
	}
	q.count--
	r := enc.NewReader(c.rest)
	value = r.Bytes()
	var others chunk
	if len(r.Rest()) > 0 {
		others = chunk{key: r.Bytes(), rest: r.Rest()}
	}
	if q.check(r) && others.key != nil {
		q.merge(others)
	}
	return c.key, value
}

// merge adds a chunk to those in memory.
func (q *queue) merge(c chunk) {
	if q.mergingBytes >= maxMergingBytes {
		q.storeMerging()
	}
	at, _ := slices.BinarySearchFunc(q.merging, c.key, func(m chunk, key []byte) int { return bytes.Compare(key, m.key) })
	q.merging = slices.Insert(q.merging, at, c)
	q.mergingBytes += c.size()
}

func (q *queue) storeMerging() {
	for _, c := range slices.Backward(q.merging) {
		q.chunks.Set(c.key, c.rest)
	}
	q.merging, q.mergingBytes = q.merging[:0], 0
}

// save returns the stored form, which is valid until the next call of a method.
func (q *queue) save() []byte {
	q.storeMerging()
	q.buf = q.chunks.Save(q.queueHeader.append(q.buf[:0]))
	return q.buf
}
