package agg

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/value"
)

// Top keeps the k largest distinct values. Set k with a field tag: `trident:",k=10"`. -0 equals 0, and NaN is above all
// numbers.
type Top[V Ordered] struct{ t aggcell.Top }

// Add adds v.
func (t *Top[V]) Add(v V) {
	x, err := valueOf(mem.TypeFor[V]().Scalar(&v))
	t.t.AddOrdered(x, value.NullValue(), err, nil)
}

// Values returns the values, the greatest first.
func (t Top[V]) Values() []V {
	vs := make([]V, len(t.t.Entries))
	for i, e := range t.t.Entries {
		vs[i] = mustConvert[V](e.Value)
	}
	return vs
}

// String returns the values as a JSON list.
func (t Top[V]) String() string { return t.t.Result().String() }

func (t *Top[V]) describe() (fn, typ string, err error) { return describeList[V]("top", t.t.Limit) }
func (t *Top[V]) append(dst []byte) []byte              { return t.t.Append(dst) }
func (t *Top[V]) status() *aggcell.Status               { return &t.t.Bad }
func (t *Top[V]) failure() error                        { return t.t.Failure() }
func (t *Top[V]) detach()                               { t.t.Detach() }
func (t *Top[V]) load(cells []byte) ([]byte, error) {
	rest, err := t.t.Load(cells)
	for _, e := range t.t.Entries {
		if err == nil {
			err = fits[V](e.Value)
		}
	}
	return rest, err
}
func (t *Top[V]) configure(p string) error { return t.t.Configure(p) }
func (t *Top[V]) parameter() string        { return "k" }

// TopBy keeps the k distinct values with the largest weights. Smaller values win ties. Set k with a field tag:
// `trident:",k=10"`. A value that is added with several weights uses the largest.
type TopBy[V, W Ordered] struct{ t aggcell.Top }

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
	t.t.Weighted = true
	x, errX := valueOf(mem.TypeFor[V]().Scalar(&v))
	w, errW := valueOf(mem.TypeFor[W]().Scalar(&weight))
	t.t.AddOrdered(x, w, errX, errW)
}

// Values returns the values by descending weight.
func (t TopBy[V, W]) Values() []Ranked[V, W] {
	vs := make([]Ranked[V, W], len(t.t.Entries))
	for i, e := range t.t.Entries {
		vs[i] = Ranked[V, W]{mustConvert[V](e.Value), mustConvert[W](e.Weight)}
	}
	return vs
}

// String returns a JSON list of pairs.
func (t TopBy[V, W]) String() string {
	t.t.Weighted = true
	return t.t.Result().String()
}

func (t *TopBy[V, W]) describe() (fn, typ string, err error) {
	if _, _, err := describeCell[W]("top"); err != nil {
		return "", "", err
	}
	return describeList[V]("top", t.t.Limit)
}

func (t *TopBy[V, W]) append(dst []byte) []byte {
	t.t.Weighted = true
	return t.t.Append(dst)
}

func (t *TopBy[V, W]) status() *aggcell.Status { return &t.t.Bad }
func (t *TopBy[V, W]) failure() error          { return t.t.Failure() }
func (t *TopBy[V, W]) detach()                 { t.t.Detach() }
func (t *TopBy[V, W]) load(cells []byte) ([]byte, error) {
	t.t.Weighted = true
	rest, err := t.t.Load(cells)
	for _, e := range t.t.Entries {
		if err == nil {
			err = errors.Join(fits[V](e.Value), fits[W](e.Weight))
		}
	}
	return rest, err
}
func (t *TopBy[V, W]) configure(p string) error { return t.t.Configure(p) }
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
