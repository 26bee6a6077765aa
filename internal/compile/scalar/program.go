package scalar

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/jsonvalue"
)

// Context is what an evaluation depends on besides the rows, and where it reports failures.
type Context struct {
	Batch     *batch.Batch    // for now(), rand() and uuid()
	Partition batch.Partition // for rand()
	// Step names the place of the expression in its pipeline, for rand(): two steps draw different numbers.
	Step string
	// Offsets are the offsets of the rows' records, for rand(). Rows that came from one record draw one number.
	Offsets []int64
	// Records numbers the record of each row from 0, for MaxMemory. If it is nil, each row is a record.
	Records []int32
	// Built counts, by record, the bytes that all evaluations with this context have built, and limits them. The caller
	// clears it for new records. If it is nil, only MaxMemory applies.
	Built []int
	// AllBuilt counts those bytes for all records together.
	AllBuilt int
	// Limit, if set, can end an evaluation early. All its rows then fail with ErrLimit.
	Limit *Limit
	// Meter, if set, unwinds an evaluation whose batch is cancelled, between calls that can be slow.
	Meter *effort.Meter
	// Parameters has the value of each Parameter node.
	Parameters []Argument

	// Errs receives what went wrong, at most one failure for a row and evaluation, in the order of the rows.
	Errs []RowError
}

// RowError is the failure of one row.
type RowError struct {
	Row  int32
	Msg  string
	Err  error        // returned by a user's function, ErrTooLarge or ErrLimit; nil otherwise
	Code pgerror.Code // set by the functions of SQL
}

// Program is a compiled expression with its scratch memory. Each task needs its own.
type Program struct {
	root   kernel
	typ    types.Type
	m      machine
	budget budget
	sel    []int32
	begun  []int32 // the selection of an evaluation with a Limit
	buf    vec.Column
}

// Type is the type of the values.
func (p *Program) Type() types.Type { return p.typ }

// Eval computes the expression for the rows in sel, or all rows if sel is nil. out becomes a column of in.N rows, in
// which the selected rows are valid at their original indexes. A failed row is null and is reported in ctx.Errs.
// Strings in out refer to in or p, and are valid until either changes. out must not be a column of in.
func (p *Program) Eval(ctx *Context, in *vec.Rows, sel []int32, out *vec.Column) {
	if slices.Contains(in.Cols, out) {
		panic("scalar: the result would overwrite a column of the input")
	}
	sel = p.begin(ctx, in, sel)
	finished := p.within(sel, func() {
		if res := p.root.eval(&p.m, sel, out); res != out {
			out.Reset(res.Type, in.N)
			p.m.copyRows(out, res, sel)
		}
	})
	if !finished {
		out.Reset(p.typ.Type, in.N)
	}
	for _, e := range p.end(ctx) {
		out.SetNull(int(e.Row))
	}
}

// Filter appends to dst the rows in sel (all rows if nil) for which the condition is true. dst may be sel[:0]. A failed
// row is omitted and reported in ctx.Errs. p must be of type Bool.
func (p *Program) Filter(ctx *Context, in *vec.Rows, sel, dst []int32) []int32 {
	if p.typ.Kind != vec.Bool {
		panic("scalar: Filter with a program of type " + p.typ.String())
	}
	sel = p.begin(ctx, in, sel)
	start := len(dst)
	p.within(sel, func() { dst = filter(p.root, &p.m, sel, dst, &p.buf) })
	if len(p.end(ctx)) > 0 {
		kept := slices.DeleteFunc(dst[start:], func(r int32) bool { return p.m.failed[r] })
		dst = dst[:start+len(kept)]
	}
	return dst
}

func (p *Program) begin(ctx *Context, in *vec.Rows, sel []int32) []int32 {
	p.budget.reset(ctx.Built)
	p.m.begin(ctx, in, &p.budget)
	if sel == nil {
		p.sel = vec.Iota(p.sel, in.N)
		sel = p.sel
	}
	return sel
}

// end returns the failures of this evaluation, in the order of the rows.
func (p *Program) end(ctx *Context) []RowError {
	errs := ctx.Errs[p.m.firstErr:]
	if len(errs) > 1 {
		slices.SortFunc(errs, func(a, b RowError) int { return int(a.Row - b.Row) })
	}
	return errs
}

// machine is the state of one evaluation.
type machine struct {
	ctx      *Context
	in       *vec.Rows
	n        int
	arena    vec.Arena // holds the strings that kernels make
	text     []byte    // scratch
	firstErr int       // the index in ctx.Errs of this evaluation's first error
	failed   []bool    // by row; empty while none has failed
	budget   *budget   // shared with the machines of lambdas

	afforded []int32 // the result of affordLists
	json     jsonvalue.Decoder
	zone     *time.Location // the one that was used last
	zoneName []byte
	times    value.TimeWriter
}

func (m *machine) begin(ctx *Context, in *vec.Rows, b *budget) {
	m.ctx = ctx
	m.in = in
	m.n = in.N
	m.budget = b
	m.arena.Reset()
	m.firstErr = len(ctx.Errs)
	m.failed = m.failed[:0]
}

// fail reports the failure of a row, unless the row has failed already. The kernel makes the row's value null.
func (m *machine) fail(row int32, msg func() string) { m.failWith(row, "", nil, msg) }

func (m *machine) failWith(row int32, code pgerror.Code, err error, msg func() string) {
	if len(m.failed) == 0 {
		m.failed = slices.Grow(m.failed, m.n)[:m.n]
		clear(m.failed)
	}
	if m.failed[row] {
		return
	}
	m.failed[row] = true
	if n := len(m.ctx.Errs); n == cap(m.ctx.Errs) {
		// Every element of a long list can fail. append would grow in smaller steps, and allocate twice as much in all.
		m.ctx.Errs = slices.Grow(m.ctx.Errs, n+1)
	}
	m.ctx.Errs = append(m.ctx.Errs, RowError{Row: row, Msg: msg(), Err: err, Code: code})
}

// kernel computes a value for the rows in sel, which are valid at their original indexes in the result. The result is
// out, which the kernel resets, unless an existing column already holds the values. Callers must not modify it.
type kernel interface {
	eval(m *machine, sel []int32, out *vec.Column) *vec.Column
}

// filterer is a kernel of type Bool that can find the true rows without a column of results. dst may be sel[:0].
type filterer interface {
	filter(m *machine, sel, dst []int32) []int32
}

// filter appends the rows for which k is true to dst, which may be sel[:0].
func filter(k kernel, m *machine, sel, dst []int32, buf *vec.Column) []int32 {
	if f, ok := k.(filterer); ok {
		return f.filter(m, sel, dst)
	}
	return truths(k.eval(m, sel, buf), sel, dst)
}

// truths appends the rows of sel for which a Bool column is true to dst, which may be sel[:0].
func truths(c *vec.Column, sel, dst []int32) []int32 {
	if !c.HasNulls() {
		for _, r := range sel {
			if c.Bool[r] {
				dst = append(dst, r)
			}
		}
		return dst
	}
	for _, r := range sel {
		if c.Bool[r] && !c.Null[r] {
			dst = append(dst, r)
		}
	}
	return dst
}
