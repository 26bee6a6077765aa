package changelog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/enc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/value"
	"github.com/tridentd/tridentd/state"
)

// Seen passes each value once to each count_distinct of an aggregate that takes no retractions.
//
// A key is that of a row of the aggregate, followed by a value. Each value is a key of its own, so that the values of
// one group are spread over all shards. Deltas and emitted rows are FunctionSets, so functions that count the same
// value under different conditions share its key.
type Seen struct {
	Window *state.Window // nil without windows

	fresh FunctionSet
	val   []byte
}

// FunctionSet has a bit for each function of an aggregate, by position.
type FunctionSet []byte

// FunctionSetSize returns the length of the FunctionSets of an aggregate.
func FunctionSetSize(functions int) int { return (functions + 7) / 8 }

// Add adds a function to the set.
func (s FunctionSet) Add(function int) { s[function/8] |= 1 << (function % 8) }

// Has reports whether the set has a function.
func (s FunctionSet) Has(function int) bool { return s[function/8]&(1<<(function%8)) != 0 }

var errFunctionSet = errors.New("the sets of functions that have counted a value differ in length")

// MergeFunctionSets appends the union of two FunctionSets.
func MergeFunctionSets(dst, a, b []byte) ([]byte, error) {
	if len(a) != len(b) {
		return dst, errFunctionSet
	}
	for i := range a {
		dst = append(dst, a[i]|b[i])
	}
	return dst, nil
}

// SeenSchema returns the schema of a Seen, given that of the aggregate.
func SeenSchema(results state.Schema) state.Schema {
	key := append(slices.Clone(results.Key), state.Column{Name: "counted", Type: "any"})
	s := state.Schema{Name: results.Name + plan.SeenSuffix, Kind: "opaque", Key: key}
	for i, c := range results.Values {
		if c.Agg == "count_distinct" {
			s.Values = append(s.Values, state.Column{Name: fmt.Sprintf("function %d", i), Type: c.Type})
		}
	}
	return s
}

// Key implements plan.Operator. The value is the end of the window, if there is one, and the functions that have
// counted the key.
func (o *Seen) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	o.val, keep = append(o.val[:0], old...), true
	if o.Window != nil && old == nil {
		start, _, err := value.DecodeKey(key)
		if err != nil {
			return nil, false, err
		}
		o.val = enc.AppendVarint(o.val, o.Window.End(start.Nanos()))
	}
	r := enc.NewReader(o.val)
	if o.Window != nil {
		keep = r.Varint() > c.Now
	}
	if r.Err() != nil || len(deltas) == 0 {
		return o.val, keep, r.Err()
	}
	size, at := len(deltas[0]), len(o.val)-len(r.Rest())
	o.val = append(o.val, make([]byte, max(at+size-len(o.val), 0))...)
	o.fresh = append(o.fresh[:0], make([]byte, size)...)
	counted, changed := o.val[at:], false
	for _, d := range deltas {
		if len(d) != size {
			return nil, false, errFunctionSet
		}
		for i, bits := range d {
			if bits &^= counted[i]; bits != 0 {
				counted[i], o.fresh[i], changed = counted[i]|bits, o.fresh[i]|bits, true
			}
		}
	}
	if changed {
		err = c.Emit(o.fresh)
	}
	return o.val, keep, err
}

// Wake implements plan.Operator.
func (o *Seen) Wake(val []byte) int64 {
	if o.Window == nil {
		return plan.NoWake
	}
	return wakeAt(enc.NewReader(val).Varint())
}

// Keeps implements plan.Keeping.
func (o *Seen) Keeps() (waiting, output string) {
	if o.Window == nil {
		return "each distinct value, indefinitely", ""
	}
	return "each distinct value until its window closes", ""
}
