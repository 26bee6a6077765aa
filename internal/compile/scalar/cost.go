package scalar

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
)

// Cost is a pessimistic estimate for one row. The size of a list also bounds the number of its elements.
type Cost struct {
	Size   float64 // the size of the result, in bytes
	Memory float64 // the bytes that the evaluation allocates for strings, lists and objects
}

// Cost estimates what e builds for a row whose columns have at most the given sizes. A caller uses it to decide how many
// rows it can evaluate at once; no result depends on it.
func (e *Expr) Cost(size func(ColumnID) float64) Cost {
	var c Cost
	c.Size = c.of(e, size, nil)
	return c
}

// growth estimates the size of a function's result from those of its first, its last and all its arguments. Each byte
// of the result takes overhead bytes of memory.
type growth func(first, last, sum float64) (size, overhead float64)

// times is the growth of a function whose result is at most n times as large as its arguments.
func times(n float64) growth {
	const scalarSize = 32 // the size of a number or a time as text
	return func(_, _, sum float64) (float64, float64) { return max(n*sum, scalarSize), 1 }
}

// concatenates is the growth of a function that copies its arguments.
func concatenates(_, _, sum float64) (float64, float64) { return sum, 1 }

// repeatsLast is the growth of a function that can insert its last argument at each byte of its first.
func repeatsLast(first, last, _ float64) (float64, float64) { return (first + 1) * (last + 1), 1 }

// splits is the growth of a function that can make a value of each byte of its arguments.
func splits(_, _, sum float64) (float64, float64) { return sum, value.Size }

// builds sets the growth of a function that allocates its result.
func (f *Function) builds(g growth) *Function {
	f.growth = g
	return f
}

// of adds the memory that e needs to c, and returns the size of its result. elements has the sizes of the elements of
// the enclosing lambdas, the innermost one last.
func (c *Cost) of(e *Expr, size func(ColumnID) float64, elements []float64) float64 {
	switch e.Op {
	case Column:
		return size(e.Column)
	case Element:
		return elements[len(elements)-1-e.N]
	case Constant:
		return sizeOf(e.Value.Value)
	case Lambda:
		var body Cost
		list := c.of(e.Args[0], size, elements)
		result := body.of(e.Args[1], size, append(slices.Clip(elements), list))
		c.built(list, body.Memory+4*value.Size)
		if e.Name != "map" && e.Name != Select {
			result = 1
		}
		return min(list*max(result, 1), MaxMemory)
	default:
	}
	var first, last, sum float64
	for i, a := range e.Args {
		last = c.of(a, size, elements)
		if i == 0 {
			first = last
		}
		sum += last
	}
	switch {
	case e.Op == Member:
		return first
	case e.Op == List, e.Op == Object:
		return c.built(sum+float64(len(e.Args)), 1)
	case e.Op == Apply && e.Func.defined != nil && e.Func.defined.Size != nil:
		return c.built(e.Func.defined.Size(e, sum), 1)
	case e.Op == Apply && e.Func.growth != nil:
		return c.built(e.Func.growth(first, last, sum))
	}
	return sum
}

// sizeOf counts the bytes of a constant's strings, and one for each of its elements and members.
func sizeOf(v value.Value) (size float64) {
	var parts []value.Value
	switch v.Kind() {
	case value.String:
		return float64(len(v.Str()))
	case value.Bytes:
		return float64(len(v.Bytes()))
	case value.List:
		parts = v.List()
	case value.Object:
		parts = v.Pairs()
	default:
	}
	for _, part := range parts {
		size += 1 + sizeOf(part)
	}
	return size
}

// built notes a result of the given size, each byte of which takes overhead bytes of memory.
func (c *Cost) built(size, overhead float64) float64 {
	c.Memory = min(c.Memory+size*overhead, MaxMemory)
	return min(size, MaxMemory)
}
