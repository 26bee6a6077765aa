package scalar

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

func init() {
	registerExtra(
		extra("parse_json",
			overload{params: params(tString), result: tAny, run: parseJSON},
			overload{params: params(tBytes), result: tAny, run: parseJSON}).builds(splits),
		extra("to_json", overload{params: params(tAny), result: tString, run: toJSON}).builds(times(2)),
		extra("keys", overload{params: params(tAny), result: tStrings, run: objectParts(0)}).builds(times(1)),
		extra("values", overload{params: params(tAny), result: tList, run: objectParts(1)}).builds(times(1)),
		extra("omit", overload{params: params(tAny, tString), variadic: true, result: tAny, run: omit}).builds(times(1)),
	)
}

var errNilName = errors.New("the name of a member is nil")

func parseJSON(c *callKernel, m *machine, args []*vec.Column, sel []int32, out *vec.Column) {
	for _, r := range sel {
		text := args[0].Str[r]
		if !m.charge(r, len(text), out) {
			continue
		}
		v, err := m.json.Parse(text, &m.arena)
		if err != nil {
			c.fail(r, fmt.Errorf("invalid JSON: %w", err))
			continue
		}
		size, _ := value.Measure(v, MaxMemory)
		out.Any[r] = v
		if !m.charge(r, max(0, size-len(text)), out) || v.IsNull() {
			out.SetNull(int(r))
		}
	}
}

func toJSON(_ *callKernel, m *machine, args []*vec.Column, sel []int32, out *vec.Column) {
	for _, r := range sel {
		if m.charge(r, 0, out) {
			m.text = value.AppendJSON(m.text[:0], args[0].Value(int(r)))
			m.keepText(r, out)
		}
	}
}

// objectParts lists the names of an object's members if first is 0, and their values if it is 1.
func objectParts(first int) loop {
	return func(c *callKernel, m *machine, args []*vec.Column, sel []int32, out *vec.Column) {
		for _, r := range sel {
			v := args[0].Value(int(r))
			if v.Kind() != value.Object {
				c.fail(r, errors.New("expected an object, found "+articleOf(v)))
				continue
			}
			pairs, start := v.Pairs(), out.Elems.Len()
			if !m.charge(r, len(pairs)/2*value.Size, out) {
				continue
			}
			for i := first; i < len(pairs); i += 2 {
				if first == 0 {
					out.Elems.AppendStr(vec.Raw(pairs[i].Str()))
				} else {
					out.Elems.AppendAny(pairs[i])
				}
			}
			out.EndList(int(r), start)
		}
	}
}

func omit(_ *callKernel, m *machine, args []*vec.Column, sel []int32, out *vec.Column) {
	for _, r := range sel {
		v := args[0].Value(int(r))
		for _, path := range args[1:] {
			v = without(m, r, v, vec.Text(path.Str[r]), out)
		}
		out.Any[r] = v
	}
}

// without returns v without the member at a dotted path. The path applies to each element of a list. Any value that
// lacks the member is returned as it is.
func without(m *machine, r int32, v value.Value, path string, out *vec.Column) value.Value {
	if v.Kind() == value.List && m.charge(r, len(v.List())*value.Size, out) {
		elements := m.arena.Values(len(v.List()))
		for i, e := range v.List() {
			elements[i] = without(m, r, e, path, out)
		}
		return value.ListOf(elements)
	}
	if v.Kind() != value.Object || !m.charge(r, len(v.Pairs())*value.Size, out) {
		return v
	}
	pairs := m.arena.Values(len(v.Pairs()))[:0]
	for name, member := range v.Members() {
		if name == path {
			continue
		}
		if rest, ok := strings.CutPrefix(path, name); ok && rest[0] == '.' {
			member = without(m, r, member, rest[1:], out)
		}
		pairs = append(pairs, value.StringOf(name), member)
	}
	object, err := value.ObjectOf(slices.Clip(pairs))
	if err != nil {
		panic("scalar: removing a member: " + err.Error())
	}
	return object
}
