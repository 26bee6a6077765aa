package paging

import (
	"bytes"
	"context"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// Reader reads an operator's state in a snapshot as if each key had a row and a timer of its own.
type Reader struct {
	Snapshot *pebblestate.Snapshot
	Schema   *state.Schema
}

// eachEntry calls f with each entry or placeholder, in no order, and with the key of the row that has its shard's timer. If key is not
// nil, it may leave out the entries of other keys.
func (r Reader) eachEntry(ctx context.Context, key []byte, pages pageSource, f func(e *Entry, timerKey []byte) error) error {
	shards := r.Snapshot.Shards()
	for shard, directory := range directoryKeys(r.Schema, shards) {
		if key != nil && state.ShardOf(key, shards) != shard {
			continue
		}
		if err := eachInPages(ctx, shard, pages, f); err != nil {
			return err
		}
		if err := r.eachInRuns(ctx, directory, f); err != nil {
			return err
		}
	}
	return nil
}

// pageSource calls f with each page of a shard, and returns the shard's head.
type pageSource func(ctx context.Context, shard int, f func(*storedPage) error) (head, error)

// allPages is a pageSource that also notices pages which the head does not count.
func (r Reader) allPages(ctx context.Context, shard int, f func(*storedPage) error) (head, error) {
	key := headKey(shard)
	return scanPages(key, r.Snapshot.ScanShard(ctx, r.Schema.Name, shard, key, enc.PrefixEnd(key)), f)
}

// livePages is a pageSource that avoids most deleted pages.
func (r Reader) livePages(ctx context.Context, shard int, f func(*storedPage) error) (head, error) {
	key := headKey(shard)
	row, exists, err := r.get(ctx, key)
	if !exists {
		return noHead, err
	}
	h, err := decodeHead(key, row)
	if err != nil {
		return h, err
	}
	scan := func(from, to []byte) Rows { return r.Snapshot.ScanShard(ctx, r.Schema.Name, shard, from, to) }
	return h, scanLivePages(key, h, scan, f)
}

func eachInPages(ctx context.Context, shard int, pages pageSource, f func(e *Entry, timerKey []byte) error) error {
	key := headKey(shard)
	eachLive := func(p *storedPage) (err error) {
		for i := 0; i < len(p.entries) && err == nil; i++ {
			if isLive(p.live, i) {
				err = f(&p.entries[i], key)
			}
		}
		return err
	}
	h, err := pages(ctx, shard, eachLive)
	if err != nil {
		return err
	}
	var tail storedPage
	if tail.entries, err = decodeEntries(nil, key, h.tail); err != nil {
		return err
	}
	tail.live = allLive(len(tail.entries))
	return eachLive(&tail)
}

func (r Reader) eachInRuns(ctx context.Context, directory []byte, f func(e *Entry, timerKey []byte) error) error {
	row, _, err := r.get(ctx, directory)
	if err != nil {
		return err
	}
	runs, err := decodeDirectory(directory, row)
	for i := 0; i < len(runs) && err == nil; i++ {
		err = runs[i].eachLive(ctx, r.get, func(e *Entry) error { return f(e, directory) })
	}
	return err
}

func (r Reader) get(ctx context.Context, key []byte) ([]byte, bool, error) {
	return r.Snapshot.Get(ctx, r.Schema.Name, key)
}

// SharesRows reports whether the shard of a key has any entries.
func (r Reader) SharesRows(ctx context.Context, key []byte) (bool, error) {
	head := headKey(state.ShardOf(key, r.Snapshot.Shards()))
	row, exists, err := r.get(ctx, head)
	if !exists {
		return false, err
	}
	h, err := decodeHead(head, row)
	return err == nil && h.wake != plan.NoWake, err
}

// EachValue calls f with the value of each key, and with each node, in no order.
func (r Reader) EachValue(ctx context.Context, f func(val []byte)) error {
	return r.VisitValues(ctx, func(val []byte) error {
		f(val)
		return nil
	})
}

// VisitValues is like EachValue, but ends at the first error of f, and returns it.
func (r Reader) VisitValues(ctx context.Context, f func(val []byte) error) error {
	// A scan of all shards at once has no upper bound in each, so it would step over the deleted pages.
	for shard := range r.Snapshot.Shards() {
		for row, err := range r.unpacked(r.Snapshot.ScanShard(ctx, r.Schema.Name, shard, nil, []byte{state.IndexMark})) {
			if err == nil {
				err = f(row.Value)
			}
			if err != nil {
				return err
			}
		}
	}
	return r.eachEntry(ctx, nil, r.livePages, func(e *Entry, _ []byte) error {
		if e.isPlaceholder() {
			return nil
		}
		return f(e.Value)
	})
}

// unpacked leaves the rows of pages and runs out of some stored rows.
func (r Reader) unpacked(stored Rows) Rows {
	return func(yield func(pebblestate.Row, error) bool) {
		for row, err := range stored {
			isPacked := err == nil && IsPacked(r.Schema, row.Key)
			if !isPacked && !yield(row, err) {
				return
			}
		}
	}
}

// Rows yields the rows in a span. If the span holds only one of the operator's keys, passing that as key saves reading
// the pages of the other shards.
func (r Reader) Rows(ctx context.Context, span state.Span, key []byte) Rows {
	stored := pebblestate.ScanDetached(ctx, r.Snapshot, r.Schema.Name, span.From, span.To, nil)
	return merged(r.unpacked(stored), inKeyOrder(r.Snapshot, func(add func(spill.Entry)) error {
		return r.eachEntry(ctx, key, r.allPages, func(e *Entry, _ []byte) error {
			isInSpan := bytes.Compare(e.Key, span.From) >= 0 && (span.To == nil || bytes.Compare(e.Key, span.To) < 0)
			if isInSpan && !e.isPlaceholder() {
				add(spill.Entry{Key: e.Key, Value: e.Value})
			}
			return nil
		})
	}))
}

// Timers yields the rows of the state that indexes all timers, given as stored, as if each key of the readers had a
// timer of its own. rowKey returns the key of a timer's row.
//
// The timer that a shard must have for its entries is left out if it is stored, and is added if it is not. So a store in
// which it is wrong differs from one in which it is right.
func Timers(ctx context.Context, stored Rows, readers []Reader, rowKey func(state string, wake int64, key []byte) []byte) Rows {
	if len(readers) == 0 {
		return stored
	}
	return merged(stored, inKeyOrder(readers[0].Snapshot, func(add func(spill.Entry)) error {
		for _, r := range readers {
			first := map[string]int64{} // by the key that has the timer of a shard
			err := r.eachEntry(ctx, nil, r.allPages, func(e *Entry, timerKey []byte) error {
				if !e.isPlaceholder() {
					add(spill.Entry{Key: rowKey(r.Schema.Name, e.Wake, e.Key), Value: []byte{}})
				}
				if wake, ok := first[string(timerKey)]; !ok || e.Wake < wake {
					first[string(timerKey)] = e.Wake
				}
				return nil
			})
			if err != nil {
				return err
			}
			for key, wake := range first { // order: they are sorted
				add(spill.Entry{Tag: tagCancels, Key: rowKey(r.Schema.Name, wake, []byte(key)), Value: []byte{}})
			}
		}
		return nil
	}))
}
