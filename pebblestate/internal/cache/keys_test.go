package cache

import (
	"encoding/binary"
	"slices"
	"strconv"
	"testing"

	"github.com/cespare/xxhash/v2"
)

func TestKeyFilterStaysWithinItsBudget(t *testing.T) {
	const words = 4 * minFilterWords
	b, f := budgetOf(2*8*words), new(keyFilter)
	var hashes []uint64
	for i := range uint64(2 * keysPerWord * words) {
		hash := xxhash.Sum64(binary.AppendUvarint(nil, i))
		if !f.excludes(hash) && f.missed(smallShardBytes+1) >= max(len(hashes), 1) {
			f.build(b, hashes, 1)
		}
		hashes = append(hashes, hash)
		f.add(hash)
	}
	if len(f.words) != words || b.filters.Load() != 8*words {
		t.Errorf("%d words, and %d bytes of the budget; want %d words", len(f.words), b.filters.Load(), words)
	}
	if slices.ContainsFunc(hashes, f.excludes) {
		t.Error("the filter hides a key")
	}
	excluded := 0
	for i := range 1000 {
		if f.excludes(xxhash.Sum64String("absent " + strconv.Itoa(i))) {
			excluded++
		}
	}
	if excluded < 900 {
		t.Errorf("at twice its capacity, the filter excludes %d of 1,000 absent keys", excluded)
	}
}
