package sqltype

import (
	"slices"
	"strings"
	"sync"
)

// The kinds of the types that have a name of their own.
const (
	KindEnum   Kind = "enum"
	KindOpaque Kind = "opaque"
)

// definition describes an enum or an opaque type. It is immutable.
type definition struct {
	name      string
	base      string // the name without its schema
	labels    []string
	positions map[string]int // the index of each label
	encoded   string         // see encodeDefinition
}

// definitions has each *definition by its encoding. Equal types thus share one, which makes == work for them. It grows
// only with the types that pipeline files declare.
var definitions sync.Map

func define(kind Kind, name string, labels []string) Type {
	encoded := encodeDefinition(kind, name, labels)
	shared, ok := definitions.Load(encoded)
	if !ok {
		d := &definition{name: strings.Clone(name), positions: map[string]int{}, encoded: encoded}
		d.base = withoutSchema(d.name)
		for i, label := range labels {
			label = strings.Clone(label) // so as not to keep the text of its file
			d.labels = append(d.labels, label)
			d.positions[label] = i
		}
		shared, _ = definitions.LoadOrStore(encoded, d)
	}
	return Type{Kind: kind, definition: shared.(*definition)}
}

// Enum returns an enum whose labels sort in the given order.
func Enum(name string, labels []string) Type { return define(KindEnum, name, labels) }

// Opaque returns a type whose values are carried as their text. They can be cast to text, but not compared.
func Opaque(name string) Type { return define(KindOpaque, name, nil) }

// IsEnum reports whether t is an enum.
func (t Type) IsEnum() bool { return !t.Array && t.Kind == KindEnum }

// IsOpaque reports whether t is carried as its text.
func (t Type) IsOpaque() bool { return !t.Array && t.Kind == KindOpaque }

func (t Type) isNamed() bool { return t.definition != nil }

// Labels returns a copy of the labels of an enum or of an array of enums, in their order. Other types have none.
func (t Type) Labels() []string {
	if !t.isNamed() {
		return nil
	}
	return slices.Clone(t.definition.labels)
}

// Position returns the index of a label of an enum, or -1.
func (t Type) Position(label string) int {
	if i, ok := t.definition.positions[label]; ok {
		return i
	}
	return -1
}

// Redefined returns t after the enum or opaque type old has been altered to changed. Other types stay as they are.
func (t Type) Redefined(old, changed Type) Type {
	if t.isNamed() && t.definition == old.definition {
		t.definition = changed.definition
	}
	return t
}
