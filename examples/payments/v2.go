package main

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink/storesink"
)

// PaymentV2 replaces Cents by two amounts, so that a query shows how much is held and how much is paid.
type PaymentV2 struct {
	Status     string
	Account    string
	Held, Paid int64
	Reference  string
	Deadline   time.Time
}

// PaymentsV2 is the next version of [Payments], and continues with its rows and timers. In your own program, you would
// edit the code in place, and keep only the old struct.
func PaymentsV2(c Config) *engine.Pipeline {
	migration := engine.WithMigration(engine.Migration{
		Name:    "held-and-paid",
		Convert: []engine.Conversion{engine.Convert("payments", splitAmount)},
	})
	p := engine.New(c.Name, append(slices.Clone(c.Options), migration)...)
	byID := engine.GroupBy(checkedEvents(p, c), func(e Checked) string { return e.ID }, "id")
	_, entries := engine.UpdateInTimeOrder(byID, "payments", onEventV2, engine.OnTimer(onDeadlineV2))
	engine.To(entries, "books", storesink.New("books", c.Books))
	return p
}

func splitAmount(old Payment) (PaymentV2, error) {
	p := PaymentV2{Status: old.Status, Account: old.Account, Reference: old.Reference, Deadline: old.Deadline}
	switch old.Status {
	case "reserved":
		p.Held = old.Cents
	case "captured":
		p.Paid = old.Cents
	}
	return p, nil
}

type keyedV2 = engine.Keyed[string, PaymentV2, Entry]

func onEventV2(k *keyedV2, e Checked) error {
	p, known := k.Value()
	switch {
	case e.Kind == "reserve" && !known:
		p = PaymentV2{Account: e.Account, Reference: e.Reference}
		if e.Approved {
			p.Held = e.Cents
			p.Deadline = e.At.Add(holdFor)
			k.SetTimer(p.Deadline)
			p.enter(k, "reserved", e.Cents)
		} else {
			p.enter(k, "declined", e.Cents)
		}
	case e.Kind == "confirm" && p.Status == "reserved":
		k.CancelTimer(p.Deadline)
		p.Paid = p.Held
		p.Held = 0
		p.enter(k, "captured", p.Paid)
	}
	return nil
}

func onDeadlineV2(k *keyedV2, _ time.Time) error {
	p, _ := k.Value()
	released := p.Held
	p.Held = 0
	p.enter(k, "released", released)
	return nil
}

func (p PaymentV2) enter(k *keyedV2, status string, cents int64) {
	p.Status = status
	k.Set(p)
	k.Emit(Entry{ID: k.Key(), Status: status, Account: p.Account, Cents: cents, Reference: p.Reference})
}
