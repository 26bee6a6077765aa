package jsontag

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/base/names"
)

// Hidden reports whether codec.EncodeJSON omits a field because it is tagged json:"-". A trident tag overrides that.
func Hidden(sf reflect.StructField) bool {
	_, named := sf.Tag.Lookup("trident")
	return !named && sf.Tag.Get("json") == "-"
}

// HiddenButRead describes each Hidden field within t, which the snake_case decoder reads in spite of its tag.
func HiddenButRead(t reflect.Type) (all []string) {
	walk(t, map[reflect.Type]bool{}, func(in reflect.Type, sf reflect.StructField) {
		if Hidden(sf) {
			const format = `field %s of %s is tagged json:"-", but is read if a record has it`
			all = append(all, fmt.Sprintf(format, sf.Name, in))
		}
	})
	return all
}

// Disagreements describes each json tag within t that the snake_case codecs do not follow.
func Disagreements(t reflect.Type) (all []string) {
	walk(t, map[reflect.Type]bool{}, func(in reflect.Type, sf reflect.StructField) {
		if _, named := sf.Tag.Lookup("trident"); named || Hidden(sf) { // a trident tag is a deliberate choice
			return
		}
		field := fmt.Sprintf("field %s of %s is tagged json:%q, but", sf.Name, in, sf.Tag.Get("json"))
		switch name, options := parse(sf); {
		case name != "" && sf.Anonymous && sf.Type.Kind() == reflect.Struct && !Custom(sf.Type):
			all = append(all, field+" its fields are treated as those of the outer struct")
		case name != "" && name != names.Snake(sf.Name):
			all = append(all, fmt.Sprintf("%s the name %q is used", field, names.Snake(sf.Name)))
		case slices.Contains(options, "string"):
			all = append(all, field+" the option string is ignored")
		}
	})
	return all
}

// Custom reports whether t, or a pointer to it, has methods that determine its JSON.
func Custom(t reflect.Type) bool {
	return slices.ContainsFunc(customizers, reflect.PointerTo(t).Implements)
}

var customizers = []reflect.Type{
	reflect.TypeFor[json.Marshaler](), reflect.TypeFor[json.Unmarshaler](),
	reflect.TypeFor[encoding.TextMarshaler](), reflect.TypeFor[encoding.TextUnmarshaler](),
}

// walk visits the struct fields within t that the snake_case codecs would consider.
func walk(t reflect.Type, seen map[reflect.Type]bool, visit func(in reflect.Type, sf reflect.StructField)) {
	if seen[t] || Custom(t) {
		return
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Slice, reflect.Array, reflect.Map:
		walk(t.Elem(), seen, visit)
	case reflect.Struct:
		for sf := range t.Fields() {
			if sf.Tag.Get("trident") == "-" || !sf.IsExported() && !sf.Anonymous {
				continue
			}
			visit(t, sf)
			if !Hidden(sf) {
				walk(sf.Type, seen, visit)
			}
		}
	}
}
