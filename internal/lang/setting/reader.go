package setting

import (
	"cmp"
	"fmt"
	"iter"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/lang/diag"
)

// Shape is the form in which a file has a value.
type Shape uint8

// The shapes of values.
const (
	shapeScalar Shape = iota
	ShapeList
	ShapeMapping
	ShapeNull // a key without a value
)

// String describes the shape for messages.
func (s Shape) String() string {
	return [...]string{"a single value", "a list", "a mapping", "nothing"}[s]
}

// ReadFunc reads one part of a file as a value of f, usually by passing its Raw to Reader.Read. what names
// the value in messages, and KeyAt is the position of its key. It returns nil after it has reported a problem.
type ReadFunc func(f *Field, what string, keyAt diag.Pos) *Node

// Raw is a value as a file has it, in any language.
type Raw struct {
	At    diag.Pos
	Shape Shape
	// Reread reads the same value as another field, such as the item of a list of one.
	Reread ReadFunc

	// These describe a scalar. See Node.
	Text   string
	Exact  bool
	TextAt diag.Pos
	Indent int

	// These describe a list or a mapping. The keys of a mapping's members are distinct.
	Count   int
	Members iter.Seq[Member]
	// Prefix is what the file writes before each key of a mapping, in a language that spells out paths.
	Prefix string
	// Global says that SQL has the mapping in SET statements.
	Global bool
}

// Member is an item of a list, or an entry of a mapping.
type Member struct {
	Key  string   // empty in a list
	At   diag.Pos // the position of the key, or of the item
	Read ReadFunc
	Hint string // if set, replaces the usual hint for a key that is unknown
}

// Reader checks the values of a file against a grammar. Each language walks its own syntax, and passes what it
// finds to read.
type Reader struct {
	*diag.Reporter
	Env func(name string) (string, bool)
	// Swallowed says that the parser has mistaken a part of the file for something else, so a setting that seems to be
	// missing may be there.
	Swallowed bool
	// Stopped says that the file has exceeded a limit, and that no more of it is read.
	Stopped bool

	within  string // the name of the object whose setting is being read
	inSinks bool   // that object is part of the section sinks
}

// Read checks v as a value of f. It returns nil if v is unusable. An object may lack the settings that are invalid.
func (r *Reader) Read(f *Field, what string, v Raw, keyAt diag.Pos) *Node {
	n := &Node{Field: f, At: v.At, KeyAt: keyAt}
	if f.Kind == Map && f.Name == "sinks" {
		r.inSinks = true
		defer func() { r.inSinks = false }()
	}
	switch f.Kind {
	case Object:
		return r.object(n, what, v)
	case Map:
		return r.mapping(n, what, v)
	case List:
		return r.list(n, what, v)
	default:
		return r.scalar(n, what, v)
	}
}

// isMapping reports whether v is a mapping, and adds a problem if it is not.
func (r *Reader) isMapping(n *Node, what string, v Raw) bool {
	switch v.Shape {
	case ShapeMapping:
		return true
	case ShapeNull:
		r.Add(n.KeyAt, "", "%s has no value", what)
	case shapeScalar, ShapeList:
		r.Add(v.At, "", "%s must be a mapping, not %s", what, v.Shape)
	}
	return false
}

func (r *Reader) object(n *Node, what string, v Raw) *Node {
	if !r.isMapping(n, what, v) {
		return nil
	}
	f := n.Field
	var operators []Member
	given := map[string]diag.Pos{}
	broken := false
	for m := range v.Members {
		given[m.Key] = m.At
		c := f.Child(m.Key)
		if c == nil {
			broken = true
			r.Add(m.At, cmp.Or(m.Hint, unknownKeyHint(f, m.Key)), "unknown %s %s",
				phrase.ByLanguage{YAML: "field", SQL: "setting"}, strconv.Quote(m.Key))
			continue
		}
		if c.Operator {
			operators = append(operators, m)
		}
		r.within = f.Name
		child := m.Read(c, r.nameOf(c), m.At)
		switch {
		case r.Stopped:
			return nil
		case child == nil:
			broken = true
			n.Failed = append(n.Failed, m.Key)
		default:
			n.put(m.Key, child)
		}
	}
	complete := !broken && !r.Swallowed // a setting that is not given is really missing
	switch choices := strings.Join(f.Operators(), ", "); {
	case len(operators) > 1:
		first, second := operators[0], operators[1]
		r.Add(second.At, "", "%s and %s exclude each other: %s has one of %s", first.Key, second.Key, what, choices)
		return nil
	case len(operators) == 1:
		r.checkOptions(f, operators[0].Key, given)
	case choices != "" && complete:
		r.Add(n.KeyAt, "", "%s needs one of %s", what, choices)
		return nil
	}
	if complete {
		r.checkRequired(n, what, v, given)
	}
	return n
}

// nameOf returns the name that the file's language has for a setting.
func (r *Reader) nameOf(f *Field) string {
	return phrase.ByLanguage{YAML: f.Name, SQL: f.NameInSQL}.Spell(r.Speller)
}

func unknownKeyHint(object *Field, key string) string {
	known := object.childNames()
	if hint := diag.Nearest(key, known); hint != "" || len(known) == 0 {
		return hint
	}
	return "known: " + strings.Join(known, ", ")
}

// checkOptions reports the given settings that are options of another operator.
func (r *Reader) checkOptions(object *Field, operator string, given map[string]diag.Pos) {
	for _, c := range object.Fields {
		if at, ok := given[c.Name]; ok && c.Of != "" && c.Of != operator {
			r.Add(at, "", "%s is an option of %s, not of %s", c.Name, c.Of, operator)
		}
	}
}

// checkRequired reports the required settings that are not given.
func (r *Reader) checkRequired(n *Node, what string, v Raw, given map[string]diag.Pos) {
	var missing []string
	for _, c := range n.Field.Fields {
		if _, ok := given[c.Name]; !ok && c.Required && !c.Operator {
			missing = append(missing, c.Name)
		}
	}
	if len(missing) == 0 {
		return
	}
	hint := ""
	if len(missing) == 1 {
		hint = r.exampleOf(v, n.Field.Child(missing[0]))
	}
	r.Add(n.KeyAt, hint, "%s needs %s", what, strings.Join(missing, ", "))
}

func (r *Reader) mapping(n *Node, what string, v Raw) *Node {
	if !r.isMapping(n, what, v) {
		return nil
	}
	if v.Count == 0 {
		r.Add(n.KeyAt, "", "%s is empty", what)
		return nil
	}
	f := n.Field
	for m := range v.Members {
		err := checkAs(f.Keys, m.Key)
		if err != nil {
			r.Add(m.At, "", "%s: %v", strconv.Quote(m.Key), err)
		}
		item := m.Read(f.Item, r.itemName(f, m.Key), m.At)
		switch {
		case r.Stopped:
			return nil
		case item == nil || err != nil:
			n.Failed = append(n.Failed, m.Key)
		default:
			n.put(m.Key, item)
		}
	}
	if len(n.Failed) > 0 && len(n.Keys) == 0 {
		return nil
	}
	return n
}

func (r *Reader) list(n *Node, what string, v Raw) *Node {
	f := n.Field
	switch {
	case v.Shape != ShapeList && f.Item.Kind == Object:
		r.Add(n.At, "", "%s must be a list, not %s", what, v.Shape)
		return nil
	case v.Shape != ShapeList:
		only := v.Reread(f.Item, what, n.KeyAt)
		if only == nil {
			return nil
		}
		n.List = []*Node{only}
		return n
	case v.Count == 0:
		r.Add(n.At, "", "%s is empty", what)
		return nil
	}
	number := 0
	for m := range v.Members {
		number++
		name := what
		if f.Item.Name != "" {
			name = fmt.Sprintf("%s %d", f.Item.Name, number)
		}
		item := m.Read(f.Item, name, m.At)
		if r.Stopped {
			return nil
		}
		if item == nil {
			n.Failed = append(n.Failed, name)
			if f.Item.Kind != Object {
				continue
			}
			// An invalid step keeps its place, so that the steps after it can be checked as far as possible.
			item = &Node{Field: f.Item, At: m.At, KeyAt: m.At}
		}
		n.List = append(n.List, item)
	}
	if len(n.List) == 0 {
		return nil
	}
	return n
}

// exampleOf returns the hint for a setting that a mapping lacks.
func (r *Reader) exampleOf(in Raw, f *Field) string {
	if f.Example == "" || strings.Contains(f.Example, "\n") {
		return ""
	}
	if r.Speller.Language == phrase.YAML {
		return "for example " + f.Example
	}
	example := phrase.Option
	if in.Global {
		example = phrase.Global
	}
	values := exampleValues(f)
	if values == nil {
		return ""
	}
	return r.Speller.Sprintf("for example %s", example(in.Prefix+f.Name, values...).List())
}

// exampleValues returns the value of a field's example, or the items of its list. It returns nil for a mapping. Examples
// are YAML because connectors supply them that way: see connector.Setting.
func exampleValues(f *Field) (values []string) {
	text, ok := strings.CutPrefix(f.Example, f.Name+": ")
	if !ok || strings.Contains(text, ": ") {
		return nil
	}
	items := []string{text}
	if f.Kind == List {
		items = strings.Split(strings.Trim(text, "[]"), ", ")
	}
	for _, item := range items {
		values = append(values, strings.Trim(item, `"'`))
	}
	return values
}

func (r *Reader) itemName(f *Field, key string) string {
	if f.Item.Name != "" {
		return r.nameOf(f.Item) + " " + key
	}
	return key
}
