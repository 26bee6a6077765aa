package backlog

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/debezium"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
)

// byKey is the state of the table that changes.
const byKey = "by_key"

// rule is a row of a table. The checks read its last column.
type rule struct {
	K  int64 `json:"k"`
	At int64 `json:"at"`
	V  int64 `json:"v"`
}

func (r rule) key() int64   { return r.K }
func (r rule) value() int64 { return r.V }

func entryOf(r batch.Record) codec.Entry[int64, rule] {
	entry := codec.Entry[int64, rule]{Key: must(strconv.ParseInt(string(r.Key), 10, 64))}
	if r.Value != nil {
		entry.Value.Valid = true
		must(0, json.Unmarshal(r.Value, &entry.Value.V))
	}
	return entry
}

// declareTable adds the table that changes, and the checks of its rows.
func (c *chain) declareTable(needsHistory bool) {
	t := c.input.addTable(c.dice, needsHistory)
	if c.language == inGo && !t.captured {
		t.useTimestamps()
	}
	c.rules = t
	settings := "fields: [v], " + c.readTable(t)
	if t.removes {
		c.table = c.table.Remove(func(r rule) bool { return isRemoval(r.V) })
		settings += ", remove: " + removal
	}
	if t.history > 0 {
		c.table = c.table.History(t.history)
		settings += fmt.Sprint(", history: ", t.history)
	}
	if t.ttl > 0 {
		c.table = c.table.TTL(t.ttl)
		settings += fmt.Sprint(", ttl: ", t.ttl)
	}
	fmt.Fprintf(&c.states, "  %s: {latest: {from: %s, %s}}\n", byKey, rules, settings)
	if !t.scattered {
		c.checkTable()
	}
}

// readTable adds the source of the table. It returns the table's key in YAML.
func (c *chain) readTable(t *table) (key string) {
	if t.captured {
		rowTime := func(e codec.ChangeEvent[rule]) time.Time {
			if e.Op == codec.OpDelete {
				return time.Time{}
			}
			return time.Unix(e.After.Row.At, 0)
		}
		events := engine.From(c.golang, rules, file.Paths(rules), debezium.JSON[rule]())
		c.table = engine.Capture(events.EventTime(rowTime, seconds(t.lateness)), byKey, rule.key, "k")
		c.declareSource(t.source, "debezium", "")
		return "key: k"
	}
	timestamp := func(r batch.Record) time.Time { return time.UnixMilli(r.Timestamp) }
	records := engine.From(c.golang, rules, file.Paths(rules), codec.Record()).EventTime(timestamp, seconds(t.lateness))
	c.table = engine.LatestEntries(engine.Map(records, entryOf), byKey)
	c.declareSource(t.source, "json", "")
	return "key: int(string(_key))"
}

// checkTable checks the current rows, and at times operators that must follow their updates and deletes.
func (c *chain) checkTable() {
	rows := c.rules.rows()
	want := result{}
	for _, e := range rows {
		want[e.K] = []int64{e.V}
	}
	c.checks = append(c.checks, check{name: byKey, want: want})
	if !c.sometimes(2, "aggregate of a table") {
		return
	}
	steps := []string{"filter: v > 0"} // which drops the row of the closing records
	changes := engine.FromTable(c.table).Filter(func(r rule) bool { return r.V > 0 })
	rows = slices.DeleteFunc(rows, func(e event) bool { return e.V == 0 })
	if c.sometimes(2, "top_n of a table") {
		steps = append(steps, "top_n: {rows: 1, by: [v desc]}")
		best := engine.TopN(engine.AllRows(changes), "best", 1, engine.Descending(rule.value))
		changes = engine.MapRows(best, func(r engine.Ranked[rule]) rule { return r.Row })
		slices.SortFunc(rows, func(a, b event) int { return cmp.Compare(b.V, a.V) })
		rows = rows[:min(len(rows), 1)]
	}
	var values []int64
	for _, e := range rows {
		values = append(values, e.V)
	}
	c.checkChanges(c.declare(byKey, steps...), engine.MapRows(changes, rule.value), values)
}

// checkTableJoin joins all rows of a stream with the current rows of the table.
func (c *chain) checkTableJoin(s stream) {
	keyColumn := "key" // the name that YAML gives to an expression
	if c.rules.captured {
		keyColumn = "k"
	}
	name := c.declare(s.name, fmt.Sprintf("join: {with: %s, on: {k: %s}, unbounded: true, as: r}", byKey, keyColumn),
		fmt.Sprintf("set: {v: (v * 31 + r.v) %% %d}", modulus))
	pairs := engine.MatchRows(engine.Inserts(s.events), engine.FromTable(c.table), keyOf, rule.key).Inner(name)
	var values []int64
	for _, found := range c.rules.rows() {
		for _, r := range s.rows {
			if r.K == found.K {
				values = append(values, mix(r.V, found.V))
			}
		}
	}
	mixed := func(p engine.Pair[event, rule]) int64 { return mix(p.Left.V, p.Right.V) }
	c.checkChanges(name, engine.MapRows(pairs, mixed), values)
}

// checkChanges checks the values that an updating stream has in the end, by the sums of the even and the odd ones.
func (c *chain) checkChanges(from string, changes engine.Updating[int64], values []int64) {
	k := check{name: c.declare(from, "set: {id: v % 2}", "group_by: [id]", "aggregate: {x: sum(v)}"), want: result{}}
	parity := func(v int64) int64 { return v % 2 }
	engine.AggregateRows(engine.GroupRows(changes, parity), k.name, engine.Sum("x", func(v int64) int64 { return v }))
	var sums [2]int64
	for _, v := range values {
		sums[parity(v)] += v
		k.want[parity(v)] = []int64{sums[parity(v)]}
	}
	c.checks = append(c.checks, k)
}

// lookUpAsOf mixes each value with that of its key's rule at its time.
func (c *chain) lookUpAsOf(s stream) stream {
	if c.rules == nil {
		c.declareTable(true)
	}
	l := c.newLookup()
	s.name = l.declare(c, s.name, "state: "+byKey+", as_of: at")
	s.events = l.filter(engine.LookupAsOf(s.events, c.table, s.name, keyOf, l.combine))
	s.rows = l.model(s.rows, func(r row) (int64, bool) { return c.rules.valueAt(r.K, r.at) })
	s.untimed = c.portable && s.forwarded
	s.order = max(s.order, lookupOrder)
	return s
}

// lookUpFixed mixes each value with that of its key in a table that is loaded first.
func (c *chain) lookUpFixed(s stream) stream {
	if c.fixedTable == nil {
		rows := engine.From(c.golang, fixed, file.Paths(fixed), codec.StdJSON[rule](), engine.LoadFirst)
		c.fixedTable = new(engine.Latest(rows, "loaded", rule.key))
		fmt.Fprintf(&c.sources, "  %s: {file: {paths: [%[1]s]}, decode: json, types: {k: int, v: int}, load: first}\n", fixed)
		fmt.Fprintf(&c.states, "  loaded: {latest: {from: %s, key: k, fields: [v]}}\n", fixed)
	}
	l := c.newLookup()
	s.name = l.declare(c, s.name, "state: loaded")
	s.events = l.filter(engine.Lookup(s.events, *c.fixedTable, keyOf, l.combine))
	s.rows = l.model(s.rows, func(r row) (int64, bool) {
		for _, found := range fixedRows {
			if found.K == r.K {
				return found.V, true
			}
		}
		return 0, false
	})
	return s
}

// lookup has what both kinds of lookup share. An inner one drops the rows without a match.
type lookup struct{ kind string }

func (c *chain) newLookup() lookup {
	if c.sometimes(4, "inner lookup") {
		return lookup{"inner"}
	}
	return lookup{"left"}
}

func (l lookup) declare(c *chain, from, settings string) string {
	return c.declare(from, fmt.Sprintf("lookup: {%s, key: k, as: rule, kind: %s}", settings, l.kind),
		fmt.Sprintf(`set: {v: "(v * 31 + (rule.v ?? 0)) %% %d"}`, modulus), keep)
}

// combine marks the rows that filter drops with a negative key.
func (l lookup) combine(e event, found *rule) event {
	switch {
	case found != nil:
		return withValue(e, found.V)
	case l.kind == "inner":
		return event{K: -1}
	}
	return withValue(e, 0)
}

func (lookup) filter(s engine.Stream[event]) engine.Stream[event] {
	return s.Filter(func(e event) bool { return e.K >= 0 })
}

func (l lookup) model(rows []row, find func(row) (int64, bool)) []row {
	return flatMap(rows, func(r row) []event {
		switch v, ok := find(r); {
		case ok:
			return []event{withValue(r.event, v)}
		case l.kind == "inner":
			return nil
		}
		return []event{withValue(r.event, 0)}
	})
}
