package scalar

import (
	"fmt"
	"strconv"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// Member returns an element of a list or a member of an object. If it is optional, an index beyond the list or a value
// of another kind gives null instead of failing.
func (b *Builder) Member(s Source, base, index *Expr, optional bool) *Expr {
	byName, t := index.Type.Kind == vec.String, tAny
	switch k := base.Type.Kind; {
	case anyBad(base, index):
		return &Expr{Source: s}
	case k == vec.Null:
		return NewConstant(s, base.Type.Type, base.Value.Value)
	case k == vec.Any:
	case byName && k == vec.String:
		return b.Errorf(s, "parse_json(s) reads JSON text", "%s and has no fields", base.Describe())
	case byName:
		return b.Errorf(s, "", "%s and has no fields", base.Describe())
	case k == vec.List:
		t.Kind = base.Type.Elem
	case k == vec.String:
		return b.Errorf(s, "substr(s, 0, 1) is the first character", "a string has no [ ]")
	default:
		return b.Errorf(s, "", "%s and has no [ ]", base.Describe())
	}
	if base.Type.Kind != vec.Any || !byName && index.Type.Kind != vec.Any {
		index = b.Coerce(index, tInt, "[ ]", "an int")
		if index.bad() {
			return index
		}
	}
	e := node(s, Member, t, true, base, index)
	if optional {
		e.Name = "?"
	}
	return b.fold(e)
}

// memberKernel is base[index]. It is null where base or index is, and for a member that an object lacks. The elements of
// a list count from 0, or from the end if the index is negative.
type memberKernel struct {
	base, index kernel
	t           vec.Type
	optional    bool
	text        string
	bufB, bufI  vec.Column
}

func (k *memberKernel) eval(m *machine, sel []int32, out *vec.Column) *vec.Column {
	base, index := k.base.eval(m, sel, &k.bufB), k.index.eval(m, sel, &k.bufI)
	out.Reset(k.t, m.n)
	strings := base.Type == vec.ListOf(vec.String) && k.t.Kind == vec.String && index.Type.Kind == vec.Int &&
		!base.HasNulls() && !base.Elems.HasNulls() && !index.HasNulls()
	for _, r := range sel {
		if strings && uint64(index.Int[r]) < uint64(base.List[r].Len) {
			out.Str[r] = base.Elems.Str[int64(base.List[r].Start)+index.Int[r]]
			continue
		}
		var v value.Value
		if !base.IsNull(int(r)) && !index.IsNull(int(r)) {
			v = k.find(m, base, r, index.Value(int(r)))
		}
		if err := out.SetValue(int(r), v); err != nil {
			panic("scalar: an element of a list: " + err.Error())
		}
	}
	return out
}

func (k *memberKernel) find(m *machine, base *vec.Column, r int32, index value.Value) (found value.Value) {
	if base.Type.Kind == vec.List {
		span := base.List[r]
		if i, ok := k.position(m, r, index.Int(), int(span.Len)); ok {
			found = base.Elems.Value(int(span.Start) + i)
		}
		return found
	}
	switch v := base.Any[r]; {
	case v.Kind() == value.Object && index.Kind() == value.String:
		found, _ = v.Member(index.Str())
	case v.Kind() == value.Object && index.Kind() == value.Int: // a map with integer keys
		m.text = strconv.AppendInt(m.text[:0], index.Int(), 10)
		found, _ = v.Member(vec.Text(m.text))
	case v.Kind() == value.List && index.Kind() == value.Int:
		if i, ok := k.position(m, r, index.Int(), len(v.List())); ok {
			found = v.List()[i]
		}
	case !k.optional:
		m.fail(r, func() string { return k.text + ": " + mismatchedIndex(v, index) })
	}
	return found
}

func mismatchedIndex(base, index value.Value) string {
	switch index.Kind() {
	case value.Int:
		return "expected a list, found " + articleOf(base)
	case value.String:
		if base.Kind() == value.List {
			return "expected an object, found a list"
		}
		return "expected an object, found " + articleOf(base)
	default:
		return "[ ] needs an int or a string, found " + articleOf(index)
	}
}

// position returns the element that an index stands for in a list of n.
func (k *memberKernel) position(m *machine, r int32, index int64, n int) (int, bool) {
	i := index
	if i < 0 {
		i += int64(n)
	}
	ok := i >= 0 && i < int64(n)
	if !ok && !k.optional {
		m.fail(r, func() string {
			return fmt.Sprintf("%s: the list has %d elements, none with index %d", k.text, n, index)
		})
	}
	return int(i), ok
}

// Object returns an object of the given names and values, which alternate.
func (b *Builder) Object(s Source, parts []*Expr) *Expr {
	for i := 0; i < len(parts); i += 2 {
		parts[i], parts[i+1] = b.Coerce(parts[i], tString, "the name of a member", "a string"), b.convert(parts[i+1], tAny, "")
	}
	if anyBad(parts...) {
		return &Expr{Source: s}
	}
	return b.fold(node(s, Object, tAny, false, parts...))
}

// objectKernel builds an object.
type objectKernel struct {
	parts []kernel // names and values in turn
	text  string
	bufs  []vec.Column
	cols  []*vec.Column
}

func (k *objectKernel) eval(m *machine, sel []int32, out *vec.Column) *vec.Column {
	for i, p := range k.parts {
		k.cols[i] = p.eval(m, sel, &k.bufs[i])
	}
	out.Reset(tAny, m.n)
	for _, r := range sel {
		if err := k.build(m, r, out); err != nil {
			out.SetNull(int(r))
			m.fail(r, func() string { return k.text + ": " + err.Error() })
		}
	}
	return out
}

func (k *objectKernel) build(m *machine, r int32, out *vec.Column) (err error) {
	for i, c := range k.cols {
		if i%2 == 0 && c.IsNull(int(r)) {
			return errNilName
		}
		if !m.chargeNested(r, c.Value(int(r)), out) {
			return nil
		}
	}
	pairs := m.arena.Values(len(k.cols))
	for i, c := range k.cols {
		pairs[i] = c.Value(int(r))
	}
	out.Any[r], err = value.ObjectOf(pairs)
	return err
}
