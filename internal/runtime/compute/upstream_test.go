package compute

import (
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
)

func TestExchangeWaitsThroughOthers(t *testing.T) {
	after := func(from ...int) *plan.Exchange { return &plan.Exchange{Upstream: &plan.Upstream{Exchanges: from}} }
	afterAll := new(plan.Exchange)
	p := &Program{plan: new(plan.Plan)}
	p.plan.Exchanges = []*plan.Exchange{after(), after(), after(0), afterAll, after(2), after(3)}
	for exchange, want := range [][]int{{}, {}, {0}, {0, 1, 2}, {0, 2}, {0, 1, 2, 3}} {
		for earlier := range exchange {
			if got := p.waitsFor(exchange, earlier); got != slices.Contains(want, earlier) {
				t.Errorf("%d waits for %d: %t", exchange, earlier, got)
			}
		}
	}
}
