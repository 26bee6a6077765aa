package setting

import (
	"iter"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/lang/diag"
)

// Node is a value that has been checked against its field. Its methods that read settings also take a nil node, which
// stands for a setting that is not given.
type Node struct {
	Field *Field
	At    diag.Pos // the position of the value
	KeyAt diag.Pos // the position of the key, or of the value if it has no key

	Text     string // the text of a scalar, with environment variables expanded
	Int      int64  // the value of an Int or a Size
	Duration time.Duration
	Share    float64 // the value of a Share, as a fraction: 0.01 for "1%"
	Bool     bool
	// Exact says that the file has text unchanged at TextAt, so that an offset in it maps to a position.
	Exact  bool
	TextAt diag.Pos
	Indent int // the indentation of a block scalar's lines

	Data any // the value of the kind Data, in the form that the language gives it

	List   []*Node
	Keys   []string // the keys of an object or map, in the order of the file
	Values map[string]*Node
	Failed []string // keys whose values were wrong, and reported
}

// Has reports whether a setting is given, even if it is invalid.
func (n *Node) Has(name string) bool {
	return n != nil && (n.Values[name] != nil || slices.Contains(n.Failed, name))
}

// Get returns the setting of an object; nil if it isn't given.
func (n *Node) Get(name string) *Node {
	if n == nil {
		return nil
	}
	return n.Values[name]
}

// Operator returns the name of the object's operator setting and its value; nil if none was given.
func (n *Node) Operator() (string, *Node) {
	if n != nil {
		for _, k := range n.Keys {
			if c := n.Field.Child(k); c != nil && c.Operator {
				return k, n.Values[k]
			}
		}
	}
	return "", nil
}

// Str returns the text of a scalar, or "" if n is nil.
func (n *Node) Str() string {
	if n == nil {
		return ""
	}
	return n.Text
}

// Texts returns the texts of a list's scalars.
func (n *Node) Texts() []string {
	if n == nil {
		return nil
	}
	return TextsOf(n.List)
}

// Place returns the approximate position in the file of a byte offset of text.
func (n *Node) Place(offset int) diag.Pos {
	if !n.Exact {
		return n.At
	}
	at := n.TextAt
	for i, r := range n.Text {
		if i >= offset {
			break
		}
		at.Column++
		if r == '\n' {
			at.Line, at.Column = at.Line+1, n.Indent+1
		}
	}
	return at
}

func (n *Node) put(key string, v *Node) {
	if n.Values == nil {
		n.Values = map[string]*Node{}
	}
	n.Keys = append(n.Keys, key)
	n.Values[key] = v
}

// HasText returns a function that reports whether a node has the given text.
func HasText(text string) func(*Node) bool {
	return func(n *Node) bool { return n != nil && n.Text == text }
}

// TextsOf returns the texts of some scalars.
func TextsOf(list []*Node) []string {
	var all []string
	for _, n := range list {
		all = append(all, n.Text)
	}
	return all
}

// All yields the keys and values of a map or an object, in the order of the file.
func (n *Node) All() iter.Seq2[string, *Node] {
	return func(yield func(string, *Node) bool) {
		if n == nil {
			return
		}
		for _, key := range n.Keys {
			if !yield(key, n.Values[key]) {
				return
			}
		}
	}
}
