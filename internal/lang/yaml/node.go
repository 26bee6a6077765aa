package yaml

import (
	"iter"
	"slices"
	"time"
)

// node is a value that has been checked against its field. Its methods that read settings also take a nil node, which
// stands for a setting that is not given.
type node struct {
	field *field
	at    pos // of the value
	keyAt pos // of the key; of the value where there is none

	text string // of a scalar, with the environment put in
	num  int64  // of kindInt and kindSize
	dur  time.Duration
	part float64 // of kindShare: of 1
	yes  bool
	// exact says that the file has text unchanged at textAt, so that an offset in it maps to a position.
	exact  bool
	textAt pos
	indent int // of a block scalar's lines

	data any // of kindValue, in the form that the language gives it

	list   []*node
	keys   []string // of an object or map, in the order of the file
	values map[string]*node
	failed []string // keys whose values were wrong, and reported
}

// has reports whether a setting is given, even if it is invalid.
func (n *node) has(name string) bool {
	return n != nil && (n.values[name] != nil || slices.Contains(n.failed, name))
}

// get returns the setting of an object; nil if it isn't given.
func (n *node) get(name string) *node {
	if n == nil {
		return nil
	}
	return n.values[name]
}

// operator returns the name of the object's operator setting and its value; nil if none was given.
func (n *node) operator() (string, *node) {
	if n != nil {
		for _, k := range n.keys {
			if c := n.field.child(k); c != nil && c.operator {
				return k, n.values[k]
			}
		}
	}
	return "", nil
}

func (n *node) str() string {
	if n == nil {
		return ""
	}
	return n.text
}

// texts returns the texts of a list's scalars.
func (n *node) texts() []string {
	if n == nil {
		return nil
	}
	return textsOf(n.list)
}

// place returns the approximate position in the file of a byte offset of text.
func (n *node) place(offset int) pos {
	if !n.exact {
		return n.at
	}
	at := n.textAt
	for i, r := range n.text {
		if i >= offset {
			break
		}
		if at.column++; r == '\n' {
			at.line, at.column = at.line+1, n.indent+1
		}
	}
	return at
}

func (n *node) put(key string, v *node) {
	if n.values == nil {
		n.values = map[string]*node{}
	}
	n.keys = append(n.keys, key)
	n.values[key] = v
}

// named returns a function that reports whether a node has the given text.
func named(text string) func(*node) bool {
	return func(n *node) bool { return n != nil && n.text == text }
}

// textsOf returns the texts of some scalars.
func textsOf(list []*node) []string {
	var all []string
	for _, n := range list {
		all = append(all, n.text)
	}
	return all
}

// all yields the keys and values of a map or an object, in the order of the file.
func (n *node) all() iter.Seq2[string, *node] {
	return func(yield func(string, *node) bool) {
		if n == nil {
			return
		}
		for _, key := range n.keys {
			if !yield(key, n.values[key]) {
				return
			}
		}
	}
}
