package shape

import "slices"

// Message describes a Protobuf message. Its fields are stored by number.
type Message []MessageField

// MessageField is a field of a Message.
type MessageField struct {
	Number int    `json:"number"`
	Name   string `json:"name"`
	// Label is "repeated", "map", "optional" if the field tracks its presence, or empty.
	Label string `json:"label,omitempty"`
	// Type is the name of a scalar type, "enum", "message" or "group".
	Type  string `json:"type"`
	Oneof string `json:"oneof,omitempty"`
	// Message is the position of the field's message in Shape.Messages, from 1. It is 0 for other types.
	Message int `json:"message,omitempty"`
	// Removed marks a former field. Stored messages keep its values as unknown fields.
	Removed bool `json:"removed,omitempty"`
}

func (m Message) numbered(number int) *MessageField {
	if i := slices.IndexFunc(m, func(f MessageField) bool { return f.Number == number }); i >= 0 {
		return &m[i]
	}
	return nil
}

func (f *MessageField) isList() bool { return f.Label == "repeated" || f.Label == "map" }

func (f *MessageField) typeText() string {
	if f.Label == "" {
		return f.Type
	}
	return f.Label + " " + f.Type
}

// widerTypes lists the types that read all values of another.
var widerTypes = map[string][]string{
	"int32": {"int64"}, "uint32": {"uint64", "int64"}, "sint32": {"sint64"}, "string": {"bytes"},
}

// messageComparison compares two shapes of the kind Protobuf. It adds the removed fields to is.
type messageComparison struct {
	*comparison
	was, is []Message
	visited map[[2]int]bool
}

func (c *comparison) compareProtobuf(was, is *Shape, at place) {
	is.Messages = slices.Clone(is.Messages)
	m := messageComparison{comparison: c, was: was.Messages, is: is.Messages, visited: map[[2]int]bool{}}
	m.message(1, 1, at)
}

// message compares the messages at two positions.
func (c *messageComparison) message(from, to int, at place) {
	if c.visited[[2]int{from, to}] || from < 1 || from > len(c.was) {
		return
	}
	c.visited[[2]int{from, to}] = true
	was := c.was[from-1]
	is := slices.DeleteFunc(slices.Clone(c.is[to-1]), func(f MessageField) bool { return f.Removed })
	for _, f := range was {
		if is.numbered(f.Number) != nil {
			continue
		}
		if !f.Removed {
			c.noteRemoved(Reencodes, at.within("."+f.Name))
		}
		if c.is[to-1].numbered(f.Number) == nil {
			removed := MessageField{Number: f.Number, Name: f.Name, Label: f.Label, Type: f.Type, Oneof: f.Oneof, Removed: true}
			c.is[to-1] = append(slices.Clip(c.is[to-1]), removed)
		}
	}
	for i := range is {
		c.field(was, is, &is[i], at)
	}
}

// field compares a field of is with the one that had its number in was.
func (c *messageComparison) field(was, is Message, f *MessageField, parent place) {
	const breaks = Misreads | NeedsFunction
	at := parent.within("." + f.Name)
	old := was.numbered(f.Number)
	named := slices.IndexFunc(was, func(o MessageField) bool { return o.Name == f.Name && !o.Removed })
	switch {
	case named >= 0 && was[named].Number != f.Number:
		c.note(breaks, "%s had the number %d and has %d", at, was[named].Number, f.Number)
		return
	case old == nil:
		c.Added = append(c.Added, at.path)
		c.note(Reencodes, "%s is added", at)
		return
	case old.Removed && old.Name == f.Name:
		c.noteReturned(at)
	case old.Removed:
		c.note(breaks, "%s has the number %d of the removed field %s", at, f.Number, old.Name)
		return
	case old.Name != f.Name:
		c.noteRenamed(old.Name, f.Name, parent)
	}
	sameCount := old.Label == f.Label || !old.isList() && !f.isList()
	if !sameCount || old.Type != f.Type && !slices.Contains(widerTypes[old.Type], f.Type) {
		c.note(breaks, "%s was %s and is %s", at, old.typeText(), f.typeText())
		return
	}
	if old.typeText() != f.typeText() {
		c.note(Widens|Reencodes, "%s was %s and is %s", at, old.typeText(), f.typeText())
	}
	for _, other := range is {
		before := was.numbered(other.Number)
		excludes := f.Oneof != "" && other.Oneof == f.Oneof && other.Number < f.Number
		if excludes && before != nil && (old.Oneof == "" || old.Oneof != before.Oneof) {
			c.note(breaks, "%s now shares a oneof with %s", at, other.Name)
		}
	}
	c.message(old.Message, f.Message, at)
}
