package paging

import (
	"bytes"
	"context"
	"math/bits"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file has the second half of a batch's work on a shard: writing its pages, masks and head.

// Save writes what has changed.
func (s *Shard) Save(ctx context.Context) error {
	if s.state == nil {
		return nil
	}
	for i := range len(s.pages) { // the loop can append new pages
		if err := s.savePage(ctx, i); err != nil {
			return err
		}
	}
	s.head.tail = nil
	s.head.wake = plan.NoWake
	if err := s.writePages(true); err != nil {
		return err
	}
	if s.head.pages > 0 {
		s.lowerWake(s.otherWake)
	} else {
		s.head.stamp = 0
	}
	for i := range s.pages {
		if after := s.pages[i].after; after.live != 0 {
			s.lowerWake(after.wake)
		}
	}
	if len(s.entries) > 0 {
		s.state.indexes[s.number].record(s.was.stamp, version{s.change, s.head.stamp, s.Txid})
	}
	return s.saveHead()
}

func (s *Shard) lowerWake(wake int64) {
	if s.head.wake == plan.NoWake || wake < s.head.wake {
		s.head.wake = wake
	}
}

// sparseShare is the fraction of live entries at which they move to a new page. So a few keys with late timers keep
// neither the bytes of the others nor a page of their own in the index.
const sparseShare = 4

// savePage writes the mask of a page that has lost entries, or deletes the page.
func (s *Shard) savePage(ctx context.Context, i int) error {
	p := s.pages[i]
	if p.before.live == 0 || p.after.live == p.before.live {
		return nil
	}
	isSparse := sparseShare*bits.OnesCount64(p.after.live) <= p.size && s.indexCost() <= s.limit
	if p.after.live != 0 && !isSparse {
		return s.put(p.number, maskSuffix, enc.AppendUint64(nil, p.after.live))
	}
	s.pages[i].after = pageState{}
	s.head.pages--
	if p.before.live != allLive(p.size) {
		if err := s.put(p.number, maskSuffix, nil); err != nil {
			return err
		}
	}
	if err := s.put(p.number, pageSuffix, nil); err != nil || p.after.live == 0 {
		return err
	}
	return s.moveEntries(ctx, i, p.after.live)
}

// moveEntries adds some entries of the page s.pages[i] again.
func (s *Shard) moveEntries(ctx context.Context, i int, mask uint64) error {
	if _, err := s.readPage(ctx, &s.pages[i]); err != nil {
		return err
	}
	for position := range s.decoded {
		if !isLive(mask, position) {
			continue
		}
		e := &s.decoded[position]
		e.place = int32(i<<positionBits | position)
		s.Remove(e)
		if err := s.add(e.Key, e.Value, e.Wake); err != nil {
			return err
		}
	}
	return nil
}

// writePages writes the new entries to pages, in the order of their timers, so that those of a page expire together. If
// last is set, a small rest becomes the tail.
func (s *Shard) writePages(last bool) error {
	sizes := &s.state.sizes
	order := s.fresh.byWake()
	for len(order) > 0 {
		s.buf = s.buf[:0]
		wake := int64(never)
		n := 0
		for previous := int64(0); n < len(order) && n < maxEntries; n++ {
			e := s.fresh.entry(order[n])
			size := len(s.buf)
			s.buf = appendEntry(s.buf, &e, previous)
			if len(s.buf) > sizes.Page && n > 0 {
				s.buf = s.buf[:size]
				break
			}
			previous = e.Wake
			wake = min(wake, e.Wake)
		}
		if last && n == len(order) && len(s.buf) < sizes.Tail {
			s.head.tail = s.buf
			s.head.wake = wake
			break
		}
		if err := s.writePage(order[:n], wake); err != nil {
			return err
		}
		order = order[n:]
	}
	s.fresh.reset()
	return nil
}

// writePage writes s.buf, which holds some of the new entries.
func (s *Shard) writePage(order []uint64, wake int64) error {
	for position, i := range order {
		s.noteEntry(s.fresh.entry(i).Key, len(s.pages)<<positionBits|position)
	}
	number := s.head.next
	row := bytes.Clone(s.buf)
	page := pageChange{number: number, after: pageState{allLive(len(order)), wake}}
	s.written += int64(len(row))
	if s.written <= s.state.indexes[s.number].recentBytes { // otherwise the change would keep rows that have spilled
		page.row = row
	}
	s.pages = append(s.pages, page)
	s.head.next++
	s.head.pages++
	s.head.entries += int64(len(order))
	return s.put(number, pageSuffix, row)
}

// put writes or deletes a page or a mask, and folds that into the stamp.
func (s *Shard) put(number uint64, suffix byte, row []byte) error {
	key := numberedKey(s.headKey, number, suffix)
	s.head.stamp = nextStamp(s.head.stamp, key, row)
	return s.store.Put(key, row)
}

func (s *Shard) saveHead() error {
	key := s.headKey
	if s.head.wake != s.was.wake {
		s.store.MoveTimer(key, s.was.wake, s.head.wake)
	}
	var row []byte
	// Without entries, the head only counts rows. That is of no use to a state that cannot get entries.
	if s.head.wake != plan.NoWake || s.head.mayHaveRows() && s.limit > 0 {
		const maxFieldBytes = 64
		row = s.head.append(make([]byte, 0, maxFieldBytes+len(s.head.tail)))
	}
	if bytes.Equal(row, s.stored) {
		return nil
	}
	return s.store.Put(key, row)
}
