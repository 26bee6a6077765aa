package view

import (
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/pgtext"
	"github.com/tridentd/tridentd/state"
)

// WithoutScales returns the schema that readers see of a view whose last column holds the scales.
func WithoutScales(stored state.Schema) state.Schema {
	if n := len(stored.Values); n > 0 {
		stored.Values = append([]state.Column(nil), stored.Values[:n-1]...)
	} else {
		stored.Key = stored.Key[:len(stored.Key)-1]
	}
	return stored
}

// SpellScaled replaces each number whose scale a view has stored by its text, with the trailing zeros. row holds the
// decoded columns of key and val. A row without scales stays as it is.
func SpellScaled(row []value.Value, s state.Schema, key, val []byte) {
	if s.Kind != "rows" {
		return
	}
	scales := valueAfter(len(s.Values), val, value.ViewBinary)
	if len(val) == 0 {
		scales = valueAfter(len(s.Key), key, value.ViewKey)
	}
	if scales.Kind() != value.Bytes {
		return
	}
	for r := enc.NewReader(scales.Bytes()); len(r.Rest()) > 0 && r.Err() == nil; {
		position := r.Uvarint()
		scale := uint16(r.Uvarint())
		if position < uint64(len(row)) && row[position].Kind() == value.Decimal {
			row[position] = value.StringOf(pgtext.Scaled(row[position].Decimal(), int(scale)).String())
		}
	}
}

// ShownKey returns a stored key without the scales and the number of a copy.
func ShownKey(s state.Schema, key []byte) []byte {
	if s.Kind != "rows" {
		return key
	}
	return key[:len(key)-len(after(len(s.Key), key, value.ViewKey))]
}

// ShownValue returns a stored value without the scales.
func ShownValue(s state.Schema, val []byte) []byte {
	if s.Kind != "rows" {
		return val
	}
	return val[:len(val)-len(after(len(s.Values), val, value.ViewBinary))]
}

type valueReader func([]byte) (_ value.Value, rest []byte, _ error)

// after returns what follows n encoded values. That is nothing if they are corrupt, which their reader will report.
func after(n int, b []byte, next valueReader) []byte {
	for range n {
		var err error
		if _, b, err = next(b); err != nil {
			return nil
		}
	}
	return b
}

// valueAfter returns the value that follows n others, or null if there is none.
func valueAfter(n int, b []byte, next valueReader) value.Value {
	if rest := after(n, b, next); len(rest) > 0 {
		if v, _, err := next(rest); err == nil {
			return v
		}
	}
	return value.NullValue()
}

// MayExtendKeys reports whether the scales or the number of a copy can follow the columns in a state's stored keys.
func MayExtendKeys(s state.Schema) bool { return s.Kind == "rows" && len(s.Values) == 0 }
