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
	// causes returns the reasons that the input gives for a key to differ. Validate must name one of them.
	causes func(key int64) []string
}

// checkRows counts the distinct rows of a stream. Nothing excuses a difference there.
func (c *chain) checkRows(s stream) {
	whole := func(e event) int64 { return laneKey(e)*100_000 + e.V }
	k := check{causes: func(int64) []string { return nil }}
	k.name = c.declare(s.name, fmt.Sprintf("set: {id: (lane * %d + k) * 100000 + v}", keys),
		"group_by: [id]", "aggregate: {n: count()}")
	engine.Aggregate(engine.GroupBy(s.events, whole), k.name, agg.Count[event]("n"))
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
	key, keyText := laneKey, fmt.Sprintf("lane * %d + k", keys)
	if c.r.IntN(4) == 0 {
		key, keyText = keyOf, "k"
	}
	from := c.declare(s.name, "set: {id: "+keyText+"}")
	name, reduce := c.observe(s.events, from, key)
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
		return s.causes(slices.DeleteFunc(slices.Clone(s.rows), func(r row) bool { return key(r.event) != id }))
	}
	c.checks = append(c.checks, k)
}

// causePartitions is what the remarks of all steps on that cause have in common.
const causePartitions = "rows of different partitions"

// causes returns the reasons why the order of some rows of a stream can depend on batches.
func (s stream) causes(rows []row) (causes []string) {
	if s.order == mergedOrder {
		return []string{roworder.CauseMerged, roworder.CauseDelayed}
	}
	if s.order == timeOrder {
		return nil
	}
	severalLanes := slices.ContainsFunc(rows, func(r row) bool { return r.Lane != rows[0].Lane })
	if severalLanes {
		causes = append(causes, causePartitions)
	}
	if s.order == lookupOrder && (severalLanes || !slices.IsSortedFunc(rows, byTime)) {
		causes = append(causes, roworder.CauseDelayed)
	}
	return causes
}

// observe adds one of the consumers that depend on order. It returns its name, and its result for the values of a key.
func (c *chain) observe(events engine.Stream[event], from string, key func(event) int64) (string, func([]int64) []int64) {
	all := func(values []int64) []int64 { return values }
	first := func(values []int64) []int64 { return values[:1] }
	last := func(values []int64) []int64 { return values[len(values)-1:] }
	aggregate := func(function string, a agg.Aggregation[event]) string {
		name := c.declare(from, "group_by: [id]", "aggregate: {v: "+function+"(v)}")
		engine.Aggregate(engine.GroupBy(events, key), name, a)
		return name
	}
	switch c.r.IntN(7) {
	case 0:
		return aggregate("first", agg.FirstOf("v", valueOf)), first
	case 1:
		return aggregate("last", agg.LastOf("v", valueOf)), last
	case 2:
		return aggregate("collect", agg.CollectOf("v", valueOf)), all
	case 3:
		add := func(values []int64, e event) []int64 { return append(values, e.V) }
		return aggregate("collect", agg.Fold("v", func() []int64 { return nil }, add)), all
	case 4:
		join := func(a, b []int64) []int64 { return slices.Concat(a, b) }
		return aggregate("collect", agg.Combine("v", func(e event) []int64 { return []int64{e.V} }, join)), all
	case 5:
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
