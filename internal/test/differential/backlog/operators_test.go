package backlog

import (
	"context"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/engine"
)

type operator struct {
	name string
	add  func(*chain, stream) stream

	onlyGo     bool
	needsOrder bool // its results depend on the order of its input
	needsTime  bool // its input must have event times
	readsTime  bool // in YAML, the field at must be the event time
	forwards   bool // it sends its input on through an exchange
}

var operators = []operator{
	{name: "new key", add: (*chain).rekey},
	{name: "flat map", add: (*chain).double},
	{name: "shuffle", add: (*chain).shuffle, forwards: true},
	{name: "dedup", add: (*chain).dedup, needsOrder: true, forwards: true},
	{name: "call", add: (*chain).call, onlyGo: true},
	{name: "updater", add: (*chain).updater, onlyGo: true, needsOrder: true},
	{name: "updater in time order", add: (*chain).deadlines, needsTime: true, onlyGo: true},
	{name: "lookup", add: (*chain).lookUpFixed, forwards: true},
	{name: "as-of lookup", add: (*chain).lookUpAsOf, readsTime: true, forwards: true},
	{name: "as-of lookup", add: (*chain).lookUpAsOf, readsTime: true, forwards: true}, // twice, for its many options
	{name: "over a range", add: (*chain).overRange, needsTime: true, forwards: true},
	{name: "over rows", add: (*chain).overRows, needsOrder: true, needsTime: true, forwards: true},
	{name: "window", add: (*chain).window, needsTime: true},
	{name: "join", add: (*chain).join, needsTime: true},
}

func rekeyed(e event) event { return event{e.Lane, e.V / 3 % keys, e.V} }

var rekeyStep = fmt.Sprintf(`set: {k: "int(v / 3) %% %d"}`, keys)

func (c *chain) rekey(s stream) stream {
	s.name = c.declare(s.name, rekeyStep)
	s.events = engine.Map(s.events, rekeyed)
	s.rows = flatMap(s.rows, func(r row) []event { return []event{rekeyed(r.event)} })
	return s
}

func (c *chain) double(s stream) stream {
	twice := func(e event) []event { return []event{{e.Lane, e.K, e.V + 1}, e} }
	s.name = c.declare(s.name, `flat_map: {e: "[v + 1, v]"}`, "set: {v: e}", keep)
	s.events = engine.FlatMap(s.events, twice)
	s.rows = flatMap(s.rows, func(r row) []event { return twice(r.event) })
	return s
}

func (c *chain) shuffle(s stream) stream {
	switch c.oneOf("repartition", "shuffle", "global", "by") {
	case "shuffle":
		s.name = c.declare(s.name, "repartition: shuffle")
		s.events = s.events.Shuffle(3)
	case "global":
		s.name = c.declare(s.name, "repartition: global")
		s.events = s.events.Global()
	default:
		s.name = c.declare(s.name, "repartition: {by: [v], into: 3}")
		s.events = engine.PartitionBy(s.events, valueOf, 3)
	}
	return s
}

func withValue(e event, v int64) event { return event{e.Lane, e.K, mix(e.V, v)} }

func (c *chain) call(s stream) stream {
	squares := func(_ context.Context, keys []int64) (map[int64]int64, error) {
		answers := map[int64]int64{}
		for _, k := range keys {
			answers[k] = k * k
		}
		return answers, nil
	}
	s.name = c.declare(s.name, "call")
	s.events = engine.Call(s.events, s.name, valueOf, squares, func(e event, v *int64) event { return withValue(e, *v) })
	s.rows = flatMap(s.rows, func(r row) []event { return []event{withValue(r.event, r.V*r.V)} })
	return s
}

// updater emits one or two results for each record, which have other keys.
func (c *chain) updater(s stream) stream {
	results := func(e event, sum int64) []event {
		return []event{rekeyed(withValue(e, sum)), rekeyed(withValue(e, sum+1))}[:1+sum%2]
	}
	onRecord := func(k *engine.Keyed[int64, int64, event], e event) error {
		sum, _ := k.Value()
		k.Set(mix(sum, e.V))
		for _, result := range results(e, sum) {
			k.Emit(result)
		}
		return nil
	}
	s.name = c.declare(s.name, "updater")
	_, s.events = engine.UpdateByKey(engine.GroupBy(s.events, laneKey), s.name, onRecord)
	sums := map[int64]int64{}
	s.rows = flatMap(s.rows, func(r row) []event {
		sum := sums[laneKey(r.event)]
		sums[laneKey(r.event)] = mix(sum, r.V)
		return results(r.event, sum)
	})
	return s
}

// watch is the value of a key with a deadline.
type watch struct {
	Sum      int64
	Deadline time.Time
}

// deadlines emits a running sum for each record, and once more when a key has been silent. That restarts the sum.
func (c *chain) deadlines(s stream) stream {
	type keyed = engine.Keyed[int64, watch, event]
	silence := pick[time.Duration](c.r, 1, 4, 10) * time.Second
	onRecord := func(k *keyed, e event) error {
		w, watched := k.Value()
		if watched {
			k.CancelTimer(w.Deadline)
		}
		w = watch{mix(w.Sum, e.V), k.Time().Add(silence)}
		k.Set(w)
		k.SetTimer(w.Deadline)
		k.Emit(rekeyed(event{Lane: e.Lane, V: w.Sum}))
		return nil
	}
	onSilence := func(k *keyed, _ time.Time) error {
		w, _ := k.Value()
		k.Emit(event{K: k.Key(), V: w.Sum})
		k.Delete()
		return nil
	}
	out := stream{name: c.declare(s.name, fmt.Sprint("deadlines: ", silence)), order: timeOrder, inexact: s.inexact}
	byKey := engine.GroupBy(s.events, keyOf)
	_, out.events = engine.UpdateInTimeOrder(byKey, out.name, onRecord, engine.OnTimer(onSilence))

	for _, rows := range groups(sorted(s.rows, byTime), keyOf) {
		out.inexact = out.inexact || hasOpenTie(rows)
		var sum int64
		for i, r := range rows {
			sum = mix(sum, r.V)
			out.rows = append(out.rows, row{rekeyed(event{Lane: r.Lane, V: sum}), r.at, r.origin, r.emissions})
			if deadline := r.at.Add(silence); i == len(rows)-1 || rows[i+1].at.After(deadline) {
				out.rows = append(out.rows, row{event: event{K: r.K, V: sum}, at: deadline})
				sum = 0
			}
		}
	}
	return out
}
