package index

import (
	"bytes"

	"github.com/tridentd/tridentd/state"
)

// Latest is like Get for a row that Add never writes, and returns nil if there is none. It stops at the newest layer that
// has the row, so one that was written recently needs no read of the store.
func (r *Rows) Latest(row []byte) []byte {
	x := r.index
	x.reads++
	x.Meter.Examine(1)
	key := r.borrow(row)
	defer r.release(key)
	if w := r.lastWrite(key); w != nil {
		return w.Value
	}
	if r.open() == nil {
		return nil
	}
	value, err := lookUp(r.cursor, x.shard, key)
	x.Fail(err)
	return value
}

// lookupCursor is a Cursor with a faster read of single rows. That read may see later commits than Seek does. The
// overlays have all writes of those commits, so both agree on a row that is in no overlay.
type lookupCursor interface {
	Lookup(shard int, key []byte) ([]byte, error)
}

// lookUp returns the committed value of a row that is in no overlay, or nil.
func lookUp(c Cursor, shard int, key []byte) ([]byte, error) {
	if fast, ok := c.(lookupCursor); ok {
		return fast.Lookup(shard, key)
	}
	found, value, err := c.Seek(shard, key)
	if err != nil || !bytes.Equal(found, key) {
		return nil, err
	}
	return value, nil
}

// lastWrite returns the newest write of a key that the cursor does not show yet, or nil.
func (r *Rows) lastWrite(key []byte) *state.Write {
	if w := r.sorted().seek(key); w != nil && bytes.Equal(w.Key, key) {
		return w
	}
	for i, overlay := range r.index.Overlays {
		writes := overlay[r.index.shard]
		at := search(writes, r.below[i], key)
		r.below[i] = at
		if at < len(writes) && bytes.Equal(writes[at].Key, key) {
			return &writes[at]
		}
	}
	return nil
}
