package value

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/mem"
)

// difference is a part of a value that has not come back.
type difference struct {
	path    string
	was, is reflect.Value
}

func (d *difference) String() string {
	show := func(v reflect.Value) string {
		if v.Kind() == reflect.Struct {
			return fmt.Sprint(v)
		}
		return fmt.Sprintf("%#v", v)
	}
	return fmt.Sprintf("%.100s comes back as %.100s", show(d.was), show(d.is))
}

func (d *difference) within(step string) *difference {
	if d != nil {
		d.path = step + d.path
	}
	return d
}

// comparer compares a value with what was read back. Unlike reflect.DeepEqual, it allows the losses that
// engine/README.md lists, and uses a type's method Equal or Cmp. Its arguments must be addressable.
type comparer struct {
	skipsStrings bool
	// skipsMasks ignores a string that is replaced, but not one that is dropped.
	skipsMasks bool
	// skipsCaches ignores an unexported field that is zero on one side, unless its struct has no exported fields.
	skipsCaches bool
	// skipsDefaults ignores whatever replaces a zero value.
	skipsDefaults bool
	// onlyErasures ignores every difference but a part that has become zero or empty.
	onlyErasures bool
	visited      map[visit]bool
}

// visit is a pair of pointers or maps, either of which can form a cycle.
type visit struct {
	typ     reflect.Type
	was, is uintptr
}

func isSame(was, is reflect.Value) bool { return new(comparer).compare(was, is) == nil }

func differsUnless(equal bool, was, is reflect.Value) *difference {
	if equal {
		return nil
	}
	return &difference{was: was, is: is}
}

func (c *comparer) compare(was, is reflect.Value) *difference {
	d := c.firstDifference(was, is)
	if d != nil && c.onlyErasures && !d.isErasure() {
		return nil
	}
	return d
}

func (c *comparer) firstDifference(was, is reflect.Value) *difference {
	if c.skipsDefaults && was.IsZero() {
		return nil
	}
	if equal, err := equalByType(was, is); equal != nil && err == nil {
		return differsUnless(*equal, was, is)
	}
	switch was.Kind() {
	case reflect.Struct:
		return c.fields(was, is)
	case reflect.Slice, reflect.Array:
		d := differsUnless(was.Len() == is.Len(), was, is)
		for i := 0; d == nil && i < was.Len(); i++ {
			d = c.compare(was.Index(i), is.Index(i)).within("[]")
		}
		return d
	case reflect.Map:
		if c.onlyErasures {
			return c.erasedEntries(was, is)
		}
		return c.entries(was, is)
	case reflect.Pointer, reflect.Interface:
		if was.IsNil() || is.IsNil() || was.Elem().Type() != is.Elem().Type() {
			return differsUnless(was.IsNil() && is.IsNil(), was, is)
		}
		if was.Kind() == reflect.Pointer && c.revisits(was, is) {
			return nil
		}
		return c.compare(addressable(was.Elem()), addressable(is.Elem()))
	case reflect.Func, reflect.Chan, reflect.UnsafePointer:
		return nil
	case reflect.Float32, reflect.Float64:
		return differsUnless(was.Equal(is) || math.IsNaN(was.Float()) && math.IsNaN(is.Float()), was, is)
	case reflect.String:
		return differsUnless(was.Equal(is) || c.skipsStrings || c.skipsMasks && is.Len() > 0, was, is)
	}
	return differsUnless(was.Equal(is), was, is)
}

func (c *comparer) revisits(was, is reflect.Value) bool {
	v := visit{was.Type(), was.Pointer(), is.Pointer()}
	if v.was == v.is || c.visited[v] {
		return true
	}
	if c.visited == nil {
		c.visited = map[visit]bool{}
	}
	c.visited[v] = true
	return false
}

// addressable returns v or a copy of it.
func addressable(v reflect.Value) reflect.Value {
	if v.CanAddr() {
		return v
	}
	c := reflect.New(v.Type()).Elem()
	c.Set(v)
	return c
}

func (c *comparer) fields(was, is reflect.Value) *difference {
	fields := slices.Collect(was.Type().Fields())
	mayHaveCaches := c.skipsCaches && slices.ContainsFunc(fields, reflect.StructField.IsExported)
	for i, sf := range fields {
		x, y := mem.Unlocked(was.Field(i)), mem.Unlocked(is.Field(i))
		isCache := isHidden(sf) || mayHaveCaches && !sf.IsExported()
		if mayBeLost(sf) || isCache && (x.IsZero() || y.IsZero()) {
			continue
		}
		if d := c.compare(x, y); d != nil {
			return d.within("." + sf.Name)
		}
	}
	return nil
}

// entries reports a difference for the map as a whole, so that the result does not depend on its order.
func (c *comparer) entries(was, is reflect.Value) *difference {
	equal := was.Len() == is.Len() && (was.IsNil() || !is.IsNil())
	if equal && c.revisits(was, is) {
		return nil
	}
	for it := was.MapRange(); equal && it.Next(); { // order: any one decides
		element := elementFor(is, it.Key())
		equal = element.IsValid() && c.compare(addressable(it.Value()), addressable(element)) == nil
	}
	return differsUnless(equal, was, is)
}

// elementFor is like m.MapIndex, but also finds a key that == tells apart, such as the same time in another zone.
func elementFor(m, key reflect.Value) reflect.Value {
	element := m.MapIndex(key)
	for it := m.MapRange(); !element.IsValid() && it.Next(); { // order: one key matches at most
		if isSame(addressable(key), addressable(it.Key())) {
			element = it.Value()
		}
	}
	return element
}

var timeType = reflect.TypeFor[time.Time]()

// equalByType returns nil unless the type has its own notion of equality.
func equalByType(was, is reflect.Value) (equal *bool, err error) {
	defer recoverMethod(&err)
	switch t := was.Type(); {
	case t == textType:
		return sameBytes(was, is, json.Marshal), nil
	case IsProtoMessage(t):
		return sameBytes(was, is, MarshalProto), nil
	case t.Kind() == reflect.Struct && t.ConvertibleTo(timeType):
		was = addressable(was.Convert(timeType))
		is = addressable(is.Convert(timeType))
	}
	if result := callWith(was.Addr().MethodByName("Equal"), is); result.Kind() == reflect.Bool {
		return new(result.Bool()), nil
	}
	if result := callWith(was.Addr().MethodByName("Cmp"), is); result.Kind() == reflect.Int {
		return new(result.Int() == 0), nil
	}
	return nil, nil
}

func sameBytes(was, is reflect.Value, marshal func(any) ([]byte, error)) *bool {
	a, errA := marshal(was.Addr().Interface())
	b, errB := marshal(is.Addr().Interface())
	if errA != nil || errB != nil {
		return nil
	}
	return new(bytes.Equal(a, b))
}

// callWith calls a method that takes v or its address and has one result. For any other it returns the zero Value.
func callWith(method, v reflect.Value) reflect.Value {
	if method.IsValid() && method.Type().NumIn() == 1 && method.Type().NumOut() == 1 {
		for _, argument := range []reflect.Value{v, v.Addr()} {
			if method.Type().In(0) == argument.Type() {
				return method.Call([]reflect.Value{argument})[0]
			}
		}
	}
	return reflect.Value{}
}
