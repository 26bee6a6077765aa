package engine

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// inflows records which tasks send to each exchange, so that independent exchanges can run together.
type inflows struct {
	tasks map[int][]*int // by exchange: the Stream.at of its inputs
	// hidden is set if an operator has a dependency that tasks does not show. All exchanges then run in order.
	hidden bool
	order  ordering
}

func (f *inflows) add(exchange int, at []*int) {
	if f.tasks == nil {
		f.tasks = map[int][]*int{}
	}
	f.tasks[exchange] = append(f.tasks[exchange], at...)
	f.hidden = f.hidden || len(at) == 0
}

// linkExchanges sets the plan.Upstream of the exchanges.
func (p *Pipeline) linkExchanges() {
	if p.inflows.hidden || len(p.persists) > 0 || slices.ContainsFunc(p.exchanges, func(e *plan.Exchange) bool { return e.IsLookup() }) {
		return
	}
	first := 0
	for last, e := range p.exchanges {
		if !e.Helper {
			plan.Chain(p.exchanges, first, last, p.upstreamOf(first, last))
			first = last + 1
		}
	}
}

// upstreamOf returns what the exchanges of one operator wait for, or nil if that is not known.
func (p *Pipeline) upstreamOf(first, last int) (inputs *plan.Upstream) {
	for i := first; i <= last; i++ {
		for _, task := range p.inflows.tasks[i] {
			if inputs == nil {
				inputs = new(plan.Upstream)
			}
			if from := slices.IndexFunc(p.exchanges[:first], func(e *plan.Exchange) bool { return &e.Parallel == task }); from >= 0 {
				inputs.Exchanges = append(inputs.Exchanges, from)
			} else if !slices.ContainsFunc(p.sources, func(s *sourceDef) bool { return &s.plan.Parallel == task }) {
				return nil
			}
		}
	}
	return inputs
}
