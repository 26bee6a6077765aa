package backlog

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

const modulus = 9973

// mix combines two values so that a fold with it shows their order.
func mix(a, b int64) int64 { return (a*31 + b) % modulus }

// row is an event in the model.
type row struct {
	event
	at time.Time
	// origin has the lane and the offset of the row's record, and then each branch and emission on its path. It is nil
	// for the results of timers and windows.
	origin []int
	// emissions are the latest ones, which are not part of origin yet.
	emissions []int
}

func (r row) String() string {
	return fmt.Sprintf("%d=%d@%s of lane %d", r.K, r.V, r.at.Sub(time.Unix(start, 0)), r.Lane)
}

// through returns the row as it leaves by the n-th branch.
func (r row) through(n int) row {
	if r.origin != nil {
		r.origin = append(slices.Clone(r.origin), n)
	}
	return r
}

// path returns the row's origin with all emissions.
func (r row) path() []int {
	if r.origin == nil {
		return nil
	}
	return slices.Concat(r.origin, r.emissions)
}

// settled returns rows whose emissions so far take precedence over later branches.
func settled(rows []row) (out []row) {
	for _, r := range rows {
		out = append(out, row{event: r.event, at: r.at, origin: r.path()})
	}
	return out
}

func byOrigin(a, b row) int { return slices.Compare(a.path(), b.path()) }
func byTime(a, b row) int   { return cmp.Or(a.at.Compare(b.at), byOrigin(a, b)) }

func sorted(rows []row, order func(a, b row) int) []row {
	return slices.SortedStableFunc(slices.Values(rows), order)
}

// flatMap replaces each row with the events that f returns for it.
func flatMap(rows []row, f func(row) []event) (out []row) {
	for _, r := range rows {
		for i, e := range f(r) {
			out = append(out, row{e, r.at, r.origin, append(slices.Clone(r.emissions), i)})
		}
	}
	return out
}

// groups returns the rows of each key, in the order in which the keys first appear.
func groups(rows []row, key func(event) int64) (all [][]row) {
	index := map[int64]int{}
	for _, r := range rows {
		k := key(r.event)
		if _, known := index[k]; !known {
			index[k] = len(all)
			all = append(all, nil)
		}
		all[index[k]] = append(all[index[k]], r)
	}
	return all
}

func keyOf(e event) int64   { return e.K }
func valueOf(e event) int64 { return e.V }

// laneKey is a key whose rows all come from one partition.
func laneKey(e event) int64 { return e.Lane*keys + e.K }

// whole is a key that is equal only for equal events.
func whole(e event) int64 { return laneKey(e)*100_000 + e.V }

// hasOpenTie reports whether two neighbours have the same time, and no origins that would order them.
func hasOpenTie(rows []row) bool {
	for i := 1; i < len(rows); i++ {
		if a, b := rows[i-1], rows[i]; a.at.Equal(b.at) && (a.origin == nil || b.origin == nil) {
			return true
		}
	}
	return false
}
