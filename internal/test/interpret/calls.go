package interpret

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// calls computes aggregate functions over rows.
func (e *evaluation) calls(calls []algebra.Call, rows []row) (all []value.Value) {
	for _, c := range calls {
		all = append(all, e.call(c, rows))
	}
	return all
}

func (e *evaluation) call(c algebra.Call, rows []row) value.Value {
	fn := aggfunc.Named(c.Fn)
	switch fn {
	case aggfunc.Count:
		return value.IntOf(int64(len(rows)))
	case aggfunc.Lag:
		back, err := strconv.Atoi(cmp.Or(c.Param, "1"))
		e.fail(err)
		if back >= len(rows) {
			return value.NullValue()
		}
		return e.value(c.Args[0], rows[len(rows)-1-back])
	}
	values := e.sortedArguments(c, rows)
	switch {
	case fn == aggfunc.CountIf:
		return value.IntOf(int64(len(slices.DeleteFunc(values, func(v value.Value) bool { return !v.Bool() }))))
	case fn == aggfunc.CountDistinct:
		return value.IntOf(int64(len(slices.CompactFunc(values, func(a, b value.Value) bool { return value.Compare(a, b) == 0 }))))
	case fn == aggfunc.CollectBy:
		return value.ListOf(values)
	case fn.Sorts:
		return value.ListOf(e.shortList(fn, c.Param, values))
	case fn == aggfunc.SumCounts:
		var sum int64
		for _, v := range values {
			sum += v.Int()
		}
		return value.IntOf(sum)
	case len(values) == 0:
		return value.NullValue()
	case fn == aggfunc.Min, fn == aggfunc.MinBy:
		return values[0]
	case fn == aggfunc.Max, fn == aggfunc.MaxBy:
		return values[len(values)-1]
	}
	totals := aggcell.NewTotals(c.Fn, c.Args[0].Type.Kind.String())
	for _, v := range values {
		e.fail(totals.Add(v, false))
	}
	results, err := aggcell.Results(nil, totals.AppendCell(nil))
	if err != nil {
		e.fail(err)
		return value.NullValue()
	}
	return results[0]
}

// shortList computes a function that lists some of a group's sorted entries.
func (e *evaluation) shortList(fn *aggfunc.Func, param string, entries []value.Value) (listed []value.Value) {
	switch {
	case len(entries) == 0:
		return nil
	case fn == aggfunc.CollectDistinct:
		return slices.CompactFunc(entries, func(a, b value.Value) bool { return value.Compare(a, b) == 0 })
	case fn == aggfunc.Mode:
		key := func(entry value.Value) string { return string(aggfunc.Entry(entry.Bytes()).Key()) }
		counts := map[string]int{}
		for _, entry := range entries {
			counts[key(entry)]++
		}
		return []value.Value{slices.MaxFunc(entries, func(a, b value.Value) int { return counts[key(a)] - counts[key(b)] })}
	}
	at := func(i int64) value.Value {
		v, err := aggfunc.Entry(entries[i].Bytes()).Value()
		e.fail(err)
		return v
	}
	for _, p := range aggfunc.DecodePercentiles(param) {
		i, fraction := p.Position(int64(len(entries)))
		v := at(i)
		if fraction > 0 {
			v = value.FloatOf(aggfunc.Interpolate(v.Float(), at(i+1).Float(), fraction))
		}
		listed = append(listed, value.BytesOf(aggfunc.NewEntry(nil, v)))
	}
	return listed
}

// sortedArguments returns the first argument of a call for each row, ordered by the last argument and then by the
// first. It skips the rows whose last argument is null.
func (e *evaluation) sortedArguments(c algebra.Call, rows []row) (all []value.Value) {
	type pair struct{ first, last value.Value }
	var pairs []pair
	for _, r := range rows {
		if last := e.value(c.Args[len(c.Args)-1], r); !last.IsNull() {
			pairs = append(pairs, pair{e.value(c.Args[0], r), last})
		}
	}
	slices.SortStableFunc(pairs, func(a, b pair) int {
		return cmp.Or(value.Compare(a.last, b.last), value.Compare(a.first, b.first))
	})
	for _, p := range pairs {
		all = append(all, p.first)
	}
	return all
}
