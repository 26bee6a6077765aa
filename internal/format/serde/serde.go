// Package serde reads and writes single values like the serializers of Kafka's Java client, in its package
// org.apache.kafka.common.serialization.
package serde

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// Serializer names a serializer in settings and in plan text.
type Serializer string

// The serializers. Numbers are big-endian, and a UUID is its text in lower case.
const (
	Long    Serializer = "long"
	Integer Serializer = "integer"
	Short   Serializer = "short"
	Double  Serializer = "double"
	Float   Serializer = "float"
	Boolean Serializer = "boolean"
	String  Serializer = "string"
	UUID    Serializer = "uuid"
	Bytes   Serializer = "bytes"
)

// All lists the serializers. The first of each kind holds every value of that kind.
var All = []Serializer{Long, Integer, Short, Double, Float, Boolean, String, UUID, Bytes}

// For returns the serializer that holds every value of a kind, if there is one.
func For(kind vec.Kind) (Serializer, bool) {
	for _, s := range All {
		if s.Kind() == kind {
			return s, true
		}
	}
	return "", false
}

// Kind returns the kind of the serializer's values.
func (s Serializer) Kind() vec.Kind {
	switch s {
	case Long, Integer, Short:
		return vec.Int
	case Double, Float:
		return vec.Float
	case Boolean:
		return vec.Bool
	case String, UUID:
		return vec.String
	default:
		return vec.Bytes
	}
}

// size returns the length of each serialized value, or 0 if that varies.
func (s Serializer) size() int {
	switch s {
	case Long, Double:
		return 8
	case Integer, Float:
		return 4
	case Short:
		return 2
	case Boolean:
		return 1
	case UUID:
		return len(uuidLayout)
	default:
		return 0
	}
}

// Decode returns the value that b holds. A string or bytes in it may share memory with b.
func (s Serializer) Decode(b []byte) (value.Value, error) {
	if size := s.size(); size != 0 && len(b) != size {
		return value.Value{}, fmt.Errorf("its length is %d, and Kafka's %s serializer writes %d bytes", len(b), s, size)
	}
	switch s {
	case Long:
		return value.IntOf(int64(binary.BigEndian.Uint64(b))), nil
	case Integer:
		return value.IntOf(int64(int32(binary.BigEndian.Uint32(b)))), nil
	case Short:
		return value.IntOf(int64(int16(binary.BigEndian.Uint16(b)))), nil
	case Double:
		return value.FloatOf(math.Float64frombits(binary.BigEndian.Uint64(b))), nil
	case Float:
		return value.FloatOf(float64(math.Float32frombits(binary.BigEndian.Uint32(b)))), nil
	case Boolean:
		if b[0] > 1 {
			return value.Value{}, fmt.Errorf("the byte %#x is not a boolean", b[0])
		}
		return value.BoolOf(b[0] == 1), nil
	case String:
		if !utf8.Valid(b) {
			return value.Value{}, errors.New("it is not UTF-8")
		}
		return value.StringOf(vec.Text(b)), nil
	case UUID:
		text := strings.ToLower(vec.Text(b))
		if !isUUID(text) {
			return value.Value{}, fmt.Errorf("%q is not a UUID", b)
		}
		return value.StringOf(text), nil
	default:
		return value.BytesOf(b), nil
	}
}

// Append appends a value that is not null. It fails unless the serializer holds the value exactly.
func (s Serializer) Append(dst []byte, v value.Value) ([]byte, error) {
	if kind := vec.KindOf(v); kind != s.Kind() {
		return dst, fmt.Errorf("the serializer %s cannot write %s", s, vec.Type{Kind: kind}.Article())
	}
	switch s {
	case Long, Integer, Short:
		return s.appendInt(dst, v.Int())
	case Double, Float:
		return s.appendFloat(dst, v.Float())
	case Boolean:
		if v.Bool() {
			return append(dst, 1), nil
		}
		return append(dst, 0), nil
	case String:
		return append(dst, v.Str()...), nil
	case UUID:
		if !isUUID(v.Str()) { // converting it would give two different keys the same bytes
			return dst, fmt.Errorf("%.40q is not a UUID in lower case", v.Str())
		}
		return append(dst, v.Str()...), nil
	default:
		return append(dst, v.Bytes()...), nil
	}
}

func (s Serializer) appendInt(dst []byte, n int64) ([]byte, error) {
	switch {
	case s == Long:
		return binary.BigEndian.AppendUint64(dst, uint64(n)), nil
	case s == Integer && n == int64(int32(n)):
		return binary.BigEndian.AppendUint32(dst, uint32(n)), nil
	case s == Short && n == int64(int16(n)):
		return binary.BigEndian.AppendUint16(dst, uint16(n)), nil
	}
	return dst, fmt.Errorf("%d is out of range for Kafka's %s serializer", n, s)
}

// The bits of Java's Double.NaN and Float.NaN.
const (
	doubleNaN = 0x7ff8000000000000
	floatNaN  = 0x7fc00000
)

// appendFloat gives equal keys the same bytes, so it writes one NaN and one zero.
func (s Serializer) appendFloat(dst []byte, f float64) ([]byte, error) {
	if f == 0 {
		f = 0 // drops the sign
	}
	switch {
	case s == Double && math.IsNaN(f):
		return binary.BigEndian.AppendUint64(dst, doubleNaN), nil
	case s == Double:
		return binary.BigEndian.AppendUint64(dst, math.Float64bits(f)), nil
	case math.IsNaN(f):
		return binary.BigEndian.AppendUint32(dst, floatNaN), nil
	case f == float64(float32(f)):
		return binary.BigEndian.AppendUint32(dst, math.Float32bits(float32(f))), nil
	}
	return dst, fmt.Errorf("%v has more digits than Kafka's float serializer writes", f)
}

const uuidLayout = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx"

// isUUID reports whether text is a UUID as Java prints it.
func isUUID(text string) bool {
	if len(text) != len(uuidLayout) {
		return false
	}
	for i := range len(text) {
		c := text[i]
		isDigit := '0' <= c && c <= '9' || 'a' <= c && c <= 'f'
		if uuidLayout[i] == '-' && c != '-' || uuidLayout[i] == 'x' && !isDigit {
			return false
		}
	}
	return true
}
