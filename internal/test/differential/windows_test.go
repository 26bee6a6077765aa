package differential

import (
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/window"
)

// windows is a shape of windows in all three languages.
type windows struct {
	shape window.Windows
	yaml  string
	// members selects each row once for each of its windows, with the columns start and stop.
	members string
	closes  string // the txid that closes a window, in terms of its members; null while it is open
}

// aggregateWindows adds an aggregate in windows, with either its closed windows or its updates. The id of a result is
// the start of its window.
func (p *pipeline) aggregateWindows(in relation, key field, w windows) {
	name, f, timed := p.name("_windows"), pick(p.r, functions...), w.shape.Kind() != window.OfCount
	if w.shape.Kind() != window.OfTime {
		f = pick(p.r, withoutDistinct...)
	}
	state := engine.Aggregate(engine.GroupByWindow(in.stream(), w.shape, key.of, "key"), name, allFunctions)
	result := func(r group) row { return row{r.Window.First, r.Key, f.result(&r.Value)} }
	start, startSQL := "window_start", "start"
	if timed {
		result = func(r group) row { return row{r.Window.Start.Unix(), r.Key, f.result(&r.Value)} }
		start, startSQL = "unix_s(window_start)", "(start + 1000000) / 1000 - 1000" // rounded down
	}
	query := fmt.Sprintf("SELECT %s AS batch, stop - 1, %s, %s, %s FROM (%s) GROUP BY start, stop, %[3]s",
		w.closes, startSQL, key.name, f.sql, w.members)
	aggregate, out := fmt.Sprintf("aggregate: {x: %q}", f.yaml), in.ofResults()
	var rows engine.Updating[row]
	if p.r.IntN(3) == 0 {
		aggregate, out = aggregate+"\n        emit: updates", out.updating()
		rows = engine.MapRows(engine.FromState[accumulators](state), result)
	} else {
		query = "SELECT * FROM (" + query + ") WHERE batch NOT NULL"
		rows = engine.Inserts(engine.Map(engine.Closed[accumulators](state), result))
		if !timed {
			out = out.untimed()
		}
	}
	p.stream(name, in.name, "window: "+w.yaml, "group_by: ["+key.name+"]", aggregate)
	p.add(out, rows, withTime+query, name, "set: {g: "+key.name+", v: x}", "set: {id: "+start+"}", keep)
}

// closedBy is windows.closes for windows in event time.
func closedBy(c clock) string { return "max(" + c.reaches("stop", "batch") + ")" }

func (p *pipeline) fixedWindow(in relation) {
	if in.clock == 0 {
		return
	}
	size := 2 + p.r.IntN(5)
	slide, w := size, windows{shape: window.Tumbling(seconds(size)), yaml: fmt.Sprintf("{tumbling: %ds", size)}
	if size > 2 && p.r.IntN(2) == 0 {
		slide = 2 + p.r.IntN(size-2)
		w.shape, w.yaml = window.Sliding(seconds(size), seconds(slide)),
			fmt.Sprintf("{sliding: %ds, every: %ds", size, slide)
	}
	offset := p.r.IntN(2)
	w.shape, w.yaml = w.shape.Offset(seconds(offset)), fmt.Sprintf("%s, offset: %ds}", w.yaml, offset)
	firstStop := fmt.Sprintf("stop - (stop - t - 1) / %[1]d * %[1]d", slide*1000) // the end of the row's earliest window
	w.members = fmt.Sprintf(`SELECT *, n * 1000 AS start, (n + %[1]d) * 1000 AS stop
		FROM %[2]s CROSS JOIN ints ON n BETWEEN t / 1000 - %[1]d - 1 AND t / 1000
		WHERE (n - %[3]d) %% %[4]d = 0 AND start <= t AND t < stop AND NOT (late AND %[6]s <= %[5]s)`,
		size, in.name, offset, slide, in.clock.at("batch"), firstStop)
	w.closes = closedBy(in.clock)
	p.aggregateWindows(in, pick(p.r, byID, byG), w)
}

// sessionMembers is windows.members for sessions. It numbers those of a key by counting the gaps before each row.
func sessionMembers(from, key string, gap int) string {
	return fmt.Sprintf(`SELECT *, min(t) OVER s AS start, max(t) OVER s + %[1]d AS stop FROM (
			SELECT *, count(*) FILTER (WHERE gap) OVER (PARTITION BY %[2]s ORDER BY t) AS session FROM (
				SELECT *, t - lag(t) OVER (PARTITION BY %[2]s ORDER BY t) >= %[1]d AS gap FROM %[3]s))
		WINDOW s AS (PARTITION BY %[2]s, session)`, gap*1000, key, from)
}

func (p *pipeline) session(in relation) {
	if in.clock == 0 {
		return
	}
	p.punctual = true
	gap, key := 1+p.r.IntN(4), pick(p.r, byID, byG)
	p.aggregateWindows(in, key,
		windows{window.Session(seconds(gap)), fmt.Sprintf("{session: %ds}", gap), sessionMembers(in.name, key.name, gap), closedBy(in.clock)})
}

func (p *pipeline) countWindow(in relation) {
	if !in.ordered {
		return
	}
	size, key := 2+p.r.IntN(2), pick(p.r, byID, byG)
	every, w := size, windows{shape: window.Count(int64(size)), yaml: fmt.Sprintf("{count: %d}", size)}
	if p.r.IntN(2) == 0 {
		every = 1 + p.r.IntN(size-1)
		w.shape, w.yaml = window.SlidingCount(int64(size), int64(every)),
			fmt.Sprintf("{count: %d, every: %d}", size, every)
	}
	w.members = fmt.Sprintf(`SELECT *, n AS start, n + %[1]d AS stop
		FROM (SELECT *, row_number() OVER (PARTITION BY %[2]s ORDER BY seq) - 1 AS i FROM %[3]s)
		CROSS JOIN ints ON n BETWEEN max(i - %[1]d + 1, 0) AND i WHERE n %% %[4]d = 0`, size, key.name, in.name, every)
	w.closes = fmt.Sprintf("iif(count(*) = %d, max(batch), NULL)", size)
	p.aggregateWindows(in, key, w)
}

// over adds an OVER window in event time. Only an ordered input has a defined order of rows with the same time, which
// lag and a frame of rows depend on.
func (p *pipeline) over(in relation) {
	if in.clock == 0 {
		return
	}
	x, y, n := pick(p.r, withoutDistinct...), pick(p.r, withoutDistinct...), 1+p.r.IntN(5)
	frame, setting := engine.Frame{Range: seconds(n)}, fmt.Sprintf(", range: %ds", n)
	frameSQL := fmt.Sprintf("t RANGE %d PRECEDING", n*1000)
	if in.ordered && p.r.IntN(3) > 0 {
		frame, setting, frameSQL = p.rowFrame()
		frameSQL = "t, seq " + frameSQL
		x = function{yaml: "lag(v)", sql: "lag(v)"}
		x.measure = func(name string) engine.Measure[row] { return engine.Lag(name, 1, byV.of) }
	}
	rows := engine.Over[pair](engine.GroupBy(in.stream(), byG.of), p.name(""), frame, x.measure("x"), y.measure("y"))
	query := fmt.Sprintf(`SELECT * FROM (SELECT %s AS emitted, t, id, %s OVER w, %s OVER w FROM %s
		WINDOW w AS (PARTITION BY g ORDER BY %s)) WHERE emitted NOT NULL`,
		in.clock.reaches("t + 1", "batch"), x.sql, y.sql, in.clock.onTime(in), frameSQL)
	p.add(in.ofResults(), engine.Inserts(engine.Map(rows, fromFramed)), withTime+query,
		in.name, fmt.Sprintf("over: {per: [g]%s, set: {x: %q, y: %q}}", setting, x.yaml, y.yaml), "set: {g: x, v: y}",
		keep)
}

// expiringAggregate has, for each key, the rows of its last session, with the TTL as the gap, until that has ended.
func (p *pipeline) expiringAggregate(in relation) {
	if !in.appendOnly || in.clock == 0 || in.results {
		return
	}
	p.punctual = true
	name, s, ttl := p.name("_groups"), p.summary(), 1+p.r.IntN(4)
	p.stream(name, in.name, "group_by: ["+s.key.name+"]", fmt.Sprintf("aggregate: %s\n        ttl: %ds", s.functions(), ttl))
	query := fmt.Sprintf("SELECT %s FROM (SELECT *, max(stop) OVER (PARTITION BY %s) AS last FROM (%s)) WHERE stop = last AND stop > %s GROUP BY %[2]s",
		s.columns(), s.key.name, sessionMembers(in.name, s.key.name, ttl), in.clock.at(lastBatch))
	p.add(in.updating(), p.aggregateInGo(in, name, s, seconds(ttl)), ownColumns+query, name, s.step(), keep)
}

// checkExpiringOrder requires that the values of a row with a TTL are in the order of their arrival. With count_distinct,
// YAML uses another operator.
func (p *pipeline) checkExpiringOrder() {
	in, ttl := p.other(func(r relation) bool { return r.ordered }), 1+p.r.IntN(3)
	p.punctual = true
	functions := pick(p.r, "", ", d: count_distinct(v)")
	p.stream("lists", in.name, "set: {w: v ?? 9}", "group_by: [g]",
		fmt.Sprintf("aggregate: {all: collect(w), f: first(w), l: \"last_n(w, 2)\"%s}\n        ttl: %ds", functions, ttl))
	query := fmt.Sprintf(`WITH r AS (SELECT g, seq, v, coalesce(v, 9) AS w FROM (SELECT *, max(stop) OVER (PARTITION BY g) AS last FROM (%s))
			WHERE stop = last AND stop > %s)
		SELECT g, json_group_array(w ORDER BY seq) AS list, (SELECT w FROM r WHERE g IS o.g ORDER BY seq LIMIT 1),
			(SELECT json_group_array(w ORDER BY seq) FROM (SELECT * FROM r WHERE g IS o.g ORDER BY seq DESC LIMIT 2))%s
		FROM r o GROUP BY g`, sessionMembers(in.name, "g", ttl), in.clock.at(lastBatch), strings.Replace(functions, "d: count_distinct(v)", "count(DISTINCT v)", 1))
	p.checks = append(p.checks, check{state: "lists", query: query, onlyYAML: true})

	w := func(r row) int64 { return coalesce(r.V, 9) }
	engine.Aggregate(engine.GroupBy(in.stream(), byG.of), "go_lists", agg.CollectOf("all", w)).TTL(seconds(ttl))
	p.checks = append(p.checks, check{state: "go_lists", query: "SELECT g, list FROM (" + query + ")", operator: "expiring list"})
}
