package paging

import (
	"bytes"
	"errors"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/pebblestate"
)

// This file sorts the entries that a Reader finds, and merges them with the stored rows.

// A collector calls add with the same entries each time, in any order. They need only be valid during that call.
type collector func(add func(spill.Entry)) error

// sortedBytes is the memory in which a reader sorts entries.
const sortedBytes = 8 << 20

// inKeyOrder yields the entries of a collector by their keys. Most requests stop early, so it first selects as many as
// fit in memory. Only if the caller goes beyond those does it collect the others again, and sort them on disk.
func inKeyOrder(snap *pebblestate.Snapshot, collect collector) iter.Seq2[spill.Entry, error] {
	return func(yield func(spill.Entry, error) bool) {
		var first firstEntries
		if err := collect(first.add); err != nil {
			yield(spill.Entry{}, err)
			return
		}
		first.sort()
		for _, e := range first.entries {
			if !yield(e, nil) {
				return
			}
		}
		first.entries = nil
		if first.end != nil {
			sortedFrom(snap, collect, first.end)(yield)
		}
	}
}

// firstEntries keeps the entries with the least keys, within sortedBytes.
type firstEntries struct {
	entries []spill.Entry
	bytes   int
	end     []byte // the least key that has been dropped, or nil
}

func (f *firstEntries) add(e spill.Entry) {
	if f.end != nil && bytes.Compare(e.Key, f.end) >= 0 {
		return
	}
	f.entries = append(f.entries, cloned(e))
	f.bytes += sizeOf(e)
	if f.bytes <= sortedBytes {
		return
	}
	f.sort()
	kept := len(f.entries)
	for f.bytes > sortedBytes/2 {
		kept--
		f.bytes -= sizeOf(f.entries[kept])
	}
	f.end = f.entries[kept].Key
	f.entries = slices.Delete(f.entries, kept, len(f.entries))
}

func (f *firstEntries) sort() {
	slices.SortFunc(f.entries, func(a, b spill.Entry) int { return bytes.Compare(a.Key, b.Key) })
}

func sizeOf(e spill.Entry) int { return heldEntryBytes + len(e.Key) + len(e.Value) }

func cloned(e spill.Entry) spill.Entry {
	e.Key = bytes.Clone(e.Key)
	e.Value = bytes.Clone(e.Value)
	return e
}

// sortedFrom yields the entries from a key on, and sorts them on disk if there are many.
func sortedFrom(snap *pebblestate.Snapshot, collect collector, from []byte) iter.Seq2[spill.Entry, error] {
	return func(yield func(spill.Entry, error) bool) {
		create := func() (spill.File, error) { return pebblestate.NewFillFile(pebblestate.StoreOf(snap)) }
		pool := spill.NewPool(spill.Limits{Budget: sortedBytes}, 1, create)
		defer pool.Close()
		space := pool.NewSpace()
		sorted := space.NewSortBuffer()
		err := collect(func(e spill.Entry) {
			if bytes.Compare(e.Key, from) >= 0 {
				sorted.Add(0, cloned(e))
			}
		})
		if err != nil {
			yield(spill.Entry{}, err)
			return
		}
		for _, e := range sorted.All() {
			if space.Err() != nil { // entries before this one may be missing
				break
			}
			if !yield(e, nil) {
				return
			}
		}
		if err := space.Err(); err != nil {
			yield(spill.Entry{}, err)
		}
	}
}

// tagCancels marks an added row that removes the stored one with its key, if there is one.
const tagCancels = 1

// merged yields the stored rows and the added ones, in key order.
func merged(stored Rows, added iter.Seq2[spill.Entry, error]) Rows {
	return func(yield func(pebblestate.Row, error) bool) {
		if err := merge(stored, added, func(row pebblestate.Row) bool { return yield(row, nil) }); err != nil {
			yield(pebblestate.Row{}, err)
		}
	}
}

func merge(stored Rows, added iter.Seq2[spill.Entry, error], yield func(pebblestate.Row) bool) error {
	next, stop := iter.Pull2(stored)
	defer stop()
	row, err, more := next()
	for e, addedErr := range added {
		if addedErr != nil {
			return addedErr
		}
		for ; more && err == nil && bytes.Compare(row.Key, e.Key) < 0; row, err, more = next() {
			if !yield(row) {
				return nil
			}
		}
		switch isStored := more && bytes.Equal(row.Key, e.Key); {
		case err != nil:
			return err
		case isStored && e.Tag == tagCancels:
			row, err, more = next()
		case isStored:
			return corrupt(row.Key, errors.New("the key is also in a page"))
		case !yield(pebblestate.Row{Key: e.Key, Value: e.Value}):
			return nil
		}
	}
	for ; more && err == nil; row, err, more = next() {
		if !yield(row) {
			return nil
		}
	}
	return err
}
