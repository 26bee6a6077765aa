package differential

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/window"
)

// This file holds the operators that go by event time or by arrival, over a table whose rows change.

// timedTable is a table of the last record of each id.
type timedTable struct {
	name    string
	source  relation
	records engine.Updating[record]
}

// timedTable adds a table of a source's relation to YAML and to Go.
func (p *pipeline) timedTable(in relation, suffix string) timedTable {
	name := p.name(suffix)
	fmt.Fprintf(&p.states, "  %s: {latest: {from: %s, key: id, remove: (v ?? 0) > 5}}\n", name, in.name)
	table := engine.LatestEntries(engine.Map(p.records[in.name], func(r record) codec.Entry[int64, record] {
		return codec.Entry[int64, record]{Key: r.ID, Value: codec.Null[record]{V: r, Valid: coalesce(r.V, 0) <= 5}}
	}), name)
	return timedTable{name, in, engine.FromTable(table)}
}

// after selects the rows that the table has after a batch.
func (t timedTable) after(batch string) string {
	return fmt.Sprintf("(SELECT * FROM %s m WHERE %s AND seq = (SELECT max(seq) FROM %[1]s WHERE id = m.id AND batch <= %[3]s))",
		t.source.name, notRemoved, batch)
}

func (t timedTable) current() string { return t.after(lastBatch) }

// rows returns the rows in Go, each with its time and its id in the field ID.
func (t timedTable) rows() engine.Updating[row] {
	return engine.MapRows(t.records, func(r record) row { return row{r.At*100 + r.ID, r.G, r.V} })
}

func timeOf(r row) time.Time { return time.Unix(r.ID/100, 0) }
func withoutTime(r row) row  { return row{r.ID % 100, r.G, r.V} }

// retention returns a retention, or 0, with its YAML setting. It makes the input leave old rows as they are, so that no
// change is late and the results are those without a retention.
func (p *pipeline) retention() (time.Duration, string) {
	if p.r.IntN(2) == 0 {
		return 0, ""
	}
	p.settled = true
	return seconds(settlesAfter), fmt.Sprintf(", retention: %ds", settlesAfter)
}

// windowsOfTable adds the relation of an aggregate by g in windows over a table. Its id is the start of the window.
func (p *pipeline) windowsOfTable(t timedTable, w engine.RowWindows[row], yaml string, f function, updates bool, query string) {
	name, out := p.name("_windows"), t.source.ofResults()
	state := engine.AggregateWindows(engine.GroupRows(t.rows(), byG.of), name, w, f.measure("x"), f.measure("y"))
	result := func(r engine.Result[*int64, pair]) row { return row{r.Window.Start.Unix(), r.Key, r.Value.X} }
	aggregate := fmt.Sprintf("aggregate: {x: %q}", f.yaml)
	var rows engine.Updating[row]
	if updates {
		aggregate, out, rows = aggregate+"\n        emit: updates", out.updating(), engine.MapRows(engine.FromState[pair](state), result)
	} else {
		query, rows = "SELECT * FROM ("+query+") WHERE closes NOT NULL", engine.Inserts(engine.Map(engine.Closed[pair](state), result))
	}
	p.stream(name, t.name, "window: "+yaml, "group_by: [g]", aggregate)
	p.add(out, rows, withTime+query, name, "set: {v: x, id: unix_s(window_start)}", keep)
}

// windowOverTable adds windows that each have the rows that the table had after the last batch in which they were open.
func (p *pipeline) windowOverTable(in relation) {
	if in.operator != "source" { // only those have the field at
		return
	}
	f, size := pick(p.r, functions...), 2+p.r.IntN(8)
	slide, shape, yaml := size, window.Tumbling(seconds(size)), fmt.Sprintf("{tumbling: %ds}", size)
	if size > 2 && p.r.IntN(2) == 0 {
		slide = 2 + p.r.IntN(size-2)
		shape, yaml = window.Sliding(seconds(size), seconds(slide)), fmt.Sprintf("{sliding: %ds, every: %ds}", size, slide)
	}
	query := fmt.Sprintf(`SELECT closes, stop - 1, n, g, %[1]s FROM (
			SELECT *, (n + %[2]d) * 1000 AS stop, %[3]s AS closes
			FROM %[4]s CROSS JOIN ints ON n BETWEEN t / 1000 - %[2]d + 1 AND t / 1000 WHERE n %% %[5]d = 0) r
		WHERE %[6]s AND seq = (SELECT max(seq) FROM %[4]s WHERE id = r.id AND batch < coalesce(closes, 1000))
		GROUP BY n, g`, f.sql, size, in.clock.reaches(fmt.Sprintf("(n + %d) * 1000", size), "1"), in.name, slide, notRemoved)
	p.windowsOfTable(p.timedTable(in, "_table"), engine.WindowsBy(timeOf, shape), yaml, f, p.r.IntN(2) == 0, query)
}

// sessionsOverTable keeps two tables in SQL from batch to batch: the rows of the open sessions, and the closed ones. The
// current rows that are not late make the next sessions.
func (p *pipeline) sessionsOverTable(in relation) {
	if in.operator != "source" {
		return
	}
	t, f, gap := p.timedTable(in, "_table"), pick(p.r, functions...), 1+p.r.IntN(4)
	open, closed, mark := p.name("_open"), p.name("_closed"), in.clock.at(lastBatch)
	onTime := fmt.Sprintf("(SELECT * FROM %s c WHERE t + %d > %s OR t >= (SELECT min(t) FROM %s WHERE g IS c.g))",
		t.current(), gap*1000, mark, open)
	results := fmt.Sprintf("stop - 1, start / 1000, g, %s FROM %s WHERE stop %%s %s GROUP BY g, start", f.sql, open, mark)
	p.prepare(fmt.Sprintf(`CREATE TABLE IF NOT EXISTS %[1]s (t, g, v, start, stop); CREATE TABLE IF NOT EXISTS %[2]s (closes, t, id, g, v);
		CREATE TABLE next AS SELECT t, g, v, start, stop FROM (%[3]s);
		DELETE FROM %[1]s; INSERT INTO %[1]s SELECT * FROM next; DROP TABLE next;
		INSERT INTO %[2]s SELECT %[4]s, %[5]s; DELETE FROM %[1]s WHERE stop <= %[6]s`,
		open, closed, sessionMembers(onTime, "g", gap), lastBatch, fmt.Sprintf(results, "<="), mark))
	query := "SELECT * FROM " + closed + " UNION ALL SELECT NULL, " + fmt.Sprintf(results, ">")
	p.windowsOfTable(t, engine.WindowsBy(timeOf, window.Session(seconds(gap))), fmt.Sprintf("{session: %ds}", gap), f, p.r.IntN(2) == 0, query)
}

// countWindowsOverTable numbers the current rows by time and id.
func (p *pipeline) countWindowsOverTable(in relation) {
	if in.operator != "source" {
		return
	}
	t, name, f, size := p.timedTable(in, "_table"), p.name("_windows"), pick(p.r, functions...), 1+p.r.Int64N(3)
	every := 1 + p.r.Int64N(size)
	onlyFull, emit := true, ""
	if p.r.IntN(2) == 0 {
		onlyFull, emit = false, "\n        emit: updates"
	}
	shape, firstEnd := window.SlidingCount(size, every), size
	trailing := p.r.IntN(2) == 0
	if trailing {
		shape, firstEnd = window.TrailingCount(size, every), every
	}
	query := fmt.Sprintf(`SELECT n, g, %[1]s FROM (SELECT *, row_number() OVER (PARTITION BY g ORDER BY t, id) - 1 AS i FROM %[2]s)
		CROSS JOIN ints ON n BETWEEN max(i + 1, %[3]d) AND i + %[4]d WHERE (n - %[3]d) %% %[5]d = 0
		GROUP BY n, g HAVING NOT %[6]t OR count(*) = min(n, %[4]d)`, f.sql, t.current(), firstEnd, size, every, onlyFull)
	windows := engine.WindowsBy(func(r row) time.Time { return time.Unix(r.ID, 0) }, shape)
	state := engine.AggregateWindows(engine.GroupRows(t.rows(), byG.of), name, windows, f.measure("x"), engine.Count[row]("y"))
	shown := engine.FromState[pair](state).Filter(func(r engine.Result[*int64, pair]) bool {
		return !onlyFull || *r.Value.Y == r.Window.Limit-r.Window.First
	})
	rows := engine.MapRows(shown, func(r engine.Result[*int64, pair]) row { return row{r.Window.Limit, r.Key, r.Value.X} })
	p.stream(name, t.name, fmt.Sprintf("window: {count: %d, every: %d, trailing: %t}", size, every, trailing),
		"group_by: [g]", fmt.Sprintf("aggregate: {x: %q}%s", f.yaml, emit))
	p.add(in.updating(), rows, ownColumns+query, name, "set: {v: x, id: window_end}", keep)
}

// overOverTable adds an OVER window in event time. Rows with the same time are in the order of their ids.
func (p *pipeline) overOverTable(in relation) {
	if in.operator != "source" {
		return
	}
	t, f, n := p.timedTable(in, "_table"), pick(p.r, withoutDistinct...), 1+p.r.IntN(5)
	frame, setting, frameSQL := engine.Frame{Range: seconds(n)}, fmt.Sprintf(", range: %ds", n), fmt.Sprintf("t RANGE %d PRECEDING", n*1000)
	if p.r.IntN(2) == 0 {
		frame, setting, frameSQL = p.rowFrame()
		frameSQL = "t, id " + frameSQL
	}
	retention, retained := p.retention()
	frame.Retention, setting = retention, setting+retained
	framed := engine.OverRows[pair](engine.GroupRows(t.rows(), byG.of), p.name(""), engine.Ascending(timeOf).Then(engine.Ascending(idOf)), frame,
		engine.Lag("x", 1, byV.of), f.measure("y"))
	rows := engine.MapRows(framed, func(r engine.Framed[row, pair]) row { return row{r.Row.ID % 100, r.Value.X, r.Value.Y} })
	query := fmt.Sprintf("SELECT id, lag(v) OVER (PARTITION BY g ORDER BY t, id), %s OVER (PARTITION BY g ORDER BY %s) FROM %s", f.sql, frameSQL, t.current())
	p.add(in.updating(), rows, ownColumns+query,
		t.name, fmt.Sprintf("over: {per: [g]%s, set: {x: lag(v), y: %q}}", setting, f.yaml), "set: {g: x, v: y}", keep)
}

// intervalJoinOverTable joins a table with a source or another table.
func (p *pipeline) intervalJoinOverTable(in relation) {
	if in.operator != "source" {
		return
	}
	j, _ := p.joining(in, func(r relation) bool { return r.operator == "source" })
	left, rightSQL := p.timedTable(in, "_table"), j.right.name
	right := engine.Inserts(engine.Map(p.records[j.right.name], func(r record) row { return row{r.At*100 + r.ID, r.G, r.V} }))
	if p.r.IntN(2) == 0 {
		t := p.timedTable(j.right, "_other")
		j.right.name, right, rightSQL = t.name, t.rows(), t.current()
	}
	lower := int64(p.r.IntN(7) - 4)
	upper, size := lower+p.r.Int64N(6), 2+p.r.Int64N(5)
	settings, on := fmt.Sprintf(", between: [%ds, %ds]", lower, upper), fmt.Sprintf("r.t - l.t BETWEEN %d AND %d", lower*1000, upper*1000)
	matches := func(int64, int64) bool { return true }
	if p.r.IntN(2) == 0 {
		settings, on = fmt.Sprintf(", window: {tumbling: %ds}", size), fmt.Sprintf("l.t / %d = r.t / %[1]d", size*1000)
		lower, upper, matches = -size, size, func(l, r int64) bool { return l/size == r/size }
	}
	j.where, j.nulls = p.r.IntN(2) == 0, pick(p.r, j.nulls, "distinct")
	key := func(r row) *int64 { return j.key.of(withoutTime(r)) }
	retention, setting := p.retention()
	settings += setting
	m := engine.MatchRows(left.rows(), right, key, key).Between(timeOf, timeOf, seconds(int(lower)), seconds(int(upper)), retention)
	if j.where || lower == -size && upper == size {
		m = m.Where(func(l, r row) bool { return matches(l.ID/100, r.ID/100) && (!j.where || l.ID%100 <= coalesce(r.V, 3)) })
	}
	p.add(j.updating(), engine.MapRows(j.joinMatching(m, p.name("")), withoutTime), ownColumns+j.query("", left.current(), rightSQL, on),
		left.name, j.steps(settings)...)
}

// dedupOverTable passes the current rows of each g that are at least a TTL apart.
func (p *pipeline) dedupOverTable(in relation) {
	if in.operator != "source" {
		return
	}
	t, ttl := p.timedTable(in, "_table"), 1+p.r.IntN(6)
	nulls := p.nullRule()
	query := fmt.Sprintf(`WITH RECURSIVE r AS %s, passed(id) AS (SELECT id FROM %s UNION
		SELECT (SELECT id FROM r WHERE g IS l.g AND t >= l.t + %d ORDER BY t, id LIMIT 1) FROM passed JOIN r l USING (id))
		SELECT id, g, v FROM r WHERE id IN passed`, t.current(), firstBy("r", nulls.dedupKey("g", "id"), "t, id"), ttl*1000)
	rows := engine.DedupRows(engine.GroupRows(t.rows(), byG.of), p.name(""), engine.Ascending(timeOf).Then(engine.Ascending(idOf)), seconds(ttl))
	p.add(in.updating(), engine.MapRows(applied(nulls, rows), withoutTime), ownColumns+query,
		t.name, fmt.Sprintf("dedup: {by: [g], ttl: %ds%s}", ttl, nulls.setting()), keep)
}

// released selects the current rows that have been looked up, with the txid of that as found. That is the first whose
// watermark has passed the row, from the batch on since which the row has not changed.
func (t timedTable) released(c clock) string {
	since := fmt.Sprintf(`(SELECT coalesce(max(txid), 0) + 1 FROM batches b WHERE NOT EXISTS
		(SELECT 1 FROM %s WHERE id = c.id AND t = c.t AND g IS c.g AND v IS c.v))`, t.after("b.txid"))
	return fmt.Sprintf("(SELECT * FROM (SELECT *, %s AS found FROM (SELECT *, %s AS since FROM %s c)) WHERE found NOT NULL)",
		c.reaches("t + 1", "since"), since, t.current())
}

// asOfOverTable looks up the rows of a table in the history of another.
func (p *pipeline) asOfOverTable(in relation) {
	if in.operator != "source" {
		return
	}
	t, from := p.timedTable(in, "_rows_at"), p.other(func(r relation) bool { return r.ordered })
	name, table := p.latest(from, ", history: 1h")
	retention, setting := p.retention()
	rows := engine.LookupRowsAsOf(t.rows(), table.History(time.Hour), p.name(""), func(r row) int64 { return r.ID % 100 }, timeOf, retention,
		func(r row, found *row) row { return withFound(withoutTime(r), found) })
	query := fmt.Sprintf("SELECT id, %s, v FROM %s l", version(from, "t <= l.t AND batch <= found", "t DESC, seq DESC"), t.released(from.clock))
	// The last step reads g, so that a row whose g changes is looked up again, as in Go.
	steps := lookupSteps(name, ", as_of: at"+setting)
	p.add(both(in, from).updating(), rows, ownColumns+query, t.name, steps[0], `set: {g: "g == -99 ? nil : f.v"}`, keep)
}

// checkTimedTable checks one of the steps that only YAML has for changing rows.
func (p *pipeline) checkTimedTable() {
	t, ttl := p.timedTable(pick(p.r, p.relations[:len(sources)]...), "_checked"), 1+p.r.IntN(6)
	from, mark, query := t.name, t.source.clock.at, ""
	var steps []string
	switch p.r.IntN(3) {
	case 0:
		nulls := p.nullRule()
		steps = append(steps, fmt.Sprintf("dedup: {by: [g], keep: last, ttl: %ds, ttl_by: batch%s}", ttl, nulls.setting()))
		query = firstBy(fmt.Sprintf("(SELECT * FROM %s WHERE batch + %d > %s)", t.current(), ttl, lastBatch),
			nulls.dedupKey("g", "id"), "t DESC, id DESC")
	case 1:
		from = p.keyedByG(t, fmt.Sprintf("ttl: %ds", ttl))
		query = firstBy(fmt.Sprintf("(SELECT * FROM %s WHERE g NOT NULL AND max(t, %s) + %d > %s)",
			t.current(), mark("batch"), ttl*1000, mark(lastBatch)), "g", "t DESC, id DESC")
	default:
		versions := p.timedTable(pick(p.r, p.relations[:len(sources)]...), "_versions")
		steps = append(steps, "lookup: {state: "+p.keyedByG(versions, "history: 1h")+", key: g, as: f, as_of: at}",
			`set: {v: "v == nil ? nil : v * 10 + (f.id ?? 99)"}`)
		query = fmt.Sprintf("SELECT id, g, v * 10 + coalesce((SELECT id FROM %s WHERE g = l.g AND t <= l.t ORDER BY t DESC, id DESC LIMIT 1), 99) AS v FROM %s l",
			versions.after("l.found"), t.released(versions.source.clock))
	}
	p.check("timed", from, fmt.Sprintf(countRows, "("+query+")"), append(steps, "group_by: [id, g, v]", "aggregate: {n: count()}")...)
	p.checks[len(p.checks)-1].onlyYAML = true
}

// keyedByG adds a table of the rows of another by g to YAML, and returns its name.
func (p *pipeline) keyedByG(t timedTable, settings string) string {
	p.stream(t.name+"_known", t.name, "filter: g != nil")
	fmt.Fprintf(&p.states, "  %s_by_g: {latest: {from: %[1]s_known, key: g, %s}}\n", t.name, settings)
	return t.name + "_by_g"
}
