package pebblestate

import (
	"bytes"
	"fmt"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"

	"github.com/tridentd/tridentd/internal/base/enc"
)

// A plan shares its block with the positions and the ledger. A block that is too large for the cache is loaded again for
// each read of those, so a large description is stored compressed.
const (
	maxUncompressedPlan = 1 << 20
	maxExpandedPlan     = 1 << 31 // bounds what a damaged value can allocate
)

// compressedPlan has both forms of a description. They are never modified.
type compressedPlan struct{ stored, description []byte }

// lastExpanded spares a run from expanding the same description many times.
var lastExpanded atomic.Pointer[compressedPlan]

func compressPlan(description []byte) []byte {
	w, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	if err != nil {
		panic(err) // the options are valid
	}
	return w.EncodeAll(description, nil)
}

// expandPlan is the inverse of compressPlan. The caller must not modify the result.
func expandPlan(stored []byte) ([]byte, error) {
	if last := lastExpanded.Load(); last != nil && bytes.Equal(last.stored, stored) {
		return last.description, nil
	}
	r, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxExpandedPlan))
	if err != nil {
		panic(err) // the options are valid
	}
	defer r.Close()
	description, err := r.DecodeAll(stored, nil)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", enc.ErrMalformed, err)
	}
	lastExpanded.Store(&compressedPlan{stored: bytes.Clone(stored), description: description})
	return description, nil
}
