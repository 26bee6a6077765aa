package plan

import (
	"encoding/binary"

	"github.com/tridentd/tridentd/state"
)

// The key of a delta for an exchange that sorts its rows is the row's key, its order key, and the length of the order
// key. No key of a row is a prefix of another, so any sort by key, in memory or on disk, also orders each key's rows.
const orderLengthBytes = 4

// AddOrdered is Add for an exchange that sorts its rows. All deltas of such an exchange must be added with it.
func (d *Deltas) AddOrdered(key, orderKey, value []byte) error {
	var buf [128]byte
	both := append(append(buf[:0], key...), orderKey...)
	both = binary.BigEndian.AppendUint32(both, uint32(len(orderKey)))
	return d.AddAt(state.ShardOf(key, d.shards), both, value)
}

// WithoutOrderKey returns the key that was passed to AddOrdered, given that of the delta.
func WithoutOrderKey(both []byte) []byte {
	end := len(both) - orderLengthBytes
	end -= int(binary.BigEndian.Uint32(both[end:]))
	return both[:end:end]
}
