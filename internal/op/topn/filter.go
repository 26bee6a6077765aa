package topn

import (
	"github.com/tridentd/tridentd/internal/base/keytable"
	"github.com/tridentd/tridentd/internal/op/opstate"
)

// Filter lets a task drop append-only rows that cannot get a rank. Once it has admitted N rows of a key, it drops those
// that are worse than all of them.
type Filter struct {
	N     int
	Order opstate.ByValues

	keys   keytable.Table
	rounds []round // by key
	values []byte  // the rounds refer to them
}

// round follows the rows of one key, N at a time. The worst of each N becomes the bound for those after them.
type round struct {
	bound, worst []byte // nil until there is one
	rows         int
}

// Reset starts the task's part of a batch.
func (f *Filter) Reset() {
	f.keys.Reset()
	clear(f.rounds)
	f.rounds, f.values = f.rounds[:0], f.values[:0]
}

// Admits reports whether the next row of a key may get a rank, given its sort values in the row encoding.
func (f *Filter) Admits(key, values []byte) bool {
	n := int(f.keys.Number(key))
	if n == len(f.rounds) {
		f.rounds = append(f.rounds, round{})
	}
	r := &f.rounds[n]
	if r.bound != nil && f.Order.CompareValues(values, r.bound) > 0 {
		return false
	}
	if r.worst == nil || f.Order.CompareValues(values, r.worst) > 0 {
		f.values = append(f.values, values...)
		r.worst = f.values[len(f.values)-len(values):]
	}
	r.rows++
	if r.rows == f.N {
		*r = round{bound: r.worst}
	}
	return true
}
