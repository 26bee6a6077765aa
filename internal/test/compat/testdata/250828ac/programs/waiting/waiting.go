// Package waiting holds a pipeline whose operators keep rows until a clock has passed them. It is a program written
// against the release: do not adapt it to later changes.
//
// On the recorded input, no result depends on batch boundaries.
package waiting

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/window"
)

const (
	// century keeps limits in batch time from being reached, so that results do not depend on the date of the run.
	century = 36500 * 24 * time.Hour
	// span is how long joins, sessions, frames, timers and histories wait.
	span = 10 * time.Minute
	// ShortTTL is the one limit in batch time that has passed when the store is resumed.
	ShortTTL = 20 * time.Second
)

type event struct {
	ID   int64
	Kind string
	User string
	Item int64
	At   time.Time
}

func idOf(e event) int64    { return e.ID }
func userOf(e event) string { return e.User }
func itemOf(e event) int64  { return e.Item }

// idText returns "-" for the missing side of a join.
func idText(e *event) string {
	if e == nil {
		return "-"
	}
	return fmt.Sprint(e.ID)
}

func source(p *engine.Pipeline, name string) engine.Stream[event] {
	return engine.From(p, name, file.Paths("in/"+name+".jsonl"), codec.StdJSON[event]()).
		EventTime(func(e event) time.Time { return e.At }, 2*time.Minute, engine.IdleAfter(century))
}

// count stores how often each result has been emitted.
func count[T comparable](results engine.Stream[T], name string) {
	engine.Aggregate(engine.GroupBy(results, func(r T) T { return r }, "result"), name, agg.Count[T]("n"))
}

// Pipeline returns the pipeline.
func Pipeline() *engine.Pipeline {
	p := engine.New("waiting",
		engine.WithLedger(engine.Ledger{MaxAge: -1}), engine.WithBatching(engine.Batching{MaxRecords: 100}))
	events := source(p, "events")
	deduplicate(source(p, "retries"))
	oneBusyKey(source(p, "pings"))
	lookUp(events, source(p, "prices"), source(p, "rates"))
	update(events)
	windows(events)
	join(events) // last, so that its states get other names if any step above is counted differently
	return p
}

func deduplicate(retries engine.Stream[event]) {
	count(engine.Map(engine.Dedup(retries, "by_event", userOf, engine.TTL(30*time.Minute)), idOf), "first_by_event")
	count(engine.Map(engine.Dedup(retries, "by_batch", userOf, engine.TTLByBatch(century)), idOf), "first_by_batch")
}

// oneBusyKey gets so many records of one user that its queue and its open sessions need an index.
func oneBusyKey(pings engine.Stream[event]) {
	engine.UpdateInTimeOrder(engine.GroupBy(pings, userOf, "user"), "pinged", checksum)
	bursts := window.Session(150 * time.Millisecond)
	engine.Aggregate(engine.GroupByWindow(pings, bursts, userOf, "user", engine.Retention(time.Hour)),
		"bursts", agg.SumOf("ids", idOf))
	count(engine.Map(engine.Dedup(pings, "briefly", itemOf, engine.TTLByBatch(ShortTTL)), idOf), "first_briefly")
}

// checksum depends on the order of a key's records.
func checksum(k *engine.Keyed[string, int64, struct{}], e event) error {
	sum, _ := k.Value()
	k.Set((sum*31 + e.ID) % 1_000_000_007)
	return nil
}

// lookUp reads a table that lags behind the events, and one that is further ahead of them than its history is long.
func lookUp(events, prices, rates engine.Stream[event]) {
	priced := engine.LookupAsOf(events, engine.Latest(prices, "price", itemOf, "key").History(span), "priced", itemOf,
		func(e event, price *event) event {
			e.Kind = idText(price)
			return e
		})
	count(engine.Map(priced, func(e event) string { return idText(&e) + " " + e.Kind }), "found_prices")
	engine.UpdateInTimeOrder(engine.GroupBy(priced, func(e event) string { return e.Kind }, "price"), "by_price", checksum)

	rated := engine.LookupAsOf(events, engine.Latest(rates, "rate", itemOf, "key").History(span), "rated", itemOf,
		func(e event, rate *event) string { return idText(&e) + " " + idText(rate) })
	count(rated, "found_rates")
}

type line struct{ Quantity, Last int64 }

func update(events engine.Stream[event]) {
	type cartKey = engine.Keyed[string, time.Time, string]
	lines := engine.NewKeyedMap[int64, line]("lines", "item")
	onEvent := func(k *cartKey, e event) error {
		if deadline, found := k.Value(); found {
			k.CancelTimer(deadline)
		}
		k.Set(e.At.Add(span))
		k.SetTimer(e.At.Add(span))
		l, _ := lines.Of(k).Get(e.Item)
		lines.Of(k).Set(e.Item, line{Quantity: l.Quantity + 1, Last: e.ID})
		return nil
	}
	onDeadline := func(k *cartKey, at time.Time) error {
		text := fmt.Sprint(k.Key(), " ", at.Unix(), " ", lines.Of(k).Len())
		for item, l := range lines.Of(k).All() {
			text += fmt.Sprint(" ", item, l)
		}
		k.Emit(text)
		k.Delete()
		return nil
	}
	byUser := engine.GroupBy(events, userOf, "user")
	carts, left := engine.UpdateInTimeOrder(byUser, "carts", onEvent, engine.OnTimer(onDeadline))
	carts.Maps(lines)
	count(left, "left_carts")

	// A visit adds its user to a set, and a purchase removes it.
	visitors := engine.NewKeyedMap[string, struct{}]("visitors", "user")
	shelves, _ := engine.UpdateByKey(engine.GroupBy(events, itemOf, "item"), "shelves",
		func(k *engine.Keyed[int64, int64, struct{}], e event) error {
			if e.Kind == "visit" {
				visitors.Of(k).Set(e.User, struct{}{})
			} else {
				visitors.Of(k).Delete(e.User)
			}
			k.Set(int64(visitors.Of(k).Len()))
			return nil
		})
	shelves.Maps(visitors)
}

func windows(events engine.Stream[event]) {
	sessions := engine.GroupByWindow(events, window.Session(span), userOf, "user", engine.Retention(span))
	summed := engine.Aggregate(sessions, "summed", agg.SumOf("ids", idOf))
	count(engine.Map(engine.Closed[int64](summed), func(r engine.Result[string, int64]) int64 {
		return r.Value
	}), "closed_sessions")
	engine.Aggregate(sessions, "folded",
		agg.Fold("ids", func() int64 { return 0 }, func(sum int64, e event) int64 { return sum + e.ID }))

	type framed = engine.Framed[event, int64]
	frames := engine.Over[int64](engine.GroupBy(events, userOf, "user"), "recent", engine.Frame{Range: span},
		engine.Sum("ids", idOf))
	count(engine.Map(frames, func(f framed) string { return fmt.Sprint(f.Row.ID, f.Value) }), "frames")
	engine.UpdateInTimeOrder(engine.GroupBy(frames, func(f framed) int64 { return f.Row.Item }, "item"), "frame_totals",
		func(k *engine.Keyed[int64, int64, struct{}], f framed) error {
			total, _ := k.Value()
			k.Set(total + f.Value)
			return nil
		})
}

// join leaves its joins unnamed, so their states are named by the number of steps before them.
func join(events engine.Stream[event]) {
	visits := events.Filter(func(e event) bool { return e.Kind == "visit" })
	buys := events.Filter(func(e event) bool { return e.Kind == "buy" })
	pair := func(visit, buy *event) string { return idText(visit) + " " + idText(buy) }
	count(engine.Join(visits, buys, span, userOf, userOf, func(v, b event) string { return pair(&v, &b) }), "pairs")
	count(engine.FullJoin(visits, buys, span, userOf, userOf, pair), "pairs_or_alone")
	count(engine.Map(engine.AntiJoin(visits, buys, span, userOf, userOf), idOf), "alone")
}

// Main runs the command line.
func Main() { cli.Main(Pipeline()) }
