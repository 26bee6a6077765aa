package protocol_test

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/spill"
)

// job is the simulated pipeline: two keyed stages, of which the first chooses the key of the second. Each stage folds
// its records into a hash in input order. A lost, repeated or reordered record, or a stale read, changes all later results.
type job struct {
	slots int
	keys  uint64 // of each stage
}

// rows holds the state, a slot's share of it, or a write set.
type rows map[uint64]uint64

// item is a record on its way to a key.
type item struct{ offset, key, value uint64 }

// span is the input of a batch. Two attempts of a batch have different salts, and therefore different write sets.
type span struct {
	from, to int
	salt     uint64
}

func mix(a, b uint64) uint64 {
	h := (a ^ b*0x9e3779b97f4a7c15 + 1) * 0xbf58476d1ce4e5b9
	return h ^ h>>29
}

func (j job) home(key uint64) int { return int(key % uint64(j.slots)) }

func (j job) read(offset, salt uint64) item {
	return item{offset, mix(offset, 0) % j.keys, mix(offset, salt)}
}

// sequential is the oracle: it computes a batch in one process, one record at a time, and returns the write set.
func (j job) sequential(before rows, in span) rows {
	state, writes := maps.Clone(before), rows{}
	for offset := in.from; offset < in.to; offset++ {
		it := j.read(uint64(offset), in.salt)
		state[it.key] = mix(state[it.key], it.value)
		second := j.keys + state[it.key]%j.keys
		state[second] = mix(state[second], state[it.key])
		writes[it.key], writes[second] = state[it.key], state[second]
	}
	return writes
}

// fold is one slot's part of a stage. It returns the items for the next stage.
func (j job) fold(in []item, get func(key uint64) uint64, writes rows) (out []item) {
	slices.SortFunc(in, func(a, b item) int { return cmp.Compare(a.offset, b.offset) })
	for _, it := range in {
		v, ok := writes[it.key]
		if !ok {
			v = get(it.key)
		}
		v = mix(v, it.value)
		writes[it.key] = v
		if it.key < j.keys {
			out = append(out, item{it.offset, j.keys + v%j.keys, v})
		}
	}
	return out
}

// frames returns the frame for each slot.
func (j job) frames(items []item) [][]byte {
	frames := make([][]byte, j.slots)
	for _, it := range items {
		to := j.home(it.key)
		frames[to] = appendWords(frames[to], it.offset, it.key, it.value)
	}
	return frames
}

func itemsOf(frames []*spill.Blocks) (items []item) {
	for _, frame := range frames {
		for w := range slices.Chunk(words(unpack(frame)), 3) {
			items = append(items, item{w[0], w[1], w[2]})
		}
	}
	return items
}

func (j job) share(all rows, slot int) rows {
	share := rows{}
	for key, v := range all {
		if j.home(key) == slot {
			share[key] = v
		}
	}
	return share
}

func (r rows) with(writes rows) rows {
	out := make(rows, len(r))
	maps.Copy(out, r)
	maps.Copy(out, writes)
	return out
}

// digest is a sum, so the digests of the slots add up to that of the whole.
func (r rows) digest() (sum uint64) {
	for key, v := range r {
		sum += mix(key, v)
	}
	return sum
}

func appendWords(dst []byte, words ...uint64) []byte {
	for _, w := range words {
		dst = binary.LittleEndian.AppendUint64(dst, w)
	}
	return dst
}

func words(b []byte) (out []uint64) {
	for w := range slices.Chunk(b, 8) {
		out = append(out, binary.LittleEndian.Uint64(w))
	}
	return out
}
