package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink/storesink"
)

const (
	holdFor  = 10 * time.Minute // how long a reservation waits for its confirmation
	disorder = time.Minute      // how far the events of a partition may be out of order
)

// Event is a record of the input. A confirmation needs no account and no amount.
type Event struct {
	ID      string    `json:"id"`
	Kind    string    `json:"kind"` // "reserve" or "confirm"
	Account string    `json:"account"`
	Cents   int64     `json:"cents"`
	At      time.Time `json:"at"`
}

// Checked is an event with the risk service's verdict, which is zero for a confirmation.
type Checked struct {
	Event
	Verdict
}

// Payment is a row of the state payments.
type Payment struct {
	Status    string // "declined", "reserved", "captured" or "released"
	Account   string
	Cents     int64
	Reference string // of the verdict
	Deadline  time.Time
}

// Entry is written to the books whenever a payment's status changes.
type Entry struct {
	ID, Status, Account string
	Cents               int64
	Reference           string
}

// Config connects the pipeline to its surroundings.
type Config struct {
	Name    string
	Events  emitter.Source
	Risk    func(ctx context.Context, accounts []string) (map[string]Verdict, error)
	Books   storesink.Store[Entry]
	Options []engine.PipelineOption
}

// Payments reserves money if the risk service agrees, and releases it unless the payment is confirmed in time.
func Payments(c Config) *engine.Pipeline {
	p := engine.New(c.Name, c.Options...)
	byID := engine.GroupBy(checkedEvents(p, c), func(e Checked) string { return e.ID }, "id")
	_, entries := engine.UpdateInTimeOrder(byID, "payments", onEvent, engine.OnTimer(onDeadline))
	engine.To(entries, "books", storesink.New("books", c.Books))
	return p
}

// checkedEvents reads the input, and asks the risk service about each reservation.
func checkedEvents(p *engine.Pipeline, c Config) engine.Stream[Checked] {
	events := engine.From(p, "events", c.Events, codec.StdJSON[Event]()).
		EventTime(func(e Event) time.Time { return e.At }, disorder)
	events = engine.TryMap(events, validate)
	reservations := events.Filter(func(e Event) bool { return e.Kind == "reserve" })
	confirmations := events.Filter(func(e Event) bool { return e.Kind == "confirm" })
	checked := engine.Call(reservations, "risk", func(e Event) string { return e.Account }, c.Risk, withVerdict)
	return engine.Merge(checked, engine.Map(confirmations, func(e Event) Checked { return Checked{Event: e} }))
}

func validate(_ *engine.Batch, e Event) (Event, error) {
	switch {
	case e.ID == "":
		return e, errors.New("the event has no id")
	case e.Kind != "reserve" && e.Kind != "confirm":
		return e, fmt.Errorf("the kind is %q, expected reserve or confirm", e.Kind)
	case e.Kind == "reserve" && (e.Account == "" || e.Cents <= 0):
		return e, errors.New("a reservation needs an account and a positive amount")
	}
	return e, nil
}

func withVerdict(e Event, v *Verdict) Checked {
	if v == nil {
		return Checked{Event: e} // an account that the service does not know is not approved
	}
	return Checked{Event: e, Verdict: *v}
}

type keyed = engine.Keyed[string, Payment, Entry]

// onEvent gets a payment's events in the order of their times, and ignores duplicates.
func onEvent(k *keyed, e Checked) error {
	p, known := k.Value()
	switch {
	case e.Kind == "reserve" && !known:
		p = Payment{Account: e.Account, Cents: e.Cents, Reference: e.Reference}
		if e.Approved {
			p.Deadline = e.At.Add(holdFor)
			k.SetTimer(p.Deadline)
			p.enter(k, "reserved")
		} else {
			p.enter(k, "declined")
		}
	case e.Kind == "confirm" && p.Status == "reserved":
		k.CancelTimer(p.Deadline)
		p.enter(k, "captured")
	}
	return nil
}

func onDeadline(k *keyed, _ time.Time) error {
	p, _ := k.Value()
	p.enter(k, "released")
	return nil
}

// enter stores the payment with a new status, and emits the entry for the books.
func (p Payment) enter(k *keyed, status string) {
	p.Status = status
	k.Set(p)
	k.Emit(Entry{ID: k.Key(), Status: status, Account: p.Account, Cents: p.Cents, Reference: p.Reference})
}
