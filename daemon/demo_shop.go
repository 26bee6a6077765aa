package daemon

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	demoOrdersTopic   = "orders"
	demoPaymentsTopic = "payments"

	viewsPerOrder = 5
	// shopCycle is the period with which the rate of orders rises and falls.
	shopCycle = 90 * time.Second
	// badOrderEvery is the time between two orders that the pipeline rejects.
	badOrderEvery = 12 * time.Second
)

// A value that is listed more often is chosen more often.
var (
	shopCountries = []string{"US", "US", "US", "US", "US", "DE", "DE", "DE", "JP", "JP", "BR"}
	shopMethods   = []string{"card", "card", "card", "transfer", "wallet"}
)

// shop generates the demo's orders, and a payment for most of them a few seconds later.
type shop struct {
	began    time.Time
	rate     float64 // mean orders per second
	orders   int64
	bad      int64
	payments int64
	unpaid   []duePayment
}

type duePayment struct {
	order string
	at    time.Time
}

func newShop(began time.Time, viewRate int) *shop {
	return &shop{began: began, rate: max(1, float64(viewRate)/viewsPerOrder)}
}

// until returns the records that have become due since the last call.
func (s *shop) until(now time.Time) []*kgo.Record {
	var records []*kgo.Record
	elapsed := now.Sub(s.began)
	// The integral of a rate that swings by half around its mean.
	omega := 2 * math.Pi / shopCycle.Seconds()
	due := int64(s.rate * (elapsed.Seconds() + (1-math.Cos(omega*elapsed.Seconds()))/(2*omega)))
	for ; s.orders < due; s.orders++ {
		id := fmt.Sprintf("%x-%d", s.began.Unix(), s.orders)
		amount := fmt.Sprintf("%d.%02d", 5+rand.IntN(120), rand.IntN(100))
		records = append(records, shopRecord(demoOrdersTopic, s.orders, orderJSON(id, amount, now)))
		if rand.IntN(20) > 0 {
			s.unpaid = append(s.unpaid, duePayment{id, now.Add(rand.N(5 * time.Second))})
		}
	}
	for ; s.bad <= int64(elapsed/badOrderEvery); s.bad++ {
		records = append(records, shopRecord(demoOrdersTopic, s.bad, s.badOrder(now)))
	}
	s.unpaid = slices.DeleteFunc(s.unpaid, func(p duePayment) bool {
		if p.at.After(now) {
			return false
		}
		value := fmt.Appendf(nil, `{"order":%q,"method":%q,"paid_at":%q}`, p.order, oneOf(shopMethods), shopTime(p.at))
		records = append(records, shopRecord(demoPaymentsTopic, s.payments, value))
		s.payments++
		return true
	})
	return records
}

// badOrder returns, in turn, an order without a valid amount, a truncated one and a late one.
func (s *shop) badOrder(now time.Time) []byte {
	id := fmt.Sprintf("%x-x%d", s.began.Unix(), s.bad)
	switch s.bad % 3 {
	case 0:
		return orderJSON(id, `"n/a"`, now)
	case 1:
		whole := orderJSON(id, "19.90", now)
		return whole[:len(whole)/2]
	default:
		return orderJSON(id, "19.90", now.Add(-10*time.Minute))
	}
}

func orderJSON(id, amount string, at time.Time) []byte {
	const format = `{"id":%q,"country":%q,"amount":%s,"placed_at":%q}`
	return fmt.Appendf(nil, format, id, oneOf(shopCountries), amount, shopTime(at))
}

// shopRecord spreads records over all partitions, so that none holds the watermark back.
func shopRecord(topic string, n int64, value []byte) *kgo.Record {
	return &kgo.Record{Topic: topic, Partition: int32(n % demoPartitions), Value: value}
}

func shopTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

func oneOf(values []string) string { return values[rand.IntN(len(values))] }
