package mem_test

import (
	"fmt"
	"math"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/mem"
)

func equal(t *testing.T, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
}

func panics(f func()) (did bool) {
	defer func() { did = recover() != nil }()
	f()
	return false
}

func TestViewsShareMemory(t *testing.T) {
	b := []byte("abcdef")[:3]
	equal(t, mem.Text(b), "abc")
	for _, view := range [][]byte{mem.Bytes(b), mem.Bytes(mem.Text(b)), mem.BytesRef[int, int](b).Bytes()} {
		if &view[0] != &b[0] || len(view) != 3 || cap(view) != 3 {
			t.Errorf("%q with capacity %d is no view of %q", view, cap(view), b)
		}
	}
	equal(t, mem.Text(nil), "")
	equal(t, len(mem.Bytes("")), 0)
}

func TestRefGivesBackWhatItHolds(t *testing.T) {
	text := mem.TextRef[int, int](strings.Repeat("ab", 2))
	slice := mem.SliceRef[int, int]([]int{1, 2})
	pointer := mem.PointerRef[int](new(7))
	runtime.GC()
	equal(t, text.Text(), "abab")
	equal(t, text.Bits(), uint64(4))
	equal(t, slice.Slice(), []int{1, 2})
	equal(t, pointer.Pointer(), new(7))
	equal(t, mem.SliceRef[int, int](nil).Slice(), []int(nil))
}

// readings returns what those readers give that don't panic.
func readings(s mem.Scalar) (got []any) {
	for _, name := range []string{"Bool", "Int", "Uint", "Float", "Text", "Bytes", "Time", "Decimal"} {
		panics(func() { got = append(got, reflect.ValueOf(s).MethodByName(name).Call(nil)[0].Interface()) })
	}
	return got
}

func reads[T any](t *testing.T, x T, want ...any) {
	t.Helper()
	layout := mem.LayoutOf(reflect.TypeFor[T]())
	layout.Add()
	equal(t, readings(new(mem.Typed[T](layout)).In(&x).Unwrapped(0)), want)
	equal(t, readings(mem.TypeFor[T]().Scalar(&x)), want)
	equal(t, readings(mem.ScalarOf(reflect.ValueOf(&x).Elem())), want)
	equal(t, len(readings(mem.Type[T]{}.Scalar(&x))), 0)
}

func TestScalarIsReadAsItsKindOnly(t *testing.T) {
	type moment time.Time
	reads(t, true, true)
	reads(t, int8(math.MinInt8), int64(math.MinInt8))
	reads(t, int16(math.MinInt16), int64(math.MinInt16))
	reads(t, int32(math.MinInt32), int64(math.MinInt32))
	reads(t, time.Duration(math.MinInt64), int64(math.MinInt64))
	reads(t, math.MinInt, int64(math.MinInt))
	reads(t, uint8(math.MaxUint8), uint64(math.MaxUint8))
	reads(t, uint16(math.MaxUint16), uint64(math.MaxUint16))
	reads(t, uint32(math.MaxUint32), uint64(math.MaxUint32))
	reads(t, uint64(math.MaxUint64), uint64(math.MaxUint64))
	reads(t, uint(math.MaxUint), uint64(math.MaxUint))
	reads(t, uintptr(math.MaxUint), uint64(math.MaxUint))
	reads(t, float32(1.5), 1.5)
	reads(t, 0.1, 0.1)
	reads(t, "a", "a")
	reads(t, []byte{1}, []byte{1})
	reads(t, [3]byte{1, 2, 3}, []byte{1, 2, 3})
	reads(t, [0]byte{}, []byte{})
	reads(t, time.Unix(1, 2), time.Unix(1, 2))
	reads(t, decimal.FromInt(3), decimal.FromInt(3))
	reads(t, moment{})
	reads(t, []int{1})
	reads(t, [1]int{1})
}

type record struct {
	first uint8
	inner struct {
		valid bool
		span  time.Duration
	}
	name *string
	next *record
	last uint8
}

func TestFieldsThatCanBeNull(t *testing.T) {
	const span, name = 0, 1
	layout := mem.LayoutOf(reflect.TypeFor[record]())
	layout.AddPair([]int{1}, 1, 0)
	layout.Add(2)
	var r record
	fields := new(mem.Typed[record](layout)).In(&r)
	equal(t, fields.Unwrapped(span).IsNull(), true)
	equal(t, fields.Unwrapped(name).IsNull(), true)
	r.inner.valid, r.inner.span, r.name = true, 5, new("a")
	equal(t, fields.Unwrapped(span).Int(), int64(5))
	equal(t, fields.Unwrapped(name).Text(), "a")
}

func TestPartIsTheFieldsAddress(t *testing.T) {
	part := mem.PartOf[record, fmt.Stringer]([]int{1, 1})
	r := new(record)
	s := part.In(r)
	equal(t, s == fmt.Stringer(&r.inner.span), true)
	r.inner.span = time.Second
	runtime.GC()
	equal(t, s.String(), "1s")
}

func TestFlags(t *testing.T) {
	var r record
	flags := mem.Flags[record, uint8]{}.With(&r, &r.first).With(&r, &r.last)
	equal(t, flags.Any(&record{next: &r}), false)
	equal(t, flags.Any(&record{first: 1}), true)
	equal(t, flags.Any(&record{last: 2}), true)
}

func TestMisusePanics(t *testing.T) {
	var rs [2]record
	layout := mem.LayoutOf(reflect.TypeFor[record]())
	part := mem.PartOf[record, any]([]int{4})
	var flags mem.Flags[record, uint8]
	for name, f := range map[string]func(){
		"no such field":         func() { layout.Add(5) },
		"through a pointer":     func() { layout.Add(3, 0) },
		"guard that is no bool": func() { layout.AddPair([]int{1}, 0, 1) },
		"field of nil":          func() { new(mem.Typed[record](layout)).In(nil) },
		"not implemented":       func() { mem.PartOf[record, error]([]int{0}) },
		"no interface":          func() { mem.PartOf[record, *uint8]([]int{0}) },
		"zero part":             func() { new(mem.Part[record, int]).In(&rs[0]) },
		"part of nil":           func() { part.In(nil) },
		"flag before":           func() { flags.With(&rs[1], &rs[0].last) },
		"flag behind":           func() { flags.With(&rs[0], &rs[1].first) },
		"flags of nil":          func() { flags.Any(nil) },
		"small elements":        func() { mem.PointerRef[byte](new(1)) },
		"not addressable":       func() { mem.ScalarOf(reflect.ValueOf(1)) },
	} {
		if !panics(f) {
			t.Errorf("%s: no panic", name)
		}
	}
}

func converts[A, B any]() bool { return reflect.TypeFor[A]().ConvertibleTo(reflect.TypeFor[B]()) }

func TestNothingConvertsToAnotherTypesAccessor(t *testing.T) {
	equal(t, converts[mem.Ref[int, int], mem.Ref[string, int]](), false)
	equal(t, converts[mem.Ref[int, int], mem.Ref[int, string]](), false)
	equal(t, converts[mem.Type[int], mem.Type[string]](), false)
	equal(t, converts[mem.TypedLayout[int], mem.TypedLayout[string]](), false)
	equal(t, converts[mem.Part[int, any], mem.Part[string, any]](), false)
	equal(t, converts[mem.Flags[int, uint8], mem.Flags[string, uint8]](), false)
}
