package yaml

import (
	"cmp"
	"fmt"
	"iter"
	"strconv"
	"strings"
)

// valueShape is the form in which a file has a value.
type valueShape uint8

// The shapes of values.
const (
	shapeScalar valueShape = iota
	shapeList
	shapeMapping
	shapeNull // a key without a value
)

// String describes the shape for messages.
func (s valueShape) String() string {
	return [...]string{"a single value", "a list", "a mapping", "nothing"}[s]
}

// readFunc reads one part of a file as a value of f, usually by passing its rawValue to settingReader.read. what names
// the value in messages, and keyAt is the position of its key. It returns nil after it has reported a problem.
type readFunc func(f *field, what string, keyAt pos) *node

// rawValue is a value as a file has it, in any language.
type rawValue struct {
	at    pos
	shape valueShape
	// reread reads the same value as another field, such as the item of a list of one.
	reread readFunc

	// Of a scalar; see node.
	text   string
	exact  bool
	textAt pos
	indent int

	// Of a list or a mapping. The keys of a mapping's members are distinct.
	count   int
	members iter.Seq[rawMember]
}

// rawMember is an item of a list, or an entry of a mapping.
type rawMember struct {
	key  string // empty in a list
	at   pos    // of the key, or of the item
	read readFunc
	hint string // if set, replaces the usual hint for a key that is unknown
}

// settingReader checks the values of a file against a grammar. Each language walks its own syntax, and passes what it
// finds to read.
type settingReader struct {
	*reporter
	env func(name string) (string, bool)
	// swallowed says that the parser has mistaken a part of the file for something else, so a setting that seems to be
	// missing may be there.
	swallowed bool
	// stopped says that the file has exceeded a limit, and that no more of it is read.
	stopped bool
}

// read checks v as a value of f. It returns nil if v is unusable. An object may lack the settings that are invalid.
func (r *settingReader) read(f *field, what string, v rawValue, keyAt pos) *node {
	n := &node{field: f, at: v.at, keyAt: keyAt}
	switch f.kind {
	case kindObject:
		return r.object(n, what, v)
	case kindMap:
		return r.mapping(n, what, v)
	case kindList:
		return r.list(n, what, v)
	default:
		return r.scalar(n, what, v)
	}
}

// isMapping reports whether v is a mapping, and adds a problem if it is not.
func (r *settingReader) isMapping(n *node, what string, v rawValue) bool {
	switch v.shape {
	case shapeMapping:
		return true
	case shapeNull:
		r.add(n.keyAt, "", "%s has no value", what)
	case shapeScalar, shapeList:
		r.add(v.at, "", "%s must be a mapping, not %s", what, v.shape)
	}
	return false
}

func (r *settingReader) object(n *node, what string, v rawValue) *node {
	if !r.isMapping(n, what, v) {
		return nil
	}
	f := n.field
	var operators []rawMember
	given := map[string]pos{}
	broken := false
	for m := range v.members {
		given[m.key] = m.at
		c := f.child(m.key)
		if c == nil {
			broken = true
			r.add(m.at, cmp.Or(m.hint, unknownKeyHint(f, m.key)), "unknown field %s", strconv.Quote(m.key))
			continue
		}
		if c.operator {
			operators = append(operators, m)
		}
		child := m.read(c, m.key, m.at)
		switch {
		case r.stopped:
			return nil
		case child == nil:
			broken = true
			n.failed = append(n.failed, m.key)
		default:
			n.put(m.key, child)
		}
	}
	complete := !broken && !r.swallowed // a setting that is not given is really missing
	switch choices := strings.Join(f.operators(), ", "); {
	case len(operators) > 1:
		first, second := operators[0], operators[1]
		r.add(second.at, "", "%s and %s exclude each other: %s has one of %s", first.key, second.key, what, choices)
		return nil
	case len(operators) == 1:
		r.checkOptions(f, operators[0].key, given)
	case choices != "" && complete:
		r.add(n.keyAt, "", "%s needs one of %s", what, choices)
		return nil
	}
	if complete {
		r.checkRequired(n, what, given)
	}
	return n
}

func unknownKeyHint(object *field, key string) string {
	known := object.childNames()
	if hint := nearest(key, known); hint != "" || len(known) == 0 {
		return hint
	}
	return "known: " + strings.Join(known, ", ")
}

// checkOptions reports the given settings that are options of another operator.
func (r *settingReader) checkOptions(object *field, operator string, given map[string]pos) {
	for _, c := range object.fields {
		if at, ok := given[c.name]; ok && c.of != "" && c.of != operator {
			r.add(at, "", "%s is an option of %s, not of %s", c.name, c.of, operator)
		}
	}
}

// checkRequired reports the required settings that are not given.
func (r *settingReader) checkRequired(n *node, what string, given map[string]pos) {
	var missing []string
	for _, c := range n.field.fields {
		if _, ok := given[c.name]; !ok && c.required && !c.operator {
			missing = append(missing, c.name)
		}
	}
	if len(missing) == 0 {
		return
	}
	hint := ""
	if len(missing) == 1 {
		hint = exampleOf(n.field.child(missing[0]))
	}
	r.add(n.keyAt, hint, "%s needs %s", what, strings.Join(missing, ", "))
}

func (r *settingReader) mapping(n *node, what string, v rawValue) *node {
	if !r.isMapping(n, what, v) {
		return nil
	}
	if v.count == 0 {
		r.add(n.keyAt, "", "%s is empty", what)
		return nil
	}
	f := n.field
	for m := range v.members {
		err := checkAs(f.keys, m.key)
		if err != nil {
			r.add(m.at, "", "%s: %v", strconv.Quote(m.key), err)
		}
		item := m.read(f.item, itemName(f, m.key), m.at)
		switch {
		case r.stopped:
			return nil
		case item == nil || err != nil:
			n.failed = append(n.failed, m.key)
		default:
			n.put(m.key, item)
		}
	}
	if len(n.failed) > 0 && len(n.keys) == 0 {
		return nil
	}
	return n
}

func (r *settingReader) list(n *node, what string, v rawValue) *node {
	f := n.field
	switch {
	case v.shape != shapeList && f.item.kind == kindObject:
		r.add(n.at, "", "%s must be a list, not %s", what, v.shape)
		return nil
	case v.shape != shapeList:
		only := v.reread(f.item, what, n.keyAt)
		if only == nil {
			return nil
		}
		n.list = []*node{only}
		return n
	case v.count == 0:
		r.add(n.at, "", "%s is empty", what)
		return nil
	}
	number := 0
	for m := range v.members {
		number++
		name := what
		if f.item.name != "" {
			name = fmt.Sprintf("%s %d", f.item.name, number)
		}
		item := m.read(f.item, name, m.at)
		if r.stopped {
			return nil
		}
		if item == nil {
			n.failed = append(n.failed, name)
			if f.item.kind != kindObject {
				continue
			}
			// An invalid step keeps its place, so that the steps after it can be checked as far as possible.
			item = &node{field: f.item, at: m.at, keyAt: m.at}
		}
		n.list = append(n.list, item)
	}
	if len(n.list) == 0 {
		return nil
	}
	return n
}

func exampleOf(f *field) string {
	if f.example == "" || strings.Contains(f.example, "\n") {
		return ""
	}
	return "for example " + f.example
}

func itemName(f *field, key string) string {
	if f.item.name != "" {
		return f.item.name + " " + key
	}
	return key
}
