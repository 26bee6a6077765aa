package differential

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/window"
)

// This file holds the operators with two inputs.

// both returns the traits of a relation that has the rows of a and b.
func both(a, b relation) traits {
	t := traits{appendOnly: a.appendOnly && b.appendOnly, joins: max(a.joins, b.joins)}
	t.results = a.results || b.results
	if a.clock != 0 && b.clock != 0 {
		t.clock = a.clock | b.clock
	}
	return t
}

func (p *pipeline) union(in relation) {
	if other := pick(p.r, p.relations...); other.name != in.name {
		p.add(both(in, other), engine.MergeRows(in.rows, other.rows),
			selectAllOf+"(SELECT * FROM "+in.name+" UNION ALL SELECT * FROM "+other.name+")",
			"["+in.name+", "+other.name+"]", keep)
	}
}

// joining is what all joins have in common.
type joining struct {
	left, right relation
	kind        string
	key         field
	traits      // of the results
	nulls       nullRule
	where       bool // a setting in YAML
}

// nullRule is the value of the setting nulls, or empty for the default.
type nullRule string

func (p *pipeline) nullRule() nullRule { return pick[nullRule](p.r, "", "", "equal") }

// setting returns the rule for a step in YAML.
func (n nullRule) setting() string {
	if n == "" {
		return ""
	}
	return ", nulls: " + string(n)
}

// applied gives the rule to the operator in Go that has produced s.
func applied[S interface{ NullsEqual() S }](n nullRule, s S) S {
	if n == "equal" {
		return s.NullsEqual()
	}
	return s
}

// dedupKey returns the key of a deduplication in SQL. id tells the rows apart.
func (n nullRule) dedupKey(key, id string) string {
	if n == "equal" {
		return key
	}
	return fmt.Sprintf("%s, iif(%[1]s IS NULL, %s, NULL)", key, id)
}

// joining chooses a join of in with a relation for which ok is true. It returns false if the results could be too many.
func (p *pipeline) joining(in relation, ok func(relation) bool, kinds ...string) (joining, bool) {
	if !ok(in) {
		return joining{}, false
	}
	j := joining{left: in, right: p.other(ok), key: pick(p.r, byID, byG, byV), nulls: p.nullRule()}
	j.kind = pick(p.r, append(kinds, "inner", "left", "right", "full", "anti")...)
	j.traits = both(in, j.right)
	j.joins = in.joins + j.right.joins + 1
	return j, j.joins <= 2
}

func (j joining) pairs() bool { return j.kind != "semi" && j.kind != "anti" }

// query returns a SELECT of the results. columns precede id, g and v, and may refer to the rows l and r.
func (j joining) query(columns, left, right, on string) string {
	on = fmt.Sprintf("l.%s IS r.%[1]s AND %s", j.key.name, on)
	if j.nulls != "equal" {
		on += " AND l." + j.key.name + " NOT NULL"
	}
	if j.where {
		on += " AND l.id <= coalesce(r.v, 3)"
	}
	switch j.kind {
	case "semi":
		return fmt.Sprintf("SELECT %s id, g, v FROM %s l WHERE EXISTS (SELECT 1 FROM %s r WHERE %s)", columns, left,
			right, on)
	case "anti":
		return fmt.Sprintf("SELECT %s l.id, l.g, l.v FROM %s l LEFT JOIN %s r ON %s WHERE r.id IS NULL", columns, left,
			right, on)
	}
	return fmt.Sprintf("SELECT %s coalesce(l.id, r.id), r.g, l.v FROM %s l %s JOIN %s r ON %s", columns, left, j.kind,
		right, on)
}

func (j joining) steps(settings string) []string {
	step := fmt.Sprintf("join: {with: %s, on: {%s: %[2]s}, kind: %s%s", j.right.name, j.key.name, j.kind, settings)
	step += j.nulls.setting()
	if j.where {
		step += `, where: "id <= (r.v ?? 3)"`
	}
	switch {
	case j.where && !j.pairs():
		return []string{step + ", as: r}", keep}
	case !j.pairs():
		return []string{step + "}", keep}
	}
	return []string{step + ", as: r}", `set: {id: "id ?? r.id", g: r.g}`, keep}
}

// These make the result of a full, an inner, a left and a right join.

func fullRow(l, r *row) (joined row) {
	if r != nil {
		joined.ID, joined.G = r.ID, r.G
	}
	if l != nil {
		joined.ID, joined.V = l.ID, l.V
	}
	return joined
}

func innerRow(l, r row) row      { return fullRow(&l, &r) }
func leftRow(l row, r *row) row  { return fullRow(&l, r) }
func rightRow(l *row, r row) row { return fullRow(l, &r) }

func (p *pipeline) join(in relation) {
	j, ok := p.joining(in, func(relation) bool { return true }, "semi")
	if !ok {
		return
	}
	left, right, on, settings := j.left.name, j.right.name, "true", ", unbounded: true"
	var ttl []engine.Expiry
	if j.appendOnly && p.r.IntN(2) == 0 {
		n := 1 + p.r.IntN(4)
		stamp, now := "batch * 1000", func(batch string) string { return batch + " * 1000" }
		settings += fmt.Sprintf(", ttl: %ds", n)
		if j.clock != 0 && p.r.IntN(2) == 0 {
			stamp, now, ttl = "max(t, "+j.clock.at("batch")+")", j.clock.at, append(ttl, engine.TTL(seconds(n)))
		} else {
			settings, ttl = settings+", ttl_by: batch", append(ttl, engine.TTLByBatch(seconds(n)))
		}
		side := fmt.Sprintf("(SELECT *, %s + %d AS expires FROM %%s WHERE expires > %s)", stamp, n*1000, now(lastBatch))
		if j.kind == "inner" { // its pairs stay
			side = fmt.Sprintf("(SELECT *, %s + %d AS expires FROM %%s)", stamp, n*1000)
			on = "min(l.expires, r.expires) > " + now("max(l.batch, r.batch)")
		}
		left, right = fmt.Sprintf(side, left), fmt.Sprintf(side, right)
	}
	var rows engine.Updating[row]
	kind := j.kind
	if p.r.IntN(2) == 0 {
		j.nulls, j.where, kind = pick(p.r, j.nulls, "distinct"), p.r.IntN(3) > 0, "matching"
	}
	switch a, b, name, key := j.left.rows, j.right.rows, p.name(""), j.key.of; kind {
	case "matching":
		rows = j.matching(name, ttl)
	case "inner":
		rows = engine.JoinRows(a, b, name, key, key, innerRow, ttl...)
	case "left":
		rows = engine.LeftJoinRows(a, b, name, key, key, leftRow, ttl...)
	case "right":
		rows = engine.RightJoinRows(a, b, name, key, key, rightRow, ttl...)
	case "full":
		rows = engine.FullJoinRows(a, b, name, key, key, fullRow, ttl...)
	case "semi":
		rows = engine.SemiJoinRows(a, b, name, key, key, ttl...)
	default:
		rows = engine.AntiJoinRows(a, b, name, key, key, ttl...)
	}
	if kind != "matching" {
		rows = applied(j.nulls, rows)
	}
	out, query := j.updating(), ownColumns+j.query("", left, right, on)
	if j.appendOnly && j.kind == "inner" {
		out, query = j.untimed(), withBatch+j.query("max(l.batch, r.batch),", left, right, on)
	}
	p.add(out, rows, query, in.name, j.steps(settings)...)
}

// matching is the unbounded join in Go if it has further settings.
func (j joining) matching(name string, ttl []engine.Expiry) engine.Updating[row] {
	m := engine.MatchRows(j.left.rows, j.right.rows, j.key.of, j.key.of)
	if j.where {
		m = m.Where(func(l, r row) bool { return l.ID <= coalesce(r.V, 3) })
	}
	if len(ttl) > 0 {
		m = m.Expire(ttl[0])
	}
	return j.joinMatching(m, name)
}

func (j joining) joinMatching(m engine.Matching[*int64, row, row], name string) engine.Updating[row] {
	switch j.nulls {
	case "equal":
		m = m.NullsEqual()
	case "distinct":
		m = m.NullsDistinct()
	}
	switch j.kind {
	case "inner":
		return fromPairs(m.Inner(name), innerRow)
	case "left":
		return fromPairs(m.Left(name), leftRow)
	case "right":
		return fromPairs(m.Right(name), rightRow)
	case "full":
		return fromPairs(m.Full(name), fullRow)
	case "semi":
		return m.Semi(name)
	}
	return m.Anti(name)
}

func fromPairs[A, B any](pairs engine.Updating[engine.Pair[A, B]], f func(A, B) row) engine.Updating[row] {
	return engine.MapRows(pairs, func(p engine.Pair[A, B]) row { return f(p.Left, p.Right) })
}

func (p *pipeline) batchJoin(in relation) {
	j, ok := p.joining(in, func(r relation) bool { return r.appendOnly })
	if !ok {
		return
	}
	var s engine.Stream[row]
	b := j.right.stream()
	if j.nulls == "" {
		j.nulls = pick[nullRule](p.r, "", "distinct")
	}
	switch a, key := j.left.stream(), j.key.of; j.kind {
	case "inner":
		s = engine.BatchJoin(a, b, key, key, innerRow)
	case "left":
		s = engine.BatchLeftJoin(a, b, key, key, leftRow)
	case "right":
		s = engine.BatchRightJoin(a, b, key, key, rightRow)
	case "full":
		s = engine.BatchFullJoin(a, b, key, key, fullRow)
	default:
		s = engine.BatchAntiJoin(a, b, key, key)
	}
	query := j.query("coalesce(l.batch, r.batch),", j.left.name, j.right.name, "l.batch = r.batch")
	p.add(j.untimed(), engine.Inserts(applied(j.nulls, s)), withBatch+query, in.name, j.steps(", per_batch: true")...)
}

// intervalJoin emits a pair with its later row, and an unmatched row when the watermark has passed its deadline.
func (p *pipeline) intervalJoin(in relation) {
	j, ok := p.joining(in, func(r relation) bool { return r.clock != 0 })
	if !ok {
		return
	}
	var s engine.Stream[row]
	var settings string
	if j.nulls == "" {
		j.nulls = pick[nullRule](p.r, "", "distinct")
	}
	lower := p.r.IntN(7) - 4
	upper, size := lower+p.r.IntN(6), 2+p.r.IntN(5)
	mode := pick(p.r, "within", "between", "window")
	switch {
	case mode == "within" || j.kind == "anti": // Go has anti joins only with one bound
		upper = p.r.IntN(5)
		mode, lower, settings, s = "within", -upper, fmt.Sprintf(", within: %ds", upper), j.within(seconds(upper))
	case mode == "between":
		a, b := j.sides()
		settings = fmt.Sprintf(", between: [%ds, %ds]", lower, upper)
		s = engine.JoinBetween(a, b, seconds(lower), seconds(upper), fullRow)
	default:
		a, b := j.sides()
		settings = fmt.Sprintf(", window: {tumbling: %ds}", size)
		s = engine.JoinWindows(a, b, window.Tumbling(seconds(size)), fullRow)
	}
	on := fmt.Sprintf("r.t - l.t BETWEEN %d AND %d", lower*1000, upper*1000)
	deadline := fmt.Sprintf("coalesce(l.t + %d, r.t + %d)", max(upper, 0)*1000, max(-lower, 0)*1000)
	if mode == "window" {
		end := func(t string) string { return fmt.Sprintf("(%s / %d + 1) * %[2]d", t, size*1000) }
		on, deadline = end("l.t")+" = "+end("r.t"), end("coalesce(l.t, r.t)")+" - 1"
	}
	columns := fmt.Sprintf("coalesce(max(l.batch, r.batch), %s) AS emitted, coalesce(max(l.t, r.t), %s),",
		j.clock.reaches(deadline+" + 1", "coalesce(l.batch, r.batch)"), deadline)
	query := j.query(columns, j.clock.onTime(j.left), j.clock.onTime(j.right), on)
	p.add(j.ofResults(), engine.Inserts(applied(j.nulls, s)), withTime+"SELECT * FROM ("+query+") WHERE emitted NOT NULL", in.name,
		j.steps(settings)...)
}

func (j joining) within(d time.Duration) engine.Stream[row] {
	a, b, key := j.left.stream(), j.right.stream(), j.key.of
	switch j.kind {
	case "inner":
		return engine.Join(a, b, d, key, key, innerRow)
	case "left":
		return engine.LeftJoin(a, b, d, key, key, leftRow)
	case "right":
		return engine.RightJoin(a, b, d, key, key, rightRow)
	case "full":
		return engine.FullJoin(a, b, d, key, key, fullRow)
	}
	return engine.AntiJoin(a, b, d, key, key)
}

func (j joining) sides() (a, b *engine.Side[*int64, row]) {
	side := func(r relation, mayBeAbsent bool) *engine.Side[*int64, row] {
		if mayBeAbsent {
			return engine.Outer(engine.GroupBy(r.stream(), j.key.of))
		}
		return engine.Inner(engine.GroupBy(r.stream(), j.key.of))
	}
	return side(j.left, j.kind == "right" || j.kind == "full"), side(j.right, j.kind == "left" || j.kind == "full")
}

func idOf(r row) int64 { return r.ID }

// withFound replaces g by the v of the row that a lookup has found.
func withFound(r row, found *row) row {
	r.G = nil
	if found != nil {
		r.G = found.V
	}
	return r
}

func lookupSteps(table, settings string) []string {
	return []string{"lookup: {state: " + table + ", key: id, as: f" + settings + "}", "set: {g: f.v}", keep}
}

func (p *pipeline) staticLookup(in relation) {
	if p.static == nil {
		fmt.Fprintf(&p.states, "  %s: {static: {file: {paths: [%[1]s]}, decode: json, "+
			"types: {id: int, v: int}, key: id}}\n", staticTable)
		p.static = new(engine.Static(p.golang, staticTable, file.Paths(staticTable), codec.StdJSON[record](),
			func(r record) int64 { return r.ID }))
	}
	rows := engine.LookupRows(in.rows, *p.static, idOf, func(r row, found *record) row {
		if found == nil {
			return withFound(r, nil)
		}
		return withFound(r, &row{V: found.V})
	})
	query := fmt.Sprintf("SELECT %s, id, iif(id >= 0 AND id < %d, 7 - id, NULL), v FROM %s", hidden, staticRows,
		in.name)
	p.add(in.traits, rows, allColumns+query, in.name, lookupSteps(staticTable, "")...)
}

// version is the v that the first of a table's rows in some order leaves to the id of the row l.
func version(table relation, where, order string) string {
	return fmt.Sprintf("(SELECT iif(%s, v, NULL) FROM %s WHERE id = l.id AND %s ORDER BY %s LIMIT 1)",
		notRemoved, table.name, where, order)
}

// tableLookup sees a table as the row's batch has left it. For an updating input that is not a function of the current
// rows, so the result is then ignored: the rows must only keep their identities.
func (p *pipeline) tableLookup(in relation) {
	from := p.other(func(r relation) bool { return r.ordered })
	name, table := p.latest(from, "")
	if !in.appendOnly {
		p.add(in.traits, engine.LookupRows(in.rows, table, idOf, func(r row, _ *row) row { return r }),
			selectAllOf+in.name, in.name, lookupSteps(name, "")[0], keep)
		return
	}
	query := fmt.Sprintf("SELECT %s, id, %s, v FROM %s l", hidden, version(from, "batch <= l.batch", "seq DESC"),
		in.name)
	p.add(in.traits, engine.LookupRows(in.rows, table, idOf, withFound), allColumns+query, in.name,
		lookupSteps(name, "")...)
}

// asOfLookup finds the version at a row's time, among those that have arrived when the row stops waiting. Only a
// row that arrives behind the watermark can be late afterwards.
func (p *pipeline) asOfLookup(in relation) {
	if in.operator != "source" { // only those have the field at
		return
	}
	from := p.other(func(r relation) bool { return r.ordered })
	name, table := p.latest(from, ", history: 1h")
	rows := engine.LookupAsOf(in.stream(), table.History(time.Hour), p.name(""), idOf, withFound)
	out := both(in, from).ofResults()
	query := fmt.Sprintf("SELECT emitted, t, t < %s, id, %s, v FROM (SELECT *, %s AS emitted FROM %s) l WHERE emitted NOT NULL",
		out.clock.at("l.batch"), version(from, "t <= l.t AND batch <= emitted", "t DESC, seq DESC"),
		from.clock.reaches("t + 1", "batch"), in.name)
	p.add(out, engine.Inserts(rows), "(batch, t, late, id, g, v) "+query, in.name, lookupSteps(name, ", as_of: at")...)
}
