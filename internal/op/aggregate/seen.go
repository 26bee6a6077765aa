package aggregate

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Seen passes each value once to each count_distinct of an aggregate that takes no retractions.
//
// A key is that of a row of the aggregate, followed by a bucket, so the values of one group are spread over all shards.
// As in a Roaring bitmap, integers that differ only in their low bits share a bucket: see SplitInt. Any other value is
// a bucket of its own, with the offset 0.
//
// A delta is an entry: an offset in two bytes, big endian, and the FunctionSet that counts that value. So functions
// that count the same value under different conditions share its entry. An emitted row is the FunctionSet of those
// functions to which a value is new.
type Seen struct {
	plan.HoldsNothing
	Functions int           // how many count_distinct the aggregate has
	Window    *state.Window // nil without windows

	entries [][]byte
	fresh   FunctionSet
	val     []byte
}

// offsetBits decides what is stored, so a change needs a new semantics version.
const offsetBits = 12

// OffsetBytes is the length of the offset in an entry of a Seen.
const OffsetBytes = 2

// SplitInt returns the bucket of an integer, and its offset there.
func SplitInt(i int64) (bucket int64, offset uint16) {
	return i >> offsetBits, uint16(i & (1<<offsetBits - 1))
}

// JoinInt is the inverse of SplitInt.
func JoinInt(bucket int64, offset uint16) int64 { return bucket<<offsetBits | int64(offset) }

// FunctionSet has a bit for each count_distinct of an aggregate, in order.
type FunctionSet []byte

// FunctionSetSize returns the length of the FunctionSets of an aggregate.
func FunctionSetSize(functions int) int { return (functions + 7) / 8 }

// Add adds a function to the set.
func (s FunctionSet) Add(function int) { s[function/8] |= 1 << (function % 8) }

// Has reports whether the set has a function.
func (s FunctionSet) Has(function int) bool { return s[function/8]&(1<<(function%8)) != 0 }

var errEntry = errors.New("an entry of the distinct values is malformed")

// MergeFunctionSets appends the union of two FunctionSets.
func MergeFunctionSets(dst, a, b []byte) ([]byte, error) {
	if len(a) != len(b) {
		return dst, errEntry
	}
	for i := range a {
		dst = append(dst, a[i]|b[i])
	}
	return dst, nil
}

// SeenSchema returns the schema of a Seen, given the aggregate's schema and functions.
func SeenSchema(results state.Schema, functions []aggfunc.Call) state.Schema {
	key := append(slices.Clone(results.Key), state.Column{Name: "bucket", Type: "any"})
	s := state.Schema{Name: plan.RoleSeen.Of(results.Name), Kind: "opaque", Key: key}
	for i, f := range functions {
		if f.OncePerValue {
			s.Values = append(s.Values, state.Column{Name: fmt.Sprintf("values of function %d", i), Type: f.Type})
		}
	}
	return s
}

// InstallSeen makes e the exchange of a Seen with the settings of op, for an aggregate with the given windows. It
// returns the state of the values; the caller sets its TimeSources.
func InstallSeen(e *plan.Exchange, values state.Schema, op Seen, windows *plan.Windows) *plan.State {
	own := &plan.State{Schema: values}
	if !windows.ByEventTime() {
		own.Clock = plan.ClockBatch
	}
	e.Kind = &plan.Process{State: own, NewOperator: func() plan.Operator { return new(op) }}
	return own
}

// Key implements plan.Operator.
func (o *Seen) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	bucket := old
	o.val, keep = o.val[:0], true
	if o.Window != nil {
		var end int64
		if end, bucket, err = o.windowEnd(key, old); err != nil {
			return nil, false, err
		}
		o.val, keep = enc.AppendVarint(o.val, end), end > c.Now
	}
	start, size := len(o.val), OffsetBytes+FunctionSetSize(o.Functions)
	if slices.ContainsFunc(deltas, func(d []byte) bool { return len(d) != size || offsetOf(d)>>offsetBits != 0 }) {
		return nil, false, errEntry
	}
	switch bitmapBytes := o.Functions << offsetBits / 8; {
	case len(bucket) == bitmapBytes:
		o.val = append(o.val, bucket...)
		err = o.addToBitmap(o.val[start:], deltas, c.Emit)
	case len(bucket)%size != 0:
		err = errEntry
	default:
		if err = o.addToList(c, bucket, deltas); err == nil && len(o.val)-start >= bitmapBytes {
			o.entries = slices.AppendSeq(o.entries[:0], slices.Chunk(slices.Clone(o.val[start:]), size))
			o.val = append(o.val[:start], make([]byte, bitmapBytes)...)
			err = o.addToBitmap(o.val[start:], o.entries, func([]byte) error { return nil })
		}
	}
	return o.val, keep, err
}

// addToBitmap sets the bits of the entries, and calls emit with the functions to which each is new.
func (o *Seen) addToBitmap(bitmap []byte, entries [][]byte, emit func([]byte) error) error {
	for _, entry := range entries {
		first := int(offsetOf(entry)) * o.Functions
		functions := FunctionSet(entry[OffsetBytes:])
		changed := false
		if first >= 8*len(bitmap) {
			return errEntry
		}
		o.fresh = append(o.fresh[:0], make([]byte, len(functions))...)
		for f := range o.Functions {
			if at, bit := (first+f)/8, byte(1)<<((first+f)%8); functions.Has(f) && bitmap[at]&bit == 0 {
				bitmap[at], changed = bitmap[at]|bit, true
				o.fresh.Add(f)
			}
		}
		if !changed {
			continue
		}
		if err := emit(o.fresh); err != nil {
			return err
		}
	}
	return nil
}

// addToList appends to o.val the stored entries, merged with the deltas.
func (o *Seen) addToList(c *plan.KeyContext, stored []byte, deltas [][]byte) (err error) {
	o.entries = append(o.entries[:0], deltas...)
	slices.SortFunc(o.entries, func(a, b []byte) int { return int(offsetOf(a)) - int(offsetOf(b)) })
	for rest := o.entries; len(rest) > 0 && err == nil; {
		n := 1
		for n < len(rest) && offsetOf(rest[n]) == offsetOf(rest[0]) {
			n++
		}
		stored, err = o.add(c, stored, rest[:n])
		rest = rest[n:]
	}
	o.val = append(o.val, stored...)
	return err
}

func offsetOf(entry []byte) uint16 { return binary.BigEndian.Uint16(entry) }

// windowEnd returns the time at which a key's window closes, and the rest of its value.
func (o *Seen) windowEnd(key, old []byte) (end int64, entries []byte, _ error) {
	if old == nil {
		start, _, err := value.DecodeKey(key)
		if err != nil {
			return 0, nil, err
		}
		return o.Window.ClosingTime(start.Nanos()), nil, nil
	}
	r := enc.NewReader(old)
	return r.Varint(), r.Rest(), r.Err()
}

// add moves the stored entries up to the offset of the deltas to o.val, and merges the deltas into the one with that
// offset. It returns the entries after it.
func (o *Seen) add(c *plan.KeyContext, entries []byte, deltas [][]byte) (rest []byte, _ error) {
	size, offset := len(deltas[0]), offsetOf(deltas[0])
	at := size * sort.Search(len(entries)/size, func(i int) bool { return offsetOf(entries[i*size:]) >= offset })
	if at < len(entries) && offsetOf(entries[at:]) == offset {
		o.val = append(o.val, entries[:at+size]...)
		rest = entries[at+size:]
	} else {
		o.val = binary.BigEndian.AppendUint16(append(o.val, entries[:at]...), offset)
		rest = entries[at:]
		o.val = append(o.val, make([]byte, size-OffsetBytes)...)
	}
	counted, changed := o.val[len(o.val)-size+OffsetBytes:], false
	o.fresh = append(o.fresh[:0], make([]byte, len(counted))...)
	for _, d := range deltas {
		for i, bits := range d[OffsetBytes:] {
			bits &^= counted[i]
			if bits != 0 {
				counted[i] = counted[i] | bits
				o.fresh[i] = o.fresh[i] | bits
				changed = true
			}
		}
	}
	if !changed {
		return rest, nil
	}
	return rest, c.Emit(o.fresh)
}

// Wake implements plan.Operator.
func (o *Seen) Wake(val []byte) int64 {
	if o.Window == nil {
		return plan.NoWake
	}
	return opstate.WakeAt(enc.NewReader(val).Varint())
}

// SetsTimers implements plan.Pageable.
func (o *Seen) SetsTimers() bool { return o.Window != nil }

// DescribeRetention implements plan.RetentionDescriber.
func (o *Seen) DescribeRetention() (waiting, output string) {
	if o.Window == nil {
		return "each distinct value, indefinitely", ""
	}
	return "each distinct value until its window closes", ""
}

// Grows implements plan.Growing.
func (o *Seen) Grows(bool) string {
	if o.Window != nil {
		return ""
	}
	return "grows with the number of keys and values, because count_distinct() keeps every value"
}
