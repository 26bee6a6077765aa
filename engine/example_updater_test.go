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

// This job keeps a balance for each account, and declines a withdrawal that it does not cover.
func ExampleUpdateByKey() {
	type Transfer struct {
		Account string
		Cents   int64
	}
	onTransfer := func(k *engine.Keyed[string, int64, string], t Transfer) error {
		balance, _ := k.Value()
		if balance+t.Cents < 0 {
			k.Emit(fmt.Sprintf("%s has only %d cents", k.Key(), balance))
			return nil
		}
		k.Set(balance + t.Cents)
		return nil
	}

	input := sourceOfLines(
		`{"account": "alice", "cents": 100}`,
		`{"account": "alice", "cents": -70}`,
		`{"account": "alice", "cents": -70}`,
	)
	p := engine.New("bank")
	transfers := engine.From(p, "transfers", input, codec.JSON[Transfer]())
	byAccount := engine.GroupBy(transfers, func(t Transfer) string { return t.Account }, "account")
	_, declined := engine.UpdateByKey(byAccount, "balances", onTransfer)
	drainAndPrint(p, declined)
	// Output: alice has only 30 cents
}

// This job reserves money, and releases it unless the payment is confirmed within ten minutes. The events may arrive up
// to a minute out of order.
func ExampleUpdateInTimeOrder() {
	type Event struct {
		ID, Kind string
		Cents    int64
		At       time.Time
	}
	type Keyed = engine.Keyed[string, int64, string] // the value is the reserved amount

	settle := func(k *Keyed, outcome string) {
		if cents, isReserved := k.Value(); isReserved {
			k.Emit(fmt.Sprintf("%s: %d cents %s", k.Key(), cents, outcome))
			k.Delete()
		}
	}
	onEvent := func(k *Keyed, e Event) error {
		switch e.Kind {
		case "reserve":
			k.Set(e.Cents)
			k.SetTimer(e.At.Add(10 * time.Minute))
		case "confirm":
			settle(k, "captured")
		}
		return nil
	}
	onDeadline := func(k *Keyed, _ time.Time) error {
		settle(k, "released")
		return nil
	}

	input := sourceOfLines(
		`{"id": "prompt",    "kind": "reserve", "cents": 100, "at": "2024-05-01T12:00:00Z"}`,
		`{"id": "slow",      "kind": "reserve", "cents": 200, "at": "2024-05-01T12:01:00Z"}`,
		`{"id": "overtaken", "kind": "confirm", "cents": 300, "at": "2024-05-01T12:02:30Z"}`,
		`{"id": "overtaken", "kind": "reserve", "cents": 300, "at": "2024-05-01T12:02:00Z"}`,
		`{"id": "prompt",    "kind": "confirm", "cents": 100, "at": "2024-05-01T12:09:00Z"}`,
		`{"id": "abandoned", "kind": "reserve", "cents": 400, "at": "2024-05-01T12:15:00Z"}`,
		`{"id": "slow",      "kind": "confirm", "cents": 200, "at": "2024-05-01T12:16:00Z"}`,
	)
	p := engine.New("payments")
	events := engine.From(p, "events", input, codec.JSON[Event]()).
		EventTime(func(e Event) time.Time { return e.At }, time.Minute)
	byID := engine.GroupBy(events, func(e Event) string { return e.ID }, "id")
	_, outcomes := engine.UpdateInTimeOrder(byID, "reserved", onEvent, engine.OnTimer(onDeadline))
	drainAndPrint(p, outcomes)
	// Unordered output:
	// prompt: 100 cents captured
	// overtaken: 300 cents captured
	// slow: 200 cents released
	// abandoned: 400 cents released
}

func sourceOfLines(lines ...string) gen.Source {
	return gen.New(gen.Config{Count: int64(len(lines)), Make: func(_ *batch.Rand, _ int32, n int64, r *batch.Record) {
		r.Value = append(r.Value, lines[n]...)
	}})
}

// drainAndPrint runs a pipeline until its input has ended and its timers have fired. A service would call engine.To.
func drainAndPrint(p *engine.Pipeline, results engine.Stream[string]) {
	results.Peek(func(_ *engine.Batch, line string) { fmt.Println(line) })
	dir, err := os.MkdirTemp("", "updater")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir) //nolint:errcheck // it is temporary
	options := engine.Options{DataDir: dir, UntilCaughtUp: true, Drain: true}
	if err := engine.Run(context.Background(), p, options); err != nil {
		panic(err)
	}
}
