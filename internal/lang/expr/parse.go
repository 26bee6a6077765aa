package expr

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/expr-lang/expr/file"
	"github.com/expr-lang/expr/parser/operator"

	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/expr/ast"
)

// MaxSource bounds the length of an expression in bytes. It keeps the depth of the syntax tree, over which the
// parser and this package recurse, within bounds.
const MaxSource = 16 << 10

// Expr is a parsed expression. It is immutable and may be shared.
type Expr struct {
	src       string
	offsets   []int // byte offset of each rune, and of the end; nil where they are the same
	node      ast.Node
	functions *scalar.Functions // the Go functions that it may call
}

// Parse parses an expression. The error is of type scalar.Errors.
func Parse(src string) (*Expr, error) {
	e := &Expr{src: src}
	var errs scalar.Errors
	switch {
	case len(src) > MaxSource:
		errs.Add(&scalar.Error{Offset: MaxSource, Msg: fmt.Sprintf("an expression may have %d bytes, this has %d", MaxSource, len(src))})
		return nil, errs
	case !utf8.ValidString(src):
		errs.Add(&scalar.Error{Offset: invalidAt(src), Msg: "invalid UTF-8"})
		return nil, errs
	case strings.TrimSpace(src) == "":
		errs.Add(&scalar.Error{Msg: "an expression is missing"})
		return nil, errs
	}
	if n := utf8.RuneCountInString(src); n != len(src) {
		e.offsets = make([]int, 0, n+1)
		for i := range src {
			e.offsets = append(e.offsets, i)
		}
		e.offsets = append(e.offsets, len(src))
	}
	var err error
	if e.node, err = ast.Parse(src); err != nil {
		errs.Add(e.syntaxError(err))
		return nil, errs
	}
	v := validator{e: e, seen: map[ast.Node]bool{}}
	v.node(e.node)
	errs = v.errs
	if len(errs) > 0 {
		return nil, errs.Sorted()
	}
	return e, nil
}

func invalidAt(s string) int {
	for i, r := range s {
		if r == utf8.RuneError {
			if _, n := utf8.DecodeRuneInString(s[i:]); n == 1 {
				return i
			}
		}
	}
	return len(s)
}

// String returns the source.
func (e *Expr) String() string { return e.src }

// Offset is the byte offset at which e begins in the source that it was parsed from; it isn't 0 for the argument
// of an aggregate.
func (e *Expr) Offset() int { return e.at(leftmost(e.node)) }

// leftmost descends to the node that is written first.
func leftmost(n ast.Node) ast.Node {
	for {
		switch x := n.(type) {
		case *ast.BinaryNode:
			n = x.Left
		case *ast.ConditionalNode:
			n = x.Cond
		case *ast.MemberNode:
			n = x.Node
		case *ast.ChainNode:
			n = x.Node
		case *ast.CallNode:
			n = x.Callee
		default:
			return n
		}
	}
}

// at returns the byte offset of the main token of n: its operator, its name or its literal.
func (e *Expr) at(n ast.Node) int {
	if c, ok := n.(*ast.ConditionalNode); ok { // the parser gives it the location of the following token
		n = leftmost(c)
	}
	return e.byteOffset(n.Location().From)
}

func (e *Expr) byteOffset(rune int) int {
	if e.offsets == nil {
		return min(max(rune, 0), len(e.src))
	}
	return e.offsets[min(max(rune, 0), len(e.offsets)-1)]
}

// syntaxError rewords what the parser reports.
func (e *Expr) syntaxError(err error) *scalar.Error {
	fe := &file.Error{}
	ok := errors.As(err, &fe)
	if !ok {
		return &scalar.Error{Msg: err.Error()}
	}
	off := e.byteOffset(fe.From)
	msg := fe.Message
	switch {
	case strings.HasPrefix(msg, "unexpected token EOF"):
		hint := unbalanced(e.src)
		if strings.HasSuffix(strings.TrimSpace(e.src), ",") {
			hint += "; YAML reads # as a comment unless the expression is in quotes"
		}
		return &scalar.Error{Offset: len(e.src), Msg: "the expression ends too early", Hint: hint}
	case strings.HasPrefix(msg, "unexpected token "):
		tok := e.src[off:]
		for i, r := range tok {
			if i > 0 && !isWord(r) || i > 20 {
				tok = tok[:i]
				break
			}
		}
		out := &scalar.Error{Offset: off, Msg: fmt.Sprintf("unexpected %q", tok)}
		switch tok {
		case "=":
			out.Hint = "equality is written =="
		case "&", "|":
			out.Hint = "logic is written && and ||"
		case "if":
			out.Hint = "write condition ? a : b"
		case "#":
			out.Hint = "# is the element of a list, in filter, map, any and all"
		default:
			out.Hint = unbalanced(e.src)
		}
		return out
	case strings.Contains(msg, "float literal"):
		return &scalar.Error{Offset: e.numberBefore(off), Msg: "a float literal is out of range"}
	case strings.Contains(msg, "integer literal"), strings.HasPrefix(msg, "invalid hex literal"),
		strings.HasPrefix(msg, "invalid binary literal"), strings.HasPrefix(msg, "invalid octal literal"):
		return &scalar.Error{
			Offset: e.numberBefore(off), Msg: "an integer literal must be between -9223372036854775807 and 9223372036854775807",
			Hint: `write decimal("…") for a larger number`,
		}
	case strings.Contains(msg, "coalesce expressions"):
		return &scalar.Error{Offset: off, Msg: "?? needs parentheses when combined with another operator", Hint: `write (a ?? b) == c`}
	case strings.Contains(msg, "literal not terminated"):
		return &scalar.Error{Offset: off, Msg: "a string has no closing quote"}
	}
	return &scalar.Error{Offset: off, Msg: msg}
}

// numberBefore is the offset of the last number that begins before off: the parser reports a number when it has
// gone past it.
func (e *Expr) numberBefore(off int) int {
	at := 0
	for i := range off {
		if c := e.src[i]; '0' <= c && c <= '9' && (i == 0 || !isWord(rune(e.src[i-1]))) {
			at = i
		}
	}
	return at
}

func isWord(r rune) bool {
	return r == '_' || r == '$' || '0' <= r && r <= '9' || 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || r >= utf8.RuneSelf
}

// unbalanced returns a hint that names the closing bracket which s lacks, or "". It ignores brackets in string
// literals.
func unbalanced(s string) string {
	var open []byte
	for i := 0; i < len(s); i++ {
		switch c := s[i]; c {
		case '(', '[', '{':
			open = append(open, c)
		case ')', ']', '}':
			if len(open) > 0 {
				open = open[:len(open)-1]
			}
		case '"', '\'', '`':
			for i++; i < len(s) && s[i] != c; i++ {
				if s[i] == '\\' && c != '`' {
					i++
				}
			}
		}
	}
	if len(open) == 0 {
		return ""
	}
	closing := map[byte]string{'(': ")", '[': "]", '{': "}"}
	return "a closing " + closing[open[len(open)-1]] + " is missing"
}

// validator reports the constructs of expr-lang that aren't part of the language.
type validator struct {
	e    *Expr
	errs scalar.Errors
	seen map[ast.Node]bool // a chained comparison has its middle twice
}

func (v *validator) node(n ast.Node) {
	if v.seen[n] {
		return
	}
	v.seen[n] = true
	no := func(what, hint string) { v.errs.Add(&scalar.Error{Offset: v.e.at(n), Msg: what, Hint: hint}) }
	switch x := n.(type) {
	case *ast.BinaryNode:
		switch x.Operator {
		case "^":
			no("there is no operator ^", "a power is written **")
		case "..":
			no("there are no ranges", "write x >= a && x <= b")
		}
		if m := middle(x); m != nil && hasComparison(m, map[ast.Node]bool{}) {
			no("the middle of a chained comparison can't hold a comparison itself", "write a < b && b < c")
		}
	case *ast.SliceNode:
		no("there are no slices", "substr(s, from, length) cuts a string")
		return
	case *ast.CallNode:
		if _, ok := x.Callee.(*ast.IdentifierNode); !ok {
			v.notAFunction(x)
		}
	case *ast.VariableDeclaratorNode:
		no("there are no variables", "set a field in an earlier step")
		return
	case *ast.SequenceNode:
		no("an expression is a single value", "remove the ;")
		return
	}
	children(n, v.node)
}

// children calls f for the operands of n, in the order in which they are written.
func children(n ast.Node, f func(ast.Node)) {
	all := func(ns []ast.Node) {
		for _, n := range ns {
			f(n)
		}
	}
	switch x := n.(type) {
	case *ast.UnaryNode:
		f(x.Node)
	case *ast.BinaryNode:
		f(x.Left)
		f(x.Right)
	case *ast.ChainNode:
		f(x.Node)
	case *ast.MemberNode:
		f(x.Node)
		f(x.Property)
	case *ast.CallNode:
		all(x.Arguments)
	case *ast.ConditionalNode:
		f(x.Cond)
		if x.Exp1 != x.Cond {
			f(x.Exp1)
		}
		f(x.Exp2)
	case *ast.ArrayNode:
		all(x.Nodes)
	case *ast.MapNode:
		for i, key := range x.Keys {
			f(key)
			f(x.Values[i])
		}
	case *ast.LambdaNode:
		f(x.Body)
	}
}

// middle returns the operand b of a chained comparison a < b < c, and nil for any other expression. The parser
// represents the chain as a < b && b < c, where both comparisons share the node b.
func middle(x *ast.BinaryNode) ast.Node {
	left, ok := x.Left.(*ast.BinaryNode)
	if ok && left.Operator == "&&" {
		left, ok = left.Right.(*ast.BinaryNode)
	}
	right, isBinary := x.Right.(*ast.BinaryNode)
	if ok && isBinary && left.Right == right.Left {
		return right.Left
	}
	return nil
}

// hasComparison reports whether n contains a comparison. The middle operand of a chained comparison is visited twice,
// so nesting chains there would take exponential time.
func hasComparison(n ast.Node, seen map[ast.Node]bool) bool {
	if seen[n] {
		return false
	}
	seen[n] = true
	if b, ok := n.(*ast.BinaryNode); ok && operator.IsComparison(b.Operator) {
		return true
	}
	found := false
	children(n, func(c ast.Node) { found = found || hasComparison(c, seen) })
	return found
}

func (v *validator) notAFunction(x *ast.CallNode) {
	err := &scalar.Error{Offset: v.e.at(x), Msg: "values have no methods"}
	if m, ok := x.Callee.(*ast.MemberNode); ok {
		if p, ok := m.Property.(*ast.StringNode); ok {
			err.Hint = fmt.Sprintf("write %s(%s, …)", p.Value, v.e.source(m.Node).Subject())
		}
	}
	v.errs.Add(err)
}

// calls passes the name of each function that e calls to each, in the order of the source.
func (e *Expr) calls(each func(name string)) {
	var walk func(n ast.Node)
	walk = func(n ast.Node) {
		if x, ok := n.(*ast.CallNode); ok {
			if id, ok := x.Callee.(*ast.IdentifierNode); ok {
				each(id.Value)
			}
		}
		children(n, walk)
	}
	walk(e.node)
}
