package edits

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// version is a pipeline over one stream of orders.
type version struct {
	stream  string
	columns columns
	totals  []total
	readers []reader
	bounded bounded
}

// columns holds the declarations of the stream that change no result.
type columns struct {
	wider    [4]bool // the varchar, the integer, the numeric and the enum
	notNull  bool
	withNote bool
}

// total aggregates the stream. It always has the column total, which is the sum of units times factor.
type total struct {
	name     string
	key      string
	hourly   bool
	minUnits int
	factor   int
	lookup   lookup // its weight is a further factor
	with     [len(optionalColumns)]bool
	minTotal int  // a condition on the groups
	excludes bool // it leaves out excludedCustomer
	removed  bool
}

const excludedCustomer = "c0"

const (
	countColumn = iota
	meanColumn
)

// optionalColumns are the aggregates that come and go.
var optionalColumns = [...]struct{ name, sql, yaml string }{
	countColumn: {"n", "count(*)", "count()"},
	meanColumn:  {"mean", "avg(item)", "avg(item)"},
	{"low", "min(units)", "min(units)"},
	{"paid", "sum(price)", "sum(price)"},
	{"items", "count(DISTINCT item)", "count_distinct(item)"},
}

// reader counts and sums the rows of the first total that have at least minTotal.
type reader struct {
	name     string
	minTotal int
}

// firstVersion has two equal totals, which share their operator in SQL.
func firstVersion(r *rand.Rand) version {
	v := version{stream: "orders", readers: []reader{{name: "overall"}}}
	v.totals = []total{
		{name: "revenue", key: "customer"}, {}, {name: "regions", key: "region"}, {name: "hours", key: "customer", hourly: true},
	}
	for i := range v.totals {
		v.totals[i].factor = 1
		for k := range optionalColumns {
			v.totals[i].with[k] = r.IntN(3) == 0
		}
	}
	v.totals[1] = v.totals[0]
	v.totals[1].name = "twin"
	return v
}

func (v version) clone() version {
	v.totals = slices.Clone(v.totals)
	v.readers = slices.Clone(v.readers)
	return v
}

// edit makes one random change. serial makes new names unique.
func (v *version) edit(r *rand.Rand, inSQL bool, serial int) {
	i := r.IntN(len(v.totals))
	t := &v.totals[i]
	addOrRemoveColumn := func() {
		k := r.IntN(len(t.with))
		t.with[k] = !t.with[k]
	}
	edits := []func(){
		addOrRemoveColumn,
		addOrRemoveColumn,
		func() { t.minUnits = 2 * r.IntN(3) },
		func() { t.factor = 1 + r.IntN(3) },
		func() { v.stream = fmt.Sprint("orders", serial) },
		func() { v.readers = append(v.readers, reader{fmt.Sprint("reader", serial), r.IntN(40)}) },
	}
	if len(v.totals) < 5 {
		edits = append(edits, func() { v.totals = append(v.totals, total{name: "sold", key: "item", factor: 1}) })
	}
	if inSQL {
		edits = append(edits,
			func() { v.columns.wider[r.IntN(len(v.columns.wider))] = true },
			func() { v.columns.notNull = !v.columns.notNull },
			func() { v.columns.withNote = !v.columns.withNote },
			func() { t.minTotal = 15 * r.IntN(3) },
			func() { t.excludes = t.key == "customer" },
			func() { t.removed = i > 0 && i < 3 && !t.removed },
			func() { v.readers[r.IntN(len(v.readers))].minTotal = r.IntN(40) },
		)
	}
	if v.bounded.enabled && r.IntN(3) == 0 {
		edits = v.bounded.edits(r, t)
	}
	edits[r.IntN(len(edits))]()
}

// rollBack returns to an earlier version, except where that would narrow a type, or bring back a deleted name or key.
func (v *version) rollBack(to version) {
	v.stream = to.stream
	v.bounded = to.bounded
	v.columns.notNull = to.columns.notNull
	v.columns.withNote = to.columns.withNote
	copy(v.readers, to.readers)
	for i, t := range to.totals {
		t.excludes = v.totals[i].excludes
		v.totals[i] = t
	}
}

// disambiguate avoids the edits after which a total could rightly have either of two histories.
func (v *version) disambiguate(was version) {
	v.totals[1].minUnits |= 1 // the twin could take the rows of an equal first total

	if was.totals[1].minUnits == 0 { // the operator that it shares would go on counting while it is removed
		v.totals[1].removed = false
	}
	for i, old := range was.totals {
		t := &v.totals[i]
		if old.with[meanColumn] && !old.with[countColumn] { // a count could take the divisor of the mean
			t.with[countColumn] = false
		}
		if t.removed {
			*t = old
			t.removed = true
		}
	}
}

// decisions is what a user has to declare for an edit.
type decisions struct {
	accept     bool
	rename     []string
	startEmpty []string
	backfill   []string
}

// decide returns the fewest decisions that the manual requires.
func decide(was, is version, inSQL bool) decisions {
	d := decisions{accept: was.columns.notNull != is.columns.notNull || was.bounded != is.bounded}
	if was.stream != is.stream {
		d.rename = []string{was.stream + "=" + is.stream}
	}
	for i, t := range is.totals {
		if i >= len(was.totals) {
			d.startEmpty = append(d.startEmpty, t.name)
		} else if !t.removed && countsDifferently(was.totals[i], t) {
			d.accept = true
		} else if !t.removed && was.totals[i].with != t.with { // the values of an aggregate are lost
			d.accept = true
		}
	}
	if !inSQL {
		for _, added := range is.readers[len(was.readers):] {
			d.backfill = append(d.backfill, added.name)
		}
	}
	return d
}

func countsDifferently(was, is total) bool {
	for k := range is.with {
		if is.with[k] && !was.with[k] {
			return true
		}
	}
	mayOverflow := is.factor > 1 || is.lookup != noLookup
	if mayOverflow && is.excludes != was.excludes { // the condition guards the product, so it must test the input
		return true
	}
	return was.removed || was.minUnits != is.minUnits || was.factor != is.factor || was.lookup != is.lookup
}

// settings returns the settings of the declaration, other than its name.
func (d decisions) settings() map[string][]string {
	all := map[string][]string{}
	for name, values := range map[string][]string{"rename": d.rename, "start_empty": d.startEmpty, "backfill": d.backfill} {
		if values != nil {
			all[name] = values
		}
	}
	if d.accept {
		all["accept"] = []string{"true"}
	}
	return all
}
