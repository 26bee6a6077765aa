package longlist

import (
	"encoding/binary"
	"math"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/spill"
)

// Copies is how often a row is in memory while it is merged or read.
const Copies = 4

// checksPerLimit is how often a row is measured, on average, while it grows to the limit. The chance that it grows by
// as much again without a check is below exp(-checksPerLimit).
const checksPerLimit = 16

// Watch refuses a batch that adds to a row which has become too large to be read or compacted in memory.
//
// Batches add to a long row without reading it, so its size is unknown. A Watch samples the added bytes at a fixed
// interval, from a start that differs for each batch and shard. A row is measured when it receives a sampled byte. That
// needs no stored count, and works across any number of short runs.
type Watch struct {
	ceiling    int64
	step, left int64 // bytes between two checks, and until the next one
}

// Begin starts a shard of a batch. ceiling is spill.Limits.Ceiling.
func (w *Watch) Begin(ceiling int64, txid batch.Txid, shard int) {
	if ceiling == 0 {
		*w = Watch{left: math.MaxInt64}
		return
	}
	var seed [16]byte
	binary.LittleEndian.PutUint64(seed[:], uint64(txid))
	binary.LittleEndian.PutUint64(seed[8:], uint64(shard))
	step := max(ceiling/Copies/checksPerLimit, 1)
	*w = Watch{ceiling: ceiling, step: step, left: int64(xxhash.Sum64(seed[:]) % uint64(step))}
}

// Due counts bytes that are added to a row, and reports whether the caller must Check that row.
func (w *Watch) Due(added int) bool {
	w.left -= int64(added)
	if w.left >= 0 {
		return false
	}
	w.left = w.step - 1 - (-w.left-1)%w.step
	return true
}

// Fits reports whether a row of the given size is allowed.
func (w *Watch) Fits(size int) bool { return w.ceiling == 0 || Copies*int64(size) <= w.ceiling }

// Check fails if a row of the given size is too large. row names it.
func (w *Watch) Check(size int, row phrase.Phrase) error {
	if w.Fits(size) {
		return nil
	}
	content := spill.Content{
		Op: "process", Of: row, What: "its value, which has grown over many batches,",
		Remedy: remedy.FewerValues,
	}
	return content.Refusal(w.ceiling)
}
