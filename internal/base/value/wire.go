package value

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/mem"
)

// Wire encodes a Go type so that a value can be handed from one task to another, in the form of AppendBinary: structs,
// slices and arrays are lists, a map is a list of keys and values by encoded key, nil is null. Decode(Append(x)) is x,
// except that times come back in UTC without a monotonic reading, and all NaNs become the same NaN. Equal values have
// equal bytes, as far as the types' own marshalers give equal bytes. It is safe for use by many goroutines at once.
type Wire[T any] struct {
	w *AnyWire
	// plain has the fields of a struct that has only plain ones. Such a struct is encoded without w.
	plain *mem.TypedLayout[T]
}

// WireOf returns the codec of T: scalars as in KeyOf, structs of exported fields (a `trident:"-"` tag leaves a field out, which
// then is zero on the other side), pointers, slices, arrays and maps of these, and types that marshal and unmarshal themselves as
// binary, text or JSON, and generated Protobuf messages. Interfaces, functions, channels and unexported fields are
// an error.
func WireOf[T any]() (*Wire[T], error) {
	w, err := AnyWireOf(reflect.TypeFor[T]())
	if err != nil {
		return nil, err
	}
	c := &Wire[T]{w: w}
	if w.w.plain != nil {
		c.plain = new(mem.Typed[T](*w.w.plain))
	}
	return c, nil
}

// Append appends the encoded *t. It fails only for a time outside the years 1 to 9999, a cycle of pointers, or a value
// that its own methods cannot write or read back.
func (c *Wire[T]) Append(dst []byte, t *T) ([]byte, error) {
	if c.plain == nil {
		return c.w.Append(dst, t)
	}
	fields := c.plain.In(t)
	dst, _ = appendPlainFields(appendList(dst, fields.Len()), fields, 0)
	return dst, nil
}

// DecodeInto reads a value into *t, which must be zero, and returns what follows it. Nothing of b is kept.
func (c *Wire[T]) DecodeInto(b []byte, t *T) (rest []byte, err error) {
	if c.plain != nil {
		if rest, ok := decodePlainStruct(b, c.plain.In(t)); ok {
			return rest, nil
		}
	}
	return c.w.DecodeInto(b, t)
}

// AnyWire is a Wire for a type that is known only at run time. Its methods take a pointer to a value of that type.
type AnyWire struct {
	w *wire
	// exact also fails for a value that does not come back equal. It is nil if no marshaler is called. See Losses.
	exact *wire
}

// AnyWireOf is like WireOf.
func AnyWireOf(t reflect.Type) (*AnyWire, error) {
	c := wireCompiler{types: map[reflect.Type]*wire{}}
	w, err := c.compile(t, "")
	if err != nil {
		return nil, err
	}
	codec := &AnyWire{w: w}
	if c.marshals {
		c = wireCompiler{types: map[reflect.Type]*wire{}, exact: true}
		codec.exact, err = c.compile(t, "")
	}
	return codec, err
}

// Traits returns the traits of the type.
func (c *AnyWire) Traits() Traits {
	if c.exact != nil {
		return CallsMarshaler
	}
	return 0
}

// Append is like Wire.Append.
func (c *AnyWire) Append(dst []byte, pointer any) ([]byte, error) {
	v := reflect.ValueOf(pointer).Elem()
	dst, err := c.w.enc(dst, v, 0)
	if c.exact == nil || err != nil {
		return dst, err
	}
	if w := watchOf(v.Type()); w != nil {
		_, loss := c.exact.enc(nil, v, 0)
		w.note(v.Type(), loss)
	}
	return dst, nil
}

// DecodeInto is like Wire.DecodeInto.
func (c *AnyWire) DecodeInto(b []byte, pointer any) (rest []byte, err error) {
	return c.w.dec(b, reflect.ValueOf(pointer).Elem())
}

// wire is a compiled type. Values that it is given are addressable.
type wire struct {
	enc func(dst []byte, v reflect.Value, depth int) ([]byte, error)
	dec func(b []byte, v reflect.Value) ([]byte, error)
	// nullable is true if some value of the type is encoded as null.
	nullable bool
	message  bool // the type is encoded as a Protobuf message
	marshals bool // the type is encoded by its own methods
	// plain is nil unless the type is a struct that has only plain fields.
	plain *mem.Layout
}

type wireCompiler struct {
	types map[reflect.Type]*wire // the compiled types, including those still being compiled
	// noMessages is set within a type that has a marshaler. If such a type contains a Protobuf message, stores hold
	// the output of its marshaler.
	noMessages bool
	exact      bool // see AnyWire
	marshals   bool // some compiled type is encoded by its own methods
}

// compile compiles t, which lies at path within the outermost type.
func (c *wireCompiler) compile(t reflect.Type, path string) (*wire, error) {
	if w := c.types[t]; w != nil {
		return w, nil
	}
	methods := wireMethodsOf(t)
	if !c.noMessages && methods != nil {
		inner := wireCompiler{types: map[reflect.Type]*wire{}, noMessages: true, exact: c.exact}
		w, err := inner.compile(t, path)
		c.marshals = c.marshals || inner.marshals
		return w, err
	}
	w := &wire{}
	c.types[t] = w
	switch err := c.fill(w, t, path); {
	case err == nil:
	case methods == nil:
		delete(c.types, t)
		return nil, err
	default: // the last resort, because a struct that embeds a time.Time inherits methods that ignore its other fields
		w.marshaled(t, methods, c.exact)
		c.marshals = true
	}
	return w, nil
}

func (c *wireCompiler) fill(w *wire, t reflect.Type, path string) error {
	byteSlice := t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8
	if k := mem.KindOf(t); k != mem.None && !byteSlice {
		w.scalar(&field{name: path, kind: k, typ: t})
		return nil
	}
	switch t.Kind() {
	case reflect.Slice:
		if byteSlice {
			w.bytes()
			return nil
		}
		elem, err := c.compile(t.Elem(), path+"[]")
		if err != nil {
			return err
		}
		w.slice(elem)
		return nil
	case reflect.Array:
		elem, err := c.compile(t.Elem(), path+"[]")
		if err != nil {
			return err
		}
		w.array(elem, t.Len())
		return nil
	case reflect.Map:
		key, err := c.compile(t.Key(), path+"{key}")
		if err != nil {
			return err
		}
		elem, err := c.compile(t.Elem(), path+"{}")
		if err != nil {
			return err
		}
		w.pairs(t, key, elem)
		return nil
	case reflect.Pointer:
		elem, err := c.compile(t.Elem(), path)
		if err != nil {
			return err
		}
		w.pointer(t, elem)
		return nil
	case reflect.Struct:
		if IsProtoMessage(t) && !c.noMessages {
			w.protobuf()
			return nil
		}
		return c.structure(w, t, path)
	}
	return cantCross(t, path)
}

func cantCross(t reflect.Type, path string) error {
	where := ""
	if path != "" {
		where = " (at " + strings.TrimPrefix(path, ".") + ")"
	}
	return fmt.Errorf("a %s%s can't be sent between tasks; map it to strings, numbers, bools, decimals, times, and structs, slices, maps and pointers of these", t, where)
}

func (w *wire) scalar(f *field) {
	w.nullable = f.kind == mem.Time
	w.enc = func(dst []byte, v reflect.Value, _ int) ([]byte, error) {
		dst, err := f.appendCell(dst, mem.ScalarOf(v))
		if err != nil {
			return dst, fmt.Errorf("%s: %w", f.typ, err)
		}
		return dst, nil
	}
	if f.kind.Signed() { // the most common kinds need no Value
		w.enc = func(dst []byte, v reflect.Value, _ int) ([]byte, error) { return AppendBinaryInt(dst, v.Int()), nil }
	}
	w.dec = f.decodeCell
}

// bytes sets up w for a byte slice. Unlike a column, it distinguishes nil from empty.
func (w *wire) bytes() {
	w.nullable = true
	w.enc = func(dst []byte, v reflect.Value, _ int) ([]byte, error) {
		if v.IsNil() {
			return append(dst, binNull), nil
		}
		return AppendBinary(dst, BytesOf(v.Bytes())), nil
	}
	w.dec = func(b []byte, v reflect.Value) ([]byte, error) {
		s, rest, err := ViewBinary(b)
		switch {
		case err != nil:
			return nil, err
		case s.kind == Null:
		case s.kind != Bytes:
			return nil, corrupt("%s where bytes are due", s.kind)
		default:
			v.SetBytes(append([]byte{}, s.Bytes()...)) // never nil
		}
		return rest, nil
	}
}

// listOf reads the header of a list and returns its length. null is true if b has a null instead of a list.
func listOf(b []byte) (n int, null bool, rest []byte, err error) {
	switch {
	case len(b) > 0 && b[0] == binNull:
		return 0, true, b[1:], nil
	case len(b) == 0 || b[0] != binList:
		return 0, false, nil, corrupt("no list where one is due")
	}
	u, w := binary.Uvarint(b[1:])
	if w <= 0 || u > uint64(len(b)) {
		return 0, false, nil, corrupt("a list is cut off")
	}
	return int(u), false, b[1+w:], nil
}

func appendList(dst []byte, n int) []byte {
	return binary.AppendUvarint(append(dst, binList), uint64(n))
}

func (w *wire) slice(elem *wire) {
	w.nullable = true
	w.enc = func(dst []byte, v reflect.Value, depth int) ([]byte, error) {
		if v.IsNil() {
			return append(dst, binNull), nil
		}
		return appendElems(dst, v, elem, depth)
	}
	w.dec = func(b []byte, v reflect.Value) ([]byte, error) {
		n, null, b, err := listOf(b)
		if err != nil || null {
			return b, err
		}
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		return decodeElems(b, v, elem)
	}
}

func (w *wire) array(elem *wire, size int) {
	w.enc = func(dst []byte, v reflect.Value, depth int) ([]byte, error) { return appendElems(dst, v, elem, depth) }
	w.dec = func(b []byte, v reflect.Value) ([]byte, error) {
		n, _, b, err := listOf(b)
		if err == nil && n != size {
			err = corrupt("%d elements where %d are due", n, size)
		}
		if err != nil {
			return nil, err
		}
		return decodeElems(b, v, elem)
	}
}

func appendElems(dst []byte, v reflect.Value, elem *wire, depth int) (_ []byte, err error) {
	dst = appendList(dst, v.Len())
	for i := range v.Len() {
		if dst, err = elem.enc(dst, v.Index(i), depth+1); err != nil {
			return dst, extendPath("[]", err)
		}
	}
	return dst, nil
}

func decodeElems(b []byte, v reflect.Value, elem *wire) (_ []byte, err error) {
	for i := range v.Len() {
		if b, err = elem.dec(b, v.Index(i)); err != nil {
			return nil, err
		}
	}
	return b, nil
}

func (w *wire) pairs(t reflect.Type, key, elem *wire) {
	w.nullable = true
	w.enc = func(dst []byte, v reflect.Value, depth int) (_ []byte, err error) {
		if v.IsNil() {
			return append(dst, binNull), nil
		}
		type pair struct{ key, both []byte }
		all := make([]pair, 0, v.Len())
		k, e := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
		for it := v.MapRange(); it.Next(); { // order: sorted below
			var p pair
			k.Set(it.Key())
			e.Set(it.Value())
			if p.key, err = key.enc(nil, k, depth+1); err != nil {
				return dst, extendPath("[key]", err)
			}
			if p.both, err = elem.enc(p.key, e, depth+1); err != nil {
				return dst, extendPath("[]", err)
			}
			all = append(all, p)
		}
		slices.SortFunc(all, func(a, b pair) int {
			if c := bytes.Compare(a.key, b.key); c != 0 {
				return c
			}
			return bytes.Compare(a.both, b.both) // keys that are NaN
		})
		dst = appendList(dst, 2*len(all))
		for _, p := range all {
			dst = append(dst, p.both...)
		}
		return dst, nil
	}
	w.dec = func(b []byte, v reflect.Value) ([]byte, error) {
		n, null, b, err := listOf(b)
		if err != nil || null {
			return b, err
		}
		m := reflect.MakeMapWithSize(t, n/2)
		for range n / 2 {
			k, e := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
			if b, err = key.dec(b, k); err != nil {
				return nil, err
			}
			if b, err = elem.dec(b, e); err != nil {
				return nil, err
			}
			m.SetMapIndex(k, e)
		}
		v.Set(m)
		return b, nil
	}
}

// pointer sets up w for a pointer type. A nil pointer is encoded as null, and any other as its target. If the target
// can be null too, it is wrapped in a list of one element to keep the two cases apart.
func (w *wire) pointer(t reflect.Type, elem *wire) {
	w.nullable = true
	w.enc = func(dst []byte, v reflect.Value, depth int) ([]byte, error) {
		if v.IsNil() {
			return append(dst, binNull), nil
		}
		if depth >= maxDepth {
			return dst, fmt.Errorf("a %s leads deeper than %d levels, or in a circle", t, maxDepth)
		}
		if elem.nullable {
			dst = appendList(dst, 1)
		}
		return elem.enc(dst, v.Elem(), depth+1)
	}
	w.dec = func(b []byte, v reflect.Value) ([]byte, error) {
		if len(b) > 0 && b[0] == binNull {
			return b[1:], nil
		}
		if elem.nullable {
			var err error
			if _, _, b, err = listOf(b); err != nil {
				return nil, err
			}
		}
		p := reflect.New(t.Elem())
		v.Set(p)
		return elem.dec(b, p.Elem())
	}
}

func (c *wireCompiler) structure(w *wire, t reflect.Type, path string) error {
	type member struct {
		index int
		w     *wire
	}
	var members []member
	memory := mem.LayoutOf(t)
	allPlain := true
	for i := range t.NumField() {
		sf := t.Field(i)
		if sf.Tag.Get("trident") == "-" || sf.Name == "_" {
			continue
		}
		at := path + "." + sf.Name
		if !sf.IsExported() && (!sf.Anonymous || sf.Type.Kind() != reflect.Struct) {
			return fmt.Errorf(`field %s of %s is unexported and would be lost on the way to another task; export it, or leave it out by a trident:"-" tag`, sf.Name, t)
		}
		m, err := c.compile(sf.Type, at)
		if err != nil {
			return err
		}
		members = append(members, member{i, m})
		memory.Add(i)
		allPlain = allPlain && isPlainKind(mem.KindOf(sf.Type))
	}
	if allPlain {
		w.plain = &memory
	}
	w.enc = func(dst []byte, v reflect.Value, depth int) (_ []byte, err error) {
		dst = appendList(dst, len(members))
		fields := memory.In(v)
		for i := 0; ; i++ {
			dst, i = appendPlainFields(dst, fields, i)
			if i == len(members) {
				return dst, nil
			}
			m := members[i]
			if dst, err = m.w.enc(dst, v.Field(m.index), depth+1); err != nil {
				return dst, extendPath("."+t.Field(m.index).Name, err)
			}
		}
	}
	w.dec = func(b []byte, v reflect.Value) ([]byte, error) {
		n, _, b, err := listOf(b)
		if err == nil && n != len(members) {
			err = corrupt("%d fields of %s, which has %d", n, t, len(members))
		}
		fields := memory.In(v)
		for i := 0; err == nil; i++ {
			b, i = decodePlainFields(b, fields, i)
			if i == len(members) {
				return b, nil
			}
			b, err = members[i].w.dec(b, v.Field(members[i].index))
		}
		return nil, err
	}
	return nil
}

// DecodeRow appends to dst all values of b, which is in the row encoding.
func DecodeRow(dst []Value, b []byte) ([]Value, error) {
	for len(b) > 0 {
		v, rest, err := DecodeBinary(b)
		if err != nil {
			return dst, err
		}
		dst = append(dst, v)
		b = rest
	}
	return dst, nil
}
