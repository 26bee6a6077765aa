package workload

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// PaymentTimeout is how long a reservation waits. A confirmation counts only if it is earlier than that.
const PaymentTimeout = 10 * time.Minute

const (
	shops     = 1000
	maxCents  = 10_000
	abandoned = 0.1             // the fraction of payments that get no confirmation
	meanDelay = 3 * time.Minute // of the others' confirmations, which follow an exponential distribution
)

type payment struct {
	id                    uint64
	shop, cents, reserved int64
}

// payments generates the records of Payments.
type payments struct {
	rng       *rand.Rand
	scheduled map[int64]payment // by the time of their confirmation
	reserved  [shops]Total
	confirmed [shops]Total
}

// next appends the record with the time ms, and returns its payment's id.
func (g *payments) next(dst []byte, ms int64) ([]byte, uint64) {
	p, confirms := g.scheduled[ms]
	if confirms {
		g.confirm(p, ms)
	} else {
		p = g.reserve(ms)
	}
	const format = `{"id":"%016x","confirms":%t,"shop":%d,"cents":%d,"ms":%d}`
	return fmt.Appendf(dst, format, p.id, confirms, p.shop, p.cents, ms), p.id
}

func (g *payments) reserve(ms int64) payment {
	p := payment{id: g.rng.Uint64(), shop: g.rng.Int64N(shops), cents: 1 + g.rng.Int64N(maxCents), reserved: ms}
	g.reserved[p.shop].Count++
	g.reserved[p.shop].Sum += p.cents
	if g.rng.Float64() < abandoned {
		return p
	}
	delay := int64(g.rng.ExpFloat64() * float64(meanDelay.Milliseconds()))
	for at := ms + 1 + delay; ; at++ {
		if _, taken := g.scheduled[at]; !taken {
			g.scheduled[at] = p
			return p
		}
	}
}

func (g *payments) confirm(p payment, ms int64) {
	delete(g.scheduled, ms)
	if ms < p.reserved+PaymentTimeout.Milliseconds() {
		g.confirmed[p.shop].Count++
		g.confirmed[p.shop].Sum += p.cents
	}
}

// addTotals adds each shop's outcomes to c. The payments that still wait are released when the input ends.
func (g *payments) addTotals(c *Check) {
	for shop, all := range g.reserved {
		confirmed := g.confirmed[shop]
		if confirmed.Count > 0 {
			c.Add(OutcomeKey(int64(shop), true), confirmed)
		}
		if all.Count > confirmed.Count {
			c.Add(OutcomeKey(int64(shop), false), Total{all.Count - confirmed.Count, all.Sum - confirmed.Sum})
		}
	}
}

// OutcomeKey returns the key for the number and the cents of a shop's confirmed or released payments.
func OutcomeKey(shop int64, confirmed bool) string {
	if confirmed {
		return fmt.Sprint("confirmed-", shop)
	}
	return fmt.Sprint("released-", shop)
}
