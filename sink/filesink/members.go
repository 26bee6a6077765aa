package filesink

import (
	"cmp"
	"encoding"
	"encoding/json"
	"reflect"

	"github.com/tridentd/tridentd/internal/base/jsontag"
	gonames "github.com/tridentd/tridentd/internal/base/names"
)

// memberNames returns the names of the members that JSON writes for a struct. It returns nil for any other type.
func memberNames(t reflect.Type) (all []string) {
	if !isPlainStruct(t) {
		return nil
	}
	for sf := range t.Fields() {
		tag, tagged := sf.Tag.Lookup("trident")
		switch {
		case tag == "-" || jsontag.Hidden(sf):
		case sf.Anonymous && !tagged && sf.Type.Kind() == reflect.Struct && !jsontag.Custom(sf.Type):
			all = append(all, memberNames(sf.Type)...)
		case sf.IsExported():
			all = append(all, cmp.Or(tag, gonames.Snake(sf.Name)))
		}
	}
	return all
}

// stdMemberNames is memberNames for StdJSON.
func stdMemberNames(t reflect.Type) (all []string) {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if !isPlainStruct(t) {
		return nil
	}
	for _, f := range jsontag.Fields(t) {
		all = append(all, f.Name)
	}
	return all
}

// isPlainStruct reports whether t is a struct without a marshaler.
func isPlainStruct(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	marshals := p.Implements(reflect.TypeFor[json.Marshaler]()) || p.Implements(reflect.TypeFor[encoding.TextMarshaler]())
	return t.Kind() == reflect.Struct && !marshals
}
