package agg

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/value"
)

// top keeps the largest distinct values, or the values with the largest weights. Among equal weights, smaller values
// win. If a value is added more than once, the earliest entry with the largest weight stays. The result therefore does
// not depend on how the input is grouped. It depends on the order only if equal numbers have different kinds, such as 1
// and 1.0.
//
// The payload of tagTop is the limit and the number of values, both as uvarints, followed by the binary values in
// descending order. With tagTopBy, each value is followed by its weight, and the order is by weight.
type top struct {
	fault
	limit    int
	weighted bool
	entries  []ranked
}

type ranked struct{ x, weight value.Value }

func (t *top) tag() tag {
	if t.weighted {
		return tagTopBy
	}
	return tagTop
}

// compare orders entries by descending weight, then by ascending value.
func (r ranked) compare(o ranked) int {
	if c := value.Compare(o.weight, r.weight); c != 0 {
		return c
	}
	return value.Compare(r.x, o.x)
}

// Add adds x with its weight, unless either is null. If t is not weighted, x serves as its own weight.
func (t *top) Add(x, weight value.Value) error {
	if !t.weighted {
		weight = x
	}
	if x.IsNull() || weight.IsNull() {
		return nil
	}
	e := ranked{plainFloat(x), plainFloat(weight)}
	if n := len(t.entries); n == t.limit && e.compare(t.entries[n-1]) >= 0 {
		return nil
	}
	for i, o := range t.entries {
		if value.Compare(o.x, e.x) == 0 {
			if value.Compare(e.weight, o.weight) <= 0 {
				return nil
			}
			t.entries = slices.Delete(t.entries, i, i+1)
			break
		}
	}
	e.x = e.x.Clone()
	e.weight = e.weight.Clone()
	if !t.weighted {
		e.weight = e.x
	}
	i, _ := slices.BinarySearchFunc(t.entries, e, ranked.compare)
	if len(t.entries) == t.limit {
		t.entries = t.entries[:t.limit-1]
	}
	t.entries = slices.Insert(t.entries, i, e)
	return nil
}

// plainFloat applies canonical to a float, and returns any other value unchanged.
func plainFloat(v value.Value) value.Value {
	if v.Kind() == value.Float {
		return value.FloatOf(canonical(v.Float()))
	}
	return v
}

// Append appends the cell.
func (t *top) Append(dst []byte) []byte { return t.append(append(dst, byte(t.tag()))) }

func (t *top) append(dst []byte) []byte {
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(t.limit)), uint64(len(t.entries)))
	for _, e := range t.entries {
		dst = value.AppendBinary(dst, e.x)
		if t.weighted {
			dst = value.AppendBinary(dst, e.weight)
		}
	}
	return dst
}

// read decodes the payload at the start of b into t. decode is value.ViewBinary or value.DecodeBinary.
func (t *top) read(b []byte, decode func([]byte) (value.Value, []byte, error)) (rest []byte, err error) {
	limit, w := binary.Uvarint(b)
	if w <= 0 || limit == 0 || limit > MaxKept {
		return nil, errCut
	}
	b = b[w:]
	n, w := binary.Uvarint(b)
	if w <= 0 || n > limit {
		return nil, errCut
	}
	b = b[w:]
	t.limit, t.entries = int(limit), make([]ranked, n)
	for i := range t.entries {
		e := &t.entries[i]
		if e.x, b, err = decode(b); err != nil {
			return nil, err
		}
		e.weight = e.x
		if t.weighted {
			if e.weight, b, err = decode(b); err != nil {
				return nil, err
			}
		}
	}
	return b, nil
}

func mergeTop(dst []byte, weighted bool, a, b []byte) (merged, restA, restB []byte, err error) {
	x, y := top{weighted: weighted}, top{weighted: weighted}
	if restA, err = x.read(a, value.ViewBinary); err != nil {
		return dst, nil, nil, err
	}
	if restB, err = y.read(b, value.ViewBinary); err != nil {
		return dst, nil, nil, err
	}
	if x.limit != y.limit {
		return dst, nil, nil, parameterMismatch(x.limit, y.limit)
	}
	for _, e := range y.entries {
		if err := x.Add(e.x, e.weight); err != nil {
			return dst, nil, nil, err
		}
	}
	return x.append(dst), restA, restB, nil
}

// result returns the list of values, or of [value, weight] pairs if t is weighted.
func (t *top) result() value.Value {
	vs := make([]value.Value, len(t.entries))
	for i, e := range t.entries {
		vs[i] = e.x
		if t.weighted {
			vs[i] = value.ListOf([]value.Value{e.x, e.weight})
		}
	}
	return value.ListOf(vs)
}

func (t *top) detach() { t.entries = slices.Clone(t.entries) }

func (t *top) load(cells []byte) (rest []byte, err error) {
	b, err := open(cells, t.tag())
	if err != nil {
		return nil, err
	}
	return t.read(b, value.DecodeBinary)
}

func (t *top) configure(p string) (err error) {
	t.limit, err = parseLimit(p)
	return err
}

func (t *top) addOrdered(x, weight value.Value, errX, errWeight error) {
	switch {
	case errX != nil:
		t.fail(errX)
	case errWeight != nil:
		t.fail(errWeight)
	default:
		t.keep(t.Add(x, weight))
	}
}

// Top keeps the k largest distinct values. Set k with a field tag: `trident:",k=10"`. -0 equals 0, and NaN is above all
// numbers.
type Top[V Ordered] struct{ t top }

// Add adds v.
func (t *Top[V]) Add(v V) {
	x, err := valueOf(mem.TypeFor[V]().Scalar(&v))
	t.t.addOrdered(x, value.NullValue(), err, nil)
}

// Values returns the values, the greatest first.
func (t Top[V]) Values() []V {
	vs := make([]V, len(t.t.entries))
	for i, e := range t.t.entries {
		vs[i] = mustConvert[V](e.x)
	}
	return vs
}

// String returns the values as a JSON list.
func (t Top[V]) String() string { return t.t.result().String() }

func (t *Top[V]) describe() (fn, typ string, err error) { return describeList[V]("top", t.t.limit) }
func (t *Top[V]) append(dst []byte) []byte              { return t.t.Append(dst) }
func (t *Top[V]) status() *status                       { return &t.t.bad }
func (t *Top[V]) failure() error                        { return t.t.failure() }
func (t *Top[V]) detach()                               { t.t.detach() }
func (t *Top[V]) load(cells []byte) ([]byte, error) {
	rest, err := t.t.load(cells)
	for _, e := range t.t.entries {
		if err == nil {
			err = fits[V](e.x)
		}
	}
	return rest, err
}
func (t *Top[V]) configure(p string) error { return t.t.configure(p) }
func (t *Top[V]) parameter() string        { return "k" }

// TopBy keeps the k distinct values with the largest weights. Smaller values win ties. Set k with a field tag:
// `trident:",k=10"`. A value that is added with several weights uses the largest.
type TopBy[V, W Ordered] struct{ t top }

// Ranked is a value with its weight.
type Ranked[V, W any] struct {
	Value  V
	Weight W
}

// UnmarshalJSON reads a pair [value, weight], as the rows of states have it, or the object that package json writes.
func (r *Ranked[V, W]) UnmarshalJSON(b []byte) error {
	if len(b) > 0 && b[0] == '[' {
		return json.Unmarshal(b, &[2]any{&r.Value, &r.Weight})
	}
	return json.Unmarshal(b, &struct {
		Value  *V
		Weight *W
	}{&r.Value, &r.Weight})
}

// Add adds v with its weight.
func (t *TopBy[V, W]) Add(v V, weight W) {
	t.t.weighted = true
	x, errX := valueOf(mem.TypeFor[V]().Scalar(&v))
	w, errW := valueOf(mem.TypeFor[W]().Scalar(&weight))
	t.t.addOrdered(x, w, errX, errW)
}

// Values returns the values by descending weight.
func (t TopBy[V, W]) Values() []Ranked[V, W] {
	vs := make([]Ranked[V, W], len(t.t.entries))
	for i, e := range t.t.entries {
		vs[i] = Ranked[V, W]{mustConvert[V](e.x), mustConvert[W](e.weight)}
	}
	return vs
}

// String returns a JSON list of pairs.
func (t TopBy[V, W]) String() string {
	t.t.weighted = true
	return t.t.result().String()
}

func (t *TopBy[V, W]) describe() (fn, typ string, err error) {
	if _, _, err := describeCell[W]("top"); err != nil {
		return "", "", err
	}
	return describeList[V]("top", t.t.limit)
}

func (t *TopBy[V, W]) append(dst []byte) []byte {
	t.t.weighted = true
	return t.t.Append(dst)
}

func (t *TopBy[V, W]) status() *status { return &t.t.bad }
func (t *TopBy[V, W]) failure() error  { return t.t.failure() }
func (t *TopBy[V, W]) detach()         { t.t.detach() }
func (t *TopBy[V, W]) load(cells []byte) ([]byte, error) {
	t.t.weighted = true
	rest, err := t.t.load(cells)
	for _, e := range t.t.entries {
		if err == nil {
			err = errors.Join(fits[V](e.x), fits[W](e.weight))
		}
	}
	return rest, err
}
func (t *TopBy[V, W]) configure(p string) error { return t.t.configure(p) }
func (t *TopBy[V, W]) parameter() string        { return "k" }

func fits[V any](v value.Value) error {
	if _, ok := convert[V](v); !ok {
		return fmt.Errorf("%s is a %s and doesn't fit %s", v, v.Kind(), reflect.TypeFor[V]())
	}
	return nil
}

// mustConvert converts a value that is known to fit a V.
func mustConvert[V any](v value.Value) V {
	x, ok := convert[V](v)
	if !ok {
		panic("agg: a kept value doesn't fit its type: " + v.String())
	}
	return x
}
