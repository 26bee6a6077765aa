package value

import (
	"fmt"
	"reflect"
	"runtime"
	"slices"

	"github.com/tridentd/tridentd/internal/base/jsontag"
	"github.com/tridentd/tridentd/internal/base/mem"
)

// Omission is a field that an encoding leaves out, although no trident tag says so.
type Omission struct {
	Path   string // from the outermost type, such as "main.Account.Cards[].PIN"
	Cause  string
	Remedy string // how to store the field
}

// Omissions lists the fields that are lost in a row.
func (l *layout) Omissions() []Omission {
	a := audit{seen: map[reflect.Type]bool{}}
	for _, f := range l.fields {
		if f.kind == kindJSON {
			a.json(f.typ, pathOf(l.typ.String(), l.typ, f.index), false)
		}
	}
	return a.found
}

// WireOmissions lists the fields that are lost in the Wire of t.
func WireOmissions(t reflect.Type) []Omission {
	a := audit{seen: map[reflect.Type]bool{}}
	a.wire(t, t.String())
	return a.found
}

// pathOf extends the path of a struct by that of one of its fields.
func pathOf(path string, t reflect.Type, index []int) string {
	for n := range index {
		path += "." + t.FieldByIndex(index[:n+1]).Name
	}
	return path
}

// audit collects omissions. It visits each type once, because one tag settles all paths to a field.
type audit struct {
	seen  map[reflect.Type]bool
	found []Omission
}

func (a *audit) add(sf reflect.StructField, path, cause, remedy string) {
	if sf.Name != "_" && sf.Type.Size() > 0 && sf.Tag.Get("trident") != "-" {
		a.found = append(a.found, Omission{Path: path, Cause: cause, Remedy: remedy})
	}
}

// enter reports whether t is a struct whose fields are to be checked. It passes the element of a container to visit.
func (a *audit) enter(t reflect.Type, path string, visit func(reflect.Type, string)) bool {
	if a.seen[t] || mem.KindOf(t) != mem.None || isMessage(t) {
		return false
	}
	a.seen[t] = true
	switch t.Kind() {
	case reflect.Pointer:
		visit(t.Elem(), path)
	case reflect.Slice, reflect.Array, reflect.Map:
		visit(t.Elem(), path+"[]")
	default:
	}
	return t.Kind() == reflect.Struct
}

func (a *audit) wire(t reflect.Type, path string) {
	if w, err := AnyWireOf(t); err == nil && w.w.marshals {
		a.marshaler(t, path, marshalBinary, marshalText, marshalJSONText)
	} else if a.enter(t, path, a.wire) {
		for sf := range t.Fields() {
			if sf.Tag.Get("trident") != "-" {
				a.wire(sf.Type, path+"."+sf.Name)
			}
		}
	}
}

// json checks a part of a JSON column. encoding/json calls a method with a pointer receiver only if the part is
// addressable.
func (a *audit) json(t reflect.Type, path string, addressable bool) {
	_, hasJSON := marshalJSONText(t)
	_, hasText := marshalText(t)
	if (addressable || hasJSON || hasText) && a.marshaler(t, path, marshalJSONText, marshalText) {
		return
	}
	kind := t.Kind()
	addressable = kind == reflect.Pointer || kind == reflect.Slice || kind != reflect.Map && addressable
	if !a.enter(t, path, func(elem reflect.Type, path string) { a.json(elem, path, addressable) }) {
		return
	}
	first := len(a.found)
	a.members(t, path, nil, JSONFields(t), addressable || isExtended(t))
	if jsontag.Custom(t) { // such a type cannot have a storeTag
		for i := first; i < len(a.found); i++ {
			a.found[i].Remedy = fmt.Sprintf("write it in a method MarshalJSON of %s with a value receiver", t)
		}
	}
}

// members checks the fields of a struct in JSON. t is that struct, or one that it embeds at the given index.
func (a *audit) members(t reflect.Type, path string, index []int, stored []jsontag.Field, addressable bool) {
	for sf := range t.Fields() {
		at := slices.Concat(index, sf.Index)
		path := path + "." + sf.Name
		tag := fmt.Sprintf("tag it %s:%q", storeTag, sf.Name)
		i := slices.IndexFunc(stored, func(f jsontag.Field) bool { return slices.Equal(f.Index, at) })
		hidden := asStored(sf).Tag.Get("json") == "-"
		of := sf.Type
		if of.Kind() == reflect.Pointer {
			of = of.Elem()
		}
		const maxEmbedding = 8 // a struct can embed a pointer to itself
		switch {
		case i >= 0:
			a.json(sf.Type, path, addressable)
		case !hidden && asStored(sf).Anonymous && of.Kind() == reflect.Struct && of != t && len(at) < maxEmbedding:
			if sf.Tag.Get("trident") != "-" {
				a.members(of, path, at, stored, addressable || of != sf.Type)
			}
		case !sf.IsExported() && hidden:
			a.add(sf, path, "it is unexported", "export it and give it a "+storeTag+" tag")
		case !sf.IsExported():
			a.add(sf, path, "it is unexported", "export it")
		case hidden:
			a.add(sf, path, `it is tagged json:"-"`, tag)
		default:
			a.add(sf, path, "another field has the same name in JSON", "give it another name with a "+storeTag+" tag")
		}
	}
}

// methodLookup finds one method. The names must be constants, or the linker would keep all methods of all types.
type methodLookup func(reflect.Type) (reflect.Method, bool)

func marshalBinary(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("MarshalBinary") }

func marshalText(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("MarshalText") }

func marshalJSONText(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("MarshalJSON") }

// of looks in a type, and then in the pointer to it.
func (find methodLookup) of(t reflect.Type) (reflect.Method, bool) {
	if m, ok := find(t); ok {
		return m, true
	}
	return find(reflect.PointerTo(t))
}

// marshaler reports whether t has one of the methods. If a struct inherits the first that it has from an embedded
// field, as from a time.Time, its other fields are lost. A method of its own is its author's responsibility.
func (a *audit) marshaler(t reflect.Type, path string, methods ...methodLookup) bool {
	if t.Kind() == reflect.Pointer {
		return false
	}
	for _, find := range methods {
		m, ok := find.of(t)
		if !ok {
			continue
		}
		if t.Kind() == reflect.Struct && !a.seen[t] && isGenerated(m) {
			a.seen[t] = true
			a.inherited(t, path, find)
		}
		return true
	}
	return false
}

func (a *audit) inherited(t reflect.Type, path string, find methodLookup) {
	for from := range t.Fields() {
		m, has := find.of(from.Type)
		if !has || !from.Anonymous {
			continue
		}
		cause := fmt.Sprintf("its struct inherits %s from the embedded %s", m.Name, from.Type)
		for sf := range t.Fields() {
			if sf.Name != from.Name {
				a.add(sf, path+"."+sf.Name, cause, "make "+from.Name+" a named field")
			}
		}
		a.marshaler(from.Type, path+"."+from.Name, find)
		return
	}
}

// isGenerated reports whether the compiler wrote a method. Reflection has no other way to recognize a promoted one.
func isGenerated(m reflect.Method) bool {
	pc := m.Func.Pointer()
	file, _ := runtime.FuncForPC(pc).FileLine(pc)
	return file == "<autogenerated>"
}
