// Package operators holds pipelines that use every stateful operator of the Go API. It is a program written against
// the release: do not adapt it to later changes.
package operators

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink/filesink"
	"github.com/tridentd/tridentd/sink/sqlsink"
	"github.com/tridentd/tridentd/state/sqlstate"
	"github.com/tridentd/tridentd/window"
)

// century keeps limits in batch time from being reached, so that results do not depend on the date of the run.
const century = 36500 * 24 * time.Hour

type event struct {
	ID, User, Kind, Tags, Code string
	Amount                     decimal.Decimal
	N                          int64
	Ratio                      float64
	At                         time.Time
}

type payment struct {
	Event string
	Paid  int64
	At    time.Time
}

type user struct {
	ID, Country string
	Closed      bool
	At          time.Time
}

type kind struct {
	Kind   string
	Weight int64
}

type total struct {
	Tag   string
	Total int64
}

type everything struct {
	Rows      agg.Counter
	Total     agg.Sum[int64]
	Amount    agg.Sum[decimal.Decimal]
	Ratios    agg.Sum[float64]
	Mean      agg.Mean[int64]
	Least     agg.Min[decimal.Decimal]
	Latest    agg.Max[time.Time]
	Opening   agg.First[string]
	Closing   agg.Last[string]
	Every     agg.Collect[int64]
	Early     agg.FirstN[string]       `trident:",n=2"`
	Late      agg.LastN[string]        `trident:",n=2"`
	Greatest  agg.Top[int64]           `trident:",k=3"`
	Heaviest  agg.TopBy[string, int64] `trident:",k=2"`
	Cheapest  agg.MinBy[string, decimal.Decimal]
	Dearest   agg.MaxBy[string, decimal.Decimal]
	Users     agg.Distinct[string]
	Median    agg.Quantile[int64] `trident:",p=0.5"`
	Spread    agg.Variance[int64]
	Deviation agg.StdDev[float64]
}

func (a *everything) add(e event) {
	a.Rows.Inc()
	a.Total.Add(e.N)
	a.Amount.Add(e.Amount)
	a.Ratios.Add(e.Ratio)
	a.Mean.Add(e.N)
	a.Least.Add(e.Amount)
	a.Latest.Add(e.At)
	a.Opening.Add(e.ID)
	a.Closing.Add(e.ID)
	a.Every.Add(e.N)
	a.Early.Add(e.ID)
	a.Late.Add(e.ID)
	a.Greatest.Add(e.N)
	a.Heaviest.Add(e.User, e.N)
	a.Cheapest.Add(e.ID, e.Amount)
	a.Dearest.Add(e.ID, e.Amount)
	a.Users.Add(e.User)
	a.Median.Add(e.N)
	a.Spread.Add(e.N)
	a.Deviation.Add(e.Ratio)
}

func idOf(e event) string      { return e.ID }
func userOf(e event) string    { return e.User }
func kindOf(e event) string    { return e.Kind }
func nOf(e event) int64        { return e.N }
func eventOf(p payment) string { return p.Event }
func self[T any](v T) T        { return v }

func number(_ *engine.Batch, e event) (int64, error) { return strconv.ParseInt(e.Code, 10, 64) }

func sum(s engine.Stream[int64], name string) {
	engine.AggregateAll(s, name, agg.SumOf("total", self[int64]))
}

func ids(s engine.Stream[event], name string) {
	engine.AggregateAll(s, name, agg.CollectOf("ids", idOf))
}

func orZero[T any](v *T) (zero T) {
	if v == nil {
		return zero
	}
	return *v
}

func readEvents(p *engine.Pipeline) engine.Stream[event] {
	return engine.From(p, "events", file.Paths("in/events-*.jsonl"), codec.JSON[event]()).
		EventTime(func(e event) time.Time { return e.At }, 2*time.Minute, engine.IdleAfter(century))
}

func totalsTo(s *engine.State[string]) {
	rows := engine.Map(engine.Updates[int64](s), func(r engine.Result[string, int64]) total {
		return total{r.Key, r.Value}
	})
	engine.To(rows, "totals", sqlsink.SQLite[total]("out.db", "totals", "tag", "total").Key("tag"))
}

// Operators uses every stateful operator and aggregate.
func Operators() *engine.Pipeline {
	p := engine.New("operators", engine.OnBadRecord(engine.Skip), engine.WithBatching(engine.Batching{MaxRecords: 12}),
		engine.WithLedger(engine.Ledger{KeepChanges: true, MaxAge: -1}))
	events := readEvents(p)
	aggregates(events)
	windows(events)
	tables(p, events)
	joins(p, events)
	perBatch(events)
	return p
}

func aggregates(events engine.Stream[event]) {
	byUser := engine.GroupBy(events, userOf, "user")
	engine.Aggregate(engine.GroupBy(events, kindOf, "kind"), "everything", agg.Fields((*everything).add))
	engine.Aggregate(byUser, "exact", agg.SumOf("total", nOf), sqlstate.SQLite("out.db"))
	engine.Aggregate(byUser, "combined", agg.Combine("largest", nOf, func(a, b int64) int64 { return max(a, b) }))
	engine.Aggregate(byUser, "folded", agg.Fold("initials", func() string { return ">" },
		func(s string, e event) string { return s + e.Kind[:1] }))
	engine.AggregateAll(engine.TryMap(events, number), "reduced",
		agg.Reduce("hash", func(a, v int64) int64 { return (a*31 + v) % 1009 }))

	type pair struct{ User, Kind string }
	pairs := engine.GroupBy(events, func(e event) pair { return pair{e.User, e.Kind} })
	engine.Aggregate(pairs, "expiring", agg.Count[event]("rows")).TTL(15 * time.Minute)
	engine.Aggregate(byUser, "expiring_by_clock", agg.Count[event]("rows")).TTLByBatch(century)

	tags := engine.FlatMap(events, func(e event) []string { return strings.Split(e.Tags, " ") })
	totalsTo(engine.Aggregate(engine.GroupBy(tags, self[string], "tag"), "tags", agg.Count[string]("total")))

	drawn := engine.Each(events, func(b *engine.Batch, _ event, emit func(string)) {
		emit(fmt.Sprint(b.Rand().Uint64(), b.Time().UnixMilli()))
	})
	engine.AggregateAll(drawn, "drawn", agg.LastOf("r", self[string]))
}

func windows(events engine.Stream[event]) {
	type count = engine.Result[string, int64]
	by := func(w window.Windows, key func(event) string) engine.Grouped[string, event] {
		return engine.GroupByWindow(events, w, key, "key", engine.Retention(century))
	}
	rows := agg.Count[event]("rows")
	value := func(c count) int64 { return c.Value }

	tumbling := engine.Aggregate(by(window.Tumbling(10*time.Minute), kindOf), "tumbling", rows)
	closed := engine.Closed[int64](tumbling)
	engine.To(engine.Map(closed, func(c count) total { return total{c.Key, c.Value} }), "closed",
		filesink.JSON[total]("out/closed"))
	hourly := engine.GroupByWindow(closed, window.Tumbling(time.Hour).Zone("Asia/Kolkata"),
		func(c count) string { return c.Key }, "kind", engine.Retention(century))
	engine.Aggregate(hourly, "hourly", agg.SumOf("rows", value))
	sum(engine.WindowQuery(events, tumbling,
		func(e event) engine.Windowed[string] { return engine.At(e.At.Truncate(10*time.Minute), e.Kind) },
		func(_ event, n *int64) int64 { return orZero(n) }), "window_query")

	sliding := by(window.Sliding(20*time.Minute, 10*time.Minute).Offset(time.Minute), kindOf)
	sum(engine.Map(engine.Updates[int64](engine.Aggregate(sliding, "sliding", rows)), value), "sliding_updates")
	ids(engine.LateOf(sliding), "late_rows")

	sessions := engine.GroupByWindow(events, window.Session(6*time.Minute), userOf, "user", engine.Retention(time.Hour))
	sum(engine.Map(engine.Closed[int64](engine.Aggregate(sessions, "sessions", rows)), value), "ended_sessions")

	counted := engine.Aggregate(by(window.Count(7), kindOf), "counted", agg.SumOf("total", nOf))
	sum(engine.Map(engine.Closed[int64](counted), value), "full_windows")
	engine.Aggregate(by(window.SlidingCount(10, 5), kindOf), "counted_sliding", agg.LastNOf("ids", 2, idOf))

	engine.Aggregate(by(window.Tumbling(2*century).ByBatchTime(), kindOf), "window_by_clock", rows)
	all := func(event) string { return "all" }
	engine.Aggregate(by(window.Session(century).ByBatchTime(), all), "session_by_clock", rows)
}

func tables(p *engine.Pipeline, events engine.Stream[event]) {
	kinds := engine.Static(p, "kinds", file.Paths("in/kinds.csv"), codec.CSV[kind](),
		func(k kind) string { return k.Kind })
	sum(engine.Lookup(events, kinds, kindOf, func(_ event, k *kind) int64 { return orZero(k).Weight }), "weights")

	users := engine.From(p, "users", file.Paths("in/users.jsonl"), codec.JSON[user](), engine.LoadFirst).
		EventTime(func(u user) time.Time { return u.At }, 0, engine.IdleAfter(century))
	id := func(u user) string { return u.ID }
	engine.Latest(users, "recent_users", id, "id").TTL(30 * time.Minute)
	engine.Latest(users, "users_by_clock", id, "id").TTLByBatch(century)
	byUser := engine.LatestEntries(engine.Map(users, func(u user) codec.Entry[string, string] {
		if u.Closed {
			return codec.Entry[string, string]{Key: u.ID}
		}
		return codec.Entry[string, string]{Key: u.ID, Value: codec.Of(u.Country)}
	}), "by_user", "id")
	engine.WriteThrough(p, "by_user", sqlstate.SQLite("out.db"))
	countries := engine.Lookup(events, byUser, userOf, func(_ event, c *string) string { return orZero(c) })
	engine.Aggregate(engine.GroupBy(countries, self[string], "country"), "countries", agg.Count[string]("rows"))

	seen := engine.Aggregate(engine.GroupBy(events, userOf, "user"), "seen", agg.Count[event]("rows"))
	sum(engine.StateQuery(events, seen, userOf, func(_ event, n *int64) int64 { return orZero(n) }), "state_query")

	engine.PartitionPersist(events, "last_buy", func(_ *engine.Batch, es []event, kv *engine.KV[string, int64]) error {
		for _, e := range es {
			var err error
			if e.Kind == "buy" {
				err = kv.Set(e.User, e.N)
			} else if e.N == 1 {
				err = kv.Delete(e.User)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}, "user")
	sum(engine.Lookup(events, engine.RowsOf[string, int64](p, "last_buy"), userOf,
		func(_ event, n *int64) int64 { return orZero(n) }), "rows_of")
	sum(engine.PartitionPersistEmit(events, "running",
		func(_ *engine.Batch, es []event, kv *engine.KV[string, int64], emit func(int64)) error {
			for _, e := range es {
				n, _, err := kv.Get(e.Kind)
				if err != nil {
					return err
				}
				emit(n)
				if err := kv.Set(e.Kind, n+e.N); err != nil {
					return err
				}
			}
			return nil
		}, "kind"), "emitted")

	type args struct{ ID string }
	type answer struct{ Rows int64 }
	engine.Query(p, "user", func(s engine.Stream[args]) engine.Stream[answer] {
		return engine.StateQuery(s, seen, func(a args) string { return a.ID },
			func(_ args, n *int64) answer { return answer{orZero(n)} })
	})
}

func joins(p *engine.Pipeline, events engine.Stream[event]) {
	const within = 10 * time.Minute
	payments := engine.From(p, "payments", file.Paths("in/payments.jsonl"), codec.JSON[payment]()).
		EventTime(func(x payment) time.Time { return x.At }, 2*time.Minute, engine.IdleAfter(century))
	both := func(e *event, x *payment) int64 { return 1 + 1e3*orZero(e).N + 1e6*orZero(x).Paid }
	sum(engine.Join(events, payments, within, idOf, eventOf,
		func(e event, x payment) int64 { return both(&e, &x) }).Name("inner_rows"), "inner")
	sum(engine.LeftJoin(events, payments, within, idOf, eventOf,
		func(e event, x *payment) int64 { return both(&e, x) }).Name("left_rows"), "left")
	sum(engine.RightJoin(events, payments, within, idOf, eventOf,
		func(e *event, x payment) int64 { return both(e, &x) }).Name("right_rows"), "right")
	sum(engine.FullJoin(events, payments, within, idOf, eventOf, both).Name("full_rows"), "full")
	ids(engine.AntiJoin(events, payments, within, idOf, eventOf).Name("anti_rows"), "anti")
}

func perBatch(events engine.Stream[event]) {
	buys := events.Filter(func(e event) bool { return e.Kind == "buy" })
	views := events.Filter(func(e event) bool { return e.Kind == "view" })
	both := func(a, b *event) int64 { return 1 + 1e3*orZero(a).N + 1e6*orZero(b).N }
	sum(engine.BatchJoin(buys, views, userOf, userOf, func(a, b event) int64 { return both(&a, &b) }), "batch_join")
	sum(engine.BatchFullJoin(buys, views, userOf, userOf, both), "batch_full_join")
	ids(engine.BatchAntiJoin(buys, views, userOf, userOf), "batch_anti_join")
	left, right := engine.Inner(engine.GroupBy(buys, userOf)), engine.Outer(engine.GroupBy(views, userOf))
	sum(engine.MultiReduce(func(_ *engine.Batch, g *engine.Group[string], emit func(int64)) error {
		emit(int64(100*len(left.Rows(g)) + len(right.Rows(g))))
		return nil
	}, left, right), "multi_reduce")

	totals := engine.BatchAggregate[int64](engine.GroupBy(events, userOf, "user"), "totals", agg.SumOf("total", nOf))
	sum(engine.TryMap(totals, rest), "per_batch")
	sum(engine.PartitionAggregate[int64](events, agg.MaxOf("n", nOf)), "per_partition")
	ids(events.BatchSort(func(a, b event) int { return cmp.Compare(b.N, a.N) }).BatchLimit(2), "best_of_batch")
	ids(engine.BatchLimitBy(engine.GroupBy(events, kindOf), 1), "limited")
	ids(engine.BatchMinBy(events, nOf), "least_of_batch")
	spread := engine.PartitionBy(engine.Merge(buys, views).Shuffle(4), userOf, 3).Broadcast(2)
	sum(engine.TryMap(spread, number).Global(), "repartitioned")
}

func rest(_ *engine.Batch, t engine.Total[string, int64]) (int64, error) {
	if t.Value%3 == 0 {
		return 0, fmt.Errorf("%d has no rest", t.Value)
	}
	return t.Value % 3, nil
}

// Letters rejects rows of every kind: those of one step go to _rejected, all others become dead letters.
func Letters() *engine.Pipeline {
	p := engine.New("letters", engine.DeadLetters(filesink.DeadLetters("out/dead")),
		engine.WithDeadLimit(engine.DeadLimit{Count: 1000}), engine.WithBatching(engine.Batching{MaxRecords: 30}),
		engine.WithLedger(engine.Ledger{MaxAge: -1}))
	events := readEvents(p)
	sum(engine.TryMap(events, number), "numbers")
	sum(engine.Map(events, func(e event) int64 { return 100 % e.N }).OnBadRecord(engine.Skip), "rests")
	tumbling := engine.GroupByWindow(events, window.Tumbling(10*time.Minute), kindOf, "kind", engine.Retention(century))
	engine.Aggregate(tumbling, "tumbling", agg.Count[event]("rows"), sqlstate.SQLite("out.db"))
	sessions := engine.GroupByWindow(events, window.Session(6*time.Minute), userOf, "user")
	engine.Aggregate(sessions, "sessions", agg.Count[event]("rows"))
	byUser := engine.GroupBy(events, userOf, "user")
	sum(engine.TryMap(engine.BatchAggregate[int64](byUser, "sums", agg.SumOf("total", nOf)), rest), "per_batch")
	totalsTo(engine.Aggregate(byUser, "tags", agg.SumOf("total", nOf)))
	return p
}

// Main runs the command line with both pipelines.
func Main() { daemon.Main(Operators(), Letters()) }
