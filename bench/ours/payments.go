package main

import (
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/bench/workload"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/value"
)

// paymentsJob is the job for workload.Payments. bench/peers/flink/Payments.java has the same one for Flink.
const paymentsJob = "payments"

type paymentEvent struct {
	ID              string
	Confirms        bool
	Shop, Cents, Ms int64
}

type reservation struct{ Shop, Cents, Deadline int64 }

type outcomeKey struct {
	Shop      int64
	Confirmed bool
}

type outcome struct {
	Key   outcomeKey
	Cents int64
}

type payment = engine.Keyed[string, reservation, outcome]

func onPaymentEvent(k *payment, e paymentEvent) error {
	r, reserved := k.Value()
	switch {
	case !e.Confirms && !reserved:
		deadline := e.Ms + workload.PaymentTimeout.Milliseconds()
		k.Set(reservation{e.Shop, e.Cents, deadline})
		k.SetTimer(time.UnixMilli(deadline))
	case e.Confirms && reserved && e.Ms < r.Deadline:
		k.CancelTimer(time.UnixMilli(r.Deadline))
		k.Delete()
		k.Emit(outcome{outcomeKey{r.Shop, true}, r.Cents})
	}
	return nil
}

func onPaymentTimeout(k *payment, _ time.Time) error {
	r, _ := k.Value()
	k.Delete()
	k.Emit(outcome{outcomeKey{r.Shop, false}, r.Cents})
	return nil
}

func payments(src kafka.Source) *engine.Pipeline {
	p := engine.New("bench-payments")
	events := engine.From(p, "payments", src, codec.JSON[paymentEvent]()).
		EventTime(func(e paymentEvent) time.Time { return time.UnixMilli(e.Ms) }, 0)
	byID := engine.GroupBy(events, func(e paymentEvent) string { return e.ID }, "id")
	_, outcomes := engine.UpdateByKey(byID, "reservations", onPaymentEvent, engine.OnTimer(onPaymentTimeout))
	type totals struct {
		Payments agg.Counter
		Cents    agg.Sum[int64]
	}
	byShop := engine.GroupBy(outcomes, func(o outcome) outcomeKey { return o.Key })
	engine.Aggregate(byShop, stateName, agg.Fields(func(t *totals, o outcome) {
		t.Payments.Inc()
		t.Cents.Add(o.Cents)
	}))
	return p
}

// nameOutcome returns the workload's name for a stored key of the totals.
func nameOutcome(stored []byte) (string, error) {
	keys, err := value.KeyOf[outcomeKey]()
	if err != nil {
		return "", err
	}
	key, err := keys.Decode(stored)
	return workload.OutcomeKey(key.Shop, key.Confirmed), err
}
