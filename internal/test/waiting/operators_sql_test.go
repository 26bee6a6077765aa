package waiting

import (
	"cmp"
	"fmt"
	"strings"
)

// sql returns the variant in SQL.
func (v variant) sql() string {
	q := v.inSQL(v.settings)
	text := strings.Replace(sqlSources, "'0s'", "'0s'"+q.dedup, 1) + q.statements + `
CREATE MATERIALIZED VIEW paid AS SELECT count(*) n FROM payments;
CREATE MATERIALIZED VIEW billed AS SELECT count(*) n FROM invoices;
CREATE MATERIALIZED VIEW totals `
	if q.emit != "" {
		text += "WITH (emit = '" + q.emit + "'" + optional(", allowed_lateness = '%dm'", q.lateness) +
			") AS SELECT a, b, 1::bigint n FROM (" + q.query + ") r;\n"
	} else {
		text += "AS SELECT a, b, count(*) n FROM (" + q.query + ") r GROUP BY 1, 2;\n"
	}
	if v.isUpdating() {
		return text
	}
	return text + "CREATE TABLE results WITH (connector = 'file', dir = 'results') AS " + q.query + ";\n"
}

const (
	selectSingle = "SELECT i.id a, 0 b FROM invoices i"
	selectPair   = "SELECT coalesce(i.id, 0) a, coalesce(p.id, 0) b FROM invoices i "
)

func interval(n int) string { return fmt.Sprintf("interval '%d minutes'", n) }

func passInSQL(settings) sqlText { return sqlText{query: selectSingle} }

// joinInSQL returns a join of two relations, which are called i and p.
func (s settings) joinInSQL(left, right, on string) sqlText {
	on += map[string]string{"even": " AND (i.id + p.id) % 2 = 0", "later": " AND i.id < p.id"}[s.Condition]
	query := selectPair + s.Kind + " JOIN " + right + " p ON " + on
	if s.Kind == "anti" || s.Kind == "semi" {
		query = selectSingle + " WHERE " + when(s.Kind == "anti", "NOT ") + "EXISTS (SELECT FROM " + right + " p WHERE " + on + ")"
	}
	return sqlText{query: strings.Replace(query, "invoices i", left+" i", 1)}
}

func intervalInSQL(s settings) sqlText {
	if s.OnCopy {
		return sqlText{}
	}
	q := s.boundedJoinInSQL()
	q.emit = when(s.Kind == "full" || s.Condition != "", "final") // otherwise some of those would be unbounded joins
	return q
}

func (s settings) boundedJoinInSQL() sqlText {
	if s.Shape == "window" {
		windowed := func(table string) string {
			return fmt.Sprintf("(SELECT * FROM %s, tumble(at, %s, %s))", table, interval(s.Size), interval(s.Offset))
		}
		return s.joinInSQL(windowed("invoices"), windowed("payments"), "p.k = i.k AND p.window_start = i.window_start")
	}
	first, last := s.matchable(0, 0)
	return s.joinInSQL("invoices", "payments", "p.k = i.k AND p.at BETWEEN i.at + "+interval(first)+" AND i.at + "+interval(last))
}

func unboundedInSQL(s settings) sqlText {
	switch {
	case s.TTL > 0, s.OnCopy:
		return sqlText{}
	case s.NullsDistinct:
		return s.joinInSQL("invoices", "payments", "p.k = i.k")
	}
	return s.joinInSQL("invoices", "payments", "p.k IS NOT DISTINCT FROM i.k")
}

// sumsInSQL returns the sums of some windows, which the column window_start identifies.
func (s settings) sumsInSQL(from string) sqlText {
	if s.ByBatch {
		return sqlText{}
	}
	return sqlText{
		statements: fmt.Sprintf("SET window_retention = '%dm';", s.Retention),
		query:      "SELECT sum(" + when(s.KeepsValues, "DISTINCT ") + "id)::int a, 0 b FROM " + from + " GROUP BY k, window_start",
		lateness:   s.Lateness,
		emit:       cmp.Or(when(s.ShowsOpen, "updates"), when(s.KeepsValues, "final")),
	}
}

func windowsInSQL(s settings) sqlText {
	if s.InMonths {
		size, slide, offset := s.months()
		function := cmp.Or(optional("hop(at, interval '%d months'", slide), "tumble(at")
		options := interval(offset) + optional(", '%s'", s.Zone)
		return s.sumsInSQL(fmt.Sprintf("invoices, %s, interval '%d months', %s)", function, size, options))
	}
	function := "tumble(at, "
	if s.Slide > 0 {
		function = "hop(at, " + interval(s.Slide) + ", "
	}
	options := when(s.Offset > 0, ", "+interval(s.Offset)) + optional(", '%s'", s.Zone)
	return s.sumsInSQL("invoices, " + function + interval(s.Size) + options + ")")
}

func sessionsInSQL(s settings) sqlText {
	return s.sumsInSQL("(SELECT *, session_start(at, " + interval(s.Size) + ") OVER (PARTITION BY k) window_start FROM invoices) s")
}

func dedupInSQL(s settings) sqlText {
	if s.Last {
		return sqlText{}
	}
	options := ", dedup.by = 'k'" + optional(", dedup.ttl = '%dm'", s.TTL) + when(s.ByBatch, ", dedup.ttl_by = 'batch'")
	return sqlText{query: selectSingle, dedup: options}
}

// tableInSQL declares a table with the latest row of each key of a stream.
func tableInSQL(name, stream, options string) string {
	return fmt.Sprintf(`CREATE TABLE %s (id int, k text PRIMARY KEY, at timestamptz)
	WITH (connector = 'file', paths = '%s-*.jsonl', format = 'json', event_time = 'at', lateness = '0s', %s);`, name, stream, options)
}

func ttlInSQL(s settings) sqlText {
	if !s.IsTable {
		return sqlText{}
	}
	options := fmt.Sprintf("ttl = '%dm'", s.TTL) + when(s.ByBatch, ", ttl_by = 'batch'")
	return sqlText{statements: tableInSQL("op", "invoices", options), query: "SELECT id a, 0 b FROM op"}
}

func asOfInSQL(s settings) sqlText {
	return sqlText{
		statements: tableInSQL("latest", "payments", fmt.Sprintf("history = '%dm'", s.Retention)),
		query:      selectPair + s.Kind + " JOIN latest FOR SYSTEM_TIME AS OF i.at p ON p.k = i.k",
	}
}

func overInSQL(s settings) sqlText {
	frame := "ROWS UNBOUNDED"
	switch {
	case s.Size > 0:
		frame = fmt.Sprint("ROWS ", s.Size-1)
	case s.Slide > 0:
		frame = "RANGE " + interval(s.Slide)
	}
	query := "SELECT id a, (sum(id) OVER (PARTITION BY k ORDER BY at " + frame + " PRECEDING))::int b FROM invoices"
	return sqlText{query: query, emit: "final"}
}

func rankingInSQL(s settings) sqlText {
	function := map[string]string{"break": "row_number", "keep": "rank", "dense": "dense_rank"}[s.Kind]
	order := fmt.Sprint("id % ", scores, when(s.Last, " DESC"), when(s.Kind == "break", ", id"))
	ranked := fmt.Sprintf("SELECT id, %s() OVER (PARTITION BY k%s ORDER BY %s) place FROM invoices%s",
		function, when(s.Slide > 0, ", window_start"), order, when(s.Slide > 0, ", tumble(at, "+interval(s.Slide)+")"))
	return sqlText{query: fmt.Sprintf("SELECT id a, %s b FROM (%s) t WHERE place > %d AND place <= %d",
		cmp.Or(when(s.HidesRanks, "0::bigint"), "place"), ranked, s.Offset, s.Offset+s.Size)}
}
