package compute

import (
	"math/bits"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// agenda is the set of exchanges for which a batch may have work, with a bit for each of Plan.Exchanges. The state
// stage visits no others, so its cost does not grow with the views that the batch leaves alone.
type agenda []uint64

// newAgenda returns the exchanges that have work even if no task sends them deltas.
func (p *Program) newAgenda(j *Job, before *Carry) agenda {
	a := make(agenda, (len(p.plan.Exchanges)+63)/64)
	// A Runner starts exchanges early, and skips those without work. Deletions are too rare to need an agenda.
	if j.Runner != nil || len(j.Deleted) > 0 {
		for i := range p.plan.Exchanges {
			a.add(i)
		}
		return a
	}
	for st := range p.WithTimers(before.Wakes) {
		if !p.hasDueTimers(j, st, before) {
			continue
		}
		a.add(p.exchangeOf[st.Schema.Name])
		if i, isAlarm := p.wokenBy[st.Schema.Name]; isAlarm {
			a.add(i)
		}
	}
	for _, st := range p.Windowed {
		if before.FirstEnd(st) > p.operatorClock(j, st, before.Times) {
			continue
		}
		if i, own := p.exchangeOf[st.Schema.Name]; own { // an operator closes the windows of its output by timers
			a.add(i)
		}
	}
	if !before.hasTotals {
		for i := range p.totals { // order: a set
			a.add(i)
		}
	}
	return a
}

// placeOf returns the index of the exchange before which a persist runs, or the number of exchanges if it follows all.
func (p *Program) placeOf(q *plan.Persist) int {
	if q.Before == nil {
		return len(p.plan.Exchanges)
	}
	return slices.Index(p.plan.Exchanges, q.Before)
}

func (a agenda) add(exchange int) { a[exchange/64] |= 1 << (exchange % 64) }

func (a agenda) has(exchange int) bool { return a[exchange/64]&(1<<(exchange%64)) != 0 }

// addFed adds the exchanges for which tasks have deltas, and those before which a persist has rows.
func (a agenda) addFed(p *Program, tasks []Task) {
	for _, t := range tasks {
		for _, d := range t.Deltas {
			a.add(d.To)
		}
		for i, rows := range t.Persist {
			if q := p.plan.Persists[i]; rows != nil && q.Before != nil {
				a.add(p.placeOf(q))
			}
		}
	}
}

// next returns the first exchange from the given one on, or -1 if there is none.
func (a agenda) next(from int) int {
	for from/64 < len(a) {
		if rest := a[from/64] >> (from % 64); rest != 0 {
			return from + bits.TrailingZeros64(rest)
		}
		from = (from/64 + 1) * 64
	}
	return -1
}
