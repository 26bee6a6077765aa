package differential

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/runtime/compute"
)

// check is a state, and the query that must give its rows.
type check struct {
	state, query string
	operator     string // the one of goOperators that it checks; empty for a state of both front ends
	onlyYAML     bool
}

const countRows = "SELECT id, g, v, count(*) FROM %s GROUP BY id, g, v"

// counted is a distinct row with the number of its occurrences.
type counted = engine.Result[row, int64]

func wholeRow(r row) row      { return r }
func rowOf(c counted) row     { return c.Key }
func timesOf(c counted) int64 { return c.Value }

// addChecks checks the rows of each relation. The last one also feeds one of the operators that give no relation, and
// the Go pipeline gets one of goOperators.
func (p *pipeline) addChecks() {
	var rows *engine.State[row]
	for _, in := range p.relations {
		p.check(in.name+"_rows", in.name, fmt.Sprintf(countRows, in.name), "group_by: [id, g, v]",
			"aggregate: {n: count()}")
		rows = engine.AggregateRows(engine.GroupRows(in.rows, wholeRow), in.name+"_rows", engine.Count[row]("n"))
	}
	switch last := p.relations[len(p.relations)-1]; p.r.IntN(4) {
	case 0:
		p.checkFunctions(last)
	case 1:
		p.checkChanges(last)
	case 2:
		p.checkKeptValues(last, engine.FromState[int64](rows))
	default:
		p.checkUpserts(last, engine.FromState[int64](rows))
	}
	if p.r.IntN(3) == 0 {
		p.checkTimedTable()
	}
	if p.r.IntN(6) == 0 {
		p.checkExpiringOrder()
	}
	op := pick(p.r, goOperators...)
	p.operator = op.name
	op.add(p, p.items())
}

// checkRejected checks the kind and the txid of the rows that the step picky has rejected.
func (p *pipeline) checkRejected(query string) {
	p.checks = append(p.checks, check{state: compute.RejectedState, query: query, operator: p.operator})
}

func (p *pipeline) check(name, from, query string, steps ...string) {
	p.stream(name, from, steps...)
	p.checks = append(p.checks, check{state: name, query: query})
}

// checkFunctions covers the aggregates that are not in functions. Adding the id to the weights avoids ties.
func (p *pipeline) checkFunctions(in relation) {
	const variance = "(1.0 * count(v) * sum(v * v) - sum(v) * sum(v)) / nullif(count(v) * (count(v) - 1), 0)"
	p.check("functions", in.name, fmt.Sprintf(`SELECT g, avg(v), sum(v * 0.1), %[2]s, sqrt(%[2]s),
		(SELECT id FROM %[1]s i WHERE i.g IS o.g AND v NOT NULL ORDER BY v, id LIMIT 1),
		(SELECT id FROM %[1]s i WHERE i.g IS o.g AND v NOT NULL ORDER BY v DESC, id DESC LIMIT 1),
		(SELECT json_group_array(v) FROM
			(SELECT DISTINCT v FROM %[1]s i WHERE i.g IS o.g AND v NOT NULL ORDER BY v DESC LIMIT 2))
		FROM %[1]s o GROUP BY g`, in.name, variance),
		`set: {f: "v == nil ? nil : v * 0.1", w: "v == nil ? nil : v * 100000 + id"}`, "group_by: [g]",
		`aggregate: {a: avg(v), s: sum(f), d: variance(v), e: stddev(v), `+
			`lo: "min_by(id, w)", hi: "max_by(id, w)", t: "top(v, 2)"}`)
	weight := func(r row) int64 { return *r.V*100000 + r.ID }
	measures := []engine.Measure[row]{
		engine.Mean("a", valueV), engine.Sum("s", func(r row) float64 { return float64(*r.V) * 0.1 }),
		engine.Variance("d", valueV), engine.StdDev("e", valueV),
		engine.MinBy("lo", idOf, weight), engine.MaxBy("hi", idOf, weight), engine.Top("t", 2, valueV),
	}
	for i := range measures {
		measures[i] = measures[i].Where(hasV)
	}
	engine.AggregateRows(engine.GroupRows(in.rows, byG.of), "functions", measures...)
}

// checkKeptValues covers the functions that keep all values once they must retract. They read the counted rows of a
// relation, whose key gives them their order.
func (p *pipeline) checkKeptValues(in relation, counts engine.Updating[counted]) {
	const list = "(SELECT json_group_array(v ORDER BY id, v) FROM (SELECT * FROM d WHERE g IS o.g ORDER BY %s LIMIT %d))"
	p.check("kept", in.name+"_rows", fmt.Sprintf(`WITH d AS (SELECT DISTINCT id, g, v FROM %s WHERE v NOT NULL)
		SELECT g, %s, %s, %s, %s ->> 0, %s ->> 0, count(DISTINCT v),
			(SELECT 1.0 * min(v) FROM (SELECT v, cume_dist() OVER (ORDER BY v) AS p FROM d WHERE g IS o.g) WHERE p >= 0.5)
		FROM d o GROUP BY g`, in.name, fmt.Sprintf(list, "id", -1), fmt.Sprintf(list, "id, v", 2), fmt.Sprintf(list, "id DESC, v DESC", 2),
		fmt.Sprintf(list, "id, v", 1), fmt.Sprintf(list, "id DESC, v DESC", 1)),
		"filter: v != nil", "group_by: [g]", `aggregate: {a: collect(v), b: "first_n(v, 2)", c: "last_n(v, 2)", `+
			`d: first(v), e: last(v), f: approx_count_distinct(v), q: "quantile(v, 0.5)"}`)
	order := engine.Ascending(wholeRow)
	engine.AggregateRows(engine.GroupRows(engine.MapRows(counts, rowOf).Filter(hasV), byG.of), "kept",
		engine.Collect("a", valueV, order), engine.FirstN("b", 2, valueV, order), engine.LastN("c", 2, valueV, order),
		engine.First("d", valueV, order), engine.Last("e", valueV, order), engine.CountDistinct("f", valueV),
		engine.Quantile("q", 0.5, valueV))
}

// checkChanges applies the inserts and deletes of a relation, and requires that a batch's deletes come first.
func (p *pipeline) checkChanges(in relation) {
	p.stream("changes", in.name, "to_events: {op: op}")
	p.stream("applied", "changes", "group_by: [id, g, v]", `aggregate: {n: 'sum(op == "insert" ? 1 : -1)'}`)
	p.check("events", "applied", fmt.Sprintf(countRows, in.name), "filter: n != 0", "group_by: [id, g, v]",
		"aggregate: {n: sum(n)}")
	p.check("misordered", "changes", "SELECT 1 WHERE false",
		"batch_aggregate: {ops: collect(op)}", `filter: 'join(ops, " ") contains "insert delete"'`,
		"set: {all: 'true'}", "group_by: [all]", "aggregate: {batches: count()}")

	type change = engine.Change[row]
	changes := engine.Changes(in.rows, "changes")
	sign := func(c change) int64 { return map[engine.Op]int64{engine.OpInsert: 1, engine.OpDelete: -1}[c.Op] }
	applied := engine.Aggregate(engine.GroupBy(changes, func(c change) row { return c.Row }), "applied",
		agg.SumOf("n", sign))
	present := engine.FromState[int64](applied).Filter(func(c counted) bool { return c.Value != 0 })
	engine.AggregateRows(engine.GroupRows(present, rowOf), "events", engine.Sum("n", timesOf))
	signs := engine.BatchAggregateAll[agg.Collect[int64]](changes, "signs", agg.CollectOf("signs", sign))
	misordered := signs.Filter(func(c agg.Collect[int64]) bool { return !slices.IsSorted(c.Values()) })
	engine.AggregateAll(misordered, "misordered", agg.Count[agg.Collect[int64]]("batches"))
}

// checkUpserts rebuilds the counted rows of a relation from their upserts and deletes.
func (p *pipeline) checkUpserts(in relation, rows engine.Updating[counted]) {
	p.stream("upserts", in.name+"_rows", "to_events: {op: op, key: [id, g, v]}")
	p.check("upserted", "upserts", fmt.Sprintf(countRows, in.name), "dedup: {by: [id, g, v], keep: last}",
		`filter: op == "upsert"`, "group_by: [id, g, v]", "aggregate: {n: sum(n)}")

	type change = engine.Change[counted]
	key := func(c change) row { return c.Row.Key }
	present := engine.DedupLast(engine.Upserts(rows, "upserts", rowOf), "last", key).
		Filter(func(c change) bool { return c.Op == engine.OpUpsert })
	engine.AggregateRows(engine.GroupRows(present, key), "upserted",
		engine.Sum("n", func(c change) int64 { return c.Row.Value }))
}
