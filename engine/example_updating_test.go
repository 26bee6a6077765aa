package engine_test

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/window"
)

type Order struct {
	ID       string
	Customer string
	Amount   int64
}

// currentOrders reads lines such as "o1 ann 30". A later line replaces the order, and "o1" alone cancels it.
func currentOrders(p *engine.Pipeline) engine.Updating[Order] { return ordersOf(source(p, "orders")) }

func ordersOf(lines engine.Stream[string]) engine.Updating[Order] {
	entries := engine.Map(lines, func(line string) (e codec.Entry[string, Order]) {
		words := strings.Fields(line)
		e.Key = words[0]
		if len(words) == 3 {
			amount, _ := strconv.ParseInt(words[2], 10, 64)
			e.Value = codec.Null[Order]{V: Order{words[0], words[1], amount}, Valid: true}
		}
		return e
	})
	return engine.FromTable(engine.LatestEntries(entries, "current"))
}

func customerOf(o Order) string { return o.Customer }
func amountOf(o Order) int64    { return o.Amount }

// The two best customers, while orders change and are cancelled.
func ExampleUpdating() {
	type Total = engine.Result[string, int64]
	show(func(p *engine.Pipeline) engine.Stream[string] {
		byCustomer := engine.GroupRows(currentOrders(p), customerOf, "customer")
		totals := engine.FromState[int64](engine.AggregateRows(byCustomer, "totals", engine.Sum("total", amountOf)))
		best := engine.TopN(engine.AllRows(totals), "best", 2,
			engine.Descending(func(t Total) int64 { return t.Value }))
		board := engine.Upserts(best, "board", func(r engine.Ranked[Total]) int { return r.Rank })
		return engine.Map(board, func(c engine.Change[engine.Ranked[Total]]) string {
			return fmt.Sprintf("%s rank %d: %s %d", c.Op, c.Row.Rank, c.Row.Row.Key, c.Row.Row.Value)
		})
	},
		feed{"orders": {"o1 ann 30", "o2 bob 20"}},
		feed{"orders": {"o1 bob 30"}}, // ann loses her only order
	)
	// Unordered output:
	// 1: upsert rank 1: ann 30
	// 1: upsert rank 2: bob 20
	// 2: upsert rank 1: bob 50
	// 2: delete rank 2: bob 20
}

// How many names have each count. With Updates, ann would be counted under both 1 and 2.
func ExampleFromState() {
	type Count = engine.Result[string, int64]
	keep[int64, int64]("histogram", func(p *engine.Pipeline) {
		counts := engine.Aggregate(engine.GroupBy(source(p, "lines"), firstWord), "counts", agg.Count[string]("n"))
		byCount := engine.GroupRows(engine.FromState[int64](counts), func(c Count) int64 { return c.Value }, "n")
		engine.AggregateRows(byCount, "histogram", engine.Count[Count]("names"))
	}, feed{"lines": {"ann", "bob"}}, feed{"lines": {"ann"}})
	// Output:
	// map[1:1 2:1]
}

func ExampleAggregateRows() {
	type Summary struct{ Customers, Large, Largest int64 }
	keep[bool, Summary]("summary", func(p *engine.Pipeline) {
		engine.AggregateRows(engine.AllRows(currentOrders(p)), "summary",
			engine.CountDistinct("customers", customerOf),
			engine.Count[Order]("large").Where(func(o Order) bool { return o.Amount >= 25 }),
			engine.Max("largest", amountOf))
	}, feed{"orders": {"o1 ann 30", "o2 ann 20", "o3 bob 90", "o4 cy 10"}}, feed{"orders": {"o3"}})
	// Output:
	// map[true:{2 1 30}]
}

func ExampleLeftJoinRows() {
	show(func(p *engine.Pipeline) engine.Stream[engine.Change[string]] {
		cities := engine.FromTable(engine.Latest(source(p, "cities"), "city", firstWord))
		located := engine.LeftJoinRows(currentOrders(p), cities, "located", customerOf, firstWord,
			func(o Order, city *string) string {
				if city == nil {
					return o.ID + " to nowhere"
				}
				return o.ID + " to " + *city
			})
		return engine.Changes(located, "changes")
	}, feed{"orders": {"o1 ann 30"}}, feed{"cities": {"ann Oslo"}})
	// Output:
	// 1: {Op:insert Row:o1 to nowhere}
	// 2: {Op:delete Row:o1 to nowhere}
	// 2: {Op:insert Row:o1 to ann Oslo}
}

func ExampleChanges() {
	show(func(p *engine.Pipeline) engine.Stream[engine.Change[Order]] {
		return engine.Changes(currentOrders(p), "changes")
	}, feed{"orders": {"o1 ann 10", "o1 ann 30"}}, feed{"orders": {"o1 ann 35"}}, feed{"orders": {"o1"}})
	// Output:
	// 1: {Op:insert Row:{ID:o1 Customer:ann Amount:30}}
	// 2: {Op:delete Row:{ID:o1 Customer:ann Amount:30}}
	// 2: {Op:insert Row:{ID:o1 Customer:ann Amount:35}}
	// 3: {Op:delete Row:{ID:o1 Customer:ann Amount:35}}
}

func ExampleDedup() {
	show(func(p *engine.Pipeline) engine.Stream[string] {
		return engine.Dedup(source(p, "lines"), "seen", firstWord, engine.TTLByBatch(24*time.Hour))
	}, feed{"lines": {"bob 1", "ann 2", "bob 3"}}, feed{"lines": {"ann 4", "cy 5"}})
	// Output:
	// 1: bob 1
	// 1: ann 2
	// 2: cy 5
}

// Each payment gets the rate that held at its time, even though that rate arrives after it.
func ExampleLookupAsOf() {
	show(func(p *engine.Pipeline) engine.Stream[string] {
		rates := engine.Latest(timedWords(p, "rates", 0), "rate", initial).History(time.Hour)
		return engine.LookupAsOf(timedWords(p, "payments", 0), rates, "priced", initial,
			func(payment string, rate *string) string { return payment + " at " + *rate })
	},
		feed{"payments": {"e@15", "e@25"}, "rates": {"e@0"}},
		feed{"rates": {"e@10", "e@20", "e@30"}},
		feed{"rates": {"e@40"}},
	)
	// Output:
	// 3: e@15 at e@10
	// 3: e@25 at e@20
}

// Clicks that follow their view within ten seconds.
func ExampleJoinBetween() {
	show(func(p *engine.Pipeline) engine.Stream[string] {
		views := engine.Inner(engine.GroupBy(timedWords(p, "views", 0), initial))
		clicks := engine.Inner(engine.GroupBy(timedWords(p, "clicks", 0), initial))
		return engine.JoinBetween(views, clicks, 0, 10*time.Second, func(v, c *string) string { return *v + " " + *c })
	}, feed{"views": {"a@20"}, "clicks": {"a@19", "a@30", "a@31"}})
	// Output:
	// 1: a@20 a@30
}

func ExampleJoinWindows() {
	show(func(p *engine.Pipeline) engine.Stream[string] {
		views := engine.Inner(engine.GroupBy(timedWords(p, "views", 0), initial))
		clicks := engine.Inner(engine.GroupBy(timedWords(p, "clicks", 0), initial))
		return engine.JoinWindows(views, clicks, window.Tumbling(10*time.Second),
			func(v, c *string) string { return *v + " " + *c })
	}, feed{"views": {"a@20"}, "clicks": {"a@19", "a@29", "a@30"}})
	// Output:
	// 1: a@20 a@29
}

// Each login with the number of logins in the last ten seconds, and the one before it.
func ExampleOver() {
	type Recent struct {
		N        int64
		Previous *string
	}
	show(func(p *engine.Pipeline) engine.Stream[string] {
		byUser := engine.GroupBy(timedWords(p, "logins", 0), initial)
		recent := engine.Over[Recent](byUser, "recent", engine.Frame{Range: 10 * time.Second},
			engine.Count[string]("n"), engine.Lag("previous", 1, func(login string) string { return login }))
		return engine.Map(recent, func(r engine.Framed[string, Recent]) string {
			if r.Value.Previous == nil {
				return r.Row + " is the first"
			}
			return fmt.Sprintf("%s after %s, %d recently", r.Row, *r.Value.Previous, r.Value.N)
		})
	}, feed{"logins": {"a@5", "a@1", "a@30", "a@40"}}, feed{"logins": {"a@50"}})
	// Output:
	// 2: a@1 is the first
	// 2: a@5 after a@1, 2 recently
	// 2: a@30 after a@5, 1 recently
}

// A running total for each customer. Changing the first order corrects the total of the second.
func ExampleOverRows() {
	show(func(p *engine.Pipeline) engine.Stream[engine.Framed[Order, int64]] {
		byID := engine.Ascending(func(o Order) string { return o.ID })
		return engine.NewValues(engine.OverRows[int64](engine.GroupRows(currentOrders(p), customerOf), "running",
			byID, engine.Frame{}, engine.Sum("total", amountOf)))
	}, feed{"orders": {"o1 ann 30", "o2 ann 20"}}, feed{"orders": {"o1 ann 5"}})
	// Output:
	// 1: {Row:{ID:o1 Customer:ann Amount:30} Value:30}
	// 1: {Row:{ID:o2 Customer:ann Amount:20} Value:50}
	// 2: {Row:{ID:o1 Customer:ann Amount:5} Value:5}
	// 2: {Row:{ID:o2 Customer:ann Amount:20} Value:25}
}
