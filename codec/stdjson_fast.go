package codec

import (
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/base/jsontag"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
)

// stdSetter stores a JSON value in v, which is zero. It returns false if it cannot be sure to agree with encoding/json.
type stdSetter func(d *jsonState, v reflect.Value, f jsonscan.Field) bool

// stdNode is the fast path of StdJSON for one type. It is immutable once compiled.
//
// Invariant: if decode returns true, json.Unmarshal succeeds with the same value (TestStdJSONAgreesWithEncodingJSON).
type stdNode struct {
	name    string // in the decoder's description
	decode  stdSetter
	fields  []stdField // of a struct
	scanner int        // of a struct: the index in jsonState.scanners
}

type stdField struct {
	jsontag.Field
	node *stdNode
}

type stdCompiler struct {
	nodes map[reflect.Type]*stdNode // types can be recursive
	names [][]string                // by stdNode.scanner
}

func (c *stdCompiler) compile(t reflect.Type) *stdNode {
	if n, ok := c.nodes[t]; ok {
		return n
	}
	n := &stdNode{name: t.String(), decode: stdDelegate}
	c.nodes[t] = n
	zero, p := reflect.Zero(t), reflect.PointerTo(t)
	custom := p.Implements(jsonUnmarshalerType) || p.Implements(textUnmarshalerType)
	switch kind := t.Kind(); {
	case custom && t.Name() == "", kind == reflect.Pointer && t.Name() != "":
		n.decode = stdDecline // whether encoding/json calls their methods depends on where they occur
	case p.Implements(jsonUnmarshalerType):
		n.decode = stdUnmarshaler
	case custom, t == reflect.TypeFor[json.Number]():
	case kind == reflect.String:
		n.decode = stdString
	case kind == reflect.Bool:
		n.decode = stdBool
	case zero.CanInt():
		n.decode = stdInt
	case zero.CanUint():
		n.decode = stdUint
	case zero.CanFloat():
		n.decode = stdFloat
	case kind == reflect.Struct:
		c.compileStruct(n, t)
	case kind == reflect.Pointer:
		of := c.compile(t.Elem())
		n.name, n.decode = "*"+of.name, stdPointer(of)
	case kind == reflect.Slice && t.Elem().Kind() != reflect.Uint8:
		of := c.compile(t.Elem())
		n.name, n.decode = "[]"+of.name, stdSlice(of)
	case kind == reflect.Array:
		n.name = "[" + strconv.Itoa(t.Len()) + "]" + c.compile(t.Elem()).name
	case kind == reflect.Map:
		of := c.compile(t.Elem())
		n.name = "map[" + t.Key().String() + "]" + of.name
		if t.Key().Kind() == reflect.String && !jsontag.Custom(t.Key()) {
			n.decode = stdMap(of)
		}
	}
	return n
}

func (c *stdCompiler) compileStruct(n *stdNode, t reflect.Type) {
	var names, described []string
	for _, f := range jsontag.Fields(t) {
		of := c.compile(f.Struct.Type)
		switch {
		case !f.Struct.IsExported(): // a tagged embedded struct, which reflection cannot set as a whole
			of = &stdNode{name: of.name, decode: stdDecline}
		case f.Quoted && reflect.Zero(f.Struct.Type).CanInt() && !jsontag.Custom(f.Struct.Type):
			of = &stdNode{name: "quoted " + of.name, decode: stdQuotedInt}
		case f.Quoted:
			of = &stdNode{name: "quoted " + of.name, decode: stdDecline}
		}
		n.fields = append(n.fields, stdField{f, of})
		names = append(names, f.Name)
		described = append(described, f.Name+" "+of.name)
	}
	n.name, n.scanner = "{"+strings.Join(described, ", ")+"}", len(c.names)
	c.names = append(c.names, names)
	n.decode = func(d *jsonState, v reflect.Value, f jsonscan.Field) bool {
		return f.Kind == jsonscan.Null || f.Kind == jsonscan.Object && d.stdObject(n, v, f.Raw)
	}
}

// stdObject fills the struct v from the text of an object.
func (d *jsonState) stdObject(n *stdNode, v reflect.Value, doc []byte) bool {
	base := len(d.fields)
	d.fields = slices.Grow(d.fields, len(n.fields))[:base+len(n.fields)]
	found := d.fields[base:]
	ok := d.scanners[n.scanner].Scan(doc, found) == nil
	for i := 0; ok && i < len(found); i++ {
		switch f := &n.fields[i]; {
		case found[i].Kind == jsonscan.Missing:
		case len(f.Index) == 1:
			ok = f.node.decode(d, v.Field(f.Index[0]), found[i])
		default:
			field := promoted(v, f.Index)
			ok = field.IsValid() && f.node.decode(d, field, found[i])
		}
	}
	d.fields = d.fields[:base]
	return ok
}

// promoted returns a field of an embedded struct, and allocates the embedded pointers that lead to it. It returns the
// zero Value if one of them is unexported.
func promoted(v reflect.Value, index []int) reflect.Value {
	for _, i := range index {
		if v.Kind() == reflect.Pointer {
			if !v.CanSet() {
				return reflect.Value{}
			}
			if v.IsNil() {
				v.Set(reflect.New(v.Type().Elem()))
			}
			v = v.Elem()
		}
		v = v.Field(i)
	}
	return v
}

func stdDecline(*jsonState, reflect.Value, jsonscan.Field) bool { return false }

// stdDelegate passes one value to encoding/json.
func stdDelegate(d *jsonState, v reflect.Value, f jsonscan.Field) bool {
	return json.Unmarshal(d.source(f), v.Addr().Interface()) == nil
}

func stdUnmarshaler(d *jsonState, v reflect.Value, f jsonscan.Field) bool {
	return v.Addr().Interface().(json.Unmarshaler).UnmarshalJSON(d.source(f)) == nil
}

// source returns a value's JSON text, which is valid until d decodes the next value.
func (d *jsonState) source(f jsonscan.Field) []byte {
	if f.Kind != jsonscan.String {
		return f.Raw
	}
	d.text = append(append(append(d.text[:0], '"'), f.Raw...), '"')
	return d.text
}

func stdString(d *jsonState, v reflect.Value, f jsonscan.Field) bool {
	switch {
	case f.Kind != jsonscan.String:
		return f.Kind == jsonscan.Null
	case f.Escaped:
		return d.withText(f, v, setString) == nil
	}
	v.SetString(d.texts.of(f.Raw))
	return true
}

func stdBool(_ *jsonState, v reflect.Value, f jsonscan.Field) bool {
	v.SetBool(f.Kind == jsonscan.True)
	return f.Kind == jsonscan.True || f.Kind == jsonscan.False || f.Kind == jsonscan.Null
}

func stdInt(_ *jsonState, v reflect.Value, f jsonscan.Field) bool {
	if f.Kind != jsonscan.Number {
		return f.Kind == jsonscan.Null
	}
	n, ok := jsonscan.ParseInt(f.Raw)
	v.SetInt(n)
	return ok && v.Int() == n
}

func stdQuotedInt(d *jsonState, v reflect.Value, f jsonscan.Field) bool {
	return f.Kind == jsonscan.String && stdInt(d, v, jsonscan.Field{Raw: f.Raw, Kind: jsonscan.Number})
}

func stdUint(_ *jsonState, v reflect.Value, f jsonscan.Field) bool {
	if f.Kind != jsonscan.Number {
		return f.Kind == jsonscan.Null
	}
	n, err := strconv.ParseUint(mem.Text(f.Raw), 10, 64)
	v.SetUint(n)
	return err == nil && v.Uint() == n
}

func stdFloat(_ *jsonState, v reflect.Value, f jsonscan.Field) bool {
	if f.Kind != jsonscan.Number && f.Kind != jsonscan.Float {
		return f.Kind == jsonscan.Null
	}
	x, err := strconv.ParseFloat(mem.Text(f.Raw), v.Type().Bits())
	v.SetFloat(x)
	return err == nil
}

func stdPointer(of *stdNode) stdSetter {
	return func(d *jsonState, v reflect.Value, f jsonscan.Field) bool {
		if f.Kind == jsonscan.Null {
			return true
		}
		v.Set(reflect.New(v.Type().Elem()))
		return of.decode(d, v.Elem(), f)
	}
}

func stdSlice(of *stdNode) stdSetter {
	return func(d *jsonState, v reflect.Value, f jsonscan.Field) bool {
		if f.Kind != jsonscan.Array {
			return f.Kind == jsonscan.Null
		}
		ok := true
		jsonscan.Elements(f.Raw, func(e jsonscan.Field) bool {
			i := v.Len()
			v.Grow(1)
			v.SetLen(i + 1)
			ok = of.decode(d, v.Index(i), e)
			return ok
		})
		if v.IsNil() {
			v.Set(reflect.MakeSlice(v.Type(), 0, 0))
		}
		return ok
	}
}

func stdMap(of *stdNode) stdSetter {
	return func(d *jsonState, v reflect.Value, f jsonscan.Field) bool {
		if f.Kind != jsonscan.Object {
			return f.Kind == jsonscan.Null
		}
		t := v.Type()
		v.Set(reflect.MakeMap(t))
		key := reflect.New(t.Key()).Elem()
		elem := reflect.New(t.Elem()).Elem()
		ok := true
		jsonscan.Members(f.Raw, func(name, e jsonscan.Field) bool {
			elem.SetZero()
			if ok = stdString(d, key, name) && of.decode(d, elem, e); ok {
				v.SetMapIndex(key, elem)
			}
			return ok
		})
		return ok
	}
}
