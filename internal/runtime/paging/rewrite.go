package paging

import (
	"bytes"
	"context"
	"errors"
	"math"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// IsPacked reports whether a row of a state belongs to its pages or runs.
func IsPacked(s *state.Schema, key []byte) bool {
	if s.Kind != "opaque" {
		return false
	}
	return index.IsPageKey(key) || bytes.Contains(key, []byte(runsName)) && bytes.HasPrefix(key, runPrefix(s))
}

// RewriteValue returns the new value of a key, or plan.ErrRowDeleted. The result need only be valid until the next call.
type RewriteValue func(key, val []byte) ([]byte, error)

// Rewrite returns a row for which IsPacked is true, with the value of each live entry replaced by the result of f. get
// must read the version of the state that the row is from.
func Rewrite(ctx context.Context, s *state.Schema, get Getter, key, row []byte, f RewriteValue) ([]byte, error) {
	switch directory := directoryOf(s, key); {
	case directory != nil:
		return rewriteRun(ctx, get, directory, key, row, f)
	case !index.IsPageKey(key): // a directory
		return row, nil
	case len(key) == headKeyBytes:
		return rewriteHead(key, row, f)
	case len(key) != pageKeyBytes || key[pageKeyBytes-1] == maskSuffix:
		return row, nil
	}
	live := uint64(math.MaxUint64)
	maskKey := numberedKey(key[:headKeyBytes], numberOf(key), maskSuffix)
	mask, hasMask, err := get(ctx, maskKey)
	if hasMask {
		live, err = decodeMask(maskKey, mask)
	}
	if err != nil {
		return nil, err
	}
	return rewriteEntries(key, row, live, f)
}

func rewriteHead(key, row []byte, f RewriteValue) ([]byte, error) {
	h, err := decodeHead(key, row)
	if err != nil {
		return nil, err
	}
	h.rows = 0 // the migration may delete some
	h.uncounted = noHead.uncounted
	if h.pages > 0 {
		h.stamp = nextStamp(h.stamp, key, nil)
	}
	h.tail, err = rewriteEntries(key, h.tail, math.MaxUint64, f)
	return h.append(nil), err
}

func rewriteEntries(key, row []byte, live uint64, f RewriteValue) (out []byte, _ error) {
	entries, err := decodeEntries(nil, key, row)
	previous := int64(0)
	for i := 0; i < len(entries) && err == nil; i++ {
		e := &entries[i]
		err = rewriteEntry(e, isLive(live, i), key, i, f)
		out = appendEntry(out, e, previous)
		previous = e.Wake
	}
	return out, err
}

// rewriteEntry rewrites the entry at a position in the row with the given key. It empties a dead entry, because the
// migration may be meant to erase what it holds.
func rewriteEntry(e *Entry, live bool, key []byte, position int, f RewriteValue) (err error) {
	switch {
	case !live:
		e.Key = nil
		e.Value = nil
		return nil
	case e.isPlaceholder():
		return nil
	}
	e.Value, err = f(e.Key, e.Value)
	if !errors.Is(err, plan.ErrRowDeleted) {
		return err
	}
	e.Key = enc.AppendUvarint(append(headKey(0), key...), uint64(position))
	e.Value = nil
	return nil
}

// isPlaceholder reports whether an entry stands for a key that a migration has deleted. A migration rewrites one row at
// a time, so it can change neither the mask nor the head. The entry keeps its timer, and gets a key that no operator has.
// The next batch that reads it removes it.
func (e *Entry) isPlaceholder() bool { return index.IsPageKey(e.Key) }
