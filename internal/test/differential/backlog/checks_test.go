package backlog

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/plan/roworder"
	"github.com/tridentd/tridentd/sink"
)

// result has the values of each key of a state or a sink.
type result map[int64][]int64

// check is a state or a sink, with what the model expects of it.
type check struct {
	name string
	want result // nil if the runs must only agree with each other
	// causes returns the reasons that the input gives for a key to differ. Validate must name one of them. If it is nil,
	// nothing excuses a difference.
	causes func(key int64) []string
	// verify takes the place of want if several results are right. It returns the faults of one.
	verify func(result) []string
}

// countRows adds a state that counts the distinct rows of a stream, and returns its name.
func (c *chain) countRows(s stream) string {
	name := c.declare(s.name, fmt.Sprintf("set: {id: (lane * %d + k) * 100000 + v}", keys),
		"group_by: [id]", "aggregate: {n: count()}")
	engine.Aggregate(engine.GroupBy(s.events, whole), name, agg.Count[event]("n"))
	return name
}

// checkRows checks which rows a stream has.
func (c *chain) checkRows(s stream) {
	k := check{name: c.countRows(s)}
	if !s.inexact {
		k.want = result{}
		for _, rows := range groups(s.rows, whole) {
			k.want[whole(rows[0].event)] = []int64{int64(len(rows))}
		}
	}
	c.checks = append(c.checks, k)
}

// checkOrder adds a state or a sink that shows the order of each key's rows.
func (c *chain) checkOrder(s stream) {
	if s.unordered {
		return
	}
	key, keyText := laneKey, fmt.Sprintf("lane * %d + k", keys)
	mixesLanes := c.r.IntN(4) == 0
	if mixesLanes {
		key, keyText = keyOf, "k"
	}
	from := c.declare(s.name, "set: {id: "+keyText+"}")
	name, reduce := c.observe(s, from, key)
	k := check{name: name}
	if !s.inexact && s.order == offsetOrder {
		k.want = result{}
		for _, rows := range groups(s.rows, key) {
			var values []int64
			for _, r := range rows {
				values = append(values, r.V)
			}
			k.want[key(rows[0].event)] = reduce(values)
		}
	}
	k.causes = func(id int64) []string {
		if s.inexact { // the model does not know the rows of the key
			return s.causes(mixesLanes, false)
		}
		rows := slices.DeleteFunc(slices.Clone(s.rows), func(r row) bool { return key(r.event) != id })
		severalLanes := slices.ContainsFunc(rows, func(r row) bool { return r.Lane != rows[0].Lane })
		return s.causes(severalLanes, slices.IsSortedFunc(rows, byTime))
	}
	c.checks = append(c.checks, k)
}

// causePartitions is what the remarks of all steps on that cause have in common.
const causePartitions = "rows of different partitions"

// causes returns the reasons why the order of a key's rows can depend on batches.
func (s stream) causes(severalLanes, inOrderOfTime bool) (causes []string) {
	if s.order == mergedOrder {
		return []string{roworder.CauseMerged, roworder.CauseDelayed, roworder.CauseTriggered}
	}
	if s.order == timeOrder && !s.tiesRace {
		return nil
	}
	if severalLanes {
		causes = append(causes, causePartitions)
	}
	if s.order == lookupOrder && (severalLanes || !inOrderOfTime) {
		causes = append(causes, roworder.CauseDelayed)
	}
	return causes
}

// observe adds one of the consumers that depend on order. It returns its name, and its result for the values of a key.
func (c *chain) observe(s stream, from string, key func(event) int64) (string, func([]int64) []int64) {
	events := s.events
	all := func(values []int64) []int64 { return values }
	first := func(values []int64) []int64 { return values[:1] }
	last := func(values []int64) []int64 { return values[len(values)-1:] }
	aggregate := func(call string, a agg.Aggregation[event]) string {
		name := c.declare(from, "group_by: [id]", `aggregate: {v: "`+call+`"}`)
		engine.Aggregate(engine.GroupBy(events, key), name, a)
		return name
	}
	consumers := []string{"first", "last", "collect", "fold", "combine", "last_n", "min_by", "latest", "sink", "dedup"}
	switch c.oneOf("consumer", consumers...) {
	case "first":
		return aggregate("first(v)", agg.FirstOf("v", valueOf)), first
	case "last":
		return aggregate("last(v)", agg.LastOf("v", valueOf)), last
	case "collect":
		return aggregate("collect(v)", agg.CollectOf("v", valueOf)), all
	case "fold":
		add := func(values []int64, e event) []int64 { return append(values, e.V) }
		return aggregate("collect(v)", agg.Fold("v", func() []int64 { return nil }, add)), all
	case "combine":
		join := func(a, b []int64) []int64 { return slices.Concat(a, b) }
		return aggregate("collect(v)", agg.Combine("v", func(e event) []int64 { return []int64{e.V} }, join)), all
	case "last_n":
		lastTwo := func(values []int64) []int64 { return values[max(len(values)-2, 0):] }
		return aggregate("last_n(v, 2)", agg.LastNOf("v", 2, valueOf)), lastTwo
	case "min_by":
		parity := func(e event) int64 { return e.V % 2 }
		firstEven := func(values []int64) []int64 {
			return []int64{slices.MinFunc(values, func(a, b int64) int { return int(a%2 - b%2) })}
		}
		return aggregate("min_by(v, v % 2)", agg.MinByOf("v", valueOf, parity)), firstEven
	case "dedup":
		name := c.declare(from, "dedup: {by: [id], keep: last}", "group_by: [id]", "aggregate: {v: sum(v)}")
		kept := engine.DedupLast(events, name+"_last", key)
		engine.AggregateRows(engine.GroupRows(kept, key), name, engine.Sum("v", valueOf))
		return name, last
	case "latest":
		name := c.newName()
		fmt.Fprintf(&c.states, "  %s: {latest: {from: %s, key: id, fields: [v]}}\n", name, from)
		engine.Latest(events, name, key)
		return name, last
	default:
		name := c.newName()
		fmt.Fprintf(&c.sinks, "  %s: {from: %s, kafka: {brokers: ['127.0.0.1:1'], topic: %[1]s, key: string(id)}, fields: [v]}\n",
			name, from)
		engine.To(events, name, keyedTarget(key))
		return name, all
	}
}

// keyedTarget encodes events like the sink of the YAML file. Scripted runs open neither.
type keyedTarget func(event) int64

func (keyedTarget) Describe() string { return "keyed records" }

func (key keyedTarget) Encode(e event, r *sink.Record) error {
	r.Key = strconv.AppendInt(nil, key(e), 10)
	r.Value = fmt.Appendf(nil, `{"v":%d}`, e.V)
	return nil
}

func (keyedTarget) Open(string, string, emitter.Env) (sink.Sink, error) {
	return nil, errors.ErrUnsupported
}
