package changelog

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/enc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/value"
	"github.com/tridentd/tridentd/state"
)

// Seen emits each key once while its window is open. It serves count_distinct in tumbling and sliding windows.
//
// A key is that of a row of the aggregate, followed by the position of the function and by the value that it counts. Its
// deltas are ignored. Each value is a key of its own, so that the values of one group are spread over all shards.
type Seen struct {
	Window *state.Window

	val []byte
}

// SeenSchema returns the schema of a Seen, given that of the aggregate.
func SeenSchema(results state.Schema) state.Schema {
	key := append(slices.Clone(results.Key), state.Column{Name: "function", Type: "int"}, state.Column{Name: "counted", Type: "any"})
	s := state.Schema{Name: results.Name + plan.SeenSuffix, Kind: "opaque", Key: key}
	for i, c := range results.Values {
		if c.Agg == "count_distinct" {
			s.Values = append(s.Values, state.Column{Name: fmt.Sprintf("function %d", i), Type: c.Type})
		}
	}
	return s
}

// Key implements plan.Operator. The value is the end of the window.
func (o *Seen) Key(c *plan.KeyContext, key, old []byte, _ [][]byte) (_ []byte, keep bool, err error) {
	if old != nil {
		return old, enc.NewReader(old).Varint() > c.Now, nil
	}
	start, _, err := value.DecodeKey(key)
	if err != nil {
		return nil, false, err
	}
	end := o.Window.End(start.Nanos())
	o.val = enc.AppendVarint(o.val[:0], end)
	return o.val, end > c.Now, c.Emit(nil)
}

// Wake implements plan.Operator.
func (*Seen) Wake(val []byte) int64 { return wakeAt(enc.NewReader(val).Varint()) }

// Keeps implements plan.Keeping.
func (*Seen) Keeps() (waiting, output string) {
	return "each distinct value until its window closes", ""
}
