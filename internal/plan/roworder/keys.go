package roworder

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
)

// An order key is a string of bytes that sorts as its row does among those of a batch:
//
//	key     1, index of the range, offset, hops
//	        2, stage (4 bytes BE), event time (8 bytes BE, sign flipped), origin
//	origin  3, source, topic (each as enc.AppendKeyString), partition, offset, hops
//	        4, operator (likewise), its key (as value.AppendKeyBytes), hops, and optionally 255 and an input's origin
//	        5, shard, hops
//	        0, an origin of kind 4, for a row that began to wait before any step needed its origin
//
// All other fields are in the encoding of AppendNumber. Each task that sends a row adds a hop: numbers that order the
// rows which it makes of one input row, by branch and then by emission.
//
// A key is valid only within its batch. An origin can be compared with those of other batches. Operators store origins,
// so their encoding must not change.
const (
	originUnknown = iota
	keyOfRecord
	keyOfResult
	originInSource
	originInOperator
	originInTask
)

// beforeInputOrigin differs from the first byte of every number.
const beforeInputOrigin = 0xff

// resultHeadBytes is the length of what AppendResult appends.
const resultHeadBytes = 1 + 4 + 8

// RangeOf returns the index of a partition's range in a batch, or -1.
func RangeOf(b *batch.Batch, p batch.Partition) int {
	return slices.IndexFunc(b.Ranges, func(r batch.Range) bool { return r.Partition == p })
}

// AppendRecord appends the key of a source record.
func AppendRecord(dst []byte, rangeIndex int, offset int64) []byte {
	dst = AppendNumber(append(dst, keyOfRecord), int64(rangeIndex))
	return AppendNumber(dst, offset)
}

// AppendResult begins the key of a row that is ordered by its event time. An origin must follow.
func AppendResult(dst []byte, stage int, time int64) []byte {
	dst = binary.BigEndian.AppendUint32(append(dst, keyOfResult), uint32(stage))
	return binary.BigEndian.AppendUint64(dst, uint64(time)^1<<63)
}

// AppendTask appends the key of the rows of a later stage that stay in task order.
func AppendTask(dst []byte, stage, shard int) []byte {
	dst = AppendResult(dst, stage, math.MinInt64)
	return AppendNumber(append(dst, originInTask), int64(shard))
}

// AppendSourceOrigin appends the origin of a source record.
func AppendSourceOrigin(dst []byte, p batch.Partition, offset int64) []byte {
	return AppendNumber(appendPartition(dst, p), offset)
}

func appendPartition(dst []byte, p batch.Partition) []byte {
	dst = enc.AppendKeyString(append(dst, originInSource), p.Source)
	dst = enc.AppendKeyString(dst, p.Topic)
	return AppendNumber(dst, int64(p.Number))
}

// AppendOperatorOrigin appends the origin of the rows that an operator makes for one of its keys.
func AppendOperatorOrigin(dst []byte, operator string, key []byte) []byte {
	dst = enc.AppendKeyString(append(dst, originInOperator), operator)
	return value.AppendKeyBytes(dst, key)
}

// AppendUnknownOrigin is AppendOperatorOrigin for a waiting row that has no stored origin. Such a row is older than
// those that have one, so it sorts before them.
func AppendUnknownOrigin(dst []byte, operator string, key []byte) []byte {
	return AppendOperatorOrigin(append(dst, originUnknown), operator, key)
}

// AppendInputOrigin appends the origin of an input row to the key of its Framed result. That key must end with the
// result of AppendOperatorOrigin and a hop that no other result has, so that the addition does not affect its order.
func AppendInputOrigin(key, origin []byte) []byte {
	return append(append(key, beforeInputOrigin), origin...)
}

// InputOrigin returns the origin that AppendInputOrigin has added to another one, with all later hops. If there is
// none, it returns the given origin.
func InputOrigin(origin []byte) []byte {
	if origin[0] != originInOperator {
		return origin
	}
	hops := skipEscaped(skipEscaped(origin[1:])) // the operator and its key
	for len(hops) > 0 {
		if hops[0] == beforeInputOrigin {
			return hops[1:]
		}
		_, hops = readNumber(hops)
	}
	return origin
}

// AppendOrigin appends the origin of the row that has a key in a batch.
func AppendOrigin(dst []byte, b *batch.Batch, key []byte) []byte {
	if key[0] == keyOfResult {
		return append(dst, key[resultHeadBytes:]...)
	}
	rangeIndex, rest := readNumber(key[1:])
	return append(appendPartition(dst, b.Ranges[rangeIndex].Partition), rest...)
}

// HasRecord reports whether an origin is that of a source record.
func HasRecord(origin []byte) bool { return origin[0] == originInSource }

// IsOfTask reports whether an origin names only a task, so that it depends on the batches.
func IsOfTask(origin []byte) bool { return origin[0] == originInTask }

// RecordOf returns the source record of an origin that has one.
func RecordOf(origin []byte) (p batch.Partition, offset int64) {
	r := enc.NewReader(origin[1:])
	p = batch.Partition{Source: r.KeyString(), Topic: r.KeyString()}
	number, rest := readNumber(r.Rest())
	p.Number = int32(number)
	offset, _ = readNumber(rest)
	return p, offset
}

// Shard returns a shard for a key, such that the shards ascend with the keys and no partition is divided.
func Shard(key []byte, shards int) int {
	if rangeIndex := RangeIn(key); rangeIndex >= 0 {
		return min(rangeIndex, shards-1)
	}
	return shards - 1
}

// RangeIn returns the index of the range that a key names, or -1 if it is not the key of a record.
func RangeIn(key []byte) int {
	if key[0] == keyOfResult {
		return -1
	}
	rangeIndex, _ := readNumber(key[1:])
	return int(rangeIndex)
}

// AppendNumber appends a number that is not negative: its length in one byte, and then its bytes, big endian.
func AppendNumber(dst []byte, n int64) []byte {
	var all [8]byte
	binary.BigEndian.PutUint64(all[:], uint64(n))
	size := (bits.Len64(uint64(n)) + 7) / 8
	return append(append(dst, byte(size)), all[8-size:]...)
}

func readNumber(b []byte) (n int64, rest []byte) {
	end := 1 + int(b[0])
	for _, digit := range b[1:end] {
		n = n<<8 | int64(digit)
	}
	return n, b[end:]
}

// skipEscaped returns what follows the result of enc.AppendKeyString or value.AppendKeyBytes. Unlike their decoders, it
// does not allocate.
func skipEscaped(b []byte) []byte {
	_, rest, _ := bytes.Cut(b, []byte{0, 1})
	return rest
}
