package userfuncs

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/window"
)

// use passes a function that panics on the poison to the export with which its name begins.
type use struct {
	name   string
	attach func(s stream)
}

// onRecords lists the functions whose input comes from one record.
var onRecords = []use{
	{"Map", func(s stream) { keep(engine.Map(s, check)) }},
	{"TryMap", func(s stream) {
		keep(engine.TryMap(s, func(_ *engine.Batch, e event) (event, error) { return check(e), nil }))
	}},
	{"FlatMap", func(s stream) { keep(engine.FlatMap(s, badList)) }},
	{"Each", func(s stream) {
		keep(engine.Each(s, func(_ *engine.Batch, e event, emit func(event)) { emit(check(e)) }))
	}},
	{"Process", func(s stream) { keep(engine.Process(s, badProcess)) }},
	{"Stream.Filter", func(s stream) { keep(s.Filter(badTrue)) }},
	{"Stream.TryFilter", func(s stream) {
		keep(s.TryFilter(func(_ *engine.Batch, e event) (bool, error) { return badTrue(e), nil }))
	}},
	{"Stream.Peek", func(s stream) { keep(s.Peek(func(_ *engine.Batch, e event) { check(e) })) }},
	{"GroupBy", func(s stream) { engine.Aggregate(engine.GroupBy(s, badKey), "x", count) }},
	{"GroupByWindow", func(s stream) { engine.Aggregate(engine.GroupByWindow(s, minutes, badKey, ""), "x", count) }},
	{"GroupByWindow session", func(s stream) {
		engine.Aggregate(engine.GroupByWindow(s, window.Session(time.Minute), badKey, ""), "x", count)
	}},
	{"PartitionBy", func(s stream) { keep(engine.PartitionBy(s, badKey, 2)) }},
	{"Stream.Partition", func(s stream) { keep(s.Partition(2, func(e event) int { return int(badN(e) % 2) })) }},
	{"Stream.BatchMin", func(s stream) { keep(s.BatchMin(badCompare)) }},
	{"BatchMinBy", func(s stream) { keep(engine.BatchMinBy(s, badN)) }},
	{"Stream.BatchMax", func(s stream) { keep(s.BatchMax(badCompare)) }},
	{"BatchMaxBy", func(s stream) { keep(engine.BatchMaxBy(s, badN)) }},
	{"Stream.BatchSort", func(s stream) { keep(s.BatchSort(badCompare)) }},
	{"BatchSortBy", func(s stream) { keep(engine.BatchSortBy(s, badN)) }},
	{"Dedup", func(s stream) { keep(engine.Dedup(s, "x", badKey)) }},
	{"DedupLast", func(s stream) { keepRows(engine.DedupLast(s, "x", badKey)) }},
	{"Latest", func(s stream) { engine.Latest(s, "x", badKey) }},
	{"UpdateByKey", func(s stream) { keepUpdated(engine.UpdateByKey(byKey(s), "x", badUpdate)) }},
	{"UpdateByKey key", func(s stream) { keepUpdated(engine.UpdateByKey(engine.GroupBy(s, badKey), "x", update)) }},
	{"UpdateByKey after a shuffle", func(s stream) {
		keepUpdated(engine.UpdateByKey(byKey(s.Global()), "x", badUpdate))
	}},
	{"UpdateInTimeOrder", func(s stream) { keepUpdated(engine.UpdateInTimeOrder(byKey(s), "x", badUpdate)) }},
	{"UpdateInTimeOrder key", func(s stream) {
		keepUpdated(engine.UpdateInTimeOrder(engine.GroupBy(s, badKey), "x", update))
	}},
	{"Table.Remove", func(s stream) { engine.Latest(s, "x", keyOf).Remove(badFalse) }},
	{"Capture", func(s stream) { engine.Capture(changeEvents(s), "x", badKey, "key") }},
	{"Lookup key", func(s stream) { keep(engine.Lookup(s, table(s), badKey, first[*event])) }},
	{"LookupAsOf key", func(s stream) { keep(engine.LookupAsOf(s, history(s), "x", badKey, first[*event])) }},
	{"StateQuery key", func(s stream) { keep(engine.StateQuery(s, counts(s), badKey, first[*int64])) }},
	{"LookupRows key", func(s stream) { keepRows(engine.LookupRows(rows(s), table(s), badKey, first[*event])) }},
	{"Lookup", func(s stream) { keep(engine.Lookup(s, table(s), keyOf, badFirst[*event])) }},
	{"LookupAsOf", func(s stream) { keep(engine.LookupAsOf(s, history(s), "x", keyOf, badFirst[*event])) }},
	{"StateQuery", func(s stream) { keep(engine.StateQuery(s, counts(s), keyOf, badFirst[*int64])) }},
	{"LookupRows", func(s stream) { keepRows(engine.LookupRows(rows(s), table(s), keyOf, badFirst[*event])) }},
	{"Call key", func(s stream) { keep(engine.Call(s, "x", badKey, noAnswers, first[*int64])) }},
	{"Call", func(s stream) { keep(engine.Call(s, "x", keyOf, noAnswers, badFirst[*int64])) }},
	{"WindowQuery", func(s stream) {
		st := engine.Aggregate(engine.GroupByWindow(good(s), minutes, keyOf, ""), "x", count)
		key := func(e event) engine.Windowed[string] { return engine.Windowed[string]{Start: start, Key: badKey(e)} }
		keep(engine.WindowQuery(s, st, key, first[*int64]))
	}},
	{"LookupRowsAsOf key", func(s stream) {
		keepRows(engine.LookupRowsAsOf(rows(s), history(s), "x", badKey, timeOf, 0, first[*event]))
	}},
	{"LookupRowsAsOf time", func(s stream) {
		keepRows(engine.LookupRowsAsOf(rows(s), history(s), "x", keyOf, badTime, 0, first[*event]))
	}},
	{"Join key", func(s stream) { keep(engine.Join(s, good(s), time.Minute, badKey, keyOf, first[event])) }},
	{"AntiJoin", func(s stream) { keep(engine.AntiJoin(s, good(s), time.Minute, badKey, otherKey)) }},
	{"BatchJoin key", func(s stream) { keep(engine.BatchJoin(s, good(s), badKey, keyOf, first[event])) }},
	{"BatchAntiJoin", func(s stream) { keep(engine.BatchAntiJoin(s, good(s), badKey, otherKey)) }},
	{"JoinRows key", func(s stream) {
		keepRows(engine.JoinRows(rows(s), rows(good(s)), "x", badKey, keyOf, first[event]))
	}},
	{"AntiJoinRows", func(s stream) {
		keepRows(engine.AntiJoinRows(rows(s), rows(good(s)), "x", badKey, otherKey))
	}},
	{"SemiJoinRows", func(s stream) { keepRows(engine.SemiJoinRows(rows(good(s)), rows(s), "x", keyOf, badKey)) }},
	{"MatchRows", func(s stream) { keepRows(engine.MatchRows(rows(s), rows(good(s)), badKey, keyOf).Semi("x")) }},
	{"Matching.Between", func(s stream) {
		keepRows(match(s).Between(badTime, timeOf, 0, time.Minute, 0).Semi("x"))
	}},
	{"Updating.Filter", func(s stream) { keepRows(rows(s).Filter(badTrue)) }},
	{"MapRows", func(s stream) { keepRows(engine.MapRows(rows(s), check)) }},
	{"FlatMapRows", func(s stream) { keepRows(engine.FlatMapRows(rows(s), badList)) }},
	{"ProcessRows", func(s stream) { keepRows(engine.ProcessRows(rows(s), badProcess)) }},
	{"GroupRows", func(s stream) { engine.AggregateRows(engine.GroupRows(rows(s), badKey), "x", countRows) }},
	{"WindowsBy", func(s stream) {
		engine.AggregateWindows(groups(s), "x", engine.WindowsBy(badTime, minutes), countRows)
	}},
	{"Ascending", func(s stream) { keepRows(engine.TopN(groups(s), "x", 2, engine.Ascending(badN))) }},
	{"Descending", func(s stream) {
		keepRows(engine.OverRows[int64](groups(s), "x", engine.Descending(badN), engine.Frame{}, countRows))
	}},
	{"Lag", func(s stream) { keep(engine.Over[*int64](byKey(s), "x", engine.Frame{}, engine.Lag("v", 1, badN))) }},
	{"Upserts", func(s stream) { keep(engine.Upserts(rows(s), "x", badKey)) }},
	{"To", func(s stream) { engine.To[event](s, "out", target(badEncode)) }},
	{"UpsertTo", func(s stream) { engine.UpsertTo[event](rows(s), "out", target(badEncode)) }},
	{"Fold after a shuffle", func(s stream) { aggregate(fold)(s.Shuffle(3)) }},
	{"Combine after a shuffle", func(s stream) { aggregate(combine)(s.Global()) }},
	{"Fold of a batch", func(s stream) { keep(engine.BatchAggregate[account](byKey(s), "b", fold)) }},
	{"Fold of a partition", func(s stream) { keep(engine.PartitionAggregate[account](s, fold)) }},
	{"CountDistinct", measure(engine.CountDistinct("v", badN))},
	{"Sum", measure(engine.Sum("v", badN))},
	{"Mean", measure(engine.Mean("v", badN))},
	{"Variance", measure(engine.Variance("v", badN))},
	{"StdDev", measure(engine.StdDev("v", badN))},
	{"Min", measure(engine.Min("v", badN))},
	{"Max", measure(engine.Max("v", badN))},
	{"MinBy", measure(engine.MinBy("v", keyOf, badN))},
	{"MaxBy", measure(engine.MaxBy("v", badN, keyOf))},
	{"Top", measure(engine.Top("v", 2, badN))},
	{"Quantile", measure(engine.Quantile("v", 0.5, badN))},
	{"First", measure(engine.First("v", badN, inTime))},
	{"Last", measure(engine.Last("v", badN, inTime))},
	{"FirstN", measure(engine.FirstN("v", 2, badN, inTime))},
	{"LastN", measure(engine.LastN("v", 2, badN, inTime))},
	{"Collect", measure(engine.Collect("v", badN, inTime))},
	{"Measure.Where", measure(countRows.Where(badTrue))},
	{"SumOf", aggregate(agg.SumOf("v", badN))},
	{"MeanOf", aggregate(agg.MeanOf("v", badN))},
	{"MinOf", aggregate(agg.MinOf("v", badN))},
	{"MaxOf", aggregate(agg.MaxOf("v", badN))},
	{"FirstOf", aggregate(agg.FirstOf("v", badN))},
	{"LastOf", aggregate(agg.LastOf("v", badN))},
	{"CollectOf", aggregate(agg.CollectOf("v", badN))},
	{"DistinctOf", aggregate(agg.DistinctOf("v", badN))},
	{"VarianceOf", aggregate(agg.VarianceOf("v", badN))},
	{"StdDevOf", aggregate(agg.StdDevOf("v", badN))},
	{"CountIf", aggregate(agg.CountIf("v", badTrue))},
	{"FirstNOf", aggregate(agg.FirstNOf("v", 2, badN))},
	{"LastNOf", aggregate(agg.LastNOf("v", 2, badN))},
	{"TopOf", aggregate(agg.TopOf("v", 2, badN))},
	{"TopByOf", aggregate(agg.TopByOf("v", 2, keyOf, badN))},
	{"MinByOf", aggregate(agg.MinByOf("v", keyOf, badN))},
	{"MaxByOf", aggregate(agg.MaxByOf("v", badN, keyOf))},
	{"QuantileOf", aggregate(agg.QuantileOf("v", 0.5, badN))},
	{"Fields", aggregate(fields)},
	{"Fold", aggregate(fold)},
	{"Combine", aggregate(combine)},
	{"Combine lift", aggregate(agg.Combine("v", badN, func(a, b int64) int64 { return a + b }))},
	{"Reduce", aggregate(agg.Reduce("v", func(_, e event) event { return check(e) }))},
}

// onKeys lists the functions whose input is stored, or comes from several records.
var onKeys = []use{
	{"OnTimer", timers(engine.OnTimer(badTimer))},
	{"OnTimerByBatch", timers(engine.OnTimerByBatch(badTimer))},
	{"Table.Remove captured", func(s stream) {
		engine.Capture(changeEvents(s), "x", keyOf, "key").Remove(badFalse)
	}},
	{"LookupRowsAsOf", func(s stream) {
		keepRows(engine.LookupRowsAsOf(rows(s), history(s), "x", keyOf, timeOf, 0, badFirst[*event]))
	}},
	{"Join", func(s stream) { keep(engine.Join(s, good(s), time.Minute, keyOf, keyOf, badFirst[event])) }},
	{"LeftJoin", func(s stream) { keep(engine.LeftJoin(s, good(s), time.Minute, keyOf, keyOf, badFirst[*event])) }},
	{"RightJoin", func(s stream) { keep(engine.RightJoin(s, good(s), time.Minute, keyOf, keyOf, badOuter[event])) }},
	{"FullJoin", func(s stream) { keep(engine.FullJoin(s, good(s), time.Minute, keyOf, keyOf, badOuter[*event])) }},
	{"BatchJoin", func(s stream) { keep(engine.BatchJoin(s, good(s), keyOf, keyOf, badFirst[event])) }},
	{"BatchLeftJoin", func(s stream) { keep(engine.BatchLeftJoin(s, good(s), keyOf, keyOf, badFirst[*event])) }},
	{"BatchRightJoin", func(s stream) { keep(engine.BatchRightJoin(s, good(s), keyOf, keyOf, badOuter[event])) }},
	{"BatchFullJoin", func(s stream) { keep(engine.BatchFullJoin(s, good(s), keyOf, keyOf, badOuter[*event])) }},
	{"JoinRows", func(s stream) {
		keepRows(engine.JoinRows(rows(s), rows(good(s)), "x", keyOf, keyOf, badFirst[event]))
	}},
	{"LeftJoinRows", func(s stream) {
		keepRows(engine.LeftJoinRows(rows(s), rows(good(s)), "x", keyOf, keyOf, badFirst[*event]))
	}},
	{"RightJoinRows", func(s stream) {
		keepRows(engine.RightJoinRows(rows(s), rows(good(s)), "x", keyOf, keyOf, badOuter[event]))
	}},
	{"FullJoinRows", func(s stream) {
		keepRows(engine.FullJoinRows(rows(s), rows(good(s)), "x", keyOf, keyOf, badOuter[*event]))
	}},
	{"JoinBetween", func(s stream) {
		keep(engine.JoinBetween(side(s), side(good(s)), -time.Minute, time.Minute, badOuter[*event]))
	}},
	{"JoinWindows", func(s stream) { keep(engine.JoinWindows(side(s), side(good(s)), minutes, badOuter[*event])) }},
	{"MultiJoin", func(s stream) {
		a := side(s)
		keep(engine.MultiJoin(func(j *engine.Joined[string]) event { return check(*a.Row(j)) }, a, side(good(s))))
	}},
	{"BatchMultiJoin", func(s stream) {
		a := side(s)
		keep(engine.BatchMultiJoin(func(j *engine.Joined[string]) event { return check(*a.Row(j)) }, a, side(good(s))))
	}},
	{"MultiReduce", func(s stream) {
		a := engine.Inner(engine.GroupBy(s, func(e event) string { return e.Key + e.location() }))
		keep(engine.MultiReduce(func(b *engine.Batch, g *engine.Group[string], emit func(event)) error {
			return badProcess(b, a.Rows(g)[0], emit)
		}, a))
	}},
	{"Matching.Where", func(s stream) {
		keepRows(match(s).Where(func(a, _ event) bool { return badTrue(a) }).Inner("x"))
	}},
	{"MapRows of a table", func(s stream) {
		latest := engine.Latest(s, "t", func(e event) string { return e.Key + e.location() })
		keepRows(engine.MapRows(engine.FromTable(latest), check))
	}},
	{"Fold after a join", func(s stream) {
		aggregate(fold)(engine.BatchJoin(s, good(s), keyOf, keyOf, first[event]))
	}},
}

var (
	count     = agg.Count[event]("n")
	countRows = engine.Count[event]("n")
	minutes   = window.Tumbling(time.Minute)
	inTime    = engine.Ascending(timeOf)
)

func badKey(e event) string               { return check(e).Key }
func badN(e event) int64                  { return check(e).N }
func badTime(e event) time.Time           { return timeOf(check(e)) }
func badTrue(e event) bool                { return isGood(check(e)) }
func badFalse(e event) bool               { return !badTrue(e) }
func badList(e event) []event             { return []event{check(e)} }
func badCompare(a, b event) int           { return cmp.Compare(badN(a), badN(b)) }
func badFirst[B any](e event, _ B) event  { return check(e) }
func badOuter[B any](e *event, _ B) event { return check(*e) }
func first[B any](e event, _ B) event     { return e }
func otherKey(event) string               { return "other" }

func badProcess(_ *engine.Batch, e event, emit func(event)) error {
	emit(e)
	check(e)
	return nil
}

func badEncode(e event, r *sink.Record) error {
	r.Key = []byte(e.location())
	r.Value = fmt.Append(nil, badN(e))
	return nil
}

func good(s stream) stream                              { return s.Filter(isGood) }
func rows(s stream) engine.Updating[event]              { return engine.Inserts(s) }
func byKey(s stream) engine.Grouped[string, event]      { return engine.GroupBy(s, keyOf) }
func groups(s stream) engine.GroupedRows[string, event] { return engine.GroupRows(rows(s), keyOf) }
func side(s stream) *engine.Side[string, event]         { return engine.Inner(byKey(s)) }
func table(s stream) engine.Table[string, event]        { return engine.Latest(good(s), "t", keyOf) }
func history(s stream) engine.Table[string, event]      { return table(s).History(time.Hour) }
func counts(s stream) *engine.State[string]             { return engine.Aggregate(byKey(good(s)), "t", count) }

func match(s stream) engine.Matching[string, event, event] {
	return engine.MatchRows(rows(s), rows(good(s)), keyOf, keyOf)
}

func changeEvents(s stream) engine.Stream[codec.ChangeEvent[event]] {
	return engine.Map(s, func(e event) codec.ChangeEvent[event] {
		return codec.ChangeEvent[event]{Op: codec.OpInsert, After: codec.RowImage[event]{Valid: true, Row: e}}
	})
}

func measure(m engine.Measure[event]) func(stream) {
	return func(s stream) { engine.AggregateRows(groups(s), "x", m) }
}

func aggregate(a agg.Aggregation[event]) func(stream) {
	return func(s stream) { engine.Aggregate(byKey(s), "x", a) }
}

type keyed = engine.Keyed[string, int64, event]

func keepUpdated(_ engine.Table[string, int64], results stream) { keep(results) }

func update(k *keyed, e event) error {
	sum, _ := k.Value()
	k.Set(sum + e.N)
	k.Emit(e)
	return nil
}

func badUpdate(k *keyed, e event) error {
	defer check(e)
	return update(k, e)
}

func badTimer(k *keyed, at time.Time) error { return badUpdate(k, event{N: int64(at.Sub(start))}) }

// timers sets a timer for each event, N nanoseconds after the start.
func timers(handler engine.TimerHandler[string, int64, event]) func(stream) {
	return func(s stream) {
		keepUpdated(engine.UpdateByKey(byKey(s), "x", func(k *keyed, e event) error {
			k.SetTimer(start.Add(time.Duration(e.N)))
			return nil
		}, handler))
	}
}

func noAnswers(context.Context, []string) (map[string]int64, error) { return map[string]int64{}, nil }
