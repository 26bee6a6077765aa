package paging

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/plan"
)

const (
	positionBits = 6
	maxEntries   = 1 << positionBits // in a page, whose mask is one word

	// These follow the number in the key of a row. A scan finds the mask before its page.
	maskSuffix = 0
	pageSuffix = 1

	headKeyBytes = 4
	pageKeyBytes = headKeyBytes + 8 + 1

	never = math.MaxInt64
)

func headKey(shard int) []byte { return index.AppendPart(nil, shard, index.PagePart) }

func numberedKey(head []byte, number uint64, suffix byte) []byte {
	key := append(make([]byte, 0, pageKeyBytes), head...)
	return append(binary.BigEndian.AppendUint64(key, number), suffix)
}

func corrupt(key []byte, err error) error {
	return phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "operate",
		fmt.Errorf("the packed keys in row %x: %w", key, err), remedy.Restore)
}

// Entry is a key that has no row of its own.
type Entry struct {
	Key, Value []byte
	Wake       int64 // its timer

	// place is the index of its page in Shard.pages, followed by its position there. It is unplaced for an entry that
	// must be stored again even if it does not change.
	place int32
}

const unplaced = -1

// head is the first row of a shard's pages.
type head struct {
	stamp   uint64 // identifies the content of the pages and masks; 0 if there are none
	next    uint64 // the number of the next page
	entries int64  // the live entries in pages
	pages   int64
	rows    int64 // the keys before uncounted that have rows of their own
	// uncounted is the key from which rows are not counted yet. It is nil once all are, and empty if none is.
	uncounted []byte
	wake      int64 // plan.NoWake if there is no entry
	tail      []byte
}

var noHead = head{uncounted: []byte{}, wake: plan.NoWake}

func (h *head) mayHaveRows() bool { return h.rows > 0 || h.uncounted != nil }

func decodeHead(key, row []byte) (head, error) {
	r := enc.NewReader(row)
	var h head
	h.stamp = r.Uint64()
	h.next = r.Uvarint()
	h.entries = int64(r.Uvarint())
	h.pages = int64(r.Uvarint())
	h.rows = int64(r.Uvarint())
	h.uncounted = r.Nullable()
	h.wake = r.Varint()
	h.tail = r.Rest()
	if r.Err() != nil {
		return h, corrupt(key, r.Err())
	}
	return h, nil
}

func (h *head) append(dst []byte) []byte {
	dst = enc.AppendUint64(dst, h.stamp)
	dst = enc.AppendUvarint(dst, h.next)
	dst = enc.AppendUvarint(dst, uint64(h.entries))
	dst = enc.AppendUvarint(dst, uint64(h.pages))
	dst = enc.AppendUvarint(dst, uint64(h.rows))
	dst = enc.AppendNullable(dst, h.uncounted)
	dst = enc.AppendVarint(dst, h.wake)
	return append(dst, h.tail...)
}

// nextStamp returns the stamp after a row has been written or deleted. It is never 0.
func nextStamp(stamp uint64, key, row []byte) uint64 {
	var words [3 * 8]byte
	binary.BigEndian.PutUint64(words[0:], stamp)
	binary.BigEndian.PutUint64(words[8:], xxhash.Sum64(key))
	binary.BigEndian.PutUint64(words[16:], xxhash.Sum64(row))
	return max(xxhash.Sum64(words[:]), 1)
}

// appendEntry appends an entry that follows one with the given timer, which is 0 for the first.
func appendEntry(dst []byte, e *Entry, previousWake int64) []byte {
	dst = enc.AppendVarint(dst, e.Wake-previousWake)
	dst = enc.AppendBytes(dst, e.Key)
	return enc.AppendBytes(dst, e.Value)
}

// decodeEntries appends the entries of a page or a tail to dst. They refer to row.
func decodeEntries(dst []Entry, key, row []byte) ([]Entry, error) {
	mem.Prefetch(row) // otherwise each entry would wait for its cache line
	first := len(dst)
	r := enc.NewReader(row)
	for wake := int64(0); len(r.Rest()) > 0 && r.Err() == nil; {
		wake += r.Varint()
		dst = append(dst, Entry{Wake: wake, Key: r.Bytes(), Value: r.Bytes(), place: unplaced})
	}
	switch {
	case r.Err() != nil:
		return nil, corrupt(key, r.Err())
	case len(dst)-first > maxEntries:
		return nil, corrupt(key, errors.New("it has too many entries"))
	}
	return dst, nil
}

// allLive returns the mask of a page with n entries that has lost none.
func allLive(n int) uint64 { return math.MaxUint64 >> (maxEntries - n) }

func isLive(mask uint64, position int) bool { return mask>>position&1 != 0 }

func decodeMask(key, row []byte) (uint64, error) {
	if len(row) != 8 {
		return 0, corrupt(key, enc.ErrMalformed)
	}
	return binary.BigEndian.Uint64(row), nil
}
