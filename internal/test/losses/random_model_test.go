package losses

import (
	"cmp"
	"slices"
)

// The model loses nothing: each of its operators remembers all rows that it has ever got, and applies its present
// settings to them. It knows only the input and the designs.

// record is a row anywhere in a chain. Times are minutes.
type record struct {
	id, k, g, v, at int
	// n is the count of a summary. In a row that the summary has got, it is 1 if that count includes the row.
	n int
	// isPaid marks a row that has found a match in the join in which it waits.
	isPaid bool
}

func compareRecords(a, b record) int {
	return cmp.Or(a.k-b.k, a.at-b.at, a.g-b.g, a.v-b.v, a.n-b.n)
}

// delivery has the rows of a round. No later row is before its watermark.
type delivery struct {
	rows      []record
	watermark int
	// span is the size of the windows whose starts are the times of the rows, or 0.
	span int
}

// round is the input of one run. Its payments have the watermark of its orders.
type round struct {
	orders   delivery
	payments []record
}

// prepayment is the time by which a payment may precede its order.
const prepayment = 10

func fee(customer, column int) int { return 1 + customer%3 + 2*column }

// stage is the state of an operator. Copies share their slices, so those are never modified.
type stage struct {
	waiting []record   // the rows whose results are still to come
	done    []record   // all other rows
	output  []delivery // of each round
}

// advance applies an operator to its input in the last of some rounds.
func (s stage) advance(o operator, in delivery, rounds []round) stage {
	rows := slices.Concat(s.waiting, in.rows)
	out := delivery{watermark: in.watermark, span: in.span}
	s.done = slices.Clip(s.done)
	s.waiting = nil
	switch o.kind {
	case join:
		out = s.join(o, rows, len(in.rows), in.watermark, rounds)
	case tumble, session, windowRanking:
		// Waits add up, except that a window closes together with the last of the windows that fill it.
		isFilled := in.span > 0 && o.minutes%in.span == 0
		out = s.closeGroups(o, rows, in.watermark+either(isFilled, in.span-1, 0))
	case over:
		slices.SortFunc(rows, compareRecords)
		fallthrough
	default:
		for _, r := range rows {
			if o.kind == over && r.at >= in.watermark {
				s.waiting = append(s.waiting, r)
				continue
			}
			if result, passes := s.resultOf(o, r); passes {
				out.rows = append(out.rows, result)
			}
			s.done = append(s.done, r)
		}
	}
	s.output = append(slices.Clip(s.output), out)
	return s
}

// resultOf applies an operator that has at most one result for each row.
func (s *stage) resultOf(o operator, r record) (_ record, passes bool) {
	hasKey := func(other record) bool { return other.k == r.k && (!o.byRegion || other.g == r.g) }
	switch o.kind {
	case dedup:
		return r, !slices.ContainsFunc(s.done, func(other record) bool { return other.id == r.id && hasKey(other) })
	case filter:
		return r, r.v%4 != o.n
	case lookup:
		r.v += fee(r.k, o.n)
	case over:
		preceding := o.n
		for _, other := range slices.Backward(s.done) {
			if hasKey(other) && preceding > 0 {
				r.v += other.v
				preceding--
			}
		}
	default:
	}
	return r, true
}

// join matches rows with payments. The last rows are new, and the others have seen the payments of earlier rounds.
func (s *stage) join(o operator, rows []record, newRows, watermark int, rounds []round) delivery {
	out := delivery{watermark: watermark - o.minutes}
	for i, r := range rows {
		unseen := either(i < len(rows)-newRows, rounds[len(rounds)-1:], rounds)
		for _, round := range unseen {
			for _, p := range round.payments {
				if p.k == r.k && p.at >= r.at-prepayment && p.at <= r.at+o.minutes {
					out.rows = append(out.rows, record{k: r.k, g: r.g, v: r.v + p.v, at: r.at})
					r.isPaid = true
				}
			}
		}
		if r.at >= out.watermark {
			s.waiting = append(s.waiting, r)
			continue
		}
		if o.isLeft && !r.isPaid {
			out.rows = append(out.rows, r)
		}
		s.done = append(s.done, r)
	}
	return out
}

// closeGroups emits the results of the windows or sessions that a watermark closes.
func (s *stage) closeGroups(o operator, rows []record, watermark int) delivery {
	type group struct {
		key  record
		end  int
		rows []record
	}
	var groups []*group
	slices.SortFunc(rows, compareRecords)
	for _, r := range rows {
		key := record{k: r.k, g: either(o.byRegion, r.g, 0), at: either(o.kind == session, r.at, r.at/o.minutes*o.minutes)}
		i := slices.IndexFunc(groups, func(g *group) bool { return g.key.k == key.k && g.key.g == key.g && r.at < g.end })
		if i < 0 {
			i = len(groups)
			groups = append(groups, &group{key: key})
		}
		groups[i].end = key.at + o.minutes
		groups[i].rows = append(groups[i].rows, r)
	}
	out := delivery{watermark: watermark - o.minutes + 1, span: o.minutes}
	for _, g := range groups {
		if g.end > watermark {
			s.waiting = append(s.waiting, g.rows...)
			continue
		}
		s.done = append(s.done, g.rows...)
		if o.kind != windowRanking {
			out.rows = append(out.rows, total(g.key, g.rows))
			continue
		}
		for _, r := range highest(g.rows, o.n) {
			r.at = g.key.at
			out.rows = append(out.rows, r)
		}
	}
	return out
}

func total(key record, rows []record) record {
	for _, r := range rows {
		key.v += r.v
		key.n += r.n
	}
	return key
}

func highest(rows []record, n int) []record {
	sorted := slices.SortedFunc(slices.Values(rows), func(a, b record) int { return cmp.Or(b.v-a.v, a.g-b.g) })
	return sorted[:min(n, len(sorted))]
}

func groupBy(rows []record, byRegion bool) map[record][]record {
	groups := map[record][]record{}
	for _, r := range rows {
		key := record{k: r.k, g: either(byRegion, r.g, 0)}
		groups[key] = append(groups[key], r)
	}
	return groups
}

// of computes the summary of some rows.
func (s summary) of(rows []record) (results []record) {
	if s.aggregates {
		groups := groupBy(rows, s.byRegion)
		rows = nil
		for key, group := range groups {
			if t := total(key, group); t.v >= s.minTotal {
				rows = append(rows, t)
			}
		}
	}
	for _, group := range groupBy(rows, false) {
		for _, r := range highest(group, cmp.Or(s.top, len(group))) {
			results = append(results, record{k: r.k, g: r.g, v: r.v, n: r.n})
		}
	}
	return results
}

// course is what a design computes for one recipient.
type course struct {
	operators []operator
	// summary is nil if the recipient has the results of the last operator.
	summary *summary
	// appends says that the recipient cannot give back a row.
	appends bool
}

func (d design) courseOf(r recipient) course {
	chain := d.chains[r.chain]
	c := course{operators: append([]operator{d.dedup}, chain.steps[:]...), appends: r.isSink && !r.isSummary}
	if r.isSummary {
		c.operators = append(c.operators, chain.summary.filter)
		c.summary = &chain.summary
	}
	return c
}

func (c course) counts() bool { return c.summary != nil && c.summary.aggregates && c.summary.counts }

// history is a state in which a recipient and its operators have lost nothing.
type history struct {
	stages   []stage
	received []record
}

// advance runs the stages from an index on, and then the recipient, on the last of some rounds.
func (h history) advance(c course, from int, rounds []round) history {
	last := len(rounds) - 1
	in := rounds[last].orders
	h.stages = slices.Clone(h.stages)
	for i, o := range c.operators {
		if i >= from {
			h.stages[i] = h.stages[i].advance(o, in, rounds)
		}
		in = h.stages[i].output[last]
	}
	h.received = slices.Clip(h.received)
	for _, r := range in.rows {
		h.received = append(h.received, record{k: r.k, g: r.g, v: r.v, at: r.at, n: either(c.counts(), 1, 0)})
	}
	return h
}

// filled computes the stages from an index on again, and the recipient too, from what the stage before has emitted.
func (h history) filled(c course, from int, rounds []round) history {
	h = history{stages: slices.Concat(h.stages[:from], make([]stage, len(c.operators)-from))}
	for n := range rounds {
		h = h.advance(c, from, rounds[:n+1])
	}
	return h
}

// successors returns the histories that are right after an edit. Any run of stages may be filled, while the others keep
// their rows and apply the edit from now on.
func (h history) successors(was, is course, rounds []round) []history {
	if !is.counts() {
		h.received = slices.Clone(h.received)
		for i := range h.received {
			h.received[i].n = 0
		}
	}
	all := []history{h}
	for from := range len(h.stages) + 1 {
		filled := h.filled(is, from, rounds)
		if !is.appends {
			all = append(all, filled)
		}
		// If a filled stage releases its rows at other times, then what follows it and is kept misses or repeats results.
		for to := from; to < len(h.stages) && was.operators[to].hasTimingOf(is.operators[to]); to++ {
			all = append(all, history{slices.Concat(filled.stages[:to+1], h.stages[to+1:]), h.received})
		}
	}
	return all
}

func (o operator) hasTimingOf(other operator) bool {
	if !o.waits() && !other.waits() {
		return true
	}
	return o.kind == other.kind && o.minutes == other.minutes && (o.kind != session || o.byRegion == other.byRegion)
}

// rows returns those of the recipient.
func (h history) rows(c course) []record {
	if c.summary == nil {
		return h.received
	}
	return c.summary.of(h.received)
}

// expectation has the histories that a recipient may have. They go on while a view is not in the pipeline, because it
// must not lack that input when it is added or returns.
type expectation struct {
	course    course
	histories []history
}

func newExpectation(c course) expectation {
	return expectation{c, []history{{stages: make([]stage, len(c.operators))}}}
}

// after returns the expectation after the last of some rounds.
func (e expectation) after(rounds []round) expectation {
	next := expectation{course: e.course}
	for _, h := range e.histories {
		next.histories = append(next.histories, h.advance(e.course, 0, rounds))
	}
	return next
}

// edited returns the expectation after an edit that follows some rounds.
func (e expectation) edited(is course, rounds []round) expectation {
	next := expectation{course: is}
	for _, h := range e.histories {
		for _, successor := range h.successors(e.course, is, rounds) {
			if !slices.ContainsFunc(next.histories, successor.equals) {
				next.histories = append(next.histories, successor)
			}
		}
	}
	return next
}

func (h history) equals(other history) bool {
	return slices.Equal(h.received, other.received) && slices.EqualFunc(h.stages, other.stages, stage.equals)
}

func (s stage) equals(other stage) bool {
	sameRows := func(a, b delivery) bool { return slices.Equal(a.rows, b.rows) }
	return slices.Equal(s.waiting, other.waiting) && slices.Equal(s.done, other.done) && slices.EqualFunc(s.output, other.output, sameRows)
}
