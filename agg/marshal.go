package agg

import (
	"encoding/json"
	"math"
	"reflect"

	"github.com/tridentd/tridentd/internal/base/value"
)

// marshalResult encodes a result as queries do: decimals, NaN and infinities are strings.
func marshalResult(v value.Value) ([]byte, error) { return value.AppendJSON(nil, v), nil }

func marshalFloat(x float64, ok bool) ([]byte, error) {
	if !ok {
		return marshalResult(value.NullValue())
	}
	return marshalResult(value.FloatOf(x))
}

func marshalValue[V any](v V, ok bool) ([]byte, error) {
	if !ok {
		return marshalResult(value.NullValue())
	}
	if x, isFloat := any(v).(float64); isFloat {
		return marshalFloat(x, true)
	}
	return json.Marshal(marshalable(&v))
}

// marshalable returns v, or its string form if it is NaN or an infinity, which encoding/json rejects.
func marshalable[V any](v *V) any {
	x := reflect.ValueOf(*v)
	if x.CanFloat() && (math.IsNaN(x.Float()) || math.IsInf(x.Float(), 0)) {
		return json.RawMessage(value.AppendJSON(nil, value.FloatOf(x.Float())))
	}
	return v
}

func marshalList[V any](vs []V) ([]byte, error) {
	list := make([]any, len(vs))
	for i := range vs {
		list[i] = marshalable(&vs[i])
	}
	return json.Marshal(list)
}

// MarshalJSON encodes the count as a number.
func (c Counter) MarshalJSON() ([]byte, error) { return marshalResult(value.IntOf(c.n)) }

// MarshalJSON encodes the sum with all its digits, or null if there was no number. A decimal is a string.
func (s Sum[N]) MarshalJSON() ([]byte, error) { return marshalResult(s.s.result(false)) }

// MarshalJSON encodes the mean, or null if there was no number. A decimal is a string.
func (m Mean[N]) MarshalJSON() ([]byte, error) { return marshalResult(m.s.result(true)) }

// MarshalJSON encodes the estimate as a number.
func (d Distinct[V]) MarshalJSON() ([]byte, error) { return marshalResult(value.IntOf(d.Value())) }

// MarshalJSON encodes the result of Value, or null if there is none.
func (m Min[N]) MarshalJSON() ([]byte, error) { return marshalValue(m.Value()) }

// MarshalJSON encodes the result of Value, or null if there is none.
func (m Max[N]) MarshalJSON() ([]byte, error) { return marshalValue(m.Value()) }

// MarshalJSON encodes the result of Value, or null if there is none.
func (m MinBy[V, W]) MarshalJSON() ([]byte, error) { return marshalValue(m.Value()) }

// MarshalJSON encodes the result of Value, or null if there is none.
func (m MaxBy[V, W]) MarshalJSON() ([]byte, error) { return marshalValue(m.Value()) }

// MarshalJSON encodes the result of Value, or null if there is none.
func (f First[V]) MarshalJSON() ([]byte, error) { return marshalValue(f.Value()) }

// MarshalJSON encodes the result of Value, or null if there is none.
func (l Last[V]) MarshalJSON() ([]byte, error) { return marshalValue(l.Value()) }

// MarshalJSON encodes the result of Value, or null if there is none.
func (q Quantile[N]) MarshalJSON() ([]byte, error) { return marshalFloat(q.Value()) }

// MarshalJSON encodes the result of Value, or null if there is none.
func (v Variance[N]) MarshalJSON() ([]byte, error) { return marshalFloat(v.Value()) }

// MarshalJSON encodes the result of Value, or null if there is none.
func (s StdDev[N]) MarshalJSON() ([]byte, error) { return marshalFloat(s.Value()) }

// MarshalJSON encodes the result of Values as an array.
func (c Collect[V]) MarshalJSON() ([]byte, error) { return marshalList(c.Values()) }

// MarshalJSON encodes the result of Values as an array.
func (f FirstN[V]) MarshalJSON() ([]byte, error) { return marshalList(f.Values()) }

// MarshalJSON encodes the result of Values as an array.
func (l LastN[V]) MarshalJSON() ([]byte, error) { return marshalList(l.Values()) }

// MarshalJSON encodes the result of Values as an array.
func (t Top[V]) MarshalJSON() ([]byte, error) { return marshalList(t.Values()) }

// MarshalJSON encodes the result of Values as an array.
func (t TopBy[V, W]) MarshalJSON() ([]byte, error) {
	ranked := t.Values()
	list := make([]Ranked[any, any], len(ranked))
	for i := range ranked {
		list[i] = Ranked[any, any]{marshalable(&ranked[i].Value), marshalable(&ranked[i].Weight)}
	}
	return json.Marshal(list)
}
