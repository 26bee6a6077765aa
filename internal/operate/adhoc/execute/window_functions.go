package execute

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/value"
)

// frameFunction computes one call of an over for one partition.
type frameFunction interface {
	// change adds the arguments of the row after the frame, or removes those of its first row.
	change(args [2]value.Value, remove bool) error
	result() (value.Value, error)
}

func (o *over) newFunction(k int) frameFunction {
	switch c := &o.calls[k]; c.Func {
	case aggfunc.Count, aggfunc.CountIf:
		return &counter{conditional: c.Func == aggfunc.CountIf}
	case aggfunc.Sum, aggfunc.Avg, aggfunc.Variance, aggfunc.StdDev:
		return &totals{aggcell.NewTotals(c.Name, c.Type)}
	case aggfunc.Min, aggfunc.MinBy:
		return &extreme{sign: -1, by: c.Args - 1, slides: o.slides()}
	case aggfunc.Max, aggfunc.MaxBy:
		return &extreme{sign: 1, by: c.Args - 1, slides: o.slides()}
	case aggfunc.CollectBy:
		o.needsAll = true
		return fromHeld(func() value.Value { return o.collect(k) })
	case aggfunc.Lag:
		back, _ := strconv.Atoi(cmp.Or(c.Param, "1")) // the binder has written it
		o.lookBack = max(o.lookBack, back)
		return fromHeld(func() value.Value {
			if back >= len(o.held) {
				return value.NullValue()
			}
			return o.held[len(o.held)-1-back].args[k][0]
		})
	default:
		panic("execute: " + c.Name + " is not a window function")
	}
}

type counter struct {
	conditional bool
	n           int64
}

func (c *counter) change(args [2]value.Value, remove bool) error {
	switch {
	case c.conditional && (args[0].IsNull() || !args[0].Bool()):
	case remove:
		c.n--
	default:
		c.n++
	}
	return nil
}

func (c *counter) result() (value.Value, error) { return value.IntOf(c.n), nil }

type totals struct{ aggcell.Totals }

func (t *totals) change(args [2]value.Value, remove bool) error { return t.Add(args[0], remove) }

func (t *totals) result() (value.Value, error) {
	results, err := aggcell.Results(nil, t.AppendCell(nil))
	if err != nil {
		return value.Value{}, err
	}
	return results[0], nil
}

// extreme keeps the rows that no later row beats. The first of them is the best.
type extreme struct {
	sign   int // of the comparison of a better value with a worse one
	by     int // the argument that decides
	slides bool

	candidates     []candidate
	added, removed int
}

type candidate struct {
	args   [2]value.Value
	number int
}

func (e *extreme) change(args [2]value.Value, remove bool) error {
	if remove {
		e.removed++
		if len(e.candidates) > 0 && e.candidates[0].number == e.removed {
			e.candidates = e.candidates[1:]
		}
		return nil
	}
	e.added++
	if args[e.by].IsNull() {
		return nil
	}
	n := len(e.candidates)
	for n > 0 && value.Compare(args[e.by], e.candidates[n-1].args[e.by]) == e.sign {
		n--
	}
	if n == 0 || e.slides {
		e.candidates = append(e.candidates[:n], candidate{args, e.added})
	}
	return nil
}

func (e *extreme) result() (value.Value, error) {
	if len(e.candidates) == 0 {
		return value.NullValue(), nil
	}
	return e.candidates[0].args[0], nil
}

// fromHeld is a function that reads the rows that the over holds.
type fromHeld func() value.Value

func (fromHeld) change([2]value.Value, bool) error { return nil }
func (f fromHeld) result() (value.Value, error)    { return f(), nil }

// collect computes aggfunc.CollectBy for the frame.
func (o *over) collect(k int) value.Value {
	var pairs [][2]value.Value
	for _, row := range o.held[len(o.held)-o.inFrame:] {
		if !row.args[k][1].IsNull() {
			pairs = append(pairs, row.args[k])
		}
	}
	slices.SortFunc(pairs, func(a, b [2]value.Value) int {
		return cmp.Or(value.Compare(a[1], b[1]), value.Compare(a[0], b[0]))
	})
	list := make([]value.Value, len(pairs))
	for i, pair := range pairs {
		list[i] = pair[0]
	}
	return value.ListOf(list)
}
