package updater

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"
)

// hashEntry returns an entry's term in the digest of its map, which is 0 if the value is empty. It is part of the
// ledger's format.
//
// A change adds the term of the new entry and subtracts that of the old one. The sum therefore covers only what a batch
// leaves changed: not the order of the changes, and none that a failed call has reverted.
func hashEntry(key, value []byte) uint64 {
	if len(value) == 0 {
		return 0
	}
	var both [16]byte
	binary.LittleEndian.PutUint64(both[:8], xxhash.Sum64(key))
	binary.LittleEndian.PutUint64(both[8:], xxhash.Sum64(value))
	return xxhash.Sum64(both[:])
}
