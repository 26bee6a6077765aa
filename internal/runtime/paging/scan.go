package paging

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"math/bits"

	"github.com/tridentd/tridentd/pebblestate"
)

// Rows yields rows in key order. They stay valid.
type Rows = iter.Seq2[pebblestate.Row, error]

// storedPage is a page as a scan finds it. Its list of entries is valid until the next page.
type storedPage struct {
	number  uint64
	live    uint64
	entries []Entry // including the dead ones
	bytes   int
}

// wake returns the earliest timer of the live entries.
func (p *storedPage) wake() int64 {
	first := int64(never)
	for i := range p.entries {
		if isLive(p.live, i) {
			first = min(first, p.entries[i].Wake)
		}
	}
	return first
}

// scanPages calls f with each page among the rows of a shard that have the key of its head as their prefix. It checks
// them against the head, and returns that.
func scanPages(key []byte, rows Rows, f func(*storedPage) error) (head, error) {
	s := pageScan{head: noHead}
	if err := s.read(rows, f); err != nil {
		return s.head, err
	}
	return s.head, s.check(key)
}

// scanLivePages is scanPages for a known head, in no order. It reads ever longer ranges of page numbers, from the newest
// back, until it has found all pages. Most deleted pages are older than all live ones, and a scan would have to read them
// until a compaction has dropped them.
func scanLivePages(key []byte, h head, scan func(from, to []byte) Rows, f func(*storedPage) error) error {
	s := pageScan{head: h}
	for end, length := h.next, uint64(h.pages); s.pages < h.pages && end > 0; length *= 2 {
		start := end - min(length, end)
		if err := s.read(scan(numberedKey(key, start, maskSuffix), numberedKey(key, end, maskSuffix)), f); err != nil {
			return err
		}
		end = start
	}
	return s.check(key)
}

// pageScan reads the rows of one shard's pages, and counts what they hold.
type pageScan struct {
	head           head
	page           storedPage
	entries, pages int64
}

// read calls f with each page among the rows. If they include the head, it replaces s.head.
func (s *pageScan) read(rows Rows, f func(*storedPage) error) error {
	page := &s.page
	hasMask := false
	for row, err := range rows {
		switch {
		case err != nil:
		case len(row.Key) == headKeyBytes:
			s.head, err = decodeHead(row.Key, row.Value)
		case len(row.Key) != pageKeyBytes:
			err = corrupt(row.Key, errors.New("it is neither a page nor a mask"))
		case row.Key[pageKeyBytes-1] == maskSuffix:
			hasMask = true
			page.number = numberOf(row.Key)
			page.live, err = decodeMask(row.Key, row.Value)
		default:
			err = page.decode(row, hasMask && page.number == numberOf(row.Key))
			if err == nil {
				s.entries += int64(bits.OnesCount64(page.live))
				s.pages++
				err = f(page)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// check compares what has been read with the head, whose key is given.
func (s *pageScan) check(key []byte) error {
	h := &s.head
	if s.entries == h.entries && s.pages == h.pages {
		return nil
	}
	return corrupt(key, fmt.Errorf("it lists %d keys in %d pages, but there are %d in %d", h.entries, h.pages, s.entries, s.pages))
}

func numberOf(key []byte) uint64 { return binary.BigEndian.Uint64(key[headKeyBytes:]) }

// decode reads the row of a page. If hasMask is set, p.live is its mask.
func (p *storedPage) decode(row pebblestate.Row, hasMask bool) (err error) {
	if p.entries, err = decodeEntries(p.entries[:0], row.Key, row.Value); err != nil {
		return err
	}
	p.number = numberOf(row.Key)
	p.bytes = len(row.Value)
	if !hasMask {
		p.live = allLive(len(p.entries))
	}
	return nil
}
