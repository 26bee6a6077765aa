package scalar

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
)

// storedNode is one node of a stored Expr, which is a JSON list of its nodes, each after its operands. Unlike nested
// objects, a list has no limit on depth.
type storedNode struct {
	*fields
	Operands int `json:",omitempty"`
}

// fields is Expr without its methods.
type fields Expr

// MarshalJSON implements json.Marshaler.
func (e *Expr) MarshalJSON() ([]byte, error) {
	var all []storedNode
	e.Rewrite(func(n *Expr) *Expr {
		all = append(all, storedNode{(*fields)(n), len(n.Args)})
		return n
	})
	return json.Marshal(all)
}

// UnmarshalJSON implements json.Unmarshaler. The expression cannot be used until Functions.Link has completed it.
func (e *Expr) UnmarshalJSON(text []byte) error {
	var all []json.RawMessage
	if err := json.Unmarshal(text, &all); err != nil {
		return err
	}
	var stack []*Expr
	for _, text := range all {
		n := storedNode{fields: new(fields)}
		if err := json.Unmarshal(text, &n); err != nil {
			return err
		}
		first := len(stack) - n.Operands
		if first < 0 || n.Operands < 0 {
			return errors.New("an expression lacks an operand")
		}
		n.Args = slices.Clone(stack[first:])
		stack = append(stack[:first], (*Expr)(n.fields))
	}
	if len(stack) != 1 {
		return fmt.Errorf("expected one expression, found %d", len(stack))
	}
	*e = *stack[0]
	return nil
}

// Literal is a constant. It is stored in the binary encoding of values, which keeps its exact type.
type Literal struct{ value.Value }

// IsZero reports whether JSON may omit the literal.
func (l Literal) IsZero() bool { return l.IsNull() }

// MarshalJSON implements json.Marshaler.
func (l Literal) MarshalJSON() ([]byte, error) {
	return json.Marshal(base64.StdEncoding.EncodeToString(value.AppendBinary(nil, l.Value)))
}

// UnmarshalJSON implements json.Unmarshaler.
func (l *Literal) UnmarshalJSON(text []byte) (err error) {
	var b []byte
	if err = json.Unmarshal(text, &b); err == nil {
		l.Value, _, err = value.DecodeBinary(b)
	}
	return err
}

// functionRef is the stored form of a Function.
type functionRef struct {
	Name             string
	Operator, Custom bool   `json:",omitempty"`
	Defined          bool   `json:",omitempty"` // Name is the ID of a Definition
	Version          string `json:",omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (f *Function) MarshalJSON() ([]byte, error) {
	if f.defined != nil {
		return json.Marshal(functionRef{Name: f.defined.ID, Defined: true})
	}
	return json.Marshal(functionRef{Name: f.name, Operator: f.operator, Custom: f.custom, Version: f.version})
}

// UnmarshalJSON implements json.Unmarshaler. It reads only what Functions.Link needs.
func (f *Function) UnmarshalJSON(text []byte) error {
	var r functionRef
	err := json.Unmarshal(text, &r)
	*f = (Function{name: r.Name, operator: r.Operator, custom: r.Custom, version: r.Version})
	if r.Defined {
		f.defined = &Definition{ID: r.Name}
	}
	return err
}

// Link completes an expression that has just been read from JSON. It returns an error if a function is unknown,
// or has another version.
func (fs *Functions) Link(e *Expr) error {
	for n := range e.Nodes() {
		if n.Op != Apply {
			continue
		}
		if err := fs.link(n); err != nil {
			return err
		}
	}
	return nil
}

// LinkBuiltIn is Link for an expression that is only inspected. Its calls of Go functions cannot be run.
func LinkBuiltIn(e *Expr) error {
	for n := range e.Nodes() {
		if n.Op != Apply || n.Func.custom {
			continue
		}
		if err := new(Functions).link(n); err != nil {
			return err
		}
	}
	return nil
}

func (fs *Functions) link(n *Expr) error {
	ref := n.Func
	switch {
	case ref.custom:
		n.Func = nil
		if fs.Custom(ref.name) != nil {
			n.Func = fs.Custom(ref.name).f
		}
	case ref.defined != nil:
		n.Func = library[ref.defined.ID]
	case ref.operator:
		n.Func = Operator(ref.name, len(n.Args))
	default:
		n.Func = functions[ref.name]
	}
	if n.Func == nil {
		return fmt.Errorf("there is no function %s", ref.title())
	}
	if n.Func.version != ref.version {
		return fmt.Errorf("function %s had the version %q, and now has %q", ref.name, ref.version, n.Func.version)
	}
	return nil
}
