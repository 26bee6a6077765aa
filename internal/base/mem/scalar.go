package mem

import (
	"reflect"
	"time"
	"unsafe"

	"github.com/tridentd/tridentd/decimal"
)

// Kind is the memory layout of a scalar, regardless of its type's name. Integers are classified by size.
type Kind uint8

const (
	None Kind = iota // no scalar
	Bool
	Int8
	Int16
	Int32
	Int64
	Uint8
	Uint16
	Uint32
	Uint64
	Float32
	Float64
	String
	ByteSlice
	ByteArray
	Time    // time.Time itself
	Decimal // decimal.Decimal itself
)

// word is 1 on a 64-bit machine and 0 on a 32-bit one. Adding it to a 32-bit integer kind gives the kind of int or
// uint.
const word = Kind(unsafe.Sizeof(uintptr(0)) / 8)

var kinds = [reflect.UnsafePointer + 1]Kind{
	reflect.Bool: Bool, reflect.String: String, reflect.Float32: Float32, reflect.Float64: Float64,
	reflect.Int8: Int8, reflect.Int16: Int16, reflect.Int32: Int32, reflect.Int64: Int64,
	reflect.Uint8: Uint8, reflect.Uint16: Uint16, reflect.Uint32: Uint32, reflect.Uint64: Uint64,
	reflect.Int: Int32 + word, reflect.Uint: Uint32 + word, reflect.Uintptr: Uint32 + word,
}

// KindOf returns the kind of t.
func KindOf(t reflect.Type) Kind {
	switch k := t.Kind(); {
	case kinds[k] != None:
		return kinds[k]
	case t == reflect.TypeFor[decimal.Decimal]():
		return Decimal
	case t == reflect.TypeFor[time.Time]():
		return Time
	case k == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return ByteSlice
	case k == reflect.Array && t.Elem().Kind() == reflect.Uint8:
		return ByteArray
	}
	return None
}

// Signed reports whether k is an integer with a sign.
func (k Kind) Signed() bool { return Int8 <= k && k <= Int64 }

// Unsigned reports whether k is an integer without a sign.
func (k Kind) Unsigned() bool { return Uint8 <= k && k <= Uint64 }

// Float reports whether k is a float.
func (k Kind) Float() bool { return k == Float32 || k == Float64 }

// Type knows the kind of T, in one byte. The zero Type has kind None.
type Type[T any] struct{ kind kindOf[T] }

// kindOf keeps a Type from being converted to that of another T.
type kindOf[T any] Kind

// TypeFor returns the Type of T.
func TypeFor[T any]() Type[T] { return Type[T]{kindOf[T](KindOf(reflect.TypeFor[T]()))} }

// Kind returns the kind of T.
func (t Type[T]) Kind() Kind { return Kind(t.kind) }

// Scalar returns *x as a scalar.
func (t Type[T]) Scalar(x *T) Scalar {
	return Scalar{unsafe.Pointer(x), unsafe.Sizeof(*x), Kind(t.kind)}
}

// Scalar reads a variable of a known kind without making it escape to the heap. A method for another kind panics.
type Scalar struct {
	ptr  unsafe.Pointer // nil for null
	size uintptr        // matters for a ByteArray only
	kind Kind
}

// ScalarOf returns v, which must be addressable, as a scalar.
func ScalarOf(v reflect.Value) Scalar {
	s := Scalar{ptr: unsafe.Pointer(v.UnsafeAddr()), kind: kinds[v.Kind()]}
	if s.kind == None {
		s.kind, s.size = KindOf(v.Type()), v.Type().Size()
	}
	return s
}

func (s Scalar) as(k Kind) unsafe.Pointer {
	if s.kind != k {
		panic("mem: a scalar is read as another kind")
	}
	return s.ptr
}

// Kind returns the kind of the variable.
func (s Scalar) Kind() Kind { return s.kind }

// IsNull reports whether there is no variable to read.
func (s Scalar) IsNull() bool { return s.ptr == nil }

// Bool reads a Bool.
func (s Scalar) Bool() bool { return *(*bool)(s.as(Bool)) }

// Int reads an integer with a sign.
func (s Scalar) Int() int64 {
	if s.kind == Int64 { // most common by far
		return *(*int64)(s.ptr)
	}
	switch s.kind {
	case Int32:
		return int64(*(*int32)(s.ptr))
	case Int16:
		return int64(*(*int16)(s.ptr))
	default:
		return int64(*(*int8)(s.as(Int8)))
	}
}

// Uint reads an integer without a sign.
func (s Scalar) Uint() uint64 {
	switch s.kind {
	case Uint64:
		return *(*uint64)(s.ptr)
	case Uint32:
		return uint64(*(*uint32)(s.ptr))
	case Uint16:
		return uint64(*(*uint16)(s.ptr))
	default:
		return uint64(*(*uint8)(s.as(Uint8)))
	}
}

// Float reads a float.
func (s Scalar) Float() float64 {
	if s.kind == Float32 {
		return float64(*(*float32)(s.ptr))
	}
	return *(*float64)(s.as(Float64))
}

// Text reads a String.
func (s Scalar) Text() string { return *(*string)(s.as(String)) }

// Bytes reads a ByteSlice or a ByteArray, without a copy.
func (s Scalar) Bytes() []byte {
	if s.kind == ByteArray {
		return unsafe.Slice((*byte)(s.ptr), s.size)
	}
	return *(*[]byte)(s.as(ByteSlice))
}

// Time reads a Time.
func (s Scalar) Time() time.Time { return *(*time.Time)(s.as(Time)) }

// Decimal reads a Decimal.
func (s Scalar) Decimal() decimal.Decimal { return *(*decimal.Decimal)(s.as(Decimal)) }

// SetBool writes a Bool.
func (s Scalar) SetBool(b bool) { *(*bool)(s.as(Bool)) = b }

// SetInt64 writes an Int64.
func (s Scalar) SetInt64(i int64) { *(*int64)(s.as(Int64)) = i }

// SetFloat64 writes a Float64.
func (s Scalar) SetFloat64(f float64) { *(*float64)(s.as(Float64)) = f }

// SetText writes a String.
func (s Scalar) SetText(text string) { *(*string)(s.as(String)) = text }

// SetTime writes a Time. Unlike reflection, it can also write one that is embedded under an unexported name.
func (s Scalar) SetTime(t time.Time) { *(*time.Time)(s.as(Time)) = t }

// SetDecimal is like SetTime, but writes a Decimal.
func (s Scalar) SetDecimal(d decimal.Decimal) { *(*decimal.Decimal)(s.as(Decimal)) = d }
