package aggcell

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/value"
)

// A histogram divides the range between consecutive powers of two into bucketParts buckets of equal width. Replacing a
// number with the boundary of its bucket therefore has a relative error below 1/bucketParts. Integers of up to
// bucketBits+1 bits are boundaries, so they are exact.
const (
	bucketBits  = 7
	bucketParts = 1 << bucketBits
	bucketShift = 52 - bucketBits
)

// Histogram counts numbers in buckets of bounded relative width, like DDSketch. It takes the bucket from the high bits
// of the float instead of a logarithm, whose last digit can differ between processors. The counts are integers and the
// buckets are fixed, so the encoding does not depend on the order of the numbers.
//
// The payload of TagQuantile has these parts, in which a float is 8 bytes, little endian:
//   - p, as a float.
//   - The number of NaNs and the number of buckets, as uvarints.
//   - The smallest and the largest number, as floats, unless there are no buckets.
//   - For each bucket, its number minus that of the previous bucket (or minus 0) as a varint, and its count as a
//     uvarint.
type Histogram struct {
	fault
	P      float64
	nans   int64
	least  float64
	most   float64
	bucket []int32 // sorted
	n      []int64
}

// bucketOf returns the number of the bucket for f, which must not be NaN. Bucket numbers are ordered like the floats.
// Subnormal floats count as 0.
func bucketOf(f float64) int32 {
	b := int32(math.Float64bits(math.Abs(f)) >> bucketShift)
	switch {
	case b < bucketParts:
		return 0
	case f < 0:
		return -b
	}
	return b
}

// border returns the number that represents a bucket, which is its boundary nearest to 0.
func border(bucket int32) float64 {
	f := math.Float64frombits(uint64(max(bucket, -bucket)) << bucketShift)
	if bucket < 0 {
		return -f
	}
	return f
}

// Add adds the number x, unless it is null.
func (h *Histogram) Add(x, _ value.Value) error {
	switch x.Kind() {
	case value.Null:
		return nil
	case value.Int:
		return h.add(float64(x.Int()))
	case value.Float:
		return h.add(x.Float())
	case value.Decimal:
		return h.add(x.Decimal().Float64())
	default:
		return errNoNumber
	}
}

func (h *Histogram) add(f float64) error {
	if f != f {
		h.nans++
		return nil
	}
	f = canonical(f)
	if len(h.bucket) == 0 {
		h.least, h.most = f, f
	}
	h.least, h.most = min(h.least, f), max(h.most, f)
	return h.count(bucketOf(f), 1)
}

func (h *Histogram) count(bucket int32, n int64) error {
	i, found := slices.BinarySearch(h.bucket, bucket)
	if !found {
		h.bucket, h.n = slices.Insert(h.bucket, i, bucket), slices.Insert(h.n, i, n)
		return nil
	}
	sum, ok := addCount(h.n[i], n)
	if !ok {
		return errTooMany
	}
	h.n[i] = sum
	return nil
}

// Append appends the cell.
func (h *Histogram) Append(dst []byte) []byte { return h.append(append(dst, byte(TagQuantile))) }

func (h *Histogram) append(dst []byte) []byte {
	dst = appendFloat(dst, h.P)
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(h.nans)), uint64(len(h.bucket)))
	if len(h.bucket) == 0 {
		return dst
	}
	dst = appendFloat(appendFloat(dst, h.least), h.most)
	last := int32(0)
	for i, b := range h.bucket {
		dst = binary.AppendUvarint(binary.AppendVarint(dst, int64(b-last)), uint64(h.n[i]))
		last = b
	}
	return dst
}

var errBuckets = errors.New("its buckets are out of order")

// Read decodes the payload at the start of b, and returns the remaining bytes.
func (h *Histogram) Read(b []byte) (rest []byte, err error) {
	if h.P, b, err = readFloat(b); err != nil {
		return nil, err
	}
	if !(h.P > 0 && h.P <= 1) {
		return nil, errShare
	}
	if h.nans, b, err = readCount(b); err != nil {
		return nil, err
	}
	n, w := binary.Uvarint(b)
	if w <= 0 || n > uint64(len(b)) {
		return nil, ErrCut
	}
	b = b[w:]
	if n == 0 {
		return b, nil
	}
	if h.least, b, err = readFloat(b); err != nil {
		return nil, err
	}
	if h.most, b, err = readFloat(b); err != nil {
		return nil, err
	}
	h.bucket, h.n = make([]int32, n), make([]int64, n)
	const last = math.MaxInt64 >> bucketShift
	at := int64(0)
	for i := range h.bucket {
		step, w := binary.Varint(b)
		if w <= 0 {
			return nil, ErrCut
		}
		b = b[w:]
		if step > 2*last || step < -last || i > 0 && step <= 0 {
			return nil, errBuckets
		}
		at += step
		if at > last || at < -last {
			return nil, errBuckets
		}
		h.bucket[i] = int32(at)
		if h.n[i], b, err = readCount(b); err != nil {
			return nil, err
		}
	}
	return b, nil
}

func readFloat(b []byte) (float64, []byte, error) {
	if len(b) < 8 {
		return 0, nil, ErrCut
	}
	return math.Float64frombits(binary.LittleEndian.Uint64(b)), b[8:], nil
}

func mergeQuantile(dst, a, b []byte) (merged, restA, restB []byte, err error) {
	var x, y Histogram
	if restA, err = x.Read(a); err != nil {
		return dst, nil, nil, err
	}
	if restB, err = y.Read(b); err != nil {
		return dst, nil, nil, err
	}
	if x.P != y.P {
		return dst, nil, nil, parameterMismatch(x.P, y.P)
	}
	if err := x.merge(&y); err != nil {
		return dst, nil, nil, err
	}
	return x.append(dst), restA, restB, nil
}

func (h *Histogram) merge(o *Histogram) error {
	nans, ok := addCount(h.nans, o.nans)
	if !ok {
		return errTooMany
	}
	h.nans = nans
	switch {
	case len(o.bucket) == 0:
		return nil
	case len(h.bucket) == 0:
		h.least, h.most = o.least, o.most
	}
	h.least, h.most = min(h.least, o.least), max(h.most, o.most)
	buckets, counts := make([]int32, 0, len(h.bucket)+len(o.bucket)), make([]int64, 0, len(h.bucket)+len(o.bucket))
	for i, k := 0, 0; i < len(h.bucket) || k < len(o.bucket); {
		switch {
		case k == len(o.bucket) || i < len(h.bucket) && h.bucket[i] < o.bucket[k]:
			buckets = append(buckets, h.bucket[i])
			counts = append(counts, h.n[i])
			i++
		case i == len(h.bucket) || o.bucket[k] < h.bucket[i]:
			buckets = append(buckets, o.bucket[k])
			counts = append(counts, o.n[k])
			k++
		default:
			sum, ok := addCount(h.n[i], o.n[k])
			if !ok {
				return errTooMany
			}
			buckets = append(buckets, h.bucket[i])
			counts = append(counts, sum)
			i, k = i+1, k+1
		}
	}
	h.bucket, h.n = buckets, counts
	return nil
}

// Result estimates the p-quantile as the boundary of the bucket that contains it, clamped to the smallest and largest
// number seen. NaNs sort above all numbers.
func (h *Histogram) Result() (value.Value, error) {
	total := h.nans
	for _, n := range h.n {
		sum, ok := addCount(total, n)
		if !ok {
			return value.NullValue(), errTooMany
		}
		total = sum
	}
	if total == 0 {
		return value.NullValue(), nil
	}
	rank := aggfunc.QuantileRank(h.P, total)
	for i, n := range h.n {
		rank -= n
		if rank <= 0 {
			return value.FloatOf(min(max(border(h.bucket[i]), h.least), h.most)), nil
		}
	}
	return value.FloatOf(math.NaN()), nil
}

// Detach turns a shallow copy into one that changes to the original do not affect.
func (h *Histogram) Detach() { h.bucket, h.n = slices.Clone(h.bucket), slices.Clone(h.n) }

var errShare = errors.New("expected a number above 0 and up to 1")

// ParseQuantile parses the parameter p of a quantile.
func ParseQuantile(p string) (float64, error) {
	d, err := decimal.Parse(p)
	if err != nil || d.Sign() <= 0 || d.Cmp(decimal.FromInt(1)) > 0 {
		return 0, errShare
	}
	return d.Float64(), nil
}
