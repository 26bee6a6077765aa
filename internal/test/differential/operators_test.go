package differential

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/engine"
)

// This file holds the operators that need neither event time nor a second input.

// Lists of SQL columns.
const (
	hidden      = "seq, batch, t, late"
	allColumns  = "(" + hidden + ", id, g, v) "
	ownColumns  = "(id, g, v) "
	withBatch   = "(batch, id, g, v) "
	withTime    = "(batch, t, id, g, v) "
	selectAllOf = allColumns + "SELECT " + hidden + ", id, g, v FROM "
)

func (p *pipeline) filter(in relation) {
	n := p.r.Int64N(4)
	p.add(in.traits, in.rows.Filter(func(r row) bool { return coalesce(r.V, 0) >= n }),
		fmt.Sprintf("%s%s WHERE coalesce(v, 0) >= %d", selectAllOf, in.name, n),
		in.name, fmt.Sprintf("filter: (v ?? 0) >= %d", n))
}

func (p *pipeline) set(in relation) {
	rows := engine.MapRows(in.rows, func(r row) row {
		return row{r.ID, apply(r.V, absMod3), apply(r.V, func(v int64) int64 { return v + r.ID })}
	})
	p.add(in.traits, rows, allColumns+"SELECT "+hidden+", id, abs(v) % 3, v + id FROM "+in.name,
		in.name, `set: {g: "v == nil ? nil : abs(v) % 3", v: "v == nil ? nil : v + id"}`)
}

func (p *pipeline) flatMap(in relation) {
	both := func(r row) []row { return []row{{r.ID, r.G, new(int64(1))}, {r.ID, r.G, new(coalesce(r.V, 1))}} }
	rows := engine.FlatMapRows(in.rows, both)
	if p.r.IntN(2) == 0 {
		rows = engine.ProcessRows(in.rows, func(_ *engine.Batch, r row, emit func(row)) error {
			emit(both(r)[0])
			emit(both(r)[1])
			return nil
		})
	}
	query := "SELECT %s, id, g, 1 FROM %s UNION ALL SELECT %[1]s, id, g, coalesce(v, 1) FROM %[2]s"
	p.add(in.unordered(), rows, allColumns+fmt.Sprintf(query, hidden, in.name),
		in.name, `flat_map: {e: "[1, v ?? 1]"}`, "set: {v: e}", keep)
}

func (p *pipeline) repartition(in relation) {
	rows := in.rows // Go cannot repartition an updating stream
	if in.appendOnly {
		rows = engine.Inserts(in.stream().Shuffle(3))
	}
	p.add(in.unordered(), rows, selectAllOf+in.name, in.name, "repartition: "+pick(p.r, "shuffle", "{by: [g]}"))
}

// firstBy selects the first row of each key in the given order.
func firstBy(from, key, order string) string {
	return fmt.Sprintf(
		"(SELECT * FROM (SELECT *, row_number() OVER (PARTITION BY %s ORDER BY %s) AS n FROM %s) WHERE n = 1)",
		key, order, from)
}

// batchTTL returns a TTL in batch time in seconds, or 0. With it come the YAML settings and the SQL condition that a
// row has not expired.
func (p *pipeline) batchTTL() (ttl int, settings, alive string) {
	if p.r.IntN(3) > 0 {
		return 0, "", "true"
	}
	ttl = 1 + p.r.IntN(3)
	return ttl, fmt.Sprintf(", ttl: %ds, ttl_by: batch", ttl), fmt.Sprintf("batch + %d > %s", ttl, lastBatch)
}

// notRemoved is true for the rows that do not remove their key from a table.
const notRemoved = "coalesce(v, 0) <= 5"

// latest adds a table of the last row of each id to YAML and to Go.
func (p *pipeline) latest(in relation, settings string) (name string, _ engine.Table[int64, row]) {
	name = p.name("_table")
	fmt.Fprintf(&p.states, "  %s: {latest: {from: %s, key: id, fields: [g, v], remove: (v ?? 0) > 5%s}}\n", name,
		in.name, settings)
	entries := engine.Map(in.stream(), func(r row) codec.Entry[int64, row] {
		return codec.Entry[int64, row]{Key: r.ID, Value: codec.Null[row]{V: r, Valid: coalesce(r.V, 0) <= 5}}
	})
	return name, engine.LatestEntries(entries, name)
}

func (p *pipeline) table(in relation) {
	if !in.ordered {
		return
	}
	ttl, settings, alive := p.batchTTL()
	name, table := p.latest(in, settings)
	rows := engine.FromTable(table)
	if ttl > 0 {
		rows = engine.MapRows(engine.FromTableEntries(table.TTLByBatch(seconds(ttl))),
			func(r engine.Result[int64, row]) row { return row{r.Key, r.Value.G, r.Value.V} })
	}
	p.add(in.updating(), rows,
		ownColumns+"SELECT id, g, v FROM "+firstBy(in.name, "id", "seq DESC")+" WHERE "+notRemoved+" AND "+alive, name,
		keep)
}

// dedupInEventTime follows each id from one row that passes to the next, with a list of the earlier ones. A row repeats
// one of those if it is less than the TTL away. A row that is over a TTL behind the watermark is late.
func (p *pipeline) dedupInEventTime(in relation) {
	ttl := 1 + p.r.IntN(6)
	query := fmt.Sprintf(`WITH RECURSIVE r AS (SELECT * FROM %[2]s WHERE t >= %[1]s - %[3]d),
		passed(seq, earlier) AS (SELECT min(seq), ',' FROM r GROUP BY id UNION
			SELECT (SELECT x.seq FROM r x WHERE x.id = l.id AND x.seq > l.seq AND NOT EXISTS (
				SELECT 1 FROM r p WHERE p.id = l.id AND (p.seq = l.seq OR instr(earlier, ',' || p.seq || ','))
					AND abs(x.t - p.t) < %[3]d) ORDER BY x.seq LIMIT 1),
				earlier || l.seq || ',' FROM passed JOIN r l USING (seq))
		SELECT %[4]s, id, g, v FROM r WHERE seq IN (SELECT seq FROM passed)`, in.clock.at("batch"), in.name, ttl*1000, hidden)
	p.add(in.traits, engine.Inserts(engine.Dedup(in.stream(), p.name(""), byID.of, engine.TTL(seconds(ttl)))), allColumns+query,
		in.name, fmt.Sprintf("dedup: {by: [id], ttl: %ds}", ttl), keep)
}

func (p *pipeline) dedup(in relation) {
	key, nulls := pick(p.r, byID, byV), p.nullRule()
	keySQL := nulls.dedupKey(key.name, "seq")
	switch {
	case !in.ordered:
	case p.r.IntN(3) == 0:
		p.dedupInEventTime(in)
	case p.r.IntN(2) == 0:
		p.add(in.traits, engine.Inserts(applied(nulls, engine.Dedup(in.stream(), p.name(""), key.of))),
			selectAllOf+firstBy(in.name, keySQL, "seq"), in.name, "dedup: {by: ["+key.name+"]"+nulls.setting()+"}", keep)
	default:
		var expiry []engine.Expiry
		ttl, settings, alive := p.batchTTL()
		if ttl > 0 {
			expiry = append(expiry, engine.TTLByBatch(seconds(ttl)))
		}
		p.add(in.updating(), applied(nulls, engine.DedupLast(in.stream(), p.name(""), key.of, expiry...)),
			ownColumns+"SELECT id, g, v FROM "+firstBy(in.name, keySQL, "seq DESC")+" WHERE "+alive,
			in.name, "dedup: {by: ["+key.name+"], keep: last"+settings+nulls.setting()+"}", keep)
	}
}

// currentRows adds a table or a dedup over the counted rows of a relation, whose key orders them. Go has a top-N for that.
func (p *pipeline) currentRows(in relation) {
	name, order, orderSQL := p.name("_counts"), engine.Descending(wholeRow), "id DESC, v DESC"
	p.stream(name, in.name, "filter: g != nil", "group_by: [id, g, v]", "aggregate: {n: count()}")
	steps := []string{"dedup: {by: [g], keep: last}", keep}
	switch p.r.IntN(3) {
	case 0:
		steps[0], order, orderSQL = "dedup: {by: [g]}", engine.Ascending(wholeRow), "id, v"
	case 1:
		fmt.Fprintf(&p.states, "  %s_table: {latest: {from: %[1]s, key: g}}\n", name)
		name, steps = name+"_table", steps[1:]
	}
	top := engine.TopN(engine.GroupRows(in.rows.Filter(func(r row) bool { return r.G != nil }), byG.of), p.name(""), 1, order)
	p.add(in.updating(), engine.MapRows(top, func(r engine.Ranked[row]) row { return r.Row }),
		ownColumns+"SELECT id, g, v FROM "+firstBy(in.name, "g", orderSQL)+" WHERE g NOT NULL", name, steps...)
}

// summary makes a row of a group's key and the results of two functions.
type summary struct {
	key  field
	x, y function
}

func (p *pipeline) summary() summary {
	return summary{pick(p.r, byID, byG), pick(p.r, functions...), pick(p.r, functions...)}
}

func (s summary) functions() string { return fmt.Sprintf("{x: %q, y: %q}", s.x.yaml, s.y.yaml) }

func (s summary) step() string {
	return fmt.Sprintf(`set: {id: "%s ?? -1", g: "x == nil ? nil : abs(x) %% 3", v: y}`, s.key.name)
}

func (s summary) columns() string {
	return fmt.Sprintf("coalesce(%s, -1), abs(%s) %% 3, %s", s.key.name, s.x.sql, s.y.sql)
}

func (s summary) row(key *int64, a *accumulators) row {
	return row{coalesce(key, -1), apply(s.x.result(a), absMod3), s.y.result(a)}
}

func (p *pipeline) aggregate(in relation) {
	name, s := p.name("_groups"), p.summary()
	p.stream(name, in.name, "group_by: ["+s.key.name+"]", "aggregate: "+s.functions())
	rows := p.aggregateInGo(in, name, s, 0)
	p.add(in.updating(), rows, fmt.Sprintf("%sSELECT %s FROM %s GROUP BY %s", ownColumns, s.columns(), in.name,
		s.key.name),
		name, s.step(), keep)
}

// aggregateInGo adds one of Go's two kinds of aggregates, with a TTL in event time unless that is 0.
func (p *pipeline) aggregateInGo(in relation, name string, s summary, ttl time.Duration) engine.Updating[row] {
	expiring := func(state *engine.State[*int64]) *engine.State[*int64] {
		if ttl > 0 {
			state.TTL(ttl)
		}
		return state
	}
	if in.appendOnly && p.r.IntN(2) == 0 {
		state := expiring(engine.Aggregate(engine.GroupBy(in.stream(), s.key.of), name, allFunctions))
		return engine.MapRows(engine.FromState[accumulators](state), func(r group) row { return s.row(r.Key, &r.Value) })
	}
	state := expiring(engine.AggregateRows(engine.GroupRows(in.rows, s.key.of), name, s.x.measure("x"), s.y.measure("y")))
	return engine.MapRows(engine.FromState[pair](state), func(r engine.Result[*int64, pair]) row {
		return row{coalesce(r.Key, -1), apply(r.Value.X, absMod3), r.Value.Y}
	})
}

func (p *pipeline) batchAggregate(in relation) {
	if !in.appendOnly {
		return
	}
	s := p.summary()
	totals := engine.BatchAggregate[accumulators](engine.GroupBy(in.stream(), s.key.of), p.name(""), allFunctions)
	rows := engine.Map(totals, func(t engine.Total[*int64, accumulators]) row { return s.row(t.Key, &t.Value) })
	p.add(in.untimed(), engine.Inserts(rows),
		fmt.Sprintf("%sSELECT batch, %s FROM %s GROUP BY batch, %s", withBatch, s.columns(), in.name, s.key.name),
		in.name, "group_by: ["+s.key.name+"]", "batch_aggregate: "+s.functions(), s.step(), keep)
}

// order returns an order in which only equal rows tie. Its text is the same in YAML and in SQL.
func (p *pipeline) order() (string, engine.Order[row]) {
	if p.r.IntN(2) == 0 {
		return "v desc, id, g", engine.Descending(byV.of).Then(engine.Ascending(byID.of)).Then(engine.Ascending(byG.of))
	}
	return "id, v desc, g desc",
		engine.Ascending(byID.of).Then(engine.Descending(func(r row) pair { return pair{r.V, r.G} }))
}

func (p *pipeline) topN(in relation) {
	ranks, settings, function, partition := engine.Ranks{N: 1 + p.r.IntN(3)}, "", "row_number", ""
	text, order := p.order()
	if p.r.IntN(3) > 0 {
		ranks.Ties, ranks.Offset = pick(p.r, engine.BreakTies, engine.KeepTies, engine.DenseTies), p.r.IntN(3)
		settings = fmt.Sprintf(", offset: %d, ties: %s", ranks.Offset, []string{"break", "keep", "dense"}[ranks.Ties])
		function = []string{"row_number", "rank", "dense_rank"}[ranks.Ties]
		if ranks.Ties != engine.BreakTies {
			text, order = "v desc", engine.Descending(byV.of)
		}
	}
	var top engine.Updating[engine.Ranked[row]]
	switch {
	case p.r.IntN(3) > 0:
		settings, partition = settings+", per: [g]", "PARTITION BY g"
		top = engine.TopRanks(engine.GroupRows(in.rows, byG.of), p.name(""), ranks, order)
	case settings == "":
		top = engine.TopN(engine.AllRows(in.rows), p.name(""), ranks.N, order)
	default:
		top = engine.TopRanks(engine.AllRows(in.rows), p.name(""), ranks, order)
	}
	id, weight := "id * 4 + n", int64(1)
	if p.r.IntN(3) == 0 { // nothing reads the rank
		id, weight = "id * 4", 0
	}
	rows := engine.MapRows(top, func(r engine.Ranked[row]) row {
		return row{r.Row.ID*4 + weight*int64(r.Rank), r.Row.G, r.Row.V}
	})
	query := fmt.Sprintf("SELECT %s, g, v FROM (SELECT *, %s() OVER (%s ORDER BY %s) AS n FROM %s) WHERE n BETWEEN %d AND %d",
		id, function, partition, text, in.name, ranks.Offset+1, ranks.Offset+ranks.N)
	p.add(in.updating(), rows, ownColumns+query,
		in.name, fmt.Sprintf("top_n: {rows: %d, by: [%s], rank: n%s}", ranks.N, text, settings), "set: {id: "+id+"}", keep)
}

// total adds an aggregate without groups. The filter often leaves it without rows.
func (p *pipeline) total(in relation) {
	name, x, y, least := p.name("_total"), pick(p.r, functions...), pick(p.r, functions...), p.r.Int64N(9)
	p.stream(name, in.name, fmt.Sprintf("filter: (v ?? 0) >= %d", least), "aggregate: "+summary{x: x, y: y}.functions())
	kept := in.rows.Filter(func(r row) bool { return coalesce(r.V, 0) >= least })
	state := engine.AggregateAllRows(kept, name, x.measure("x"), y.measure("y"))
	rows := engine.MapRows(engine.FromState[pair](state), func(r engine.Result[bool, pair]) row { return row{1, r.Value.X, r.Value.Y} })
	p.add(in.updating(), rows, fmt.Sprintf("%sSELECT 1, %s, %s FROM %s WHERE coalesce(v, 0) >= %d", ownColumns, x.sql, y.sql, in.name, least),
		name, "set: {id: 1, g: x, v: y}", keep)
}

// rowFrame returns a frame of some rows or of all, with its YAML setting and its SQL.
func (p *pipeline) rowFrame() (_ engine.Frame, setting, sql string) {
	if n := p.r.IntN(4); n > 0 {
		return engine.Frame{Rows: n}, fmt.Sprintf(", rows: %d", n), fmt.Sprintf("ROWS %d PRECEDING", n-1)
	}
	return engine.Frame{}, "", "ROWS UNBOUNDED PRECEDING"
}

func fromFramed(r engine.Framed[row, pair]) row { return row{r.Row.ID, r.Value.X, r.Value.Y} }

func (p *pipeline) overRows(in relation) {
	f, lag := pick(p.r, withoutDistinct...), 1+p.r.IntN(2)
	text, order := p.order()
	if p.r.IntN(3) == 0 {
		f = function{yaml: "first(id)", sql: "first_value(id)"}
		f.measure = func(name string) engine.Measure[row] { return engine.First(name, idOf, order) }
	}
	frame, setting, frameSQL := p.rowFrame()
	rows := engine.OverRows[pair](engine.GroupRows(in.rows, byG.of), p.name(""), order, frame,
		engine.Lag("x", lag, byV.of), f.measure("y"))
	query := "SELECT id, lag(v, %d) OVER w, %s OVER w FROM %s WINDOW w AS (PARTITION BY g ORDER BY %s %s)"
	p.add(in.updating(), engine.MapRows(rows, fromFramed),
		ownColumns+fmt.Sprintf(query, lag, f.sql, in.name, text, frameSQL),
		in.name, fmt.Sprintf(`over: {per: [g], by: [%s]%s, set: {x: "lag(v, %d)", y: %q}}`, text, setting, lag, f.yaml),
		"set: {g: x, v: y}", keep)
}
