package aggcell

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/base/value"
)

// Registers of HyperLogLog.
const (
	hllBits      = 14
	hllRegisters = 1 << hllBits
	hllMaxRank   = 64 - hllBits + 1
	hllRankBits  = 6
	// hllDense is the size in bytes of all registers, at hllRankBits each.
	hllDense = hllRegisters * hllRankBits / 8
	// hllExact is the largest number of distinct values that is counted exactly.
	hllExact = 128
	// hllFew is the largest number of nonzero registers that are kept in a sorted list instead of a dense array.
	hllFew = 1024
)

// HyperLogLog counts distinct values by their hashes. It stores up to hllExact hashes, and switches to an estimate
// beyond that. The first hllBits of a hash then select a register. The register keeps the highest rank that it has
// seen, which is the number of leading zeros in the remaining bits, plus one. Both the content and its encoding depend
// only on the set of values, not on their order. The hash is the xxHash64 of a value's key encoding.
//
// The first byte of the payload of TagDistinct selects one of three forms:
//   - 0 (exact): the number of hashes as a uvarint, then the sorted hashes, 8 bytes each, big endian.
//   - 1 (sparse): the number of nonzero registers as a uvarint, then the uvarint gap<<6 | rank for each. The gap is the
//     register's number minus that of the previous one, or minus 0 for the first.
//   - 2 (dense): all registers, 6 bits each, starting with the low bits of a byte.
//
// Form 0 is used for up to hllExact values. Beyond that, form 1 is used if it is shorter than form 2.
type HyperLogLog struct {
	fault
	hashes  []uint64 // sorted; used until there are more than hllExact
	many    bool     // the registers are in use instead of hashes
	list    []uint32 // the nonzero registers as number<<6 | rank, sorted; used while dense is nil
	dense   []uint8  // the rank of each register, by its number
	scratch []byte
}

// Add adds x, unless it is null.
func (h *HyperLogLog) Add(x, _ value.Value) error {
	if x.IsNull() {
		return nil
	}
	h.scratch = value.AppendKey(h.scratch[:0], x)
	h.add(xxhash.Sum64(h.scratch))
	return nil
}

func (h *HyperLogLog) add(hash uint64) {
	if !h.many {
		i, found := slices.BinarySearch(h.hashes, hash)
		if found {
			return
		}
		if len(h.hashes) < hllExact {
			h.hashes = slices.Insert(h.hashes, i, hash)
			return
		}
		h.useRegisters()
	}
	h.raise(uint32(hash>>(64-hllBits)), uint8(bits.LeadingZeros64(hash<<hllBits|1<<(hllBits-1))+1))
}

// useRegisters switches from exact hashes to registers.
func (h *HyperLogLog) useRegisters() {
	if h.many {
		return
	}
	hashes := h.hashes
	h.many, h.hashes = true, nil
	for _, hash := range hashes {
		h.add(hash)
	}
}

// raise sets a register to rank, unless it is already higher.
func (h *HyperLogLog) raise(number uint32, rank uint8) {
	if h.dense != nil {
		h.dense[number] = max(h.dense[number], rank)
		return
	}
	i, _ := slices.BinarySearch(h.list, number<<hllRankBits)
	switch e := number<<hllRankBits | uint32(rank); {
	case i < len(h.list) && h.list[i]>>hllRankBits == number:
		h.list[i] = max(h.list[i], e)
	case len(h.list) < hllFew:
		h.list = slices.Insert(h.list, i, e)
	default:
		h.makeDense()
		h.raise(number, rank)
	}
}

// makeDense switches from the sorted list of registers to the dense array.
func (h *HyperLogLog) makeDense() {
	if h.dense == nil {
		h.dense = make([]uint8, hllRegisters)
		for _, e := range h.list {
			h.dense[e>>hllRankBits] = uint8(e & (1<<hllRankBits - 1))
		}
		h.list = nil
	}
}

// each calls f with the registers that aren't 0, in order.
func (h *HyperLogLog) each(f func(number uint32, rank uint8)) {
	for _, e := range h.list {
		f(e>>hllRankBits, uint8(e&(1<<hllRankBits-1)))
	}
	for i, r := range h.dense {
		if r != 0 {
			f(uint32(i), r)
		}
	}
}

// Append appends the cell.
func (h *HyperLogLog) Append(dst []byte) []byte { return h.append(append(dst, byte(TagDistinct))) }

func (h *HyperLogLog) append(dst []byte) []byte {
	if !h.many {
		dst = binary.AppendUvarint(append(dst, 0), uint64(len(h.hashes)))
		for _, hash := range h.hashes {
			dst = binary.BigEndian.AppendUint64(dst, hash)
		}
		return dst
	}
	n := uint64(0)
	h.each(func(uint32, uint8) { n++ })
	start := len(dst)
	dst = binary.AppendUvarint(append(dst, 1), n)
	last := uint32(0)
	h.each(func(number uint32, rank uint8) {
		if len(dst)-start <= hllDense {
			dst = binary.AppendUvarint(dst, uint64(number-last)<<hllRankBits|uint64(rank))
			last = number
		}
	})
	if len(dst)-start <= hllDense {
		return dst
	}
	dst = append(dst[:start], 2)
	at := len(dst)
	dst = append(dst, make([]byte, hllDense)...)
	packed := dst[at:]
	h.each(func(number uint32, rank uint8) {
		bit := number * hllRankBits
		packed[bit/8] |= rank << (bit % 8)
		if over := 8 - bit%8; over < hllRankBits {
			packed[bit/8+1] |= rank >> over
		}
	})
	return dst
}

// Read merges the payload at the start of b into h.
func (h *HyperLogLog) Read(b []byte) (rest []byte, err error) {
	if len(b) == 0 {
		return nil, ErrCut
	}
	form, b := b[0], b[1:]
	switch form {
	case 0:
		n, w := binary.Uvarint(b)
		if w <= 0 || n > hllExact || uint64(len(b)-w) < 8*n {
			return nil, ErrCut
		}
		b = b[w:]
		for range n {
			h.add(binary.BigEndian.Uint64(b))
			b = b[8:]
		}
		return b, nil
	case 1:
		h.useRegisters()
		n, w := binary.Uvarint(b)
		if w <= 0 || n > hllRegisters {
			return nil, ErrCut
		}
		b = b[w:]
		if n > hllFew {
			h.makeDense()
		}
		number := uint64(0)
		for i := range n {
			e, w := binary.Uvarint(b)
			if w <= 0 {
				return nil, ErrCut
			}
			b = b[w:]
			step, rank := e>>hllRankBits, e&(1<<hllRankBits-1)
			number += step
			if step >= hllRegisters || number >= hllRegisters || i > 0 && step == 0 || rank == 0 || rank > hllMaxRank {
				return nil, errRegister
			}
			h.raise(uint32(number), uint8(rank))
		}
		return b, nil
	case 2:
		if len(b) < hllDense {
			return nil, ErrCut
		}
		h.useRegisters()
		h.makeDense()
		for i := range h.dense {
			bit := i * hllRankBits
			r := b[bit/8] >> (bit % 8)
			if over := 8 - bit%8; over < hllRankBits {
				r |= b[bit/8+1] << over
			}
			r &= 1<<hllRankBits - 1
			if r > hllMaxRank {
				return nil, errRegister
			}
			h.dense[i] = max(h.dense[i], r)
		}
		return b[hllDense:], nil
	}
	return nil, errRegister
}

var errRegister = fmt.Errorf("a register is out of range")

func mergeDistinct(dst, a, b []byte) (merged, restA, restB []byte, err error) {
	var h HyperLogLog
	if restA, err = h.Read(a); err != nil {
		return dst, nil, nil, err
	}
	if restB, err = h.Read(b); err != nil {
		return dst, nil, nil, err
	}
	return h.append(dst), restA, restB, nil
}

// Estimate returns the number of distinct values. With registers it uses Ertl's improved estimator, which needs no bias
// correction tables and works up to 2^64. The float64 conversions prevent fused multiply-add, so that all processors
// give the same result.
func (h *HyperLogLog) Estimate() int64 {
	if !h.many {
		return int64(len(h.hashes))
	}
	var ranks [hllMaxRank + 1]int
	ranks[0] = hllRegisters
	h.each(func(_ uint32, rank uint8) {
		ranks[rank]++
		ranks[0]--
	})
	const m = float64(hllRegisters)
	z := m * hllTau(1-float64(ranks[hllMaxRank])/m)
	for k := hllMaxRank - 1; k >= 1; k-- {
		z = 0.5 * float64(z+float64(ranks[k]))
	}
	z += float64(m * hllSigma(float64(ranks[0])/m))
	return int64(math.Round(float64(m*m) / (2 * math.Ln2) / z))
}

// hllSigma corrects for registers that are 0.
func hllSigma(x float64) float64 {
	if x == 1 {
		return math.Inf(1)
	}
	y, z := 1.0, x
	for {
		x *= x
		was := z
		z += float64(x * y)
		y += y
		if z == was {
			return z
		}
	}
}

// hllTau corrects for registers that are full.
func hllTau(x float64) float64 {
	if x == 0 || x == 1 {
		return 0
	}
	y, z := 1.0, 1-x
	for {
		x = math.Sqrt(x)
		was := z
		y *= 0.5
		d := 1 - x
		z -= float64(float64(d*d) * y)
		if z == was {
			return z / 3
		}
	}
}

// Result returns the estimate as a value.
func (h *HyperLogLog) Result() value.Value { return value.IntOf(h.Estimate()) }

// Detach turns a shallow copy into one that changes to the original do not affect.
func (h *HyperLogLog) Detach() {
	h.hashes = slices.Clone(h.hashes)
	h.list = slices.Clone(h.list)
	h.dense = slices.Clone(h.dense)
	h.scratch = nil
}
