package shape

import (
	"fmt"
	"slices"
	"strings"
)

// Effect is a set of consequences that an edit has for stored values.
type Effect uint16

// The effects of edits.
const (
	// Widens: a field can hold more values.
	Widens Effect = 1 << iota
	// Adds: a field is new, and is zero in stored values.
	Adds
	// Removes: a field is gone.
	Removes
	// Returns: a removed field is back, and gets the values that are still stored under its name.
	Returns
	// Drops: the user has decided to delete the values of a field.
	Drops
	// Renames: a field that is stored by position has another name.
	Renames
	// AddsMarshaler: a field is written by a method that has not written its stored values.
	AddsMarshaler
	// Reencodes: stored values stay readable, but equal values have other bytes from now on.
	Reencodes
	// Misreads: the new type would take stored values for those of another field, or miss them, without an error.
	Misreads
	// NeedsRewrite: the new type can read the stored values only after they have been rewritten.
	NeedsRewrite
	// NeedsAccept: the user has to confirm what happens to the stored values.
	NeedsAccept
	// NeedsFunction: only the user knows how to convert the stored values.
	NeedsFunction
)

// Unreadable are the effects with which the new type must not decode the stored bytes.
const Unreadable = NeedsRewrite | NeedsFunction

// Edit is the difference between two shapes.
type Edit struct {
	Effects Effect
	// Changes describes each change with the path of its field. It is empty if the shapes are the same.
	Changes []string
	// Added and Removed have the paths of fields, including those of Protobuf messages.
	Added, Removed []string
	// Lost has those of Removed that are stored by position, so that their values cannot stay in the rows.
	Lost []string
	// Renamed lists the fields that get the values of others.
	Renamed []Rename
	// Kept is the shape to record unless a function converts the values: the new one, with the removed names.
	Kept *Shape
}

// Rename has the paths of a field before and after an edit.
type Rename struct{ Old, New string }

// Converted returns the shape to record if a function converts the values. That deletes the values of removed fields,
// except in Protobuf messages.
func (e *Edit) Converted() *Shape {
	s := e.Kept.clone()
	s.forgetRemoved()
	return s
}

// Has reports whether the edit has any of the effects.
func (e *Edit) Has(effects Effect) bool { return e.Effects&effects != 0 }

// OnlyReorders reports whether the edit changes the order of fields, and nothing else.
func (e *Edit) OnlyReorders() bool {
	return e.Has(NeedsRewrite) && !e.Has(Widens|Adds|Removes|Returns|Drops|Renames|NeedsFunction)
}

// String lists the changes.
func (e *Edit) String() string { return strings.Join(e.Changes, ", ") }

// Compare returns the edit that leads from the shape of stored values to another.
func Compare(was, is *Shape) *Edit {
	c := comparison{Edit: Edit{Kept: is.clone()}, seen: map[[2]*Shape]bool{}}
	c.compare(Root(was), Root(c.Kept), place{})
	if c.Has(Adds|Returns) && c.Has(Removes) { // a field may have been renamed, or moved to another struct
		c.Effects |= NeedsFunction
	} else if len(c.Added) > 0 && len(c.Removed) > 0 { // the same, to or from a Protobuf message
		c.Effects |= NeedsAccept
	}
	return &c.Edit
}

type comparison struct {
	Edit
	seen map[[2]*Shape]bool
	// beforeFields, unless it is nil, is called before the fields of two structs are matched.
	beforeFields func(was, is *Shape, at place)
}

// place locates a part of a value.
type place struct {
	path   string
	inJSON bool
}

func (p place) within(suffix string) place {
	p.path = strings.TrimPrefix(p.path+suffix, ".")
	return p
}

func (p place) String() string {
	if p.path == "" {
		return "the type"
	}
	return "field " + p.path
}

func (c *comparison) note(effects Effect, format string, args ...any) {
	c.Effects |= effects
	c.Changes = append(c.Changes, fmt.Sprintf(format, args...))
}

func (c *comparison) compare(was, is *Node, at place) {
	pair := [2]*Shape{was.Shape, is.Shape}
	if c.seen[pair] {
		return
	}
	c.seen[pair] = true
	retyped := func(effects Effect) { c.note(effects, "%s was %s and is %s", at, was, is) }
	switch {
	case predatesMethods(was.Shape, is.Shape):
	case at.inJSON && GainsMarshaler(was.Shape, is.Shape): // only the rewrite can show that the values stay equal
		c.note(AddsMarshaler|Reencodes|NeedsRewrite, "%s was %s and is stored by %s", at, was, is.Methods)
	case was.Kind == is.Kind && was.Size == is.Size && was.Format == is.Format:
		c.compareParts(was, is, at)
	case was.Kind == Array && is.Kind == Slice:
		retyped(Widens)
		c.compareParts(was, is, at)
	case is.Kind == Nullable && was.Kind != Boxed:
		retyped(Widens)
		c.compare(was, is.Element(), at)
	case is.Kind == Boxed && was.Kind != Nullable:
		retyped(Widens | NeedsRewrite | NeedsAccept)
		c.compare(was, is.Element(), at)
	default:
		retyped(scalarEffects(was.Shape, is.Shape, at.inJSON))
	}
}

// scalarEffects returns the effects of replacing a shape with one of another kind or size.
func scalarEffects(was, is *Shape, inJSON bool) Effect {
	wasInteger := was.Kind == Int || was.Kind == Uint
	grows := is.Size > was.Size
	switch {
	case wasInteger && grows && (is.Kind == Int || is.Kind == was.Kind), was.Kind == Blob && is.Kind == Bytes:
		return Widens
	case was.Kind == Float && is.Kind == Float && grows: // new values are rounded differently
		return Widens | Reencodes
	case !wasInteger, is.Kind != Decimal && (is.Kind != Float || !grows):
		return NeedsFunction
	case inJSON:
		return Widens | Reencodes
	}
	return Widens | NeedsRewrite | NeedsAccept
}

// compareOneWay notes an edit of a marshaler that has no unmarshaler.
func (c *comparison) compareOneWay(was, is *Shape, at place) {
	switch {
	case GainsOneWay(was, is): // only the rewrite can show that the values stay equal
		c.note(AddsMarshaler|Reencodes|NeedsRewrite, "%s is now stored by a marshaler", at)
	case losesOneWay(was, is):
		c.note(NeedsFunction|Misreads, "%s was stored by a marshaler, which may have converted its parts", at)
	}
}

func (c *comparison) compareParts(was, is *Node, at place) {
	c.compareOneWay(was.Shape, is.Shape, at)
	switch is.Kind {
	case Struct, Object:
		c.compareFields(was, is, at)
	case Protobuf:
		c.compareProtobuf(was.Shape, is.Shape, at)
	case JSON:
		at.inJSON = true
		c.compare(was.Element(), is.Element(), at)
	case Nullable, Boxed, Quoted:
		c.compare(was.Element(), is.Element(), at)
	case Slice, Array:
		c.compare(was.Element(), is.Element(), at.within("[]"))
	case Map:
		c.compare(was.Enter(was.Key), is.Enter(is.Key), at.within("[key]"))
		c.compare(was.Element(), is.Element(), at.within("[]"))
	default:
	}
}

func (c *comparison) compareFields(was, is *Node, at place) {
	if c.beforeFields != nil {
		c.beforeFields(was.Shape, is.Shape, at)
	}
	origins := Origins(was.Shape, is.Shape)
	for _, name := range was.Dropped {
		c.noteRemoved(Drops|NeedsRewrite, at.within("."+name))
	}
	for _, name := range was.Removed {
		if !slices.Contains(was.Dropped, name) {
			is.Removed = append(is.Removed, name)
		}
	}
	for i, f := range was.Fields {
		if slices.Contains(origins, i) || slices.Contains(was.Dropped, f.Name) {
			continue
		}
		effects := Removes | NeedsFunction
		if at.inJSON {
			effects = Removes | Reencodes
			is.Removed = append(is.Removed, f.Name)
		} else {
			c.Lost = append(c.Lost, at.within("."+f.Name).path)
		}
		if slices.Contains(origins, -1) {
			effects |= Misreads
		}
		c.noteRemoved(effects, at.within("."+f.Name))
	}
	last := -1 // the highest origin so far
	for i, origin := range origins {
		f := &is.Fields[i]
		field := at.within("." + f.Name)
		if origin < 0 {
			c.noteAdded(is.Shape, f.Name, field)
			continue
		}
		if origin < last {
			c.noteMoved(was.Fields[last].Name, field)
		}
		last = max(last, origin)
		c.compareLabels(&was.Fields[origin], f, at)
		c.compare(was.Field(origin), is.Field(i), field)
	}
}

func (c *comparison) noteRemoved(effects Effect, field place) {
	c.Removed = append(c.Removed, field.path)
	c.note(effects, "%s is removed", field)
}

// noteAdded notes a new field of is. If it is a removed one that returns, it takes its name off that list.
func (c *comparison) noteAdded(is *Shape, name string, field place) {
	c.Added = append(c.Added, field.path)
	sameName := func(other string) bool { return strings.EqualFold(other, name) }
	switch {
	case !field.inJSON:
		c.note(Adds|NeedsRewrite|NeedsAccept, "%s is added", field)
	case slices.ContainsFunc(is.Removed, sameName):
		is.Removed = slices.DeleteFunc(is.Removed, sameName)
		c.noteReturned(field)
	default:
		c.note(Adds|Reencodes, "%s is added", field)
	}
}

// noteReturned notes a field that returns. Its former type is not recorded, so only a rewrite can show that the stored
// values fit it.
func (c *comparison) noteReturned(field place) {
	c.note(Returns|NeedsAccept|NeedsRewrite|Misreads, "%s is added again", field)
}

func (c *comparison) noteRenamed(was, is string, parent place) {
	field := parent.within("." + is)
	c.Renamed = append(c.Renamed, Rename{Old: parent.within("." + was).path, New: field.path})
	c.note(Renames|NeedsAccept, "%s takes the place of %s", field, was)
}

func (c *comparison) noteMoved(after string, field place) {
	effects := NeedsRewrite | Misreads
	if field.inJSON {
		effects = Reencodes
	}
	c.note(effects, "%s now follows %s", field, after)
}

// compareLabels compares the names and options of a field.
func (c *comparison) compareLabels(was, is *Field, parent place) {
	field := parent.within("." + is.Name)
	if was.Omit != is.Omit {
		c.note(Reencodes, "%s has other options", field)
	}
	switch {
	case was.Name == is.Name:
	case field.inJSON:
		c.note(Reencodes, "%s takes the place of %s", field, was.Name)
	case was.Embedded && is.Embedded:
		c.note(0, "%s takes the place of %s", field, was.Name)
	default:
		c.noteRenamed(was.Name, is.Name, parent)
	}
}
