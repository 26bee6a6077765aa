package vecop

import (
	"encoding/binary"
	"errors"

	"github.com/tridentd/tridentd/internal/base/value"
)

var errTruncated = errors.New("a group of rows is cut off")

// viewKey appends to dst all values of b, which is in the key encoding. Strings may refer to b.
func viewKey(dst []value.Value, b []byte) ([]value.Value, error) {
	for len(b) > 0 {
		v, rest, err := value.ViewKey(b)
		if err != nil {
			return dst, err
		}
		dst = append(dst, v)
		b = rest
	}
	return dst, nil
}

// nextDelta splits the first delta off the concatenated deltas of a shuffle. b is not empty.
func nextDelta(b []byte) (side int, row, rest []byte, err error) {
	n, w := binary.Uvarint(b[1:])
	if b[0] > 1 || w <= 0 || n > uint64(len(b)-1-w) {
		return 0, nil, nil, errTruncated
	}
	return int(b[0]), b[1+w : 1+w+int(n)], b[1+w+int(n):], nil
}

// readVarint splits a varint off b.
func readVarint(b []byte) (v int64, rest []byte, err error) {
	v, n := binary.Varint(b)
	if n <= 0 {
		return 0, nil, errTruncated
	}
	return v, b[n:], nil
}

// recordRef identifies the record that a forwarded row comes from. The zero value stands for no single record.
type recordRef struct {
	Partition int64 // 1 + the index in the batch's ranges
	Offset    int64
	Timestamp int64 // that of the record
	NeverLate bool  // see task.neverLate
}

// Append appends the reference.
func (r recordRef) Append(dst []byte) []byte {
	if r.NeverLate {
		r.Partition = ^r.Partition
	}
	dst = binary.AppendVarint(dst, r.Partition)
	dst = binary.AppendVarint(dst, r.Offset)
	return binary.AppendVarint(dst, r.Timestamp)
}

// Read reads what Append has appended, and returns the rest of b.
func (r *recordRef) Read(b []byte) (rest []byte, err error) {
	if r.Partition, b, err = readVarint(b); err == nil {
		r.Offset, b, err = readVarint(b)
	}
	if err == nil {
		r.Timestamp, b, err = readVarint(b)
	}
	r.NeverLate = r.Partition < 0
	if r.NeverLate {
		r.Partition = ^r.Partition
	}
	return b, err
}
