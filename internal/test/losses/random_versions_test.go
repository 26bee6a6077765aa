package losses

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// design is a version of the pipeline of TestRandomChains.
type design struct {
	// The types of the columns id, k and v, as indexes of numberTypes.
	idType, keyType, valueType int
	dedup                      operator
	chains                     [3]chain
}

var numberTypes = []string{"int", "bigint", "numeric"}

// chain is a series of operators over the orders. Its steps give rows that never change, and its summary reads those.
type chain struct {
	steps   [len(stepKinds)]operator
	summary summary

	// A view and a sink can have the rows of the steps, and another view and sink those of the summary.
	hasRowsView, hasRowsSink       bool
	hasSummaryView, hasSummarySink bool
}

type operatorKind int

const (
	absent operatorKind = iota
	dedup
	filter
	lookup
	join
	tumble
	session
	over
	windowRanking
)

// stepKinds has the kinds that can be at each place of a chain. Repetition makes one more likely.
var stepKinds = [...][]operatorKind{
	{absent, filter},
	{absent, absent, absent, lookup},
	{absent, absent, join},
	{absent, absent, absent, absent, join, tumble, tumble, over},
	{absent, absent, tumble, session, over, windowRanking},
	{absent, absent, filter},
}

// operator has the settings of all kinds. Each kind uses only some of them.
type operator struct {
	kind operatorKind
	// byRegion adds the column g to the key.
	byRegion bool
	// minutes is the size of a window, the gap of a session or the interval of a join.
	minutes int
	// n is the remainder that a filter rejects, the column that a lookup reads, or the rows of a frame or a ranking.
	n      int
	isLeft bool
}

// summary is an aggregate, a ranking, or a ranking of an aggregate.
type summary struct {
	filter     operator
	aggregates bool
	byRegion   bool
	counts     bool // it has a second aggregate
	minTotal   int
	top        int // 0 for no ranking
	isRenamed  bool
}

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func oneIn(r *rand.Rand, n int) bool { return r.IntN(n) == 0 }

func drawOperator(r *rand.Rand, kinds ...operatorKind) operator {
	o := operator{kind: oneOf(r, kinds...)}
	switch o.kind {
	case dedup:
		o.byRegion = oneIn(r, 3)
	case filter, lookup:
		o.n = r.IntN(2)
	case join:
		o.minutes = oneOf(r, 20, 40)
		o.isLeft = !oneIn(r, 3)
	case tumble, session:
		o.minutes = oneOf(r, 30, 60)
		o.byRegion = oneIn(r, 2)
	case over:
		o.n = 1 + r.IntN(2)
		o.byRegion = oneIn(r, 2)
	case windowRanking:
		o.minutes = oneOf(r, 30, 60)
		o.n = 1 + r.IntN(2)
		o.byRegion = oneIn(r, 2)
	default:
	}
	return o
}

func (o operator) waits() bool { return o.kind >= join }

func drawChain(r *rand.Rand) chain {
	for {
		c := chain{
			summary: summary{
				filter:     drawOperator(r, absent, absent, filter),
				aggregates: !oneIn(r, 5),
				byRegion:   oneIn(r, 2),
				counts:     oneIn(r, 3),
				top:        oneOf(r, 0, 0, 1, 2),
			},
			hasRowsView:    oneIn(r, 2),
			hasRowsSink:    oneIn(r, 2),
			hasSummaryView: !oneIn(r, 4),
			hasSummarySink: oneIn(r, 4),
		}
		for i, kinds := range stepKinds {
			c.steps[i] = drawOperator(r, kinds...)
		}
		if c.isValid() {
			return c
		}
	}
}

// isValid reports whether SQL can express the chain.
func (c chain) isValid() bool {
	waiting := slices.DeleteFunc(slices.Clone(c.steps[:]), func(o operator) bool { return !o.waits() })
	if len(waiting) > 1 && waiting[len(waiting)-1].kind == session { // it needs the event time of a stream
		return false
	}
	// Only a view or a sink can have the option emit, without which these steps would not wait for the watermark.
	needsEmit := len(waiting) > 1 || len(waiting) == 1 && waiting[0].kind == over
	if needsEmit && !c.hasRowsView && (c.hasSummaryView || c.hasSummarySink) {
		return false
	}
	return c.summary.aggregates || c.summary.top > 0
}

// drawDesign returns a first version. Its first chain is a plain total, whose view never leaves.
func drawDesign(r *rand.Rand) design {
	d := design{idType: r.IntN(2), keyType: r.IntN(2), dedup: drawOperator(r, absent, dedup)}
	d.chains[0] = chain{summary: summary{aggregates: true}, hasSummaryView: true, hasSummarySink: oneIn(r, 3)}
	for i := 1; i < len(d.chains); i++ {
		d.chains[i] = drawChain(r)
	}
	return d
}

// drawVersions returns a first version and its successors.
func drawVersions(r *rand.Rand, edits int) []design {
	versions := []design{drawDesign(r)}
	for len(versions) <= edits {
		was := versions[len(versions)-1]
		is := was
		for i, first := range versions[0].chains {
			c := &is.chains[i]
			if !oneIn(r, 4) { // the views that have left return
				c.hasRowsView = c.hasRowsView || first.hasRowsView
				c.hasSummaryView = c.hasSummaryView || first.hasSummaryView
			}
		}
		for range oneOf(r, 0, 1, 1, 1, 2, 2, 3) {
			is = is.edited(r)
		}
		if is.isValid() && is.sql() != was.sql() {
			versions = append(versions, is)
		}
	}
	return versions
}

func (d design) isValid() bool {
	return d.chains[0].hasSummaryView && !slices.ContainsFunc(d.chains[:], func(c chain) bool { return !c.isValid() })
}

// edited returns the design after one edit.
func (d design) edited(r *rand.Rand) design {
	c := &d.chains[oneOf(r, 0, 1, 1, 2, 2)]
	s := &c.summary
	widen := func(column *int) { *column = min(*column+1+r.IntN(2), len(numberTypes)-1) }
	changeSettings := func() {
		o := &c.steps[r.IntN(len(c.steps))]
		*o = drawOperator(r, o.kind)
	}
	replaceStep := func() {
		i := r.IntN(len(c.steps))
		c.steps[i] = drawOperator(r, stepKinds[i]...)
	}
	edits := []func(){
		func() { widen(&d.idType) },
		func() { widen(&d.keyType) },
		func() { widen(&d.valueType) },
		func() { d.dedup = drawOperator(r, absent, dedup, dedup, dedup) },
		func() { d.dedup.byRegion = d.dedup.kind == dedup },
		changeSettings, changeSettings, changeSettings, changeSettings, changeSettings, changeSettings,
		replaceStep, replaceStep, replaceStep,
		func() { s.filter = drawOperator(r, absent, filter) },
		func() { s.byRegion = !s.byRegion },
		func() { s.counts = !s.counts },
		func() { s.minTotal = oneOf(r, 0, 100, 300) },
		func() { s.top = r.IntN(3) },
		func() { s.isRenamed = !s.isRenamed },
		func() { c.hasSummaryView = !c.hasSummaryView },
		func() { c.hasRowsView = !c.hasRowsView },
		func() { c.hasRowsView, c.hasSummaryView = false, false },
	}
	for was := d; d == was; {
		oneOf(r, edits...)()
	}
	return d
}

// recipient is a view or a sink of a chain.
type recipient struct {
	chain             int
	isSink, isSummary bool
}

func (r recipient) String() string {
	return fmt.Sprint(either(r.isSummary, "summary", "rows"), r.chain, either(r.isSink, "_out", ""))
}

// recipients returns all that any design can have.
func recipients() (all []recipient) {
	for i := range len(design{}.chains) {
		all = append(all, recipient{i, false, false}, recipient{i, true, false}, recipient{i, false, true}, recipient{i, true, true})
	}
	return all
}

func (d design) has(r recipient) bool {
	c := d.chains[r.chain]
	if r.isSummary {
		return either(r.isSink, c.hasSummarySink, c.hasSummaryView)
	}
	return either(r.isSink, c.hasRowsSink, c.hasRowsView)
}

func (d design) recipients() []recipient {
	return slices.DeleteFunc(recipients(), func(r recipient) bool { return !d.has(r) })
}

func either[T any](condition bool, yes, no T) T {
	if condition {
		return yes
	}
	return no
}
