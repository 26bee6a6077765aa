package scalar

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// In tests whether x is an element of a list, or the name of a member of an object.
func (b *Builder) In(s Source, x, list *Expr) *Expr {
	switch list.Type.Kind {
	case vec.Any, vec.Null:
	case vec.List:
		if list.Type.Elem == vec.Decimal && x.Type.Kind == vec.Float {
			x = x.asDecimal()
		}
		if !comparable(x.Type.Kind, list.Type.Elem) {
			return b.Errorf(s, "", "in compares with elements of its own type, %s and %s", x.Describe(), list.Describe())
		}
	default:
		hint := ""
		if x.Type.Kind == vec.String && list.Type.Kind == vec.String {
			hint = "write " + list.Subject() + " contains " + x.Subject()
		}
		return b.Errorf(list.Source, hint, "in needs a list, %s", list.Describe())
	}
	return b.fold(node(s, In, tBool, false, x, list))
}

// inKernel tests whether x is in a list, or whether an object has a member named x. nil is found in a list that holds
// nil, and nothing is found in a nil list. If the test is three-valued, the result is null where x is null, and where x
// is not found in a list that holds a null.
type inKernel struct {
	x, list     kernel
	bufX, bufL  vec.Column
	threeValued bool
	inSet       // set if the list is a constant or a parameter
}

// inSet has the elements of a list of the type of x. It is zero for a list that must be searched for each row.
type inSet struct {
	// A list of a few strings is searched from end to end.
	few     []string
	strings map[string]struct{}
	ints    map[int64]struct{}
	hasNull bool
}

// mostFew is the largest number of strings for which a linear search is faster than hashing.
const mostFew = 8

// prepare makes a set of a list of strings, bytes, ints or times, for an operand of kind x.
func (k *inSet) prepare(x vec.Kind, list value.Value) {
	if list.Kind() != value.List {
		return
	}
	strings, ints := map[string]struct{}{}, map[int64]struct{}{}
	hasNull := false
	for _, e := range list.List() {
		kind := vec.KindOf(e)
		switch {
		case e.IsNull():
			hasNull = true
		case kind != x:
			return
		case kind == vec.String:
			strings[e.Str()] = struct{}{}
		case kind == vec.Bytes:
			strings[string(e.Bytes())] = struct{}{}
		case kind == vec.Int:
			ints[e.Int()] = struct{}{}
		case kind == vec.Time && e.Instant().Era == 0:
			ints[e.Nanos()] = struct{}{}
		default:
			return
		}
	}
	k.hasNull = hasNull
	switch x {
	case vec.String, vec.Bytes:
		k.strings = strings
		if len(strings) <= mostFew {
			k.few = slices.Sorted(maps.Keys(strings))
		}
	case vec.Int, vec.Time:
		k.ints = ints
	default:
	}
}

func (k *inKernel) eval(m *machine, sel []int32, out *vec.Column) *vec.Column {
	x := k.x.eval(m, sel, &k.bufX)
	if list, ok := k.list.(*parameterKernel); ok {
		k.inSet = m.ctx.Parameters[list.n].asSet(x.Type.Kind)
	}
	out.Reset(tBool, m.n)
	if !k.lookUp(x, sel, out) {
		k.search(m, x, sel, out)
	}
	if k.threeValued && (x.HasNulls() || k.hasNull) {
		for _, r := range sel {
			if x.IsNull(int(r)) || k.hasNull && !out.Bool[r] {
				out.Bool[r] = false
				out.SetNull(int(r))
			}
		}
	}
	return out
}

// lookUp computes the result for some rows, and reports whether the set allows that.
func (k *inSet) lookUp(x *vec.Column, sel []int32, out *vec.Column) bool {
	switch {
	case k.few != nil:
		for _, r := range sel {
			if x.IsNull(int(r)) {
				out.Bool[r] = k.hasNull
				continue
			}
			s, found := x.Str[r], false
			for _, t := range k.few {
				found = found || string(s) == t
			}
			out.Bool[r] = found
		}
		return true
	case k.strings != nil:
		for _, r := range sel {
			if x.IsNull(int(r)) {
				out.Bool[r] = k.hasNull
				continue
			}
			_, out.Bool[r] = k.strings[string(x.Str[r])]
		}
		return true
	case k.ints != nil && len(x.Era) == 0:
		for _, r := range sel {
			if x.IsNull(int(r)) {
				out.Bool[r] = k.hasNull
				continue
			}
			_, out.Bool[r] = k.ints[x.Int[r]]
		}
		return true
	}
	return false
}

// search compares x with each element of the list.
func (k *inKernel) search(m *machine, x *vec.Column, sel []int32, out *vec.Column) {
	list := k.list.eval(m, sel, &k.bufL)
	for _, r := range sel {
		out.Bool[r] = false
		if list.IsNull(int(r)) {
			continue
		}
		v := x.Value(int(r))
		switch list.Type.Kind {
		case vec.List:
			s, metNull := list.List[r], false
			for i := s.Start; i < s.Start+s.Len && !out.Bool[r]; i++ {
				element := list.Elems.Value(int(i))
				metNull = metNull || element.IsNull()
				k.try(m, r, v, element, out)
			}
			if k.threeValued && metNull && !out.Bool[r] {
				out.SetNull(int(r))
			}
		case vec.Any:
			l := list.Any[r]
			if l.Kind() == value.Object {
				if v.Kind() == value.String {
					_, out.Bool[r] = l.Member(v.Str())
				}
				continue
			}
			if l.Kind() != value.List {
				m.fail(r, func() string { return "in needs a list, the right side is " + articleOf(l) })
				out.SetNull(int(r))
				continue
			}
			for _, e := range l.List() {
				k.try(m, r, v, e, out)
			}
		default:
		}
	}
}

// try sets the result where v is equal to an element.
func (k *inKernel) try(m *machine, r int32, v, elem value.Value, out *vec.Column) {
	if mixed(v, elem) || mixed(elem, v) {
		m.fail(r, func() string { return "in: " + errMixed })
		out.SetNull(int(r))
		return
	}
	out.Bool[r] = out.Bool[r] || equalValues(v, elem)
}
