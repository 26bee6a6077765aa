package scalar

import (
	"bytes"
	"math"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// The names of two more Lambdas. They give the results of map and filter, but evaluate the parts of the body that do
// not read the element once for each list. They have their own names because that changes which rows exceed MaxMemory.
const (
	Select = "select"
	Where  = "where"
)

// nearestElement returns the N of the innermost enclosing lambda whose element e reads, or math.MaxInt if there is none.
// It ignores the given number of innermost lambdas.
func nearestElement(e *Expr, ignored int) int {
	if e.Op == Element && e.N >= ignored {
		return e.N - ignored
	}
	nearest := math.MaxInt
	for i, a := range e.Args {
		if e.Op == Lambda && i == 1 {
			ignored++
		}
		nearest = min(nearest, nearestElement(a, ignored))
	}
	return nearest
}

// newOperandKernel is newKernel for an operand of parent. A nil parent stands for the lambda whose body e is.
func newOperandKernel(e, parent *Expr, in *columns) kernel {
	if in == nil || !in.sharesInvariants || len(e.Args) == 0 {
		return newKernel(e, in)
	}
	nearest := 0
	if parent != nil {
		nearest = nearestElement(parent, 0)
	}
	if nearestElement(e, 0) == nearest || !e.Deterministic() {
		return newKernel(e, in)
	}
	first := len(in.reads)
	x := newKernel(e, in)
	return &invariantKernel{x: x, inputs: slices.Compact(slices.Sorted(slices.Values(in.reads[first:])))}
}

// invariantKernel evaluates x once for each run of rows that come from one record and agree in the columns that x reads.
type invariantKernel struct {
	x      kernel
	inputs []int

	heads       []int32 // the first row of each run
	headOf      []int32 // by row
	buf, shared vec.Column
	left, right []byte // scratch
}

func (k *invariantKernel) eval(m *machine, sel []int32, out *vec.Column) *vec.Column {
	if len(sel) < 2 {
		return k.x.eval(m, sel, out)
	}
	k.findRuns(m, sel)
	first := len(m.ctx.Errs)
	result := k.x.eval(m, k.heads, &k.buf)
	if len(m.ctx.Errs) > first {
		k.failRuns(m, sel, m.ctx.Errs[first:])
	}
	k.shared.Share(result, k.headOf)
	return &k.shared
}

func (k *invariantKernel) findRuns(m *machine, sel []int32) {
	head := sel[0]
	k.heads = append(k.heads[:0], head)
	k.headOf = k.headOf[:0]
	for range m.n {
		k.headOf = append(k.headOf, head)
	}
	for i, r := range sel[1:] {
		if !k.continues(m, sel[i], r) {
			head = r
			k.heads = append(k.heads, head)
		}
		k.headOf[r] = head
	}
}

// continues reports whether row r belongs to the run of the previous row.
func (k *invariantKernel) continues(m *machine, previous, r int32) bool {
	// A row reports only its first failure, so one that has failed cannot stand for one that has not.
	hidesFailure := len(m.failed) > 0 && m.failed[previous] && !m.failed[r]
	if hidesFailure || m.record(previous) != m.record(r) {
		return false
	}
	for _, i := range k.inputs {
		if !k.isSame(m.in.Cols[i], int(previous), int(r)) {
			return false
		}
	}
	return true
}

// isSame compares two rows of a column. It takes constant time for a text or a list that they share.
func (k *invariantKernel) isSame(c *vec.Column, a, b int) bool {
	switch {
	case c.IsNull(a) || c.IsNull(b):
		return c.IsNull(a) == c.IsNull(b)
	case c.Type.Kind == vec.String, c.Type.Kind == vec.Bytes:
		return bytes.Equal(c.Str[a], c.Str[b])
	case c.Type.Kind == vec.List:
		return c.List[a] == c.List[b]
	}
	k.left = value.AppendBinary(k.left[:0], c.Value(a))
	k.right = value.AppendBinary(k.right[:0], c.Value(b))
	return bytes.Equal(k.left, k.right)
}

// failRuns gives each row the failure of the first row of its run.
func (k *invariantKernel) failRuns(m *machine, sel []int32, failures []RowError) {
	byHead := map[int32]RowError{}
	for _, e := range failures {
		byHead[e.Row] = e
	}
	for _, r := range sel {
		if e, failed := byHead[k.headOf[r]]; failed {
			m.failWith(r, e.Code, e.Err, func() string { return e.Msg })
		}
	}
}
