// Package ast parses the syntax of github.com/expr-lang/expr into a tree.
//
// It uses that library's lexer and operator table, but not its parser or its tree. Both import the library's built-in
// functions, which call methods by reflection, and that makes the linker keep every exported method of every type in
// the program (docs/adr/0013-the-cost-of-dependencies.md). TestParseMatchesExprLang compares the two parsers.
package ast

import "github.com/expr-lang/expr/file"

// Node is a node of the tree: a pointer to one of the types below.
type Node interface {
	// Location is the range, in runes, of the token that names the node: an operator, a name or a literal.
	Location() file.Location
	setLocation(file.Location)
}

type located struct{ loc file.Location }

func (l *located) Location() file.Location       { return l.loc }
func (l *located) setLocation(loc file.Location) { l.loc = loc }

type (
	// NilNode is the literal nil.
	NilNode struct{ located }

	// BoolNode is the literal true or false.
	BoolNode struct {
		located
		Value bool
	}

	// IntegerNode is an integer literal.
	IntegerNode struct {
		located
		Value int
	}

	// FloatNode is a floating-point literal.
	FloatNode struct {
		located
		Value float64
	}

	// StringNode is a string literal, or the name after a dot.
	StringNode struct {
		located
		Value string
	}

	// BytesNode is a literal such as b"abc".
	BytesNode struct {
		located
		Value []byte
	}

	// IdentifierNode is a name.
	IdentifierNode struct {
		located
		Value string
	}

	// UnaryNode is a prefix operator and its operand. "a not in b" is "not" of "a in b".
	UnaryNode struct {
		located
		Operator string
		Node     Node
	}

	// BinaryNode is an infix operator and its operands. "a < b < c" is "a < b && b < c", with a single node for b.
	BinaryNode struct {
		located
		Operator    string
		Left, Right Node
	}

	// ConditionalNode is "Cond ? Exp1 : Exp2". In "a ?: b", Exp1 is the same node as Cond. Its location is that of the
	// token after it.
	ConditionalNode struct {
		located
		Cond, Exp1, Exp2 Node
	}

	// MemberNode is "Node.Property" or "Node[Property]".
	MemberNode struct {
		located
		Node, Property Node
	}

	// ChainNode encloses a series of member accesses that contains "?.".
	ChainNode struct {
		located
		Node Node
	}

	// CallNode is a call. "a | f(b)" is "f(a, b)".
	CallNode struct {
		located
		Callee    Node
		Arguments []Node
	}

	// ArrayNode is a list literal.
	ArrayNode struct {
		located
		Nodes []Node
	}

	// MapNode is an object literal. A key that is written as a name or a number is a StringNode.
	MapNode struct {
		located
		Keys, Values []Node
	}

	// LambdaNode is the second argument of a function for which TakesLambda is true. Param is the name before "->", or
	// Element if there is none.
	LambdaNode struct {
		located
		Param string
		Body  Node
	}
)

// Element is the name of the current element in a lambda without a parameter. ".a" is short for "#.a".
const Element = "#"

// TakesLambda reports whether the second argument of a function is evaluated for each element of the first.
func TakesLambda(function string) bool {
	return function == "filter" || function == "map" || function == "any" || function == "all"
}

// The language does not have the following constructs. They are parsed so that an error can name them.
type (
	// SliceNode is "a[from:to]".
	SliceNode struct{ located }
	// VariableDeclaratorNode is "let name = a; b".
	VariableDeclaratorNode struct{ located }
	// SequenceNode is "a; b".
	SequenceNode struct{ located }
)
