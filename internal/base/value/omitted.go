package value

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/base/mem"
)

// Omission is a field that an encoding leaves out, although no trident tag says so.
type Omission struct {
	Path   string // from the outermost type, such as "main.Account.Cards[].PIN"
	Cause  string
	Remedy string // how to store the field
	// Masked says that the field is stored, but only as its marshaler shows it.
	Masked bool
}

// Omissions lists the fields that are lost in a row.
func (l *layout) Omissions() []Omission {
	a := audit{seen: map[reflect.Type]bool{}, forms: map[*JSONForm]bool{}}
	for _, f := range l.fields {
		if f.kind == kindJSON {
			remedy := rawRemedy(f.name)
			if len(f.index) == 0 {
				remedy = "make it a field of a struct, and " + remedy
			}
			a.json(f.form, pathOf(l.typ.String(), l.typ, f.index), remedy)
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
	forms map[*JSONForm]bool // those on the current path
	found []Omission
}

func (a *audit) add(sf reflect.StructField, path, cause, remedy string) {
	if sf.Type.Size() > 0 && !mayBeLost(sf) {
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
		if wireMethodsOf(t).masks(t) {
			a.mask(path, fmt.Sprintf("the marshaler of %s hides a string", t),
				"export its fields, or give it MarshalBinary and UnmarshalBinary that keep them")
		}
	} else if a.enter(t, path, a.wire) {
		for sf := range t.Fields() {
			if sf.Tag.Get("trident") != "-" {
				a.wire(sf.Type, path+"."+sf.Name)
			}
		}
	}
}

func rawRemedy(name string) string { return fmt.Sprintf("tag it %s:%q", storeTag, name+","+rawOption) }

// mask notes a field whose marshaler may hide its value. remedy is empty if the user has accepted that.
func (a *audit) mask(path, cause, remedy string) {
	if remedy != "" {
		a.found = append(a.found, Omission{Path: path, Cause: cause, Remedy: remedy, Masked: true})
	}
}

// json checks a part of a JSON column. unmask is the remedy for a mask in the enclosing field.
func (a *audit) json(f *JSONForm, path, unmask string) {
	if f == nil || a.forms[f] {
		return
	}
	a.forms[f] = true
	defer delete(a.forms, f)
	switch t := f.Type; {
	case f.Marshaler != "":
		a.marshaler(t, path, f.Marshaler.lookup())
		a.jsonMask(f, path, unmask)
	case t.Kind() == reflect.Pointer:
		a.json(f.Elem, path, unmask)
	case f.Elem != nil:
		a.json(f.Key, path+"[key]", unmask)
		a.json(f.Elem, path+"[]", unmask)
	case f.texts != nil && !a.seen[t]:
		a.seen[t] = true
		first := len(a.found)
		a.members(t, path, nil, f.Members)
		for i := first; i < len(a.found); i++ {
			if hasMarshaler(t) && !f.raw && !a.found[i].Masked { // a storeTag would not apply to such a type
				a.found[i].Remedy = fmt.Sprintf("write it in a method MarshalJSON of %s with a value receiver", t)
			}
		}
	}
}

func (a *audit) jsonMask(f *JSONForm, path, remedy string) {
	t := f.Type
	if !f.Opaque {
		a.mask(path, fmt.Sprintf("%s has %s but no unmarshaler", t, f.Marshaler), remedy)
		return
	}
	if remedy != "" && (admission{}).parts(t, "", true) != nil {
		remedy = "export the fields of its type, and " + remedy
	}
	if f.methods().masks(t) {
		a.mask(path, fmt.Sprintf("%s of %s hides a string", f.Marshaler, t), remedy)
	}
}

// members checks the fields of a struct in JSON. t is that struct, or one that it embeds at the given index.
func (a *audit) members(t reflect.Type, path string, index []int, stored []JSONMember) {
	for sf := range t.Fields() {
		at := slices.Concat(index, sf.Index)
		path := path + "." + sf.Name
		tag := fmt.Sprintf("tag it %s:%q", storeTag, sf.Name)
		i := slices.IndexFunc(stored, func(f JSONMember) bool { return slices.Equal(f.Index, at) })
		hidden := isHidden(sf)
		of := pointee(sf.Type)
		switch {
		case i >= 0 && mayBeLost(sf):
			a.json(stored[i].Form, path, "")
		case i >= 0:
			a.json(stored[i].Form, path, rawRemedy(stored[i].Name))
		case !hidden && asStored(sf).Anonymous && of.Kind() == reflect.Struct && of != t && len(at) < maxEmbedding:
			if sf.Tag.Get("trident") != "-" {
				a.members(of, path, at, stored)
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

// marshaler checks the first of the methods that t has. If a struct inherits it from an embedded field, as from a
// time.Time, its other fields are lost.
func (a *audit) marshaler(t reflect.Type, path string, methods ...methodLookup) {
	for _, find := range methods {
		m, ok := find.of(t)
		if !ok {
			continue
		}
		if t.Kind() == reflect.Struct && !a.seen[t] && isGenerated(m) {
			a.seen[t] = true
			a.inherited(t, path, find)
		}
		return
	}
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
