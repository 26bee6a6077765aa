package backlog

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/window"
)

type operator struct {
	name string
	add  func(*chain, stream) stream

	onlyGo     bool
	needsOrder bool // its results depend on the order of its input
	needsTime  bool // its input must have event times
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
	{name: "as-of lookup", add: (*chain).lookUp, forwards: true},
	{name: "over", add: (*chain).over, needsTime: true, forwards: true},
	{name: "window", add: (*chain).window, needsTime: true, onlyGo: true},
}

func rekeyed(e event) event { return event{e.Lane, e.V / 3 % keys, e.V} }

func (c *chain) rekey(s stream) stream {
	s.name = c.declare(s.name, fmt.Sprintf(`set: {k: "int(v / 3) %% %d"}`, keys))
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
	if c.r.IntN(2) == 0 {
		s.name = c.declare(s.name, "repartition: shuffle")
		s.events = s.events.Shuffle(3)
	} else {
		s.name = c.declare(s.name, "repartition: {by: [v]}")
		s.events = engine.PartitionBy(s.events, valueOf, 3)
	}
	return s
}

func (c *chain) dedup(s stream) stream {
	id := func(e event) int64 { return e.Lane*16 + e.V%16 }
	s.name = c.declare(s.name, "set: {id: lane * 16 + v % 16}", "dedup: {by: [id]}", keep)
	s.events = engine.Dedup(s.events, s.name, id)
	var firsts []row
	for _, rows := range groups(s.rows, id) {
		firsts = append(firsts, rows[0])
	}
	s.rows = firsts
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

func (c *chain) declareTable() {
	history := pick[time.Duration](c.r, 1, 10) * time.Second
	c.versions = c.input.addRules(c.r)
	c.table = engine.Latest(c.records(rules), "by_key", func(r record) int64 { return r.K }).History(history)
	fmt.Fprintf(&c.states, "  by_key: {latest: {from: %s, key: k, fields: [v], history: %s}}\n", rules, history)
}

func (c *chain) lookUp(s stream) stream {
	if c.versions == nil {
		c.declareTable()
	}
	s.name = c.declare(s.name, "lookup: {state: by_key, key: k, as: rule, as_of: at}",
		fmt.Sprintf(`set: {v: "(v * 31 + (rule.v ?? 0)) %% %d"}`, modulus), keep)
	s.events = engine.LookupAsOf(s.events, c.table, s.name, keyOf, func(e event, rule *record) event {
		if rule == nil {
			return withValue(e, 0)
		}
		return withValue(e, rule.V)
	})
	s.rows = flatMap(s.rows, func(r row) []event {
		for _, rule := range slices.Backward(c.versions) {
			if rule.K == r.K && !rule.time().After(r.at) {
				return []event{withValue(r.event, rule.V)}
			}
		}
		return []event{withValue(r.event, 0)}
	})
	s.untimed = s.forwarded
	s.order = max(s.order, lookupOrder)
	return s
}

// over replaces each value with the sum of its key's last seconds.
func (c *chain) over(s stream) stream {
	const span = 5 * time.Second
	out := stream{order: timeOrder, inexact: s.inexact}
	out.name = c.declare(s.name, fmt.Sprintf("over: {per: [k], range: %s, set: {x: sum(v)}}", span),
		fmt.Sprintf("set: {lane: '0', v: x %% %d}", modulus), keep)
	sums := engine.Over[int64](engine.GroupBy(s.events, keyOf), out.name, engine.Frame{Range: span}, engine.Sum("x", valueOf))
	out.events = engine.Map(sums, func(f engine.Framed[event, int64]) event {
		return event{K: f.Row.K, V: f.Value % modulus}
	})
	for _, r := range s.rows {
		var sum int64
		for _, other := range s.rows {
			if age := r.at.Sub(other.at); other.K == r.K && 0 <= age && age <= span {
				sum += other.V
			}
		}
		out.rows = append(out.rows, row{event: event{K: r.K, V: sum % modulus}, at: r.at})
	}
	return out
}

// window emits the sum of each key's tumbling windows or sessions.
func (c *chain) window(s stream) stream {
	const length = 4 * time.Second
	shape := window.Tumbling(length)
	endOf := func(r row) time.Time { return r.at.Truncate(length).Add(length) }
	if c.r.IntN(2) == 0 {
		shape = window.Session(length)
		endOf = func(r row) time.Time { return r.at.Add(length) }
	}
	out := stream{name: c.declare(s.name, fmt.Sprint("window: ", shape)), order: timeOrder, inexact: s.inexact}
	sums := engine.Aggregate(engine.GroupByWindow(s.events, shape, keyOf, "k"), out.name, agg.SumOf("v", valueOf))
	out.events = engine.Map(engine.Closed[int64](sums), func(w engine.Result[int64, int64]) event {
		return rekeyed(event{V: w.Value % modulus})
	})
	for _, rows := range groups(sorted(s.rows, byTime), keyOf) {
		var sum int64
		for i, r := range rows {
			sum += r.V
			if i == len(rows)-1 || !rows[i+1].at.Before(endOf(r)) {
				out.rows = append(out.rows, row{event: rekeyed(event{V: sum % modulus}), at: endOf(r).Add(-1)})
				sum = 0
			}
		}
	}
	return out
}
