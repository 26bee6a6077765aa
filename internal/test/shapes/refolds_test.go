package shapes

import (
	"fmt"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/window"
)

// charge is the input of a Fold, and bill its accumulator.
type (
	charge  struct{ N, Amount int64 }
	bill    struct{ Amount int64 }
	newBill struct{ Sum struct{ Amount int64 } }
)

// billed describes one kind of state of a Fold.
type billed struct {
	windows window.Windows // zero: none
	ttl     time.Duration
	refolds bool
}

// chargeTimes are seconds by offset. With a gap or a TTL of 10 s, the last charge joins the third to the others.
var chargeTimes = []int64{0, 1, 16, 8}

// billing sums charges. The first three are 2, 3 and 4 euros, and the last is 1.
func billing[A any](b billed, unit int64, amount func(*A) *int64) program {
	return func(_ *service, in engine.Stream[payment]) []engine.Stream[string] {
		charges := engine.Map(in, func(p payment) charge { return charge{p.N, unit * (1 + (p.N+1)%4)} })
		one := func(charge) int { return 1 }
		groups := engine.GroupBy(charges, one, "key")
		if b.windows != (window.Windows{}) {
			groups = engine.GroupByWindow(charges, b.windows, one, "key")
		}
		rows := engine.Aggregate(groups, "bills", agg.Fold("v", func() (a A) { return a }, func(a A, c charge) A {
			*amount(&a) += c.Amount
			return a
		}))
		if b.ttl > 0 {
			rows.TTL(b.ttl)
		}
		text := func(r engine.Result[int, A]) string { return fmt.Sprint(*amount(&r.Value)) }
		return []engine.Stream[string]{engine.Map(engine.Updates[A](rows), text)}
	}
}

func billAmount(b *bill) *int64 { return &b.Amount }

var (
	billInCents   = engine.Convert("bills", func(b bill) (bill, error) { return bill{100 * b.Amount}, nil })
	chargeInCents = engine.Convert("bills", func(c charge) (charge, error) { return charge{c.N, 100 * c.Amount}, nil })
)

// afterThreeCharges returns a service that has summed euros, and whose next round has the last charge.
func afterThreeCharges(t *testing.T, b billed) *service {
	s := newService(t, 3)
	s.eventTime = func(p payment) time.Time { return time.Unix(1e9+chargeTimes[p.N], 0) }
	s.run(billing(b, 1, billAmount))
	s.deleteInput()
	s.produceOnly(1)
	return s
}

func (s *service) expectBill(p *engine.Pipeline, want string) {
	s.t.Helper()
	succeeded(0, s.try(p))
	if all := s.output(); all[len(all)-1] != want {
		s.t.Errorf("the sums are %v, want %s at the end", all, want)
	}
}

func TestConversionOfAFoldLasts(t *testing.T) {
	t.Parallel()
	for name, b := range map[string]billed{
		"plain":    {},
		"tumbling": {windows: window.Tumbling(time.Hour)},
		"sliding":  {windows: window.Sliding(2*time.Hour, time.Hour)},
		"count":    {windows: window.Count(10)},
		"sessions": {windows: window.Session(10 * time.Second), refolds: true},
		"ttl":      {ttl: 10 * time.Second, refolds: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := afterThreeCharges(t, b)
			cents := billing(b, 100, billAmount)
			migration := converting(billInCents)
			if b.refolds {
				advice := `add engine.Convert("bills", func(old Old) (shapes.charge, error)`
				expectText(t, s.refusal(cents, migration), "folds its stored input again", advice)
				migration = converting(billInCents, chargeInCents)
			}
			s.expectBill(s.pipeline(cents, migration), "1000")
		})
	}
}

func TestAdviceForAnEditedAccumulatorIncludesItsInput(t *testing.T) {
	t.Parallel()
	sessions := billed{windows: window.Session(10 * time.Second)}
	s := afterThreeCharges(t, sessions)
	edited := billing(sessions, 1, func(b *newBill) *int64 { return &b.Sum.Amount })
	expectText(t, s.refusal(edited), "(shapes.newBill, error)", "(shapes.charge, error)")
	nest := engine.Convert("bills", func(old bill) (newBill, error) { return newBill{old}, nil })
	s.expectBill(s.pipeline(edited, converting(nest, sameCharge)), "10")
}

// refolding has the kinds of states that store their input.
var refolding = map[string]billed{
	"sessions": {windows: window.Session(10 * time.Second)},
	"ttl":      {ttl: 10 * time.Second},
}

const disagreement = "does not fold to its accumulator"

var sameCharge = engine.Convert("bills", func(c charge) (charge, error) { return c, nil })

func TestConvertedInputMustFoldToTheAccumulator(t *testing.T) {
	t.Parallel()
	for name, b := range refolding {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := afterThreeCharges(t, b)
			cents := billing(b, 100, billAmount)
			expectText(t, s.refusal(cents, converting(billInCents, sameCharge)), disagreement)
			expectText(t, s.refusal(cents, converting(chargeInCents)), disagreement)
			s.expectBill(s.pipeline(billing(b, 1, billAmount), converting(sameCharge)), "10")
		})
	}
}

// The early charges are a session or a period each, and the later ones are one. So many do not fit in the key's row.
// Only the last has an amount, so a check that misses it finds nothing wrong.
func TestConversionChecksAllInputOfALargeKey(t *testing.T) {
	t.Parallel()
	const charges = 800
	for name, b := range refolding {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newService(t, charges)
			s.eventTime = func(p payment) time.Time { return time.Unix(1e9+20*min(p.N, charges/2), 0) }
			declare := func(s *service, in engine.Stream[payment]) []engine.Stream[string] {
				onlyLast := engine.Map(in, func(p payment) payment { return payment{N: 2*(p.N/(charges-1)) - 2} })
				return billing(b, 1, billAmount)(s, onlyLast)
			}
			s.run(declare)
			expectText(t, s.refusal(declare, converting(billInCents, sameCharge)), disagreement)
			succeeded(0, s.try(s.pipeline(declare, converting(billInCents, chargeInCents))))
		})
	}
}

func TestOneFunctionMustSuitInputAndAccumulator(t *testing.T) {
	t.Parallel()
	sums := func(_ *service, in engine.Stream[payment]) []engine.Stream[string] {
		amounts := engine.Map(in, func(p payment) float64 { return float64(p.N+1) / 10 })
		groups := engine.GroupByWindow(amounts, window.Session(time.Minute), func(float64) int { return 1 }, "key")
		rows := engine.Aggregate(groups, "bills", agg.Reduce("v", func(a, b float64) float64 { return a + b }))
		text := func(r engine.Result[int, float64]) string { return fmt.Sprintf("%.2f", r.Value) }
		return []engine.Stream[string]{engine.Map(engine.Updates[float64](rows), text)}
	}
	s := newService(t, 3)
	s.run(sums)
	s.produceOnly(1)
	bonus := engine.Convert("bills", func(v float64) (float64, error) { return v + 10, nil })
	expectText(t, s.refusal(sums, converting(bonus)), disagreement)
	cents := engine.Convert("bills", func(v float64) (float64, error) { return 100 * v, nil }) // it rounds differently
	s.expectBill(s.pipeline(sums, converting(cents)), "60.40")
}
