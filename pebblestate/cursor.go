package pebblestate

import (
	"bytes"
	"io"
	"slices"
	"sort"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/pebblestate/internal/cache"
	"github.com/tridentd/tridentd/state"
)

// Cursor reads the rows of an operator's index in order. It implements index.Cursor, and is fastest if shards and keys
// ascend from one call to the next. It must be closed before its snapshot, and is not safe for concurrent use.
type Cursor struct {
	snap  *Snapshot
	table *table    // nil if the state has no rows in the store
	err   error     // set if the slots of a cluster hold the rows
	it    io.Closer // see iteratorOf; nil before the first seek
	shard int
	lead  int         // the length of the state and shard prefix of a Pebble key
	buf   []byte      // the key of a seek in Pebble
	limit []byte      // the limit of that seek
	gaps  []cache.Gap // the shard's key ranges that are known to be empty
	steps int         // the iterator's internal steps up to the last seek

	resident cache.Cursor // answers instead of the iterator where it can

	// These cache the last Seek, if sought is set. key is the first key at or after from, or nil if there is none.
	sought           bool
	from, key, value []byte
}

// Cursor returns a cursor over the rows of a state whose keys begin with state.IndexMark.
func (s *Snapshot) Cursor(name string) *Cursor {
	if err := s.checkLocal(name); err != nil {
		return &Cursor{err: err}
	}
	c := &Cursor{snap: s, table: s.v.states[name], shard: -1}
	if c.table != nil {
		c.resident = c.table.cache.Cursor(s.v.number)
	}
	return c
}

// Close releases the cursor.
func (c *Cursor) Close() error {
	if c.it == nil {
		return nil
	}
	c.resident.Close()
	stats := iteratorOf(c).Stats()
	c.snap.db.rowStore().upkeep.NoteReads(int64(stats.ForwardSeekCount[pebble.InternalIterCall]))
	c.snap.db.rowStore().upkeep.NoteReads(int64(stats.ReverseSeekCount[pebble.InternalIterCall]))
	noteScan(c.snap.db, c.table.prefix, iteratorOf(c))
	return c.snap.db.closed(c.it, nil)
}

// enter limits the iterator to a shard.
func (c *Cursor) enter(shard int) error {
	if shard == c.shard {
		return nil
	}
	c.buf = appendShard(append(c.buf[:0], c.table.prefix...), shard)
	c.lead = len(c.buf)
	c.sought = false
	c.gaps = c.table.cache.Gaps(shard, c.snap.v.txid)
	upper := enc.PrefixEnd(c.buf)
	lower := append(slices.Clone(c.buf), state.IndexMark)
	if c.it != nil {
		iteratorOf(c).SetBounds(lower, upper)
	} else {
		it, err := rowSnapshotOf(c.snap.v).NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
		if err != nil {
			return c.snap.db.failedRead(err)
		}
		c.it = it
	}
	c.shard = shard
	return nil
}

func (c *Cursor) stored(key []byte) []byte {
	c.buf = append(c.buf[:c.lead], key...)
	return c.buf
}

func (c *Cursor) limitAt(key []byte) []byte {
	c.limit = append(append(c.limit[:0], c.buf[:c.lead]...), key...)
	return c.limit
}

// Seek returns the first row of a shard whose key is not less than from. The key is nil if there is none.
func (c *Cursor) Seek(shard int, from []byte) (key, value []byte, err error) {
	if c.table == nil {
		return nil, nil, c.err
	}
	if key, value, ok := c.resident.Seek(shard, from); ok {
		return key, value, nil
	}
	if err := c.enter(shard); err != nil {
		return nil, nil, err
	}
	if c.sought && (c.key == nil || bytes.Compare(from, c.key) <= 0) && bytes.Compare(c.from, from) <= 0 {
		return c.key, c.value, nil
	}
	next := c.sought && c.key != nil && len(from) == len(c.key)+1 && from[len(c.key)] == 0 && bytes.HasPrefix(from, c.key)
	c.from = append(c.from[:0], from...)
	if !next {
		c.resident.Missed()
	}
	valid, skipped := c.advance(next)
	if err := c.load(valid); err != nil {
		return nil, nil, err
	}
	c.sought = true
	if c.wasCostly(skipped) {
		to := afterIndexKeys(shard)
		if c.key != nil {
			to = slices.Clone(c.key)
		}
		c.noteGap(slices.Clone(c.from), to)
	}
	return c.key, c.value, nil
}

// Lookup returns the value of a row, or nil if there is none. It suits reads in no order. If the row has changed since
// the snapshot was taken, it may return a later committed value.
func (c *Cursor) Lookup(shard int, key []byte) ([]byte, error) {
	if c.table == nil {
		return nil, c.err
	}
	if value, ok := c.resident.Get(shard, key); ok {
		return value, nil
	}
	found, value, err := c.Seek(shard, key)
	if err != nil || !bytes.Equal(found, key) {
		return nil, err
	}
	return value, nil
}

// minGapEntries is the least number of Pebble entries worth remembering as a gap. Stepping over fewer takes about as
// long as a seek.
const minGapEntries = 32

// wasCostly reports whether the range that the last seek has crossed is worth remembering as one gap.
func (c *Cursor) wasCostly(skippedGaps int) bool {
	stats, before := iteratorOf(c).Stats(), c.steps
	c.steps = stats.ForwardStepCount[pebble.InternalIterCall] + stats.ReverseStepCount[pebble.InternalIterCall]
	return c.steps-before >= minGapEntries || skippedGaps > 1
}

// advance moves the iterator to the first row at or after c.from, and returns how many gaps it has skipped. next is
// true if the iterator is at the row just before that.
func (c *Cursor) advance(next bool) (valid bool, skipped int) {
	from, ahead := c.from, c.gaps[cache.FirstGapAfter(c.gaps, c.from):]
	for {
		if len(ahead) > 0 && bytes.Compare(ahead[0].From, from) <= 0 {
			from = ahead[0].To
			ahead = ahead[1:]
			next = false
			skipped = skipped + 1
			continue
		}
		var limit []byte
		if len(ahead) > 0 {
			limit = c.limitAt(ahead[0].From)
		}
		var found pebble.IterValidityState
		if next {
			found = iteratorOf(c).NextWithLimit(limit)
		} else {
			found = iteratorOf(c).SeekGEWithLimit(c.stored(from), limit)
		}
		if found != pebble.IterAtLimit {
			return found == pebble.IterValid, skipped
		}
		from = ahead[0].From
	}
}

// noteGap remembers that the shard has no row in a range.
func (c *Cursor) noteGap(from, to []byte) {
	if bytes.Compare(from, to) < 0 {
		g := cache.Gap{From: from, To: to, Since: c.snap.v.txid}
		c.gaps = cache.WithGap(c.gaps, g)
		c.table.cache.AddGap(c.shard, g)
	}
}

// SeekBefore returns the last row of a shard whose key is less than to. The key is nil if there is none.
func (c *Cursor) SeekBefore(shard int, to []byte) (key, value []byte, err error) {
	if c.table == nil {
		return nil, nil, c.err
	}
	if key, value, ok := c.resident.SeekBefore(shard, to); ok {
		return key, value, nil
	}
	if err := c.enter(shard); err != nil {
		return nil, nil, err
	}
	c.resident.Missed()
	valid, skipped := c.retreat(to)
	if err := c.load(valid); err != nil {
		return nil, nil, err
	}
	if c.wasCostly(skipped) {
		from := []byte{state.IndexMark}
		if c.key != nil {
			from = append(slices.Clone(c.key), 0)
		}
		c.noteGap(from, slices.Clone(to))
	}
	return c.key, c.value, nil
}

// retreat is like advance, but moves to the last row before to.
func (c *Cursor) retreat(to []byte) (valid bool, skipped int) {
	previous := iteratorOf(c).Valid() && bytes.Equal(iteratorOf(c).Key()[c.lead:], to)
	behind := c.gaps[:sort.Search(len(c.gaps), func(i int) bool { return bytes.Compare(c.gaps[i].From, to) >= 0 })]
	for {
		var limit []byte
		last := len(behind) - 1
		switch {
		case last < 0:
		case bytes.Compare(behind[last].To, to) >= 0:
			to = behind[last].From
			behind = behind[:last]
			previous = false
			skipped = skipped + 1
			continue
		default:
			limit = c.limitAt(behind[last].To)
		}
		var found pebble.IterValidityState
		if previous {
			found = iteratorOf(c).PrevWithLimit(limit)
		} else {
			found = iteratorOf(c).SeekLTWithLimit(c.stored(to), limit)
		}
		if found != pebble.IterAtLimit {
			return found == pebble.IterValid, skipped
		}
		to = behind[last].To
	}
}

// load sets c.key and c.value to the iterator's current row.
func (c *Cursor) load(valid bool) (err error) {
	c.key = nil
	c.value = nil
	c.sought = false
	if !valid {
		return c.snap.db.failedRead(iteratorOf(c).Error())
	}
	c.value, err = iteratorOf(c).ValueAndErr()
	if c.value == nil {
		c.value = []byte{}
	}
	c.key = iteratorOf(c).Key()[c.lead:]
	return c.snap.db.failedRead(err)
}

// afterIndexKeys returns a key that is greater than all keys of the rows of an index in a shard.
func afterIndexKeys(shard int) []byte {
	return append(appendShard([]byte{state.IndexMark}, shard), 0xff)
}
