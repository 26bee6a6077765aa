package inbox

import (
	"fmt"
	"runtime"
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/pebblestate"
)

// The copy of a table is read once, and then stays in the store as long as its ledger entry. Its segments are therefore
// compressed more strongly than the store's blocks, which must be quick to read.

const (
	// compressedVersion is the first byte of a compressed segment. A Zstandard frame with the encoded segment follows.
	compressedVersion = 2
	// maxCompressedBytes is the largest segment that is compressed. It bounds the memory of the extra copy.
	maxCompressedBytes = 4 << 20
	// maxEncoders is enough to keep up with one receiver. Each encoder keeps about a megabyte.
	maxEncoders = 4
)

var encoder = sync.OnceValue(func() *zstd.Encoder {
	encoders := min(runtime.GOMAXPROCS(0), maxEncoders)
	e, err := zstd.NewWriter(nil,
		zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(encoders), zstd.WithWindowSize(segmentBytes))
	invariant.Check(err == nil, "the options of the encoder are invalid: %v", err)
	return e
})

var decoder = sync.OnceValue(func() *zstd.Decoder {
	d, err := zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxCompressedBytes))
	invariant.Check(err == nil, "the options of the decoder are invalid: %v", err)
	return d
})

// isBulk reports whether a segment is from the middle of a copy or a large transaction, and has the records of only one
// table. Only such segments are compressed, because one with several tables would be decompressed once for each.
func (s *segment) isBulk() bool { return s.ending == withinTransaction && len(s.parts) == 1 }

// compress returns the compressed form of an encoded segment, or the segment itself if that is no larger.
func compress(data []byte) []byte {
	if len(data) > maxCompressedBytes {
		return data
	}
	compressed := append(make([]byte, 0, len(data)/2), compressedVersion)
	compressed = encoder().EncodeAll(data, compressed)
	if len(compressed) >= len(data) {
		return data
	}
	return compressed
}

// compressBulk compresses the bulk segments of a write, as many at a time as there are encoders. of describes each
// segment.
func compressBulk(segments []pebblestate.InputSegment, of []*closed) {
	var all sync.WaitGroup
	for i := range segments {
		if of[i].isBulk() {
			all.Go(func() { segments[i].Data = compress(segments[i].Data) })
		}
	}
	all.Wait()
}

func isCompressed(stored []byte) bool { return len(stored) > 0 && stored[0] == compressedVersion }

// hasUsualSize reports whether a compressed segment is not much larger than segmentBytes once it is decompressed.
func hasUsualSize(compressed []byte) bool {
	var h zstd.Header
	return h.Decode(compressed[1:]) == nil && h.HasFCS && h.FrameContentSize <= 2*segmentBytes
}

// decompress appends the encoded segment to dst.
func decompress(dst, compressed []byte) ([]byte, error) {
	return decoder().DecodeAll(compressed[1:], dst)
}

// storedSegment reads an encoded segment from the store, and decompresses it if necessary.
func storedSegment(snap *pebblestate.Snapshot, log string, number uint64) (data []byte, ok bool, err error) {
	data, ok, err = pebblestate.ReadInputSegment(snap, log, number)
	if err != nil || !isCompressed(data) {
		return data, ok, err
	}
	data, err = decompress(nil, data)
	if err != nil {
		return nil, false, corrupt(log, fmt.Errorf("segment %d: %w", number, err))
	}
	return data, true, nil
}
