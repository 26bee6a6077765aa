package losses

import (
	"fmt"
	"slices"
	"strings"
)

// sql returns the file of a design, with a statement to a line.
func (d design) sql() string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+";\n", args...) }
	const options = "connector = 'file', format = 'json', event_time = 'at', lateness = '0s'"
	line("CREATE TABLE orders (id %s, k %s, g int, v %s, at timestamptz) WITH (%s, paths = 'orders-*.jsonl'%s)",
		numberTypes[d.idType], numberTypes[d.keyType], numberTypes[d.valueType], options,
		either(d.dedup.kind == dedup, ", dedup.by = '"+d.dedup.key("id")+"'", ""))
	line("CREATE TABLE payments (k %s, v int, at timestamptz) WITH (%s, paths = 'payments-*.jsonl')", numberTypes[d.keyType], options)
	line("CREATE TABLE fees (k %s PRIMARY KEY, fee0 int%s) "+
		"WITH (connector = 'file', format = 'json', paths = 'fees-*.jsonl', load = 'first')",
		numberTypes[d.keyType], either(d.readsSecondFee(), ", fee1 int", ""))
	line("CREATE MATERIALIZED VIEW paid AS SELECT k, sum(v) AS v, max(at) AS at FROM payments GROUP BY k")
	for _, r := range d.recipients() {
		query := d.query(r)
		switch {
		case r.isSink:
			line("CREATE TABLE %[1]s WITH (connector = 'file', dir = 'out/%[1]s'%s) AS %s", r, either(r.isSummary, ", changes.op = 'op'", ""), query)
		case r.isSummary:
			line("CREATE MATERIALIZED VIEW %s AS %s", r, query)
		default:
			line("CREATE MATERIALIZED VIEW %s WITH (emit = 'final') AS %s", r, query)
		}
	}
	return b.String()
}

func (d design) readsSecondFee() bool {
	return slices.ContainsFunc(d.chains[:], func(c chain) bool { return slices.Contains(c.steps[:], operator{kind: lookup, n: 1}) })
}

// query returns that of a recipient. It reads the views of its chain if the design has them.
func (d design) query(r recipient) string {
	c := d.chains[r.chain]
	view := recipient{chain: r.chain, isSummary: r.isSummary}
	switch {
	case r.isSink && d.has(view):
		return d.selectAll(view)
	case r.isSummary:
		rows := d.query(recipient{chain: r.chain, isSink: true})
		return c.summary.sql(c.summary.filter.sql(rows), either(r.isSink, "v", c.summary.column()))
	}
	query := "SELECT k, g, v, at FROM orders"
	for _, o := range c.steps {
		query = o.sql(query)
	}
	return query
}

// selectAll returns a query of a view, whose columns have the same names in every design.
func (d design) selectAll(view recipient) string {
	if view.isSummary {
		return fmt.Sprintf("SELECT k, g, %s AS v, n FROM %s", d.chains[view.chain].summary.column(), view)
	}
	return fmt.Sprint("SELECT k, g, v, at FROM ", view)
}

func (s summary) column() string { return either(s.isRenamed, "amount", "total") }

func (o operator) key(first string) string { return first + either(o.byRegion, ", g", "") }

// sql applies the operator to a query. Both have the columns k, g, v and at.
func (o operator) sql(query string) string {
	from := "FROM (" + query + ") s"
	span := fmt.Sprintf("interval '%d minutes'", o.minutes)
	key := o.key("k")
	sums := "SELECT k, " + either(o.byRegion, "g", "0 AS g") + ", sum(v) AS v, "
	switch o.kind {
	case filter:
		return fmt.Sprintf("SELECT * %s WHERE v %% 4 <> %d", from, o.n)
	case lookup:
		return fmt.Sprintf("SELECT s.k, g, v + fee%d AS v, at %s JOIN fees FOR SYSTEM_TIME AS OF proctime() f ON f.k = s.k", o.n, from)
	case join:
		return fmt.Sprintf("SELECT s.k, g, s.v + coalesce(p.v, 0) AS v, s.at %s %s payments p "+
			"ON p.k = s.k AND p.at BETWEEN s.at - interval '%d minutes' AND s.at + %s", from, either(o.isLeft, "LEFT JOIN", "JOIN"), prepayment, span)
	case tumble:
		return fmt.Sprintf("%swindow_start AS at %s, tumble(at, %s) GROUP BY %s, window_start", sums, from, span, key)
	case session:
		return fmt.Sprintf("%[1]ssince AS at FROM (SELECT *, session_start(at, %[3]s) OVER (PARTITION BY %[4]s) AS since %[2]s) s GROUP BY %[4]s, since",
			sums, from, span, key)
	case over:
		return fmt.Sprintf("SELECT k, g, sum(v) OVER (PARTITION BY %s ORDER BY at, g, v ROWS %d PRECEDING) AS v, at %s", key, o.n, from)
	case windowRanking:
		return fmt.Sprintf("SELECT k, g, v, window_start AS at FROM (SELECT *, row_number() OVER (PARTITION BY %s, window_start ORDER BY v DESC, g) "+
			"AS place %s, tumble(at, %s)) s WHERE place <= %d", key, from, span, o.n)
	default:
		return query
	}
}

// sql applies the summary to a query. The result has the columns k, g and n, and the value under a given name.
func (s summary) sql(query, column string) string {
	if s.aggregates {
		query = fmt.Sprintf("SELECT k, %s, sum(v) AS %s, %s AS n FROM (%s) s GROUP BY k%s%s",
			either(s.byRegion, "g", "0 AS g"), column, either(s.counts, "count(*)", "0::bigint"), query,
			either(s.byRegion, ", g", ""), either(s.minTotal > 0, fmt.Sprint(" HAVING sum(v) >= ", s.minTotal), ""))
	} else {
		query = fmt.Sprintf("SELECT k, g, v AS %s, 0::bigint AS n FROM (%s) s", column, query)
	}
	if s.top == 0 {
		return query
	}
	return fmt.Sprintf("SELECT k, g, %[1]s, n FROM (SELECT *, row_number() OVER (PARTITION BY k ORDER BY %[1]s DESC, g) AS place FROM (%[2]s) s) s "+
		"WHERE place <= %[3]d", column, query, s.top)
}
