package sqltype

import "github.com/tridentd/tridentd/internal/base/relname"

// These types of extensions are stored as opaque ones, but have operators and functions. A database can have them in
// any schema, so compare them with the result of Type.Extension.
var (
	Citext = Opaque(citextName)
	Hstore = Opaque(hstoreName)
)

const (
	citextName = "citext"
	hstoreName = "hstore"
)

// BaseName returns the name of an opaque type, or of the elements of an array of one, without its schema. It is empty
// for any other type.
func (t Type) BaseName() string {
	if t.Kind != KindOpaque {
		return ""
	}
	return t.definition.base
}

func withoutSchema(name string) string {
	n, _ := relname.Parse(name) // it fails only for names that no extension has
	return n.Name
}

// IsExtension reports whether t, or the type of its elements, is Citext or Hstore in any schema.
func (t Type) IsExtension() bool { return t.BaseName() == citextName || t.BaseName() == hstoreName }

// Extension returns t without its schema if IsExtension is true. Other types stay as they are.
func (t Type) Extension() Type {
	switch t.BaseName() {
	case citextName:
		t.definition = Citext.definition
	case hstoreName:
		t.definition = Hstore.definition
	}
	return t
}
