package enginetest_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/retest"
	"github.com/tridentd/tridentd/window"
)

func anyNumber(purchase) int64 { return rand.Int64N(1e9) }

func anyTruth(purchase) bool { return rand.IntN(2) == 0 }

func anyTime(p purchase) time.Time { return p.At.Add(rand.N(time.Hour)) }

func anyID(purchase) int64 { return rand.Int64N(8) }

func anyMatch(purchase, purchase) bool { return rand.IntN(2) == 0 }

func anyComparison(purchase, purchase) int { return rand.IntN(3) - 1 }

func anyLookup(p purchase, _ *purchase) purchase { return atRandom(p) }

func timeOf(p purchase) time.Time { return p.At }

func TestEachOperatorNamesItsFunctions(t *testing.T) {
	type rows = engine.Updating[purchase]
	byID := func(s purchases) engine.GroupedRows[int64, purchase] {
		return engine.GroupRows(engine.Inserts(s), idOf)
	}
	keep := func(u rows) { store(engine.NewValues(u)) }
	same := func(purchase) bool { return true }
	matching := func(s purchases) engine.Matching[bool, purchase, purchase] {
		return engine.MatchRows(engine.Inserts(s), engine.Inserts(s), same, same)
	}
	plain := func(p purchase, _ *purchase) purchase { return p }
	asOf := func(s purchases, key func(purchase) int64, at func(purchase) time.Time, f func(purchase, *purchase) purchase) {
		table := engine.Latest(s, "versions", idOf).History(month)
		earlier := func(p purchase) purchase { // the table's watermark must pass the row
			p.At = p.At.Add(-month - time.Hour)
			return p
		}
		keep(engine.LookupRowsAsOf(engine.Inserts(engine.Map(s, earlier)), table, "found", key, at, 0, f))
	}
	count := engine.Count[purchase]("n")
	sum := engine.Sum("sum", anyNumber)
	order := engine.Ascending(idOf).Then(engine.Descending(anyNumber))
	frame := engine.Frame{Rows: 2}
	minutes := window.Tumbling(time.Minute)
	for name, c := range map[string]struct {
		function string
		declare  func(purchases)
	}{
		"measure":           {"anyNumber", func(s purchases) { engine.AggregateRows(byID(s), "r", count, sum) }},
		"measure condition": {"anyTruth", func(s purchases) { engine.AggregateRows(byID(s), "r", count.Where(same).Where(anyTruth)) }},
		"measure order":     {"anyNumber", func(s purchases) { engine.AggregateRows(byID(s), "r", engine.First("id", idOf, order)) }},
		"window measure": {"anyNumber", func(s purchases) {
			engine.AggregateWindows(byID(s), "r", engine.WindowsBy(timeOf, minutes), sum)
		}},
		"window time": {"anyTime", func(s purchases) {
			engine.AggregateWindows(byID(s), "r", engine.WindowsBy(anyTime, minutes), count)
		}},
		"over":            {"anyNumber", func(s purchases) { engine.Over[int64](engine.GroupBy(s, idOf), "r", frame, sum) }},
		"over rows order": {"anyNumber", func(s purchases) { engine.OverRows[int64](byID(s), "r", order, frame, count) }},
		"top-N":           {"anyNumber", func(s purchases) { engine.TopN(byID(s), "r", 1, order) }},
		"upserts":         {"anyNumber", func(s purchases) { engine.Upserts(engine.Inserts(s), "r", anyNumber) }},
		"join condition":  {"anyMatch", func(s purchases) { keep(matching(s).Where(anyMatch).Semi("r")) }},
		"join time":       {"anyTime", func(s purchases) { keep(matching(s).Between(timeOf, anyTime, 0, time.Hour, 0).Semi("r")) }},
		"as-of key":       {"anyID", func(s purchases) { asOf(s, anyID, timeOf, plain) }},
		"as-of time":      {"anyTime", func(s purchases) { asOf(s, idOf, anyTime, plain) }},
		"as-of function":  {"anyLookup", func(s purchases) { asOf(s, idOf, timeOf, anyLookup) }},
		"remove":          {"anyTruth", func(s purchases) { engine.Latest(s, "r", idOf).Remove(anyTruth) }},
		"sort":            {"anyComparison", func(s purchases) { store(s.BatchSort(anyComparison).BatchLimit(1)) }},
		"sort by":         {"anyNumber", func(s purchases) { store(engine.BatchSortBy(s, anyNumber).BatchLimit(1)) }},
		"min":             {"anyComparison", func(s purchases) { store(s.BatchMin(anyComparison)) }},
		"min by":          {"anyNumber", func(s purchases) { store(engine.BatchMinBy(s, anyNumber)) }},
		"max":             {"anyComparison", func(s purchases) { store(s.BatchMax(anyComparison)) }},
		"max by":          {"anyNumber", func(s purchases) { store(engine.BatchMaxBy(s, anyNumber)) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(retest.InProcessVar, "1") // random numbers need no child process
			verdictOf(t, inSource(t, c.declare)).expectFailure(`function: +enginetest_test\.` + c.function + ` \(at `)
		})
	}
}

func TestClosuresOfOneFunctionAreNotConfused(t *testing.T) {
	price := func(i int) func(purchase) int64 {
		return func(p purchase) int64 { return p.Prices[i] }
	}
	byPrices := engine.Ascending(price(0)).Then(engine.Ascending(price(1)))
	verdictOf(t, inSource(t, func(s purchases) {
		engine.TopN(engine.GroupRows(engine.Inserts(s), idOf), "cheapest", 1, byPrices)
		store(engine.Map(s, atRandom))
	})).expectFailure(`function: +enginetest_test\.atRandom`)
}
