package share

import (
	"bytes"
	"context"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// A scan's first pages are small, because most queries have a limit. Each further one is larger.
const (
	firstPageRows = 64 // for each range
	pageGrowth    = 8
	maxPageRows   = 32 << 10
)

// These limit the ranges that are requested together.
const (
	maxRanges     = 4096
	maxWideRanges = 128 // the limit if each range costs a seek in every shard
	maxRangeBytes = 256 << 10
)

// Scan implements pebblestate.Remote.
func (r *remote) Scan(
	ctx context.Context, at pebblestate.Point, name string, shard int, from, to []byte,
) iter.Seq2[pebblestate.Row, error] {
	return func(yield func(pebblestate.Row, error) bool) {
		read := pebblestate.SlotRead{State: name, Shard: shard, Ranges: []pebblestate.Range{{From: from, To: to}}}
		if err := r.ReadRanges(ctx, at, read, func(row pebblestate.Row) bool { return yield(row, nil) }); err != nil {
			yield(pebblestate.Row{}, err)
		}
	}
}

// ReadRanges passes the selected rows to yield, until that returns false. It asks the slots concurrently, each for all
// the ranges of which it may have rows.
func (r *remote) ReadRanges(
	ctx context.Context, at pebblestate.Point, read pebblestate.SlotRead, yield func(pebblestate.Row) bool,
) error {
	m := &merge{remote: r, at: at, read: read, memory: quota.Open(ctx)}
	defer m.memory.Release()
	for len(m.read.Ranges) > 0 {
		m.assignRanges()
		for exhausted := true; ; {
			if exhausted {
				if err := m.refill(ctx); err != nil {
					return err
				}
			}
			s := m.first()
			if s == nil {
				break
			}
			if !yield(s.rows[0]) {
				return nil
			}
			s.rows = s.rows[1:]
			exhausted = len(s.rows) == 0 && len(s.ranges) > 0
		}
	}
	return nil
}

// merge brings the rows of all slots into one order.
type merge struct {
	*remote
	at      pebblestate.Point
	read    pebblestate.SlotRead // holds the ranges that have not been assigned to the streams
	streams []stream             // by slot
	memory  quota.Account
}

// stream is one slot's part of a merge.
type stream struct {
	ranges []pebblestate.Range // not yet fetched
	limit  int                 // the row limit of the last page
	rows   []pebblestate.Row   // fetched and not yet yielded
	bytes  int                 // the size of rows after the last fetch
	full   int                 // the length of rows after the last fetch
}

// assignRanges starts new streams with the next ranges that can be requested together.
func (m *merge) assignRanges() {
	limit := maxRanges
	if m.read.Access == pebblestate.Forward && m.read.Shard == pebblestate.AllShards {
		limit = maxWideRanges
	}
	m.streams = make([]stream, m.slots)
	var previous pebblestate.Range
	for n, size := 0, 0; len(m.read.Ranges) > 0; m.read.Ranges = m.read.Ranges[1:] {
		keys := m.read.Ranges[0]
		switch {
		case m.read.Access == pebblestate.Points:
			keys.To = nil
		case keys.To != nil && bytes.Compare(keys.From, keys.To) >= 0:
			continue
		}
		if n == limit || size >= maxRangeBytes || n > 0 && !m.precedes(previous, keys) {
			return
		}
		home := m.homeOf(keys)
		for slot := range m.streams {
			if home == UnknownHome || home%m.slots == slot {
				m.streams[slot].ranges = append(m.streams[slot].ranges, keys)
			}
		}
		previous = keys
		size += len(keys.From) + len(keys.To)
		n++
	}
}

// precedes reports whether all keys of a come before those of b, in the direction of the read.
func (m *merge) precedes(a, b pebblestate.Range) bool {
	if m.read.Access == pebblestate.Points {
		return bytes.Compare(a.From, b.From) < 0
	}
	if m.read.Access == pebblestate.Backward {
		a, b = b, a
	}
	return a.To != nil && bytes.Compare(a.To, b.From) <= 0
}

// homeOf returns the home of all rows in a range, or UnknownHome. The rows of one shard share a home only in an index.
func (m *merge) homeOf(keys pebblestate.Range) int {
	if m.read.Access == pebblestate.Points || inOneShardOfIndex(keys) {
		return m.home(m.read.State, keys.From)
	}
	return UnknownHome
}

func inOneShardOfIndex(keys pebblestate.Range) bool {
	const shardBytes = 3 // the mark of an index, and the shard
	return state.IsIndexKey(keys.From) && bytes.HasPrefix(keys.To, keys.From[:shardBytes])
}

// refill fetches more rows. Slots run out of rows at about the same time, so it fetches from all that have few left
// together.
func (m *merge) refill(ctx context.Context) error {
	err := m.each(ctx, func(ctx context.Context, slot int) error {
		if s := &m.streams[slot]; len(s.ranges) == 0 || len(s.rows) > s.full/2 {
			return nil
		}
		return m.fetchPage(ctx, slot)
	})
	if err != nil {
		return err
	}
	size := 0
	for i := range m.streams {
		s := &m.streams[i]
		size += s.bytes
		if len(s.ranges) > 0 {
			size += s.bytes // room for the next page
		}
	}
	return m.memory.Reserve(ctx, size, "the rows that it reads ahead")
}

// fetchPage adds the next page of a slot to its stream.
func (m *merge) fetchPage(ctx context.Context, slot int) error {
	s := &m.streams[slot]
	if quota.ReaderOf(ctx).Crowded() {
		s.limit = max(s.limit, firstPageRows)
	} else {
		s.limit = min(max(s.limit*pageGrowth, firstPageRows*len(s.ranges)), maxPageRows)
	}
	p, err := m.fetch(ctx, slot, request{
		op: opScan, at: m.at, cursor: cursor{state: m.read.State, shard: m.read.Shard},
		access: m.read.Access, ranges: s.ranges, limit: s.limit,
	})
	if err != nil {
		return err
	}
	if p.more {
		s.ranges = m.rangesFrom(s.ranges, p.next.key)
	} else {
		s.ranges = nil
	}
	s.rows = append(slices.Clip(s.rows), p.rows...)
	s.full = len(s.rows)
	const perRow = 48
	s.bytes = 0
	for _, row := range s.rows {
		s.bytes += perRow + len(row.Key) + len(row.Value)
	}
	return nil
}

// rangesFrom trims ranges so that the read resumes at key. One of the ranges must contain that key.
func (m *merge) rangesFrom(ranges []pebblestate.Range, key []byte) []pebblestate.Range {
	next := pebblestate.Range{From: key, To: append(slices.Clip(key), 0)}
	for len(ranges) > 1 && m.precedes(ranges[0], next) {
		ranges = ranges[1:]
	}
	if m.read.Access == pebblestate.Backward {
		ranges[0].To = next.To
	} else {
		ranges[0].From = next.From
	}
	return ranges
}

// first returns the stream that has the next row, or nil if none has a row.
func (m *merge) first() (first *stream) {
	earlier := -1
	if m.read.Access == pebblestate.Backward {
		earlier = 1
	}
	for i := range m.streams {
		s := &m.streams[i]
		if len(s.rows) > 0 && (first == nil || bytes.Compare(s.rows[0].Key, first.rows[0].Key) == earlier) {
			first = s
		}
	}
	return first
}
