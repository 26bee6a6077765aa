package gostruct

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/value"
)

// scanner is sql.Scanner.
type scanner interface{ Scan(src any) error }

// assign sets target, which is zero, to v.
func assign(target reflect.Value, v value.Value) error {
	pointer := target.Addr().Interface()
	if v.IsNull() {
		return assignNull(target)
	}
	if target.Kind() == reflect.Pointer {
		target.Set(reflect.New(target.Type().Elem()))
		return assign(target.Elem(), v)
	}
	var ok bool
	switch to := pointer.(type) {
	case scanner:
		return scan(to, v)
	case *json.RawMessage:
		*to = value.AppendJSON(nil, v)
		return nil
	case *any:
		return assignAny(target, v)
	case *time.Time:
		*to, ok = timeOf(v)
	case *decimal.Decimal:
		*to, ok = decimalOf(v)
	case *[]byte:
		*to, ok = bytesOf(v)
	default:
		switch {
		case v.Kind() == value.List && target.Kind() == reflect.Slice:
			return assignList(target, v.List())
		case v.IsNested() || v.IsJSON() && target.Kind() != reflect.String:
			return json.Unmarshal(value.AppendJSON(nil, v), pointer)
		}
		ok = assignBasic(target, v)
	}
	if !ok {
		return fmt.Errorf("the %s %.64s does not fit the type %s", v.Kind(), value.AppendJSON(nil, v), target.Type())
	}
	return nil
}

// naturalTypes has the Go type that a value of each kind gets in a field of the type any.
var naturalTypes = map[value.Kind]reflect.Type{
	value.Bool:    reflect.TypeFor[bool](),
	value.Int:     reflect.TypeFor[int64](),
	value.Float:   reflect.TypeFor[float64](),
	value.Decimal: reflect.TypeFor[decimal.Decimal](),
	value.String:  reflect.TypeFor[string](),
	value.Bytes:   reflect.TypeFor[[]byte](),
	value.Time:    reflect.TypeFor[time.Time](),
	value.List:    reflect.TypeFor[[]any](),
	value.Object:  reflect.TypeFor[map[string]any](),
}

func assignAny(target reflect.Value, v value.Value) error {
	if v.IsJSON() {
		return json.Unmarshal(value.AppendJSON(nil, v), target.Addr().Interface())
	}
	natural := reflect.New(naturalTypes[v.Kind()]).Elem()
	if err := assign(natural, v); err != nil {
		return err
	}
	target.Set(natural)
	return nil
}

func assignNull(target reflect.Value) error {
	if s, ok := reflect.TypeAssert[scanner](target.Addr()); ok {
		return s.Scan(nil)
	}
	switch target.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map, reflect.Interface:
		return nil
	}
	return fmt.Errorf("null does not fit the type %[1]s; use *%[1]s", target.Type())
}

func assignList(target reflect.Value, elements []value.Value) error {
	target.Set(reflect.MakeSlice(target.Type(), len(elements), len(elements)))
	for i, element := range elements {
		if err := assign(target.Index(i), element); err != nil {
			return fmt.Errorf("element %d: %w", i+1, err)
		}
	}
	return nil
}

// assignBasic sets a string, a bool or a number, and reports whether v fits it.
func assignBasic(target reflect.Value, v value.Value) bool {
	exact, isExact := decimalOf(v)
	whole, isWhole := exact.Int64()
	isWhole = isWhole && isExact
	switch {
	case target.Kind() == reflect.String && v.Kind() == value.String:
		target.SetString(v.Str())
	case target.Kind() == reflect.Bool && v.Kind() == value.Bool:
		target.SetBool(v.Bool())
	case target.CanInt() && isWhole && !target.OverflowInt(whole):
		target.SetInt(whole)
	case target.CanUint() && isWhole && whole >= 0 && !target.OverflowUint(uint64(whole)):
		target.SetUint(uint64(whole))
	case target.CanFloat() && v.Kind() == value.Float && !target.OverflowFloat(v.Float()):
		target.SetFloat(v.Float())
	case target.CanFloat() && isExact && !target.OverflowFloat(exact.Float64()):
		target.SetFloat(exact.Float64())
	default:
		return false
	}
	return true
}

// scan passes v to s as one of the types of a driver.Value.
func scan(s scanner, v value.Value) error {
	switch v.Kind() {
	case value.Bool:
		return s.Scan(v.Bool())
	case value.Int:
		return s.Scan(v.Int())
	case value.Float:
		return s.Scan(v.Float())
	case value.Bytes:
		return s.Scan(v.Bytes())
	default:
	}
	t, isTime := timeOf(v)
	if isTime && v.Kind() == value.Time {
		return s.Scan(t)
	}
	err := s.Scan(string(value.AppendText(nil, v)))
	if err != nil && isTime { // a date, for a scanner such as sql.NullTime
		return s.Scan(t)
	}
	return err
}

// timeOf converts a timestamp, or a date, which a view stores as text.
func timeOf(v value.Value) (time.Time, bool) {
	switch v.Kind() {
	case value.Time:
		return v.Time(), !v.Instant().IsInfinite()
	case value.String:
		t, err := time.Parse(time.DateOnly, v.Str())
		return t, err == nil
	default:
		return time.Time{}, false
	}
}

func decimalOf(v value.Value) (decimal.Decimal, bool) {
	switch v.Kind() {
	case value.Decimal:
		return v.Decimal(), true
	case value.Int:
		return decimal.FromInt(v.Int()), true
	default:
		return decimal.Decimal{}, false
	}
}

// bytesOf returns the bytes of a value. It also decodes a bytea, which a view stores as PostgreSQL's text.
func bytesOf(v value.Value) ([]byte, bool) {
	switch v.Kind() {
	case value.Bytes:
		return v.Bytes(), true
	case value.String:
		digits, isBytea := strings.CutPrefix(v.Str(), `\x`)
		b, err := hex.DecodeString(digits)
		return b, isBytea && err == nil
	default:
		return nil, false
	}
}
