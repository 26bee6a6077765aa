package aggregate

import (
	"encoding/binary"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/plan"
)

// RewriteSeen converts the values of a Seen with a number of stored functions. origins has the previous position of each
// function among those, or plan.Added. An empty bucket is deleted, unless it has a timer.
func RewriteSeen(stored int, origins []int, hasWindows bool) plan.RewriteValue {
	to := &Seen{Functions: len(origins)}
	return func(val []byte) ([]byte, error) {
		r := enc.NewReader(val)
		var out []byte
		if hasWindows {
			out = enc.AppendVarint(out, r.Varint())
		}
		var entries [][]byte
		err := eachOffset(r.Rest(), stored, func(offset uint16, isCountedBy func(int) bool) {
			functions := make(FunctionSet, FunctionSetSize(len(origins)))
			for i, from := range origins {
				if from != plan.Added && isCountedBy(from) {
					functions.Add(i)
				}
			}
			if slices.Max(functions) > 0 {
				entries = append(entries, append(binary.BigEndian.AppendUint16(nil, offset), functions...))
			}
		})
		if err == nil && len(entries) == 0 && !hasWindows {
			return nil, plan.ErrRowDeleted
		}
		bucket := slices.Concat(entries...)
		if bitmapBytes := to.Functions << offsetBits / 8; err == nil && len(bucket) >= bitmapBytes {
			bucket = make([]byte, bitmapBytes)
			err = to.addToBitmap(bucket, entries, func([]byte) error { return nil })
		}
		return append(out, bucket...), err
	}
}

// EachSeen calls f for each offset that a function has counted, in a value of a Seen with windows.
func EachSeen(val []byte, functions int, f func(function int, offset uint16)) error {
	r := enc.NewReader(val)
	r.Varint()
	if err := r.Err(); err != nil {
		return err
	}
	return eachOffset(r.Rest(), functions, func(offset uint16, isCountedBy func(int) bool) {
		for function := range functions {
			if isCountedBy(function) {
				f(function, offset)
			}
		}
	})
}

// eachOffset calls f, in order, for each offset that a bucket may have.
func eachOffset(bucket []byte, functions int, f func(offset uint16, isCountedBy func(function int) bool)) error {
	switch size := OffsetBytes + FunctionSetSize(functions); {
	case len(bucket) == functions<<offsetBits/8:
		for offset := range 1 << offsetBits {
			f(uint16(offset), func(function int) bool { return FunctionSet(bucket).Has(offset*functions + function) })
		}
	case len(bucket)%size != 0:
		return errEntry
	default:
		for entry := range slices.Chunk(bucket, size) {
			f(offsetOf(entry), FunctionSet(entry[OffsetBytes:]).Has)
		}
	}
	return nil
}
