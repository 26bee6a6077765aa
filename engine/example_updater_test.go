package engine_test

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
)

// This job reserves money, and releases it unless the payment is confirmed within ten minutes. It compares event times,
// so neither the order of the two events nor the batch boundaries change the outcome, as long as no event is more than
// a minute out of order.
func ExampleUpdateByKey() {
	type Event struct {
		ID, Kind string
		Cents    int64
		At       time.Time
	}
	type Payment struct {
		Status              string
		Cents               int64
		Deadline, Confirmed time.Time
	}
	type Keyed = engine.Keyed[string, Payment, string]

	enter := func(k *Keyed, p *Payment, status string) {
		p.Status = status
		k.Emit(fmt.Sprintf("%s: %d cents %s", k.Key(), p.Cents, status))
	}
	onEvent := func(k *Keyed, e Event) error {
		p, _ := k.Value()
		switch {
		case e.Kind == "reserve" && p.Status == "":
			p.Cents = e.Cents
			p.Deadline = e.At.Add(10 * time.Minute)
			k.SetTimer(p.Deadline)
			enter(k, &p, "reserved")
		case e.Kind == "confirm" && (p.Confirmed.IsZero() || e.At.Before(p.Confirmed)):
			p.Confirmed = e.At
		}
		// A confirmation can be too late although the timer has not fired yet.
		if p.Status == "reserved" && !p.Confirmed.IsZero() && p.Confirmed.Before(p.Deadline) {
			k.CancelTimer(p.Deadline)
			enter(k, &p, "captured")
		}
		k.Set(p)
		return nil
	}
	onDeadline := func(k *Keyed, _ time.Time) error {
		p, _ := k.Value()
		enter(k, &p, "released")
		k.Set(p)
		return nil
	}

	lines := []string{
		`{"id": "prompt",    "kind": "reserve", "cents": 100, "at": "2024-05-01T12:00:00Z"}`,
		`{"id": "slow",      "kind": "reserve", "cents": 200, "at": "2024-05-01T12:01:00Z"}`,
		`{"id": "overtaken", "kind": "confirm", "cents": 300, "at": "2024-05-01T12:02:30Z"}`,
		`{"id": "overtaken", "kind": "reserve", "cents": 300, "at": "2024-05-01T12:02:00Z"}`,
		`{"id": "prompt",    "kind": "confirm", "cents": 100, "at": "2024-05-01T12:09:00Z"}`,
		`{"id": "abandoned", "kind": "reserve", "cents": 400, "at": "2024-05-01T12:15:00Z"}`,
		`{"id": "slow",      "kind": "confirm", "cents": 200, "at": "2024-05-01T12:16:00Z"}`,
	}
	input := gen.New(gen.Config{Count: int64(len(lines)), Make: func(_ *batch.Rand, _ int32, n int64, r *batch.Record) {
		r.Value = append(r.Value, lines[n]...)
	}})

	p := engine.New("payments")
	events := engine.From(p, "events", input, codec.JSON[Event]()).
		EventTime(func(e Event) time.Time { return e.At }, time.Minute)
	byID := engine.GroupBy(events, func(e Event) string { return e.ID }, "id")
	_, movements := engine.UpdateByKey(byID, "payments", onEvent, engine.OnTimer(onDeadline))
	movements.Peek(func(_ *engine.Batch, line string) { fmt.Println(line) }) // a service would call engine.To

	dir, err := os.MkdirTemp("", "payments")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir) //nolint:errcheck // it is temporary
	options := engine.Options{DataDir: dir, UntilCaughtUp: true, Drain: true}
	if err := engine.Run(context.Background(), p, options); err != nil {
		panic(err)
	}
	// Unordered output:
	// prompt: 100 cents reserved
	// prompt: 100 cents captured
	// overtaken: 300 cents reserved
	// overtaken: 300 cents captured
	// slow: 200 cents reserved
	// slow: 200 cents released
	// abandoned: 400 cents reserved
	// abandoned: 400 cents released
}
