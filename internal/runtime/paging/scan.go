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
	h := noHead
	var page storedPage
	var entries, pages int64
	hasMask := false
	for row, err := range rows {
		switch {
		case err != nil:
		case len(row.Key) == headKeyBytes:
			h, err = decodeHead(row.Key, row.Value)
		case len(row.Key) != pageKeyBytes:
			err = corrupt(row.Key, errors.New("it is neither a page nor a mask"))
		case row.Key[pageKeyBytes-1] == maskSuffix:
			hasMask = true
			page.number = numberOf(row.Key)
			page.live, err = decodeMask(row.Key, row.Value)
		default:
			err = page.decode(row, hasMask && page.number == numberOf(row.Key))
			if err == nil {
				entries += int64(bits.OnesCount64(page.live))
				pages++
				err = f(&page)
			}
		}
		if err != nil {
			return h, err
		}
	}
	if entries != h.entries || pages != h.pages {
		return h, corrupt(key, fmt.Errorf("it lists %d keys in %d pages, but there are %d in %d", h.entries, h.pages, entries, pages))
	}
	return h, nil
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
