package yaml

import (
	"encoding/json"
	"strconv"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/token"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// Literal is a data value in a file, such as a test's record or expected row. Environment variables are not expanded in
// it.
type Literal struct {
	Kind LiteralKind
	Text string // a scalar as written; a string without its quotes
	List []*Literal
	// Keys are the keys of a mapping, in file order.
	Keys   []string
	Fields map[string]*Literal

	at    diag.Pos // the position of the value
	keyAt diag.Pos // the position of its key in a mapping; the same as at if it has no key
}

// LiteralKind is the type of a Literal.
type LiteralKind uint8

// The kinds of literals. Times are strings.
const (
	LiteralNull LiteralKind = iota
	LiteralText
	LiteralNumber
	LiteralBool
	LiteralList
	LiteralMap
)

func (k LiteralKind) String() string {
	return [...]string{"null", "a text", "a number", "true or false", "a list", "a mapping"}[k]
}

// Get returns a field of a mapping, or nil if it is missing.
func (l *Literal) Get(name string) *Literal {
	if l == nil {
		return nil
	}
	return l.Fields[name]
}

// AppendJSON appends the value as JSON: fields in the order of the file, numbers as they are written.
func (l *Literal) AppendJSON(dst []byte) []byte {
	switch l.Kind {
	case LiteralNull:
		return append(dst, "null"...)
	case LiteralText:
		return value.AppendJSON(dst, value.StringOf(l.Text))
	case LiteralNumber, LiteralBool:
		return append(dst, l.Text...)
	case LiteralList:
		dst = append(dst, '[')
		for i, e := range l.List {
			if i > 0 {
				dst = append(dst, ", "...)
			}
			dst = e.AppendJSON(dst)
		}
		return append(dst, ']')
	case LiteralMap:
		dst = append(dst, '{')
		for i, k := range l.Keys {
			if i > 0 {
				dst = append(dst, ", "...)
			}
			dst = value.AppendJSON(dst, value.StringOf(k))
			dst = l.Fields[k].AppendJSON(append(dst, ": "...))
		}
		return append(dst, '}')
	}
	panic("yaml: a literal of no kind")
}

// literalOf returns the value of a setting that holds data; nil if n is nil.
func literalOf(n *setting.Node) *Literal {
	if n == nil {
		return nil
	}
	return n.Data.(*Literal)
}

// literal reads any value.
func (p *treeParser) literal(y ast.Node, keyAt diag.Pos) *Literal {
	if !p.enter(y) {
		return nil
	}
	defer p.leave()
	l := &Literal{at: posOf(y), keyAt: keyAt}
	switch t := y.(type) {
	case *ast.AnchorNode:
		p.anchors[t.Name.GetToken().Value] = t.Value
		return p.literal(t.Value, keyAt)
	case *ast.AliasNode:
		name := t.Value.GetToken().Value
		target, ok := p.anchors[name]
		if !ok {
			p.Add(l.at, "", "anchor &%s is not defined before this alias", name)
			return nil
		}
		return p.literal(target, keyAt)
	case *ast.TagNode:
		p.Add(l.at, "quote it if it is a string", "YAML reads %s as a tag", t.Start.Value)
		return nil
	case *ast.NullNode:
		return l
	case *ast.BoolNode:
		l.Kind, l.Text = LiteralBool, strconv.FormatBool(t.Value)
	case *ast.IntegerNode, *ast.FloatNode:
		l.scalar(y.GetToken().Value)
	case *ast.StringNode:
		l.Kind, l.Text = LiteralText, t.Value
		if t.Token.Type == token.StringType { // without quotes
			l.scalar(t.Value) // 1e3 is a string to the YAML library
		}
	case *ast.LiteralNode:
		l.Kind, l.Text = LiteralText, t.Value.Value
	case *ast.SequenceNode:
		l.Kind = LiteralList
		for _, e := range t.Values {
			c := p.literal(e, posOf(e))
			if c == nil {
				return nil
			}
			l.List = append(l.List, c)
		}
	case *ast.MappingNode, *ast.MappingValueNode:
		l.Kind, l.Fields = LiteralMap, map[string]*Literal{}
		whole := true
		for key, entry := range p.entries(y) {
			c := p.literal(entry.Value, posOf(entry.Key))
			if c == nil {
				whole = false
				continue
			}
			l.Keys = append(l.Keys, key)
			l.Fields[key] = c
		}
		if !whole {
			return nil
		}
	default: // .inf and .nan are texts, as they are in states
		l.Kind, l.Text = LiteralText, y.GetToken().Value
	}
	return l
}

// scalar sets l from an unquoted scalar. That is a number only if JSON would read it as one, so that a record in a test
// means the same as in a file of records. Anything else is a text, even if YAML reads it as a number (0x1f, 1_000, +1,
// 007).
func (l *Literal) scalar(text string) {
	l.Kind, l.Text = LiteralText, text
	if text != "" && (text[0] == '-' || '0' <= text[0] && text[0] <= '9') && json.Valid([]byte(text)) {
		l.Kind = LiteralNumber
	}
}

func (l *Literal) String() string { return string(l.AppendJSON(nil)) }
