package container

import (
	"encoding/binary"
	"math"
)

// runReader reads integers in Parquet's hybrid of run-length encoding and bit packing. It does not expand the runs,
// because a few bytes can stand for billions of values.
type runReader struct {
	data  []byte // the runs that have not begun
	width uint64 // bits of a value, up to 32

	left     uint64 // values of the current run
	repeated uint32 // its value, if packed is nil
	packed   []byte
	bit      uint64 // of the next value in packed
	reversed bool   // packed starts with the most significant bit
}

func newRunReader(data []byte, width int) runReader {
	if width == 0 {
		return runReader{left: math.MaxUint64}
	}
	return runReader{data: data, width: uint64(width)}
}

// newBitPackedReader returns a reader of the deprecated encoding BIT_PACKED, which is one run without a header.
func newBitPackedReader(data []byte, width int) runReader {
	return runReader{width: uint64(width), left: uint64(8 * len(data) / width), packed: data, reversed: true}
}

// next returns the next value, or false if there is none.
func (r *runReader) next() (uint32, bool) {
	for r.left == 0 {
		if !r.beginRun() {
			return 0, false
		}
	}
	r.left--
	if r.packed == nil {
		return r.repeated, true
	}
	var word [8]byte
	if from := r.packed[r.bit/8:]; len(from) >= len(word) {
		word = [8]byte(from)
	} else {
		copy(word[:], from)
	}
	shift := r.bit % 8
	r.bit += r.width
	if r.reversed {
		return uint32(binary.BigEndian.Uint64(word[:]) << shift >> (64 - r.width)), true
	}
	return uint32(binary.LittleEndian.Uint64(word[:]) >> shift & (1<<r.width - 1)), true
}

func (r *runReader) beginRun() bool {
	header, n := binary.Uvarint(r.data)
	if n <= 0 || header > math.MaxUint32 {
		return false
	}
	r.data = r.data[n:]
	if header&1 == 1 { // groups of eight values; some writers cut the last group short
		size := min((header>>1)*r.width, uint64(len(r.data)))
		r.packed = r.data[:size]
		r.data = r.data[size:]
		r.bit = 0
		r.left = 8 * size / r.width
		return true
	}
	var value [4]byte
	size := int(r.width+7) / 8
	if copy(value[:size], r.data) < size {
		return false
	}
	r.packed = nil
	r.data = r.data[size:]
	r.repeated = binary.LittleEndian.Uint32(value[:])
	r.left = header >> 1
	return true
}
