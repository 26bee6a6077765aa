package model

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
)

// of is what an aggregate of rows comes to.
func (a Agg) of(rows []Row) []int64 {
	var ns, sorted []int64
	sum, odd := int64(0), int64(0)
	for _, r := range rows {
		ns = append(ns, r.N)
		sum += r.N
		if r.N%2 != 0 {
			odd++
		}
	}
	sorted = slices.Sorted(slices.Values(ns))
	n := len(ns)
	switch a {
	case Count:
		return []int64{int64(n)}
	case Sum:
		return []int64{sum}
	case Min:
		return []int64{sorted[0]}
	case Max:
		return []int64{sorted[n-1]}
	case First:
		return []int64{ns[0]}
	case Last:
		return []int64{ns[n-1]}
	case CountOdd:
		return []int64{odd}
	case Distinct:
		return []int64{int64(len(slices.Compact(sorted)))}
	case MinBy:
		return []int64{rows[slices.Index(ns, sorted[0])].At}
	case MaxBy:
		return []int64{rows[slices.Index(ns, sorted[n-1])].At}
	case Collect:
		return ns
	case FirstTwo:
		return ns[:min(n, 2)]
	case LastTwo:
		return ns[max(n-2, 0):]
	case TopTwo:
		top := slices.Compact(sorted)
		slices.Reverse(top)
		return top[:min(len(top), 2)]
	case Fields:
		return []int64{int64(n), sum, sorted[n-1], ns[n-1], int64(math.Float64bits(float64(sum) / float64(n)))}
	case TopTwoBy:
		return heaviest(rows, 2)
	case Median:
		return []int64{median(sorted)}
	case Variance, StdDev:
		if n < 2 {
			return []int64{-1}
		}
		squares := int64(0)
		for _, v := range ns {
			squares += v * v
		}
		v := float64(int64(n)*squares-sum*sum) / float64(n*(n-1))
		if a == StdDev {
			v = math.Sqrt(v)
		}
		return []int64{Thousandths(v)}
	case Reduce:
		acc := rows[0]
		for _, r := range rows[1:] {
			acc = ReduceIn(acc, r)
		}
		return WatchedRow(acc)
	case Combine:
		return []int64{ns[0], ns[n-1], sum}
	default:
	}
	var e Ends
	for _, r := range rows {
		e = FoldIn(e, r)
	}
	return []int64{e.F, e.L, e.S}
}

// heaviest lists the k distinct At with the greatest N, each with that N.
func heaviest(rows []Row, k int) (top []int64) {
	rows = slices.Clone(rows)
	slices.SortFunc(rows, func(a, b Row) int { return cmp.Or(cmp.Compare(b.N, a.N), cmp.Compare(a.At, b.At)) })
	seen := map[int64]bool{}
	for _, r := range rows {
		if !seen[r.At] && len(seen) < k {
			seen[r.At], top = true, append(top, r.At, r.N)
		}
	}
	return top
}

// median is as a sketch has it: cut to its first eight bits, but not beyond the least and the greatest number.
func median(sorted []int64) int64 {
	v, unit := sorted[(len(sorted)-1)/2], int64(1)
	for max(v, -v)/unit >= 256 {
		unit *= 2
	}
	return min(max(v/unit*unit, sorted[0]), sorted[len(sorted)-1])
}

// Where a key lies, and in which order keys come, follows from its bytes: docs/internals/values.md.

const shards = 256

func hash(b []byte) uint64 { return xxhash.Sum64(b) }

func shardOf(key string) int { return int(hash([]byte(key)) % shards) }

func textKey(s string) string { return "\x20" + strings.ReplaceAll(s, "\x00", "\x00\xff") + "\x00\x01" }

func numberKey(n int64) string { return "\x09" + ordered(n) }

func timeKey(ns int64) string { return "\x30" + ordered(ns) }

func ordered(n int64) string {
	return string(binary.BigEndian.AppendUint64(nil, uint64(n)^1<<63))
}

const trueKey = "\x05"
