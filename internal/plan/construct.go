package plan

import "github.com/tridentd/tridentd/internal/base/value"

// NewExchange returns an exchange without a state, such as that of a batch aggregate, a batch join or a sort. With a
// nil merge the deltas of a key are concatenated. The packages under internal/op add states and operators.
func NewExchange(name string, merge func(dst, a, b []byte) ([]byte, error)) *Exchange {
	return &Exchange{Name: name, Merge: merge, FormatKey: value.KeyText}
}

// Rows returns the state that holds the exchange's results: the operator's output if there is one, otherwise State.
func (e *Exchange) Rows() *State {
	if e.Output != nil {
		return e.Output
	}
	return e.State
}
