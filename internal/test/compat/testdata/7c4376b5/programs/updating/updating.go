// Package updating holds pipelines that use every operator of updating streams in the Go API, a Debezium table and long
// lists. It is a program written against the release: do not adapt it to later changes.
package updating

import (
	"strconv"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/debezium"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink/sqlsink"
	"github.com/tridentd/tridentd/window"
)

// century keeps limits in batch time from being reached, so that results do not depend on the date of the run.
const century = 36500 * 24 * time.Hour

type item struct {
	ID, Price int64
	Shop      string
	Amount    decimal.Decimal
	Ratio     float64
	Gone      bool
}

type shop struct {
	Shop string
	Fee  int64
	Gone bool
	At   time.Time
}

type sale struct {
	ID, Item, N int64
	Shop        string
	At          time.Time
}

type rate struct {
	Shop string
	Rate int64
	At   time.Time
}

type place struct {
	Shop             string
	Place, ID, Price int64
}

func idOf(i item) int64        { return i.ID }
func priceOf(i item) int64     { return i.Price }
func shopOf(i item) string     { return i.Shop }
func nameOf(s shop) string     { return s.Shop }
func shopOfSale(s sale) string { return s.Shop }
func itemOf(s sale) int64      { return s.Item }
func saleID(s sale) int64      { return s.ID }
func weight(i item) int64      { return i.ID * i.Price }
func self(n int64) int64       { return n }

func newPipeline(name string, batch int64) *engine.Pipeline {
	return engine.New(name, engine.OnBadRecord(engine.Skip), engine.WithBatching(engine.Batching{MaxRecords: batch}),
		engine.WithLedger(engine.Ledger{MaxAge: -1}))
}

func read[T any](p *engine.Pipeline, name string) engine.Stream[T] {
	return engine.From(p, name, file.Paths("in/"+name+".jsonl"), codec.JSON[T]())
}

// checkRows and check condense the results of an operator into sums that depend on every row.
func checkRows(u engine.Updating[int64], name string) {
	engine.AggregateRows(engine.AllRows(u), name+"_check", engine.Count[int64]("rows"), engine.Sum("total", self))
}

func check(s engine.Stream[int64], name string) {
	engine.AggregateAll(s, name+"_check", agg.SumOf("total", self))
}

func entry[K comparable, V any](key K, v V, gone bool) codec.Entry[K, V] {
	if gone {
		return codec.Entry[K, V]{Key: key}
	}
	return codec.Entry[K, V]{Key: key, Value: codec.Of(v)}
}

// Updating uses every operator of updating streams.
func Updating() *engine.Pipeline {
	p := newPipeline("updating", 120)
	items := engine.FromTable(engine.LatestEntries(engine.Map(read[item](p, "items"),
		func(i item) codec.Entry[int64, item] { return entry(i.ID, i, i.Gone) }), "current_items", "key"))
	shopChanges := read[shop](p, "shops").EventTime(func(s shop) time.Time { return s.At }, 0, engine.IdleAfter(century))
	shops := engine.FromTable(engine.LatestEntries(engine.Map(shopChanges,
		func(s shop) codec.Entry[string, shop] { return entry(s.Shop, s, s.Gone) }), "current_shops", "key"))
	sales := read[sale](p, "sales").
		EventTime(func(s sale) time.Time { return s.At }, 100*time.Minute, engine.IdleAfter(century))

	ofItems(items)
	joins(items, shops)
	ofSales(p, sales)
	fees := func(s sale, of shop) int64 { return s.ID * of.Fee }
	checkRows(engine.JoinRows(engine.Inserts(sales), shops, "expiring_join", shopOfSale, nameOf, fees,
		engine.TTLByBatch(century)), "expiring_join")
	checkRows(engine.JoinRows(engine.Inserts(sales), engine.Inserts(shopChanges), "append_join", shopOfSale, nameOf, fees),
		"append_join")
	return p
}

func ofItems(items engine.Updating[item]) {
	byShop := engine.GroupRows(items, shopOf, "shop")
	amountOf, ratioOf := func(i item) decimal.Decimal { return i.Amount }, func(i item) float64 { return i.Ratio }
	engine.AggregateRows(byShop, "by_shop", engine.Count[item]("rows"), engine.CountDistinct("prices", priceOf),
		engine.Sum("total", priceOf), engine.Sum("amount", amountOf), engine.Sum("ratios", ratioOf),
		engine.Mean("mean", priceOf), engine.Variance("spread", priceOf), engine.StdDev("deviation", ratioOf),
		engine.Min("least", priceOf), engine.Max("greatest", amountOf), engine.MinBy("cheapest", idOf, priceOf),
		engine.MaxBy("dearest", idOf, priceOf), engine.Top("best", 3, priceOf))
	least := engine.FromState[int64](engine.AggregateRows(byShop, "least", engine.Min("price", priceOf)))
	checkRows(engine.MapRows(least, func(r engine.Result[string, int64]) int64 { return r.Value }), "chained")

	ranking := engine.MapRows(engine.TopN(byShop, "ranking", 5, engine.Descending(priceOf)),
		func(r engine.Ranked[item]) place { return place{r.Row.Shop, int64(r.Rank), r.Row.ID, r.Row.Price} })
	engine.UpsertTo(ranking, "board",
		sqlsink.SQLite[place]("out.db", "board", "shop", "place", "id", "price").Key("shop", "place"))

	framed := func(f engine.Framed[item, int64]) int64 { return f.Row.ID * f.Value }
	checkRows(engine.MapRows(engine.OverRows[int64](byShop, "over_rows", engine.Ascending(priceOf), engine.Frame{Rows: 3},
		engine.Sum("nearby", idOf)), framed), "over_rows")
	checkRows(engine.MapRows(engine.OverRows[int64](byShop, "over_all", engine.Ascending(idOf), engine.Frame{},
		engine.Max("so_far", priceOf)), framed), "over_all")

	signed := func(c engine.Change[item]) int64 {
		if c.Op == engine.OpDelete {
			return -3 * weight(c.Row)
		}
		return weight(c.Row)
	}
	check(engine.Map(engine.Changes(items, "events"), signed), "events")
	check(engine.Map(engine.Upserts(items, "keyed_events", shopOf), signed), "keyed_events")
}

func joins(items engine.Updating[item], shops engine.Updating[shop]) {
	both := func(i *item, s *shop) int64 {
		n := int64(1)
		if i != nil {
			n *= weight(*i)
		}
		if s != nil {
			n *= s.Fee
		}
		return n
	}
	checkRows(engine.JoinRows(items, shops, "inner", shopOf, nameOf,
		func(i item, s shop) int64 { return both(&i, &s) }), "inner")
	checkRows(engine.LeftJoinRows(items, shops, "left", shopOf, nameOf,
		func(i item, s *shop) int64 { return both(&i, s) }), "left")
	checkRows(engine.RightJoinRows(items, shops, "right", shopOf, nameOf,
		func(i *item, s shop) int64 { return both(i, &s) }), "right")
	checkRows(engine.FullJoinRows(items, shops, "full", shopOf, nameOf, both), "full")
	checkRows(engine.MapRows(engine.SemiJoinRows(items, shops, "semi", shopOf, nameOf), weight), "semi")
	checkRows(engine.MapRows(engine.AntiJoinRows(items, shops, "anti", shopOf, nameOf), weight), "anti")
}

func ofSales(p *engine.Pipeline, sales engine.Stream[sale]) {
	check(engine.Map(engine.Over[int64](engine.GroupBy(sales, shopOfSale, "shop"), "over_time",
		engine.Frame{Range: 3 * time.Hour}, engine.Sum("recent", itemOf)),
		func(f engine.Framed[sale, int64]) int64 { return f.Row.ID * f.Value }), "over_time")

	rateChanges := read[rate](p, "rates").EventTime(func(r rate) time.Time { return r.At }, 0, engine.IdleAfter(century))
	rates := engine.Latest(rateChanges, "current_rates", func(r rate) string { return r.Shop }, "key").
		History(30 * 24 * time.Hour)
	check(engine.LookupAsOf(sales, rates, "as_of", shopOfSale, func(s sale, r *rate) int64 {
		if r == nil {
			return 1
		}
		return s.ID * r.Rate
	}), "as_of")

	check(engine.Map(engine.Dedup(sales, "first", itemOf, engine.TTL(3*time.Hour)), saleID), "first")
	checkRows(engine.MapRows(engine.DedupLast(sales, "last", itemOf), saleID), "last")
	engine.AggregateRows(engine.GroupRows(engine.Inserts(sales), shopOfSale, "shop"), "distinct_sales",
		engine.CountDistinct("items", itemOf),
		engine.CountDistinct("labels", func(s sale) string { return strconv.FormatInt(s.N, 10) }))
}

// Capture follows Debezium's change events.
func Capture() *engine.Pipeline {
	type row struct {
		ID, Price int64
		Note      string
	}
	p := newPipeline("capture", 120)
	changes := engine.From(p, "changes", file.Paths("in/debezium.jsonl"), debezium.JSON[row]())
	items := engine.Capture(changes, "items", func(r row) int64 { return r.ID }, "id")
	checkRows(engine.MapRows(engine.FromTable(items), func(r row) int64 { return r.ID * r.Price }), "items")
	return p
}

// Large keeps long lists, many closed sessions and a join for one user.
func Large() *engine.Pipeline {
	type visit struct {
		ID         int64
		User, Page string
		At         time.Time
	}
	const month = 30 * 24 * time.Hour
	p := newPipeline("large", 800)
	visits := read[visit](p, "visits").EventTime(func(v visit) time.Time { return v.At }, 0, engine.IdleAfter(century))
	userOf := func(v visit) string { return v.User }
	pages := agg.CollectOf("pages", func(v visit) string { return v.Page })
	by := func(w window.Windows, retention time.Duration) engine.Grouped[string, visit] {
		return engine.GroupByWindow(visits, w, userOf, "user", engine.Retention(retention))
	}
	engine.Aggregate(engine.GroupBy(visits, userOf, "user"), "expiring_list", pages).TTL(month)
	engine.Aggregate(by(window.Session(time.Hour), month), "session_list", pages)
	engine.Aggregate(by(window.Count(350), century), "counted_list", pages)
	engine.Aggregate(by(window.Session(10*time.Second), 6*time.Hour), "short_sessions", agg.Count[visit]("rows"))
	rare := visits.Filter(func(v visit) bool { return v.ID%100 == 0 })
	check(engine.LeftJoin(visits, rare, 6*time.Hour, userOf, userOf, func(v visit, r *visit) int64 {
		if r == nil {
			return 1
		}
		return v.ID*int64(len(v.Page)) + r.ID
	}).Name("join_in_trees"), "join_in_trees")
	return p
}

// Main runs the command line with all pipelines.
func Main() { cli.Main(Updating(), Capture(), Large()) }
