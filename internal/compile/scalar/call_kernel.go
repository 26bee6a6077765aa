package scalar

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/vec"
)

func newCallKernel(e *Expr, args []kernel) *callKernel {
	n := len(args)
	k := &callKernel{
		f: e.Func, t: e.Type.Type, args: args, text: e.Text, site: e.N, bufs: make([]vec.Column, n), cols: make([]*vec.Column, n),
	}
	if e.View != "" {
		k.inView = ViewError{e.View}
	}
	for _, a := range e.Args {
		k.names = append(k.names, a.Subject())
	}
	if d := e.Func.defined; d != nil {
		k.run = d.loop(e)
		return k
	}
	// The arguments have been converted for the overload that the Builder chose, so this chooses it again.
	o, run, _ := e.Func.plan(e.Args)
	switch {
	case o == nil:
		k.run = run
	case o.prepare == nil:
		k.run = o.run
	default:
		k.run, _ = o.prepare(e.Args[o.constant].Value.Value) // the Builder has checked the constant
	}
	return k
}

// ViewError is the RowError.Err of a call that has a Source.View.
type ViewError struct{ View string }

func (e ViewError) Error() string { return "an expression of view " + e.View + " fails" }

// callKernel calls a function at the rows in sel.
type callKernel struct {
	f     *Function
	t     vec.Type
	run   loop
	args  []kernel
	names []string
	text  string
	site  int // numbers the calls of impure functions within one expression

	inView error // a ViewError, or nil

	bufs []vec.Column
	cols []*vec.Column
	some []int32 // the rows without a null argument
	m    *machine
	out  *vec.Column // the result column of the running loop
}

func (k *callKernel) eval(m *machine, sel []int32, out *vec.Column) *vec.Column {
	nulls := false
	for i, a := range k.args {
		k.cols[i] = a.eval(m, sel, &k.bufs[i])
		nulls = nulls || k.cols[i].HasNulls()
	}
	out.Reset(k.t, m.n)
	if nulls && k.f.nulls != nullIsGiven {
		sel = k.withoutNulls(m, sel, out)
	}
	k.m, k.out = m, out
	m.ctx.Limit.spend(0)
	k.run(k, m, k.cols, sel, out)
	return out
}

// withoutNulls applies the function's rule for nulls to the rows that have a null argument, and returns the other rows.
func (k *callKernel) withoutNulls(m *machine, sel []int32, out *vec.Column) []int32 {
	k.some = k.some[:0]
rows:
	for _, r := range sel {
		for i, c := range k.cols {
			if !c.IsNull(int(r)) {
				continue
			}
			switch k.f.nulls {
			case nullIsFalse:
				out.Bool[r] = false
			case nullPasses:
				out.SetNull(int(r))
			case nullFails:
				k.failNull(m, r, i, out)
			}
			continue rows
		}
		k.some = append(k.some, r)
	}
	return k.some
}

func (k *callKernel) failNull(m *machine, r int32, arg int, out *vec.Column) {
	out.SetNull(int(r))
	m.fail(r, func() string {
		if k.names[arg] == "nil" {
			return k.f.title() + " takes no nil"
		}
		return fmt.Sprintf("%s takes no nil, %s is nil", k.f.title(), k.names[arg])
	})
}

// fail makes a row fail.
func (k *callKernel) fail(r int32, err error) {
	k.out.SetNull(int(r))
	cause := err
	if !k.f.custom {
		cause = k.inView // the message says the rest
	}
	k.m.failWith(r, pgerror.CodeOf(err), cause, func() string { return k.text + ": " + err.Error() })
}

// dynamicCall calls a function whose argument types are known only at run time. It groups the rows by those types, and
// calls the matching overload once for each group.
type dynamicCall struct {
	candidates []*overload
	have       []vec.Type
	bufs       []vec.Column // arguments of the types that the overload takes
	cols       []*vec.Column
	result     vec.Column
	same, rest []int32
}

func (d *dynamicCall) run(c *callKernel, m *machine, args []*vec.Column, sel []int32, out *vec.Column) {
	if d.have == nil {
		d.have = make([]vec.Type, len(args))
		d.bufs = make([]vec.Column, len(args))
		d.cols = make([]*vec.Column, len(args))
	}
	for len(sel) > 0 {
		for i, a := range args {
			d.have[i] = typeAt(a, sel[0])
		}
		d.same, d.rest = d.same[:0], d.rest[:0]
		for _, r := range sel {
			if d.hasCurrentTypes(args, r) {
				d.same = append(d.same, r)
			} else {
				d.rest = append(d.rest, r) // sel may be d.rest, but only entries already read are overwritten
			}
		}
		d.callGroup(c, m, args, out)
		sel = d.rest
	}
}

func typeAt(c *vec.Column, r int32) vec.Type {
	if c.Type.Kind != vec.Any {
		return c.Type
	}
	t := vec.Type{Kind: vec.KindOf(c.Any[r])}
	if t.Kind == vec.List {
		t.Elem = vec.Any
	}
	return t
}

// hasCurrentTypes reports whether the arguments of row r have the types in d.have.
func (d *dynamicCall) hasCurrentTypes(args []*vec.Column, r int32) bool {
	for i, a := range args {
		if a.Type.Kind == vec.Any && vec.KindOf(a.Any[r]) != d.have[i].Kind {
			return false
		}
	}
	return true
}

// callGroup computes the rows in d.same, whose arguments have the types in d.have.
func (d *dynamicCall) callGroup(c *callKernel, m *machine, args []*vec.Column, out *vec.Column) {
	defer func() { c.out = out }()
	o := fittest(d.candidates, d.have)
	if o == nil {
		c.out = out
		for _, r := range d.same {
			c.fail(r, d.mismatch(c, args, int(r)))
		}
		return
	}
	for i, a := range args {
		t := o.param(i)
		if t.Kind == vec.Any || t.Kind == vec.List && t.Elem == vec.Any {
			t = d.have[i]
		}
		if a.Type == t || t.Kind == vec.Object {
			d.cols[i] = a
			continue
		}
		d.cols[i] = &d.bufs[i]
		d.bufs[i].Reset(t, m.n)
		c.out = out
		convertRows(&d.bufs[i], a, m.affordLists(&d.bufs[i], a, d.same), func(r int32) { c.fail(r, d.mismatch(c, args, int(r))) })
		if d.bufs[i].HasNulls() { // rows that failed to be converted
			d.same = slices.DeleteFunc(d.same, func(r int32) bool {
				if d.bufs[i].Null[r] {
					out.SetNull(int(r))
				}
				return d.bufs[i].Null[r]
			})
		}
	}
	d.result.Reset(o.result, m.n)
	c.out = &d.result
	o.run(c, m, d.cols, d.same, &d.result)
	if out.Type == d.result.Type {
		out.CopyRows(&d.result, d.same)
	} else {
		convertRows(out, &d.result, d.same, func(int32) { panic("scalar: a result of the wrong type") })
	}
}

func (d *dynamicCall) mismatch(c *callKernel, args []*vec.Column, r int) error {
	for i, t := range d.have {
		if !c.f.takesAt(i, len(args), t) {
			return fmt.Errorf("%s, %s is %s", c.f.needs(i, len(args)), c.names[i], articleOf(args[i].Value(r)))
		}
	}
	descriptions := make([]string, len(args))
	for i, a := range args {
		descriptions[i] = c.names[i] + " is " + articleOf(a.Value(r))
	}
	return fmt.Errorf("%s needs %s, %s", c.f.title(), c.f.together(), strings.Join(descriptions, " and "))
}
