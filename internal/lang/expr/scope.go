package expr

import (
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// Field is what a name stands for.
type Field struct {
	Type   types.Type
	Column scalar.ColumnID
	// Closed is set if a schema describes the value. Its members are then fields themselves, and no others exist.
	Closed bool
}

// Scope is the set of names that an expression may use. The fields of a record, such as the row that a lookup
// found, are declared under dotted names: "al.name".
type Scope struct {
	fields map[string]Field

	// Unknown resolves names that are not declared, such as the fields of a JSON document. It returns true to accept a
	// name, and must always return the same result for the same name. If it is nil, undeclared names are errors.
	Unknown func(name string) (Field, bool)
}

// Key is the name of a record's key. It is a field with the key's bytes, and also a record with the key's fields.
const Key = "_key"

// NewScope returns an empty scope.
func NewScope() *Scope { return &Scope{fields: map[string]Field{}} }

// Set declares a name. A former field of the name is replaced, and so is a record.
func (s *Scope) Set(name string, f Field) {
	if !strings.Contains(name, ".") && name != Key {
		s.deleteRecord(name)
	}
	s.fields[name] = f
}

// Add declares a name, and keeps the fields "name.…", which are then members of its value.
func (s *Scope) Add(name string, f Field) { s.fields[name] = f }

// Delete removes a name: a field, or a record with all its fields.
func (s *Scope) Delete(name string) {
	delete(s.fields, name)
	s.deleteRecord(name)
}

// DeleteField removes a field, and keeps the fields "name.…".
func (s *Scope) DeleteField(name string) { delete(s.fields, name) }

func (s *Scope) deleteRecord(name string) {
	maps.DeleteFunc(s.fields, func(n string, _ Field) bool { return strings.HasPrefix(n, name+".") })
}

// Lookup returns what a name stands for.
func (s *Scope) Lookup(name string) (Field, bool) {
	if f, ok := s.fields[name]; ok || s.Unknown == nil {
		return f, ok
	}
	return s.Unknown(name)
}

// Declared is Lookup without Unknown.
func (s *Scope) Declared(name string) (Field, bool) {
	f, ok := s.fields[name]
	return f, ok
}

// IsRecord reports whether there are fields "name.…".
func (s *Scope) IsRecord(name string) bool {
	for n := range s.fields { // order: one is enough
		if strings.HasPrefix(n, name+".") {
			return true
		}
	}
	return false
}

// Names lists the declared names in order.
func (s *Scope) Names() []string { return slices.Sorted(maps.Keys(s.fields)) }

// Clone returns an independent copy. Unknown is shared.
func (s *Scope) Clone() *Scope { return &Scope{fields: maps.Clone(s.fields), Unknown: s.Unknown} }

// nearest returns a hint for a misspelt name.
func (s *Scope) nearest(name string) string {
	var candidates []string
	if record, field, ok := strings.Cut(name, "."); ok && s.IsRecord(record) {
		for _, n := range s.Names() {
			if f, ok := strings.CutPrefix(n, record+"."); ok {
				candidates = append(candidates, f)
			}
		}
		if near, ok := names.Nearest(field, candidates); ok {
			return "did you mean " + record + "." + near + "?"
		}
		return record + " has " + strings.Join(candidates, ", ")
	}
	for _, n := range s.Names() {
		record, _, _ := strings.Cut(n, ".")
		if len(candidates) == 0 || candidates[len(candidates)-1] != record {
			candidates = append(candidates, record)
		}
	}
	return didYouMean(name, candidates)
}

func didYouMean(name string, candidates []string) string {
	if near, ok := names.Nearest(name, candidates); ok {
		return "did you mean " + near + "?"
	}
	return ""
}
