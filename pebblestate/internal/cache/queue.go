package cache

import (
	"bytes"
	"errors"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/state"
)

// Some states, such as timers, serve as priority queues, and every batch reads their first keys. Reading those from
// Pebble takes a seek in each shard and each level. They are therefore cached, and commits keep them up to date.

const (
	minQueueAhead = 1 << 10  // the fewest keys that a scan reads beyond the requested ones
	queueAhead    = 4        // the extra keys that it reads for each requested key
	maxQueueAhead = 16 << 10 // the most extra keys
)

// queues are the cached heads of one state's queues, by prefix.
//
// Commits often overlap with a scan, so their writes are applied to its result afterwards. The scan may have seen some
// of them already, but applying them again in order gives the same result.
type queues struct {
	mu    sync.Mutex
	heads map[string]*queueHead
	scans []*queueScan
	begun int // the number of scans started so far
}

// queueScan collects what commits change while a head is being read.
type queueScan struct {
	from, end []byte
	missed    [][]state.Write // by batch: see changesOf
	dropped   bool            // a batch has dropped windows, or has spilled
}

// queueHead holds all keys with from <= key < to, in order (TestQueueHeadsFollowCommits).
type queueHead struct {
	from, to []byte
	keys     [][]byte
	limit    int // the upper bound of len(keys)
}

// ErrLongQueue means that the keys at the head of a queue take more memory than the caller allows.
var ErrLongQueue = errors.New("the head of the queue is too long")

// KeyScan takes a new snapshot, and passes a queue's keys before end to take until that returns false. take keeps the
// keys. cacheable is false if they can change without a call of Cache.Commit.
type KeyScan func(end []byte, take func(key []byte) bool) (cacheable bool, _ error)

// QueueHead returns the keys with from <= key < to, and the next key with the prefix, or nil. If they are not cached, it
// calls read, which must begin at from. It fails instead of reading more than about limit bytes.
func (c *Cache) QueueHead(prefix, from, to []byte, limit int, read KeyScan) (keys [][]byte, next []byte, err error) {
	end := enc.PrefixEnd(prefix)
	head := c.queues.get(prefix)
	if head == nil || !head.covers(from, to, end) {
		scan := c.queues.begin(from, end)
		var keep *queueHead
		defer func() { c.queues.end(scan, prefix, keep) }()
		var cacheable bool
		if head, cacheable, err = scanHead(from, to, end, limit, read); err != nil {
			return nil, nil, err
		}
		if cacheable {
			keep = head
		}
	}
	stop := head.search(to)
	if stop < len(head.keys) {
		next = head.keys[stop]
	}
	return head.keys[min(head.search(from), stop):stop], next, nil
}

// scanHead reads the keys in [from, to), and some of the following keys before end.
func scanHead(from, to, end []byte, limit int, read KeyScan) (_ *queueHead, cacheable bool, _ error) {
	head := &queueHead{from: bytes.Clone(from), to: end}
	asked := 0
	tooLong := false
	ahead := func() int { return min(max(minQueueAhead, queueAhead*asked), maxQueueAhead) }
	cacheable, err := read(end, func(key []byte) bool {
		if bytes.Compare(key, to) < 0 {
			asked++
			limit -= len(key) + rowOverhead
			tooLong = limit < 0
		} else if len(head.keys) == asked+ahead() {
			head.to = key
			return false
		}
		head.keys = append(head.keys, key)
		return !tooLong
	})
	if err != nil {
		return nil, false, err
	}
	if tooLong {
		return nil, false, ErrLongQueue
	}
	head.limit = 2 * (min(asked, maxQueueAhead) + ahead())
	return head, cacheable, nil
}

// search returns the index of the first key that is not below key.
func (h *queueHead) search(key []byte) int {
	i, _ := slices.BinarySearchFunc(h.keys, key, bytes.Compare)
	return i
}

// covers reports whether h has all keys in [from, to), and also the next key before end if there is one.
func (h *queueHead) covers(from, to, end []byte) bool {
	return bytes.Compare(h.from, from) <= 0 && (bytes.Equal(h.to, end) || h.search(to) < len(h.keys))
}

func (q *queues) get(prefix []byte) *queueHead {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.heads[string(prefix)]
}

// begin registers a scan. It must be called before the scan takes its snapshot.
func (q *queues) begin(from, end []byte) *queueScan {
	q.mu.Lock()
	defer q.mu.Unlock()
	scan := &queueScan{from: from, end: end}
	q.scans = append(q.scans, scan)
	q.begun++
	return scan
}

// end unregisters a scan, and caches the head that the scan has read, unless head is nil.
func (q *queues) end(scan *queueScan, prefix []byte, head *queueHead) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.scans = slices.DeleteFunc(q.scans, func(s *queueScan) bool { return s == scan })
	if head == nil || scan.dropped {
		return
	}
	for _, changes := range scan.missed {
		head = head.after(slices.DeleteFunc(changes, func(w state.Write) bool { return bytes.Compare(w.Key, head.to) >= 0 }))
	}
	if q.heads == nil {
		q.heads = map[string]*queueHead{}
	}
	q.heads[string(prefix)] = head
}

// commit applies a batch's writes. Heads are replaced, never changed.
func (q *queues) commit(set *state.WriteSet) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(set.DropWindows) > 0 {
		clear(q.heads)
	}
	for prefix, head := range q.heads { // order: each by itself
		q.heads[prefix] = head.after(changesOf(set, head.from, head.to))
	}
	for _, s := range q.scans {
		s.missed = append(s.missed, changesOf(set, s.from, s.end))
		s.dropped = s.dropped || len(set.DropWindows) > 0
	}
}

// forget drops the heads, and those that are being read.
func (q *queues) forget() {
	q.mu.Lock()
	defer q.mu.Unlock()
	clear(q.heads)
	for _, s := range q.scans {
		s.dropped = true
	}
}

// changesOf returns copies of the writes with from <= key < to, in key order and without their values.
func changesOf(set *state.WriteSet, from, to []byte) (changes []state.Write) {
	for _, writes := range set.Shards {
		for i := range writes {
			if w := &writes[i]; bytes.Compare(w.Key, from) >= 0 && bytes.Compare(w.Key, to) < 0 {
				changes = append(changes, state.Write{Op: w.Op, Key: bytes.Clone(w.Key)})
			}
		}
	}
	slices.SortFunc(changes, func(a, b state.Write) int { return bytes.Compare(a.Key, b.Key) })
	return changes
}

// after returns the head that results from applying changes, which must be within the bounds of h.
func (h *queueHead) after(changes []state.Write) *queueHead {
	if len(changes) == 0 {
		return h
	}
	next, old := *h, h.keys
	next.keys = make([][]byte, 0, len(old)+len(changes))
	for _, w := range changes {
		i, found := 0, len(old) > 0 && bytes.Equal(old[0], w.Key) // the usual case: the first key is removed
		if !found {
			i, found = slices.BinarySearchFunc(old, w.Key, bytes.Compare)
		}
		next.keys = append(next.keys, old[:i]...)
		old = old[i:]
		if found {
			old = old[1:]
		}
		if w.Op != state.Delete {
			next.keys = append(next.keys, w.Key)
		}
	}
	next.keys = append(next.keys, old...)
	if len(next.keys) > h.limit {
		next.to, next.keys = next.keys[h.limit], slices.Clone(next.keys[:h.limit])
	}
	return &next
}
