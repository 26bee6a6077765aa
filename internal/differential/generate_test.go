package differential

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// relation is a stream with the integer fields id, g and v, and the SQL view of the same name.
type relation struct {
	name string
	// ordered is true for an append-only stream in the order of its source. Its view also has the column seq.
	ordered bool
	joins   int // bounds the size of the results
}

// pipeline is a generated YAML file and its translation to SQL.
type pipeline struct {
	r               *rand.Rand
	relations       []relation
	states, streams strings.Builder
	views           []string
	checks          []check
}

// check is a state and the query that must give its rows.
type check struct{ state, query string }

var sources = []string{"a", "b"}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func generate(r *rand.Rand) *pipeline {
	p := &pipeline{r: r}
	for _, s := range sources {
		p.add(relation{ordered: true}, s, "SELECT seq, id, g, v FROM "+s, "keep: [id, g, v]")
	}
	operators := []func(in relation){
		p.filter, p.set, p.flatMap, p.repartition, p.union, p.table, p.table, p.dedup, p.aggregate, p.aggregate, p.topN,
		p.join, p.join,
	}
	for n := 4 + r.IntN(5); len(p.relations) < n; {
		pick(r, operators...)(p.relations[max(r.IntN(len(p.relations)), r.IntN(len(p.relations)))])
	}
	for _, rel := range p.relations {
		p.checkRows(rel)
	}
	last := p.relations[len(p.relations)-1]
	p.checkFunctions(last)
	p.checkEvents(last)
	return p
}

func (p *pipeline) yaml() string {
	text := "pipeline: differential\nsources:\n"
	for _, s := range sources {
		text += fmt.Sprintf("  %s: {file: {paths: [%[1]s]}, decode: json, types: {id: int, g: int, v: int}}\n", s)
	}
	if p.states.Len() > 0 {
		text += "states:\n" + p.states.String()
	}
	return text + "streams:\n" + p.streams.String()
}

func (p *pipeline) nextName() string { return fmt.Sprintf("r%d", len(p.relations)) }

func (p *pipeline) stream(name, from string, steps ...string) {
	fmt.Fprintf(&p.streams, "  %s:\n    from: %s\n    steps:\n      - %s\n", name, from, strings.Join(steps, "\n      - "))
}

func (p *pipeline) add(rel relation, from, query string, steps ...string) {
	rel.name = p.nextName()
	p.stream(rel.name, from, steps...)
	p.relations, p.views = append(p.relations, rel), append(p.views, "CREATE VIEW "+rel.name+" AS "+query)
}

func (r relation) unordered() relation { return relation{joins: r.joins} }

func (r relation) seq() string {
	if r.ordered {
		return "seq, "
	}
	return ""
}

func (p *pipeline) filter(in relation) {
	n := p.r.IntN(5)
	p.add(in, in.name, fmt.Sprintf("SELECT * FROM %s WHERE coalesce(v, 0) >= %d", in.name, n), fmt.Sprintf("filter: (v ?? 0) >= %d", n))
}

func (p *pipeline) set(in relation) {
	p.add(in, in.name, "SELECT "+in.seq()+"id, abs(v) % 3 AS g, v + id AS v FROM "+in.name,
		`set: {g: "v == nil ? nil : abs(v) % 3", v: "v == nil ? nil : v + id"}`)
}

func (p *pipeline) flatMap(in relation) {
	query := "SELECT id, g, e AS v FROM (SELECT *, 1 AS e FROM %s UNION ALL SELECT *, coalesce(v, 1) FROM %[1]s)"
	p.add(in.unordered(), in.name, fmt.Sprintf(query, in.name), `flat_map: {e: "[1, v ?? 1]"}`, "set: {v: e}", "keep: [id, g, v]")
}

func (p *pipeline) repartition(in relation) {
	p.add(in.unordered(), in.name, "SELECT id, g, v FROM "+in.name, "repartition: "+pick(p.r, "shuffle", "{by: [g]}"))
}

func (p *pipeline) union(in relation) {
	if other := pick(p.r, p.relations...); other != in {
		query := fmt.Sprintf("SELECT id, g, v FROM %s UNION ALL SELECT id, g, v FROM %s", in.name, other.name)
		p.add(relation{joins: max(in.joins, other.joins)}, "["+in.name+", "+other.name+"]", query, "keep: [id, g, v]")
	}
}

// firstBy selects the first row of each key in the given order.
func firstBy(from, key, order string) string {
	return fmt.Sprintf("SELECT seq, id, g, v FROM (SELECT *, row_number() OVER (PARTITION BY %s ORDER BY %s) AS n FROM %s) WHERE n = 1",
		key, order, from)
}

func (p *pipeline) table(in relation) {
	if in.ordered {
		name := p.nextName() + "_table"
		fmt.Fprintf(&p.states, "  %s: {latest: {from: %s, key: id, remove: (v ?? 0) > 5}}\n", name, in.name)
		query := "SELECT id, g, v FROM (" + firstBy(in.name, "id", "seq DESC") + ") WHERE coalesce(v, 0) <= 5"
		p.add(relation{}, name, query, "keep: [id, g, v]")
	}
}

func (p *pipeline) dedup(in relation) {
	switch key := pick(p.r, "id", "g, v"); {
	case !in.ordered:
	case p.r.IntN(2) == 0:
		p.add(in, in.name, firstBy(in.name, key, "seq"), "dedup: {by: ["+key+"]}")
	default:
		p.add(relation{}, in.name, "SELECT id, g, v FROM ("+firstBy(in.name, key, "seq DESC")+")", "dedup: {by: ["+key+"], keep: last}")
	}
}

// functions are those that give an integer, in YAML and in SQL.
var functions = [][2]string{
	{"count()", "count(*)"},
	{"sum(v)", "sum(v)"},
	{"min(v)", "min(v)"},
	{"max(v)", "max(v)"},
	{"count_if((v ?? 0) > 2)", "count(*) FILTER (WHERE v > 2)"},
	{"count_distinct(v)", "count(DISTINCT v)"},
}

func (p *pipeline) aggregate(in relation) {
	name, key, f, g := p.nextName()+"_groups", pick(p.r, "id", "g"), pick(p.r, functions...), pick(p.r, functions...)
	p.stream(name, in.name, "group_by: ["+key+"]", fmt.Sprintf("aggregate: {x: %q, y: %q}", f[0], g[0]))
	query := fmt.Sprintf("SELECT coalesce(%s, -1) AS id, abs(%s) %% 3 AS g, %s AS v FROM %s GROUP BY %[4]s.%[1]s", key, f[1], g[1], in.name)
	p.add(relation{}, name, query, fmt.Sprintf(`set: {id: "%s ?? -1", g: "x == nil ? nil : abs(x) %% 3", v: y}`, key), "keep: [id, g, v]")
}

func (p *pipeline) topN(in relation) {
	rows, order, per, partition := 1+p.r.IntN(3), pick(p.r, "v desc, id, g", "id, v desc, g desc"), "", ""
	if p.r.IntN(3) > 0 {
		per, partition = ", per: [g]", "PARTITION BY g"
	}
	query := fmt.Sprintf("SELECT id * 4 + n AS id, g, v FROM (SELECT *, row_number() OVER (%s ORDER BY %s) AS n FROM %s) WHERE n <= %d",
		partition, order, in.name, rows)
	p.add(relation{}, in.name, query, fmt.Sprintf("top_n: {rows: %d, by: [%s], rank: n%s}", rows, order, per),
		"set: {id: id * 4 + n}", "keep: [id, g, v]")
}

func (p *pipeline) join(in relation) {
	other, kind, key := pick(p.r, p.relations...), pick(p.r, "inner", "left", "right", "full", "semi", "anti"), pick(p.r, "id", "g", "v")
	out := relation{joins: in.joins + other.joins + 1}
	step := fmt.Sprintf("join: {with: %s, on: {%s: %[2]s}, kind: %s, unbounded: true", other.name, key, kind)
	switch on := fmt.Sprintf("l.%s IS r.%[1]s", key); {
	case out.joins > 2:
	case kind == "semi" || kind == "anti":
		query := fmt.Sprintf("SELECT id, g, v FROM %s l WHERE EXISTS (SELECT 1 FROM %s r WHERE %s) = %t", in.name, other.name, on, kind == "semi")
		p.add(out, in.name, query, step+"}", "keep: [id, g, v]")
	default:
		query := fmt.Sprintf("SELECT coalesce(l.id, r.id) AS id, r.g AS g, l.v AS v FROM %s l %s JOIN %s r ON %s", in.name, kind, other.name, on)
		p.add(out, in.name, query, step+", as: r}", `set: {id: "id ?? r.id", g: r.g}`, "keep: [id, g, v]")
	}
}

func (p *pipeline) check(name string, in relation, query string, steps ...string) {
	p.stream(name, in.name, steps...)
	p.checks = append(p.checks, check{name, fmt.Sprintf(query, in.name)})
}

func (p *pipeline) checkRows(in relation) {
	p.check(in.name+"_rows", in, "SELECT id, g, v, count(*) FROM %s GROUP BY id, g, v", "group_by: [id, g, v]", "aggregate: {n: count()}")
}

// checkFunctions covers the functions that checkRows and aggregate leave out. Adding the id to the weights avoids ties.
func (p *pipeline) checkFunctions(in relation) {
	p.check("functions", in, `SELECT g, avg(v), sum(v * 0.1),
		(1.0 * count(v) * sum(v * v) - sum(v) * sum(v)) / nullif(count(v) * (count(v) - 1), 0),
		(SELECT id FROM %s i WHERE i.g IS o.g AND v NOT NULL ORDER BY v, id LIMIT 1),
		(SELECT id FROM %[1]s i WHERE i.g IS o.g AND v NOT NULL ORDER BY v DESC, id DESC LIMIT 1),
		(SELECT json_group_array(v) FROM (SELECT DISTINCT v FROM %[1]s i WHERE i.g IS o.g AND v NOT NULL ORDER BY v DESC LIMIT 2))
		FROM %[1]s o GROUP BY g`,
		`set: {f: "v == nil ? nil : v * 0.1", w: "v == nil ? nil : v * 100000 + id"}`, "group_by: [g]",
		`aggregate: {a: avg(v), s: sum(f), d: variance(v), lo: "min_by(id, w)", hi: "max_by(id, w)", t: "top(v, 2)"}`)
}

// checkEvents applies the inserts and deletes of a stream.
func (p *pipeline) checkEvents(in relation) {
	p.stream("changes", in.name, "to_events: {op: op}")
	p.stream("applied", "changes", "group_by: [id, g, v]", `aggregate: {n: 'sum(op == "insert" ? 1 : -1)'}`)
	p.stream("misordered", "changes", "batch_aggregate: {ops: collect(op)}", `filter: 'join(ops, " ") contains "insert delete"'`,
		"aggregate: {batches: count()}")
	p.checks = append(p.checks, check{"misordered", "SELECT 1 WHERE false"})
	p.stream("events", "applied", "filter: n != 0", "group_by: [id, g, v]", "aggregate: {n: sum(n)}")
	p.checks = append(p.checks, check{"events", "SELECT id, g, v, count(*) FROM " + in.name + " GROUP BY id, g, v"})
}
