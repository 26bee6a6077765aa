package expr

import (
	"strconv"

	"github.com/expr-lang/expr/parser/operator"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/expr/ast"
)

// textOf writes an expression for messages, its end cut off if it is long.
func textOf(n ast.Node) string {
	var w textWriter
	w.node(n, 0)
	return scalar.Cut(string(w.buf))
}

// textWriter writes a syntax tree as source. It stops soon after scalar.LongestText bytes, so that writing each node of a
// large tree takes bounded time.
type textWriter struct{ buf []byte }

func (w *textWriter) full() bool { return len(w.buf) > scalar.LongestText }

func (w *textWriter) add(s string) { w.buf = append(w.buf, s...) }

// postfix binds tighter than any operator.
const postfix = 1000

// node writes n, in parentheses where its operator binds weaker than least.
func (w *textWriter) node(n ast.Node, least int) {
	if w.full() {
		return
	}
	switch x := n.(type) {
	case *ast.NilNode:
		w.add("nil")
	case *ast.BoolNode:
		w.buf = strconv.AppendBool(w.buf, x.Value)
	case *ast.IntegerNode:
		w.buf = strconv.AppendInt(w.buf, int64(x.Value), 10)
	case *ast.FloatNode:
		w.buf = value.AppendText(w.buf, value.FloatOf(x.Value))
	case *ast.StringNode:
		w.buf = strconv.AppendQuote(w.buf, scalar.Cut(x.Value))
	case *ast.BytesNode:
		w.add("b")
		w.buf = strconv.AppendQuote(w.buf, scalar.Cut(string(x.Value)))
	case *ast.IdentifierNode:
		w.add(x.Value)
	case *ast.UnaryNode:
		p := operator.Unary[x.Operator].Precedence
		w.open(p < least)
		w.add(x.Operator)
		if x.Operator == "not" {
			w.add(" ")
		}
		w.node(x.Node, p)
		w.close(p < least)
	case *ast.BinaryNode:
		op := operator.Binary[x.Operator]
		left, right := op.Precedence, op.Precedence+1
		if op.Associativity == operator.Right {
			left, right = right, left
		}
		// ?? binds tightest, but may not stand to the left of another operator.
		paren := op.Precedence < least || x.Operator == "??" && 0 < least && least < op.Precedence
		w.open(paren)
		w.node(x.Left, left)
		w.add(" " + x.Operator + " ")
		w.node(x.Right, right)
		w.close(paren)
	case *ast.ConditionalNode:
		w.open(least > 0)
		w.node(x.Cond, 1)
		if x.Exp1 == x.Cond {
			w.add(" ?: ")
		} else {
			w.add(" ? ")
			w.node(x.Exp1, 1)
			w.add(" : ")
		}
		w.node(x.Exp2, 0)
		w.close(least > 0)
	case *ast.ChainNode:
		w.node(x.Node, least)
	case *ast.MemberNode:
		w.node(x.Node, postfix)
		if p, ok := x.Property.(*ast.StringNode); ok && !isEnv(x.Node) {
			w.add("." + p.Value)
			break
		}
		w.add("[")
		w.node(x.Property, 0)
		w.add("]")
	case *ast.CallNode:
		w.node(x.Callee, postfix)
		w.add("(")
		w.nodes(x.Arguments)
		w.add(")")
	case *ast.ArrayNode:
		w.add("[")
		w.nodes(x.Nodes)
		w.add("]")
	case *ast.MapNode:
		w.add("{")
		for i := 0; i < len(x.Keys) && !w.full(); i++ {
			if i > 0 {
				w.add(", ")
			}
			w.node(x.Keys[i], postfix)
			w.add(": ")
			w.node(x.Values[i], 0)
		}
		w.add("}")
	case *ast.LambdaNode:
		if x.Param != ast.Element {
			w.add(x.Param + " -> ")
		}
		w.node(x.Body, 0)
	}
}

func (w *textWriter) nodes(ns []ast.Node) {
	for i, n := range ns {
		if w.full() {
			return
		}
		if i > 0 {
			w.add(", ")
		}
		w.node(n, 0)
	}
}

func (w *textWriter) open(paren bool) {
	if paren {
		w.add("(")
	}
}

func (w *textWriter) close(paren bool) {
	if paren {
		w.add(")")
	}
}

func isEnv(n ast.Node) bool {
	id, ok := n.(*ast.IdentifierNode)
	return ok && id.Value == envName
}
