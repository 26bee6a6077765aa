package ast

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/expr-lang/expr/file"
	"github.com/expr-lang/expr/parser/lexer"
	"github.com/expr-lang/expr/parser/operator"
	"github.com/expr-lang/expr/parser/utils"
)

// maxNodes bounds the size of a tree.
const maxNodes = 10_000

// Parse returns the tree of an expression, or its first syntax error as a *file.Error.
func Parse(src string) (n Node, err error) {
	p := &parser{lexer: lexer.New()}
	p.lexer.DisableIfOperator = true
	p.lexer.Reset(file.NewSource(src))
	defer func() {
		switch r := recover().(type) {
		case nil:
		case *file.Error:
			n, err = nil, r
		default:
			panic(r)
		}
	}()
	p.next()
	n = p.sequence()
	if !p.tok.Is(lexer.EOF) {
		p.unexpected()
	}
	return n, nil
}

// parser is a precedence-climbing parser. Its methods panic with the *file.Error that Parse returns.
type parser struct {
	lexer   *lexer.Lexer
	tok     lexer.Token
	unread  []lexer.Token // those after tok that the lexer has already returned
	nodes   int
	lambdas int // the number of lambdas that enclose tok
}

func (p *parser) fail(at lexer.Token, format string, args ...any) {
	panic(&file.Error{Location: at.Location, Message: fmt.Sprintf(format, args...)})
}

func (p *parser) unexpected() { p.fail(p.tok, "unexpected token %v", p.tok) }

// next advances by one token and returns the token that was current.
func (p *parser) next() lexer.Token {
	was := p.tok
	if len(p.unread) > 0 {
		p.tok, p.unread = p.unread[0], p.unread[1:]
	} else {
		p.tok = p.read()
	}
	return was
}

func (p *parser) read() lexer.Token {
	tok, err := p.lexer.Next()
	if e, ok := errors.AsType[*file.Error](err); ok {
		panic(e)
	}
	if err != nil {
		p.fail(p.tok, "unexpected end of expression")
	}
	return tok
}

// is reports whether the current token is the operator or bracket s.
func (p *parser) is(s string) bool {
	return p.tok.Value == s && (p.tok.Kind == lexer.Operator || p.tok.Kind == lexer.Bracket)
}

func (p *parser) accept(s string) bool {
	ok := p.is(s)
	if ok {
		p.next()
	}
	return ok
}

func (p *parser) expect(s string) {
	if !p.accept(s) {
		p.unexpected()
	}
}

func (p *parser) identifier() lexer.Token {
	if !p.tok.Is(lexer.Identifier) {
		p.unexpected()
	}
	return p.next()
}

// node counts n and gives it its location.
func (p *parser) node(n Node, at file.Location) Node {
	p.nodes++
	if p.nodes > maxNodes {
		p.fail(p.tok, "compilation failed: expression exceeds maximum allowed nodes")
	}
	n.setLocation(at)
	return n
}

// list parses comma-separated items and the closing bracket. A comma may follow the last item.
func (p *parser) list(closing string, item func() Node) (items []Node) {
	for !p.is(closing) {
		if len(items) > 0 {
			p.expect(",")
			if p.is(closing) {
				break
			}
			if p.is(",") {
				p.unexpected()
			}
		}
		items = append(items, item())
	}
	p.next()
	return items
}

func (p *parser) sequence() Node {
	first, several := p.expression(), false
	for p.accept(";") && !p.tok.Is(lexer.EOF) {
		p.expression()
		several = true
	}
	if several {
		return p.node(&SequenceNode{}, first.Location())
	}
	return first
}

func (p *parser) expression() Node {
	if p.accept("let") {
		name := p.identifier()
		p.expect("=")
		p.expression()
		p.expect(";")
		p.sequence()
		return p.node(&VariableDeclaratorNode{}, name.Location)
	}
	n := p.binary(0)
	for p.accept("?") {
		then := n
		if !p.is(":") {
			then = p.expression()
		}
		p.expect(":")
		otherwise := p.expression()
		n = p.node(&ConditionalNode{Cond: n, Exp1: then, Exp2: otherwise}, p.tok.Location)
	}
	return n
}

// binary parses operands joined by operators of at least the given precedence.
func (p *parser) binary(least int) Node {
	left, previous := p.unary(), ""
	for p.tok.Is(lexer.Operator) {
		first := p.tok
		negated := p.accept("not")
		tok := p.tok
		if negated && !operator.AllowedNegateSuffix(tok.Value) {
			p.unexpected()
		}
		op, ok := operator.Binary[tok.Value]
		if !ok || op.Precedence < least {
			if negated {
				p.tok, p.unread = first, slices.Insert(p.unread, 0, tok)
			}
			break
		}
		p.next()
		switch {
		case tok.Value == "|":
			left = p.call(p.identifier(), left)
		case previous == "??" && tok.Value != "??":
			p.fail(tok, "Operator (%v) and coalesce expressions (??) cannot be mixed. Wrap either by parentheses.", tok.Value)
		case operator.IsComparison(tok.Value):
			left = p.comparisons(left, tok, op.Precedence)
		default:
			if op.Associativity == operator.Left {
				op.Precedence++
			}
			left = p.node(&BinaryNode{Operator: tok.Value, Left: left, Right: p.binary(op.Precedence)}, tok.Location)
			if negated {
				left = p.node(&UnaryNode{Operator: "not", Node: left}, tok.Location)
			}
		}
		previous = tok.Value
	}
	return left
}

// comparisons parses the rest of a chain such as a < b <= c, after its first operator.
func (p *parser) comparisons(left Node, tok lexer.Token, precedence int) (chain Node) {
	for {
		right := p.binary(precedence + 1)
		link := p.node(&BinaryNode{Operator: tok.Value, Left: left, Right: right}, tok.Location)
		if chain != nil {
			link = p.node(&BinaryNode{Operator: "&&", Left: chain, Right: link}, tok.Location)
		}
		chain = link
		if !p.tok.Is(lexer.Operator) || !operator.IsComparison(p.tok.Value) {
			return chain
		}
		left, tok = right, p.next()
	}
}

func (p *parser) unary() Node {
	tok := p.tok
	if op, ok := operator.Unary[tok.Value]; ok && tok.Is(lexer.Operator) {
		p.next()
		return p.postfix(p.node(&UnaryNode{Operator: tok.Value, Node: p.binary(op.Precedence)}, tok.Location))
	}
	var n Node
	switch {
	case tok.Is(lexer.Number):
		return p.node(p.number(p.next().Value), tok.Location)
	case tok.Is(lexer.Identifier, "true", "false"):
		return p.node(&BoolNode{Value: p.next().Value == "true"}, tok.Location)
	case tok.Is(lexer.Identifier, "nil"):
		return p.node(&NilNode{}, p.next().Location)
	case tok.Is(lexer.Identifier):
		p.next()
		if p.is("(") {
			return p.postfix(p.call(tok))
		}
		n = &IdentifierNode{Value: tok.Value}
	case tok.Is(lexer.String):
		n = &StringNode{Value: p.next().Value}
	case tok.Is(lexer.Bytes):
		n = &BytesNode{Value: []byte(p.next().Value)}
	case p.accept("["):
		n = &ArrayNode{Nodes: p.list("]", p.expression)}
	case p.accept("{"):
		n = p.object()
	case p.lambdas > 0 && p.accept(Element), p.lambdas > 0 && p.is("."):
		n = &IdentifierNode{Value: Element}
	case p.accept("("):
		n = p.sequence()
		p.expect(")")
		return p.postfix(n)
	case p.accept("::"):
		return p.postfix(p.call(p.identifier()))
	default:
		p.unexpected()
	}
	return p.postfix(p.node(n, tok.Location))
}

// number converts a literal. It reports an error at the token after the literal.
func (p *parser) number(text string) Node {
	text = strings.ReplaceAll(text, "_", "")
	kind, base := "integer", 0
	switch lower := strings.ToLower(text); {
	case strings.HasPrefix(lower, "0x"):
		kind = "hex"
	case strings.ContainsAny(lower, ".e"):
		f, err := strconv.ParseFloat(text, 64)
		if err != nil {
			p.fail(p.tok, "invalid float literal: %v", err)
		}
		return &FloatNode{Value: f}
	case strings.HasPrefix(lower, "0b"):
		kind = "binary"
	case strings.HasPrefix(lower, "0o"):
		kind = "octal"
	default:
		base = 10 // a leading zero does not mean octal
	}
	i, err := strconv.ParseInt(text, base, strconv.IntSize)
	if err != nil {
		p.fail(p.tok, "invalid %s literal: %v", kind, err)
	}
	return &IntegerNode{Value: int(i)}
}

// object parses the rest of an object literal.
func (p *parser) object() *MapNode {
	m := &MapNode{}
	m.Values = p.list("}", func() Node {
		m.Keys = append(m.Keys, p.key())
		p.expect(":")
		return p.expression()
	})
	return m
}

func (p *parser) key() (key Node) {
	switch {
	case p.tok.Is(lexer.Number), p.tok.Is(lexer.String), p.tok.Is(lexer.Identifier):
		tok := p.next()
		key = &StringNode{Value: tok.Value}
		key.setLocation(tok.Location)
	case p.is("("):
		key = p.expression()
	default:
		p.fail(p.tok, "a map key must be a quoted string, a number, a identifier, or an expression enclosed in "+
			"parentheses (unexpected token %v)", p.tok)
	}
	return key
}

// call parses the arguments after a function's name. piped is the left operand of "|", if there is one.
func (p *parser) call(name lexer.Token, piped ...Node) Node {
	callee := p.node(&IdentifierNode{Value: name.Value}, name.Location)
	p.expect("(")
	n := len(piped)
	arguments := p.list(")", func() Node {
		n++
		if n == 2 && TakesLambda(name.Value) {
			return p.lambda()
		}
		return p.expression()
	})
	return p.node(&CallNode{Callee: callee, Arguments: append(piped, arguments...)}, name.Location)
}

// lambda parses "x -> body", or a body that refers to Element, which may be in braces.
func (p *parser) lambda() Node {
	l := &LambdaNode{Param: Element}
	at := p.tok.Location
	braces := false
	switch {
	case p.tok.Is(lexer.Identifier) && p.ahead(1, "-") && p.ahead(2, ">"):
		l.Param = p.next().Value
		p.next()
		p.next()
	case p.is("{") && (p.ahead(1, ".") || p.ahead(1, Element)):
		braces = p.accept("{")
	}
	p.lambdas++
	l.Body = p.expression()
	p.lambdas--
	if braces {
		p.expect("}")
	}
	return p.node(l, at)
}

// ahead reports whether the nth token after the current one is the operator s. The tokens before it are not the end.
func (p *parser) ahead(n int, s string) bool {
	for len(p.unread) < n {
		p.unread = append(p.unread, p.read())
	}
	return p.unread[n-1].Is(lexer.Operator, s)
}

func (p *parser) postfix(n Node) Node {
	for {
		optional := p.accept("?.")
		switch {
		case p.is("["):
			n = p.index(n, optional)
		case optional || p.accept("."):
			n = p.member(n, optional)
		default:
			return n
		}
	}
}

// member parses the name, and the arguments of a method, after "." or "?.".
func (p *parser) member(n Node, optional bool) Node {
	name := p.next()
	// An operator that is a word, such as "matches", is a valid name.
	if !name.Is(lexer.Identifier) && (!name.Is(lexer.Operator) || !utils.IsValidIdentifier(name.Value)) {
		p.fail(p.tok, "expected name")
	}
	if chain, ok := n.(*ChainNode); ok {
		n, optional = chain.Node, true
	}
	n = p.node(&MemberNode{Node: n, Property: p.node(&StringNode{Value: name.Value}, name.Location)}, name.Location)
	if p.accept("(") {
		n = p.node(&CallNode{Callee: n, Arguments: p.list(")", p.expression)}, name.Location)
	}
	if optional {
		n = p.node(&ChainNode{Node: n}, name.Location)
	}
	return n
}

// index parses "[i]" or "[from:to]".
func (p *parser) index(n Node, optional bool) Node {
	at := p.next().Location
	var from Node
	if !p.is(":") {
		from = p.expression()
	}
	if p.accept(":") {
		if !p.is("]") {
			p.expression()
		}
		n = p.node(&SliceNode{}, at)
	} else {
		n = p.node(&MemberNode{Node: n, Property: from}, at)
		if optional {
			n = p.node(&ChainNode{Node: n}, at)
		}
	}
	p.expect("]")
	return n
}
