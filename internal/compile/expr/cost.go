package expr

import (
	"strings"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/expr/ast"
)

// Cost is a pessimistic estimate for one row. The size of a list also bounds the number of its elements.
type Cost struct {
	Size   float64 // of the result, in bytes
	Memory float64 // that the evaluation allocates for strings, lists and objects
}

// Cost estimates what e builds for a row whose fields have at most the given sizes. A caller uses it to decide how many
// rows it can evaluate at once; no result depends on it.
func (e *Expr) Cost(size func(field string) float64) Cost {
	var c Cost
	c.Size = c.of(e.node, size)
	return c
}

// scalarSize is the size of a number or a time as text.
const scalarSize = 32

// growth is how much larger than its arguments the result of a function can be. Functions that build nothing are absent.
var growth = map[string]float64{
	"lower": 1, "upper": 1, "from_base64": 1, "from_hex": 1, "omit": 1, "keys": 1, "values": 1,
	"to_base64": 2, "to_hex": 2, "string": 2, "to_json": 2, "format_time": 4,
}

// of adds the memory that n needs to c, and returns the size of its result.
func (c *Cost) of(n ast.Node, size func(string) float64) float64 {
	if path, ok := pathOf(n); ok {
		return size(path)
	}
	switch x := n.(type) {
	case *ast.StringNode:
		return float64(len(x.Value))
	case *ast.BytesNode:
		return float64(len(x.Value))
	case *ast.CallNode:
		return c.ofCall(x, size)
	}
	sum := 0.0
	children(n, func(child ast.Node) { sum += c.of(child, size) })
	switch x := n.(type) {
	case *ast.ArrayNode:
		return c.built(sum+float64(len(x.Nodes)), 1)
	case *ast.MapNode:
		return c.built(sum+float64(len(x.Values)), 1)
	case *ast.BinaryNode:
		if x.Operator == "+" {
			return c.built(sum, 1)
		}
	}
	return sum
}

func (c *Cost) ofCall(x *ast.CallNode, size func(string) float64) float64 {
	name := x.Callee.(*ast.IdentifierNode).Value
	var first, last, sum float64
	for i, a := range x.Arguments {
		if l, ok := a.(*ast.LambdaNode); ok && i > 0 {
			var body Cost
			last = body.of(l.Body, func(field string) float64 {
				if root, _, _ := strings.Cut(field, "."); root == l.Param {
					return first
				}
				return size(field)
			})
			if c.built(first, body.Memory+4*value.Size); name != "map" {
				last = 1
			}
			return min(first*max(last, 1), MaxMemory)
		}
		if last = c.of(a, size); i == 0 {
			first = last
		}
		sum += last
	}
	switch name {
	case "replace", "regex_replace", "join":
		return c.built((first+1)*(last+1), 1)
	case "split", "parse_json", "regex_extract_all":
		return c.built(sum, value.Size)
	}
	if g, ok := growth[name]; ok {
		return c.built(max(g*sum, scalarSize), 1)
	}
	return sum
}

// built notes a result of the given size, each byte of which takes overhead bytes of memory.
func (c *Cost) built(size, overhead float64) float64 {
	c.Memory = min(c.Memory+size*overhead, MaxMemory)
	return min(size, MaxMemory)
}
