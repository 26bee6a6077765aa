package algebra

import "slices"

// Inheritance says how an operator over a stream departs from its plan, so that it fits the rows that an earlier version
// of its query has stored. The root of a stored plan lists them, and package lower applies them.
type Inheritance struct {
	// View names the innermost materialized view or sink that has the operator.
	View string
	// Rows identifies the operator within that view.
	Rows string

	// History, if set, gives the operator a state of its own. Another one computes the same, but has counted other input.
	History string `json:",omitempty"`
	// Fields identifies the stored columns, in their order. If it is nil, they have the usual order.
	Fields []string `json:",omitempty"`
	// Lifted identifies the conditions on the operator's key that test its results instead of its input. The state has
	// keys that do not satisfy them.
	Lifted []string `json:",omitempty"`
	// Guards says that those conditions still test the input too, because other expressions may fail without them.
	Guards bool `json:",omitempty"`
}

// IsPlain reports whether the operator runs as it is planned.
func (h Inheritance) IsPlain() bool { return h.History == "" && h.Fields == nil && h.Lifted == nil }

// SameState reports whether two operators that compute the same can share a state. Either may be nil.
func (h *Inheritance) SameState(o *Inheritance) bool {
	a, b := h.OrPlain(), o.OrPlain()
	return a.History == b.History && slices.Equal(a.Fields, b.Fields)
}

// OrPlain returns what h points to, or the zero Inheritance.
func (h *Inheritance) OrPlain() Inheritance {
	if h == nil {
		return Inheritance{}
	}
	return *h
}
