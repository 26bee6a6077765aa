package value

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/base/jsontag"
)

// Package encoding/json does not always read what it writes. It calls a marshaler with a pointer receiver only for an
// addressable value, but calls every unmarshaler that it finds. A JSONForm decides once how each part of a type is
// written, and both directions follow that decision. README.md has the rules.

// position is a type with everything around it that affects its JSON.
type position struct {
	Type        reflect.Type
	addressable bool // as encoding/json sees it; the values that a form is given are always addressable
	raw         bool // see rawOption
	quoted      bool // the option "string" applies
	isKey       bool // of a map
}

// Marshaler is the name of the method that writes a value, or empty. Stores have these texts.
type Marshaler string

const (
	byJSON Marshaler = "MarshalJSON"
	byText Marshaler = "MarshalText"
)

func (m Marshaler) lookup() methodLookup {
	if m == byJSON {
		return marshalJSONText
	}
	return marshalText
}

func (p position) marshaler() Marshaler {
	t := p.Type
	if p.raw || t.Kind() == reflect.Pointer || p.isKey && t.Kind() == reflect.String {
		return ""
	}
	if p.addressable || needsMethods(t) {
		t = reflect.PointerTo(t)
	}
	switch {
	case !p.isKey && t.Implements(reflect.TypeFor[json.Marshaler]()):
		return byJSON
	case t.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return byText
	}
	return ""
}

// JSONForm says how a JSON column stores a type at one position. It is immutable.
type JSONForm struct {
	position
	Marshaler Marshaler
	// Opaque says that methods both write and read the value. It then has no parts.
	Opaque    bool
	Key, Elem *JSONForm
	Members   []JSONMember

	message     bool
	unmarshaler bool         // the type has one
	origin      []int        // the embedded field from which an opaque struct inherits its marshaler, or nil
	texts       reflect.Type // a struct with a json.RawMessage for each member, under its name
	traits      Traits       // of the form and all its parts

	// lacksMarshaler says that another type has written the text with a marshaler, without which it is unknown whether
	// the text is meant for the unmarshalers of the parts.
	lacksMarshaler bool
}

// JSONMember is a stored field of a struct. Its Struct has the json tag that applies.
type JSONMember struct {
	jsontag.Field
	Form *JSONForm

	omitEmpty, omitZero, omitNull bool
	mayBeLost                     bool
}

// Traits is a set of properties that some part of a type has in an encoding.
type Traits uint8

// The traits.
const (
	// CallsMarshaler: a user's method writes it, so each value is read back before it is accepted.
	CallsMarshaler Traits = 1 << iota
	// SkipsUnmarshaler: encoding/json would read it with a method that does not match how it is written.
	SkipsUnmarshaler
	// KeepsEmpty: encoding/json may omit it although it is not zero.
	KeepsEmpty

	skipsMarshaler // it has a marshaler that is not called at its position
	extendsJSON    // encoding/json cannot write or cannot read it
	hidesFields    // it is a struct with fields that are not stored
)

// Has reports whether any of the traits is in the set.
func (t Traits) Has(traits Traits) bool { return t&traits != 0 }

// Traits returns the traits of the form and all its parts.
func (f *JSONForm) Traits() Traits { return f.traits }

// HasUnusedMethods reports whether the type has both methods, but is not opaque because of its position.
func (f *JSONForm) HasUnusedMethods() bool {
	return !f.Opaque && !f.raw && !f.message && !isBuiltIn(f.Type) && hasBothMethods(f.Type)
}

// Inherits reports whether the marshaler of an opaque struct is that of an embedded field.
func (f *JSONForm) Inherits() bool { return f.origin != nil }

// formAt returns the form of a type that has passed admission.
var formAt = cached(func(p position) *JSONForm {
	c := formCompiler{forms: map[position]*JSONForm{}}
	root := c.compile(p)
	for changed := true; changed; { // a type can contain itself
		changed = false
		for _, e := range c.edges {
			changed = changed || e.part.traits&^e.whole.traits != 0
			e.whole.traits |= e.part.traits
		}
	}
	return root
})

type formCompiler struct {
	forms map[position]*JSONForm
	edges []formEdge
}

type formEdge struct{ whole, part *JSONForm }

func (c *formCompiler) part(whole *JSONForm, p position) *JSONForm {
	part := c.compile(p)
	c.edges = append(c.edges, formEdge{whole, part})
	return part
}

func (c *formCompiler) compile(p position) *JSONForm {
	if f := c.forms[p]; f != nil {
		return f
	}
	f := &JSONForm{position: p}
	c.forms[p] = f
	switch {
	case isBuiltIn(p.Type):
	case IsProtoMessage(p.Type) && !marshalsJSON(p.Type):
		f.message = true
		f.traits = extendsJSON
	default:
		f.chooseMethods()
		if !f.Opaque {
			c.compileParts(f)
		}
	}
	return f
}

func (f *JSONForm) chooseMethods() {
	t := f.Type
	f.Marshaler = f.marshaler()
	f.unmarshaler = has[encoding.TextUnmarshaler](t) || !f.isKey && has[json.Unmarshaler](t)
	f.Opaque = f.Marshaler != "" && f.unmarshaler
	if f.Marshaler != "" {
		f.traits |= CallsMarshaler
	} else if hasMarshaler(t) {
		f.traits |= skipsMarshaler
	}
	if f.Opaque {
		if origin := f.Marshaler.lookup().origin(t); origin != nil && hasUnmarshaler(pointee(t.FieldByIndex(origin).Type)) {
			f.origin = origin
		}
	}
	if f.unmarshaler && !f.matchesUnmarshaler() {
		f.traits |= SkipsUnmarshaler
	}
	if f.raw || f.Inherits() || f.quoted && f.Marshaler != "" {
		f.traits |= extendsJSON
	}
}

// matchesUnmarshaler reports whether the unmarshaler that encoding/json prefers is the one that reads the form.
func (f *JSONForm) matchesUnmarshaler() bool {
	preferred := methodLookup(unmarshalText)
	if has[json.Unmarshaler](f.Type) {
		if f.Marshaler == byText && has[encoding.TextUnmarshaler](f.Type) {
			return false
		}
		preferred = unmarshalJSONText
	}
	return f.Opaque && (!f.Inherits() || slices.Equal(f.origin, preferred.origin(f.Type)))
}

func (c *formCompiler) compileParts(f *JSONForm) {
	switch t := f.Type; t.Kind() {
	case reflect.Pointer:
		f.Elem = c.part(f, position{Type: t.Elem(), addressable: true, raw: f.raw, quoted: f.quoted})
	case reflect.Slice:
		if isBase64 := t.Elem().Kind() == reflect.Uint8 && (f.raw || !hasMarshaler(t.Elem())); !isBase64 {
			f.Elem = c.part(f, position{Type: t.Elem(), addressable: true, raw: f.raw})
		}
	case reflect.Array:
		f.Elem = c.part(f, position{Type: t.Elem(), addressable: f.addressable, raw: f.raw})
	case reflect.Map:
		f.Key = c.part(f, position{Type: t.Key(), isKey: true, raw: f.raw && isPlainKey(t.Key())})
		f.Elem = c.part(f, position{Type: t.Elem(), raw: f.raw})
	case reflect.Struct:
		c.compileMembers(f)
	}
}

var textType = reflect.TypeFor[json.RawMessage]()

func (c *formCompiler) compileMembers(f *JSONForm) {
	t := f.Type
	var texts []reflect.StructField
	for i, field := range jsontag.FieldsWith(t, asStored) {
		sf := field.Struct
		addressable := f.addressable || isExtended(t) || isBehindPointer(t, field.Index)
		m := JSONMember{Field: field, mayBeLost: mayBeLost(sf)}
		m.Form = c.part(f, position{Type: sf.Type, addressable: addressable, raw: isRaw(sf), quoted: field.Quoted})
		if isExtended(sf.Type) {
			m.omitNull = field.Optional
		} else {
			m.omitEmpty = hasOption(sf, "json", "omitempty")
			m.omitZero = hasOption(sf, "json", "omitzero")
		}
		definesZero := has[zeroer](pointee(sf.Type)) && !isBuiltIn(sf.Type)
		if m.omitEmpty && sf.Type.Kind() == reflect.Map || m.omitZero && definesZero {
			f.traits |= KeepsEmpty
		}
		if !isReachable(t, field) || isRaw(sf) {
			f.traits |= extendsJSON
		}
		f.Members = append(f.Members, m)
		texts = append(texts, reflect.StructField{Name: fmt.Sprint("F", i), Type: textType, Tag: jsonTag(m.Name + ",")})
	}
	f.texts = reflect.StructOf(texts)
	if isExtended(t) {
		f.traits |= extendsJSON
	}
	if slices.ContainsFunc(reflect.VisibleFields(t), isHidden) {
		f.traits |= hidesFields
	}
}

func isHidden(sf reflect.StructField) bool { return asStored(sf).Tag.Get("json") == "-" }
