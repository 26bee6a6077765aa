package value

import (
	"fmt"
	"iter"
	"sort"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/mem"
)

// MaxNesting is how deep the lists and objects of a value may be nested. The decoders follow more levels, which leaves
// room for the lists that aggregates put around values.
const MaxNesting = 512

// ObjectOf returns an object. pairs alternates between the name of a member, a string, and its value. ObjectOf sorts
// the members by name in place and keeps the slice, so that equal objects have equal encodings. It fails if a name
// occurs twice.
func ObjectOf(pairs []Value) (Value, error) {
	if !ascending(pairs) {
		sortPairs(pairs)
		for i := 2; i < len(pairs); i += 2 {
			if name := pairs[i].Str(); name == pairs[i-2].Str() {
				return Value{}, fmt.Errorf("the member %.40q occurs twice", name)
			}
		}
	}
	return sortedObject(pairs), nil
}

func sortedObject(pairs []Value) Value {
	return Value{kind: Object, ref: mem.SliceRef[Value, decimal.Decimal](pairs)}
}

func ascending(pairs []Value) bool {
	for i := 2; i < len(pairs); i += 2 {
		if pairs[i-2].Str() >= pairs[i].Str() {
			return false
		}
	}
	return true
}

// sortPairs sorts a small object by insertion, because sort.Sort allocates.
func sortPairs(pairs []Value) {
	p := byName(pairs)
	if p.Len() > 24 {
		sort.Sort(p)
		return
	}
	for i := 1; i < p.Len(); i++ {
		for j := i; j > 0 && p.Less(j, j-1); j-- {
			p.Swap(j, j-1)
		}
	}
}

type byName []Value

func (p byName) Len() int           { return len(p) / 2 }
func (p byName) Less(i, j int) bool { return p[2*i].Str() < p[2*j].Str() }

func (p byName) Swap(i, j int) {
	p[2*i], p[2*j] = p[2*j], p[2*i]
	p[2*i+1], p[2*j+1] = p[2*j+1], p[2*i+1]
}

// decodedObject returns the object whose names and values a decoder has read.
func decodedObject(pairs []Value) (Value, error) {
	for i := 0; i < len(pairs); i += 2 {
		if pairs[i].kind != String || pairs[i].raw || i+1 == len(pairs) {
			return Value{}, corrupt("a member of an object lacks its name or its value")
		}
	}
	if !ascending(pairs) {
		return Value{}, corrupt("the members of an object are out of order")
	}
	return sortedObject(pairs), nil
}

// Pairs returns the names and values of an object's members in turn, sorted by name. They must not be changed.
func (v Value) Pairs() []Value { v.want(Object); return v.ref.Slice() }

// Members yields the members of an object, sorted by name.
func (v Value) Members() iter.Seq2[string, Value] {
	return func(yield func(string, Value) bool) {
		for p := v.Pairs(); len(p) > 0 && yield(p[0].Str(), p[1]); p = p[2:] {
		}
	}
}

// Member returns the member of an object that has the given name. It returns null and false if there is none.
func (v Value) Member(name string) (Value, bool) {
	p := v.Pairs()
	i := sort.Search(len(p)/2, func(i int) bool { return p[2*i].Str() >= name })
	if 2*i == len(p) || p[2*i].Str() != name {
		return Value{}, false
	}
	return p[2*i+1], true
}

// IsNested reports whether v is a list or an object.
func (v Value) IsNested() bool { return v.kind == List || v.kind == Object }

// Size is the size of a Value in memory, without what it refers to.
const Size = 24

// Measure returns the bytes that a deep copy of v takes, and the depth of its lists and objects. Values can share their
// parts, so a copy can be far larger than the original; Measure stops early once the size exceeds limit.
func Measure(v Value, limit int) (size, depth int) {
	switch v.kind {
	case String, Bytes:
		return Size + len(v.ref.Bytes()), 0
	case List, Object:
		size = Size
		for _, e := range v.ref.Slice() {
			n, d := Measure(e, limit-size)
			size, depth = size+n, max(depth, d)
			if size > limit {
				break
			}
		}
		return size, depth + 1
	case Null, Bool, Int, Float, Decimal, Time:
	}
	return Size, 0
}
