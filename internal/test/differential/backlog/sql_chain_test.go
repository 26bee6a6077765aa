//go:build realsql

package backlog

import (
	"fmt"
	"strings"
	"time"
)

// sqlChain is a generated chain of views with its input. Each view has the columns k, v and at, and is written twice:
// with the spellings that bound its state, and in plain SQL.
type sqlChain struct {
	dice
	input input
	rules *table // nil until the table that changes is used

	bounded, plain strings.Builder
	views          int

	shortRetention bool
	showsOpen      bool // the view result has emit = 'updates', and the sink upserted reads it
}

// sqlStep returns a query in both forms. It reads the previous view under the name $in.
type sqlStep func(*sqlChain) (bounded, plain string)

// A chain begins with its as-of lookups, because they need the event time of the source.
var (
	firstSteps = []sqlStep{(*sqlChain).lookUpNow, (*sqlChain).lookUpAsOf, (*sqlChain).lookUpAsOf}
	laterSteps = []sqlStep{
		(*sqlChain).lookUpNow, (*sqlChain).over, (*sqlChain).window, (*sqlChain).bestOfWindow,
		(*sqlChain).intervalJoin, (*sqlChain).intervalJoin,
	}
)

// generateSQL returns a chain that ends in the view result, and in the sink appended.
func generateSQL(seed uint64) *sqlChain {
	c := &sqlChain{dice: newDice(seed, 2)}
	c.shortRetention = c.sometimes(4, "short retention")
	if c.shortRetention {
		c.bounded.WriteString("SET window_retention = '1s';\n")
	}
	c.table(fixed, "k bigint PRIMARY KEY, v bigint", "json", "load = 'first'")
	last := c.stream("a", mainSize)
	if c.sometimes(5, "union") {
		union := "SELECT * FROM " + last + " UNION ALL SELECT * FROM " + c.stream("another", sideSize)
		last = c.view(union, union)
	}
	last = c.extend(last, firstSteps, c.r.IntN(3))
	mayBeFinal := false             // a step before the last windows may refuse an allowed lateness
	if c.sometimes(6, "sessions") { // which take only the event time of a source, and allow no windows after them
		last = c.lastWindows(last, (*sqlChain).sessions)
		c.showsOpen = c.sometimes(2, "open sessions")
	} else {
		steps := c.r.IntN(4)
		mayBeFinal = steps > 0
		last = c.extend(last, laterSteps, steps)
		c.showsOpen = c.sometimes(4, "open windows")
		if c.showsOpen { // earlier windows must be in a materialized view
			stored := c.declareView(true, "TABLE "+last, "TABLE "+last)
			last = c.lastWindows(stored, (*sqlChain).window)
		}
	}
	if c.rules == nil && c.sometimes(3, "table without lookups") {
		c.declareTable(false)
	}
	result := "SELECT k, v, extract(epoch FROM at)::bigint AS at, at AS since FROM " + last
	if c.showsOpen && c.sometimes(3, "condition on open windows") { // rows come and go as their values grow
		result += " WHERE v % 3 > 0"
	}
	fmt.Fprintf(&c.plain, "CREATE VIEW result AS %s;\n", result)
	if c.showsOpen {
		choices := []string{"", ", allowed_lateness = '6s'", ", early_results = '3s'", ", allowed_lateness = '1s', early_results = '1h'"}
		if mayBeFinal {
			choices[1] = ""
			choices[3] = ", early_results = '1h'"
		}
		panes := pick(c.r, choices...)
		fmt.Fprintf(&c.bounded, "CREATE MATERIALIZED VIEW result WITH (emit = 'updates'%s) AS %s;\n", panes, result)
		c.bounded.WriteString("CREATE TABLE upserted WITH (connector = 'kafka', brokers = '127.0.0.1:1', topic = 'upserted',\n" +
			"  key = 'k, since') AS SELECT * FROM result;\n" +
			"CREATE TABLE changes WITH (connector = 'file', dir = 'changes', changes.op = 'op') AS SELECT * FROM result;\n")
	} else {
		fmt.Fprintf(&c.bounded, "CREATE MATERIALIZED VIEW result WITH (emit = 'final') AS %s;\n", result)
	}
	fmt.Fprintf(&c.bounded, "CREATE TABLE appended WITH (connector = 'file', dir = 'out', emit = 'final') AS %s;\n", result)
	return c
}

// extend adds n views to the last one, and returns the new last one.
func (c *sqlChain) extend(last string, steps []sqlStep, n int) string {
	for range n {
		bounded, plain := pick(c.r, steps...)(c)
		last = c.view(strings.ReplaceAll(bounded, "$in", last), strings.ReplaceAll(plain, "$in", last))
	}
	return last
}

// lastWindows adds a plain view with windows, so that the option emit of its readers applies to it.
func (c *sqlChain) lastWindows(last string, step sqlStep) string {
	bounded, plain := step(c)
	return c.declareView(false, strings.ReplaceAll(bounded, "$in", last), strings.ReplaceAll(plain, "$in", last))
}

func (c *sqlChain) table(name, columns, format, options string) {
	fmt.Fprintf(&c.bounded, "CREATE TABLE %s (%s)\n"+
		"  WITH (connector = 'kafka', brokers = '127.0.0.1:1', topics = '%[1]s', format = '%[3]s', %[4]s);\n",
		name, columns, format, options)
	fmt.Fprintf(&c.plain, "CREATE VIEW %s AS SELECT * FROM records WHERE source = '%[1]s';\n", name)
}

// view declares a view, and returns its name.
func (c *sqlChain) view(bounded, plain string) string {
	return c.declareView(c.sometimes(5, "stored view"), bounded, plain)
}

func (c *sqlChain) declareView(isStored bool, bounded, plain string) string {
	c.views++
	name := fmt.Sprint("v", c.views)
	if isStored {
		fmt.Fprintf(&c.bounded, "CREATE MATERIALIZED VIEW %s WITH (emit = 'final') AS %s;\n", name, bounded)
	} else {
		fmt.Fprintf(&c.bounded, "CREATE VIEW %s AS %s;\n", name, bounded)
	}
	fmt.Fprintf(&c.plain, "CREATE VIEW %s AS %s;\n", name, plain)
	return name
}

// eventTime chooses how a source declares its event time. It returns the columns and options for that, and the
// expression that reads the time. Change events have no nested columns.
func (c *sqlChain) eventTime(captured bool) (columns, options, at string) {
	switch {
	case c.sometimes(4, "computed time"):
		return "at bigint, t timestamptz GENERATED ALWAYS AS (to_timestamp(at)) STORED",
			"event_time = 't', compute_generated = true", "t"
	case !captured && c.sometimes(3, "nested time"):
		return `"meta.at" timestamptz`, `event_time = 'meta.at', "types.meta.at" = 'timestamp_s'`, `"meta.at"`
	}
	return "at timestamptz", "event_time = 'at', types.at = 'timestamp_s'", "at"
}

// stream adds a source, and returns the view of its rows.
func (c *sqlChain) stream(name string, size int) string {
	s := c.input.addStream(c.dice, name, size)
	columns, options, at := c.eventTime(false)
	options += fmt.Sprintf(", lateness = '%ds'", s.lateness)
	if s.tombstones {
		options += ", tombstones = 'skip'"
	}
	dedup, plain := c.dedup(s, "(SELECT * FROM "+name+" WHERE NOT tombstone)")
	s.finish(c.dice)
	c.table(name, "lane bigint, k bigint, v bigint, "+columns, "json", options+dedup)
	return c.view("SELECT k, v, "+at+" AS at FROM "+name+" WHERE k >= 0", "SELECT k, v, at FROM "+plain+" s WHERE k >= 0")
}

// dedup may deduplicate the records of a source. It returns the options for that, and the plain subquery.
func (c *sqlChain) dedup(s *source, records string) (options, plain string) {
	ttl := pick[int64](c.r, 1, 4, 15)
	firsts := "(SELECT DISTINCT ON (lane, k) * FROM " + records + " r ORDER BY lane, k, position)"
	distinct := "(SELECT DISTINCT k, v, at FROM " + records + " r)"
	kinds := []string{"none", "none", "in a partition", "in a partition, ttl", "across partitions", "across partitions, ttl"}
	switch c.oneOf("dedup", kinds...) {
	case "in a partition":
		return ", dedup.by = 'lane, k'", firsts
	case "in a partition, ttl":
		return fmt.Sprintf(", dedup.by = 'lane, k', dedup.ttl = '%ds'", ttl), fmt.Sprintf(`(
			WITH RECURSIVE kept AS (
				SELECT *, ARRAY[at] AS passed FROM %s f
				UNION ALL SELECT later.*, passed || later.at FROM kept, LATERAL (
					SELECT * FROM %s r WHERE (lane, k) = (kept.lane, kept.k) AND position > kept.position
					AND NOT EXISTS (SELECT FROM unnest(passed) p WHERE abs(extract(epoch FROM r.at - p)) < %d)
					ORDER BY position LIMIT 1) later)
			TABLE kept)`, firsts, records, ttl)
	case "across partitions":
		repeatValues(s, end)
		return ", dedup.by = 'k, v'", distinct
	case "across partitions, ttl":
		repeatValues(s, min(ttl, 2))
		return fmt.Sprintf(", dedup.by = 'k, v', dedup.ttl = '%ds'", min(ttl, 2)), distinct
	}
	return "", records
}

// repeatValues makes the values of a key equal if and only if their times are a multiple of the period apart. With that
// period as its TTL, a dedup drops only exact copies, so it does not matter which partition is read first.
func repeatValues(s *source, period int64) {
	for _, p := range s.partitions {
		for i, r := range p.records {
			p.records[i].V = mix((r.At-start+period)%period, 1000*r.K)
		}
	}
}

// joined begins a query that mixes the values of s and r.
func (c *sqlChain) joined() string {
	return fmt.Sprintf("SELECT s.v %% %d AS k, (s.v * 31 + coalesce(r.v, 0)) %% %d AS v, s.at FROM $in s %s ",
		keys, modulus, pick(c.r, "JOIN", "LEFT JOIN"))
}

// lookupCondition equates the keys. At times the key can be null, or a further condition follows.
func (c *sqlChain) lookupCondition() string {
	return " r ON r.k = " + pick(c.r, "s.k", "s.k", "nullif(s.k, 0)", "s.k AND (s.v + r.v) % 4 > 0")
}

func (c *sqlChain) lookUpNow() (bounded, plain string) {
	c.drawn.note("proctime", true)
	table := fixed
	if c.sometimes(3, "keyed view") {
		table = fmt.Sprint("keyed", c.views)
		view := fmt.Sprintf("VIEW %s AS SELECT k %% %d AS k, sum(v)::bigint AS v FROM fixed GROUP BY 1;\n", table, keys)
		c.bounded.WriteString("CREATE MATERIALIZED " + view)
		c.plain.WriteString("CREATE " + view)
	}
	query := c.joined() + table
	on := c.lookupCondition()
	return query + " FOR SYSTEM_TIME AS OF proctime()" + on, query + on
}

// declareTable adds the table that changes, and a view of its rows.
func (c *sqlChain) declareTable(needsHistory bool) {
	t := c.input.addTable(c.dice, needsHistory)
	c.rules = t
	columns, options, _ := c.eventTime(t.captured)
	options += fmt.Sprintf(", lateness = '%ds'", t.lateness)
	deletes := "false"
	if t.removes {
		options += ", remove = '" + removal + "'"
		deletes = "v % 4 = 1"
	}
	if t.history > 0 {
		options += fmt.Sprintf(", history = '%s'", t.history)
	}
	if t.ttl > 0 {
		options += fmt.Sprintf(", ttl = '%s'", t.ttl)
	}
	format := "json"
	if t.captured {
		format = "debezium"
	} else if c.sometimes(3, "trusted tombstone keys") {
		options += ", tombstone_keys = 'trust'"
	}
	c.table(rules, "k bigint PRIMARY KEY, v bigint, "+columns, format, options)
	c.bounded.WriteString("CREATE MATERIALIZED VIEW current_rules AS\n" +
		"  SELECT k, v, 0::bigint AS at FROM rules WHERE k >= 0;\n")
	// The first tombstone that follows a version ends it: at its timestamp, but after all versions that precede it.
	fmt.Fprintf(&c.plain, `CREATE VIEW versions AS
		SELECT k, v, position, at AS since, %s AS deletes, (
			SELECT greatest(t.stamp, interval '1 microsecond' + (
				SELECT max(e.at) FROM rules e WHERE e.k = t.k AND e.position < t.position AND NOT e.tombstone))
			FROM rules t WHERE t.k = r.k AND t.position > r.position AND t.tombstone ORDER BY t.position LIMIT 1) AS until
		FROM rules r WHERE NOT tombstone;
		`, deletes)
}

func (c *sqlChain) lookUpAsOf() (bounded, plain string) {
	c.drawn.note("as of", true)
	if c.rules == nil {
		c.declareTable(true)
	}
	const version = `LATERAL (SELECT k, v FROM (
		SELECT DISTINCT ON (k) * FROM versions WHERE since <= s.at
		ORDER BY k, since DESC, position DESC) found WHERE NOT deletes AND (until IS NULL OR until > s.at))`
	query := c.joined()
	on := c.lookupCondition()
	return query + "rules FOR SYSTEM_TIME AS OF s.at" + on, query + version + on
}

// over breaks ties wherever their order would change the result.
func (c *sqlChain) over() (bounded, plain string) {
	const window = "OVER (PARTITION BY k ORDER BY at"
	value := fmt.Sprintf("v * 31 + coalesce(lag(v, %d) %s, v), 0)", 1+c.r.IntN(2), window)
	if !c.sometimes(3, "lag") {
		c.drawn.note("over", true)
		value = pick(c.r,
			"v + sum(v) "+window+" RANGE interval '5s' PRECEDING)",
			"v + max(v) "+window+" RANGE interval '15s' PRECEDING)",
			"v + sum(v) "+window+")",
			"v + row_number() "+window+", v)",
			"v + sum(v) "+window+", v DESC ROWS 2 PRECEDING)")
	}
	query := fmt.Sprintf("SELECT k, (%s)::bigint %% %d AS v, at FROM $in", value, modulus)
	return query, query
}

// windows returns a function that gives each row its windows, and the plain subquery that does the same. bounds are
// the columns over which any further window can close. The start of a window in a zone is not among them.
func (c *sqlChain) windows() (bounded, plain string, bounds []string) {
	if c.sometimes(4, "months") {
		bounded, plain = c.months()
		return bounded, plain, []string{"window_end"}
	}
	slide := pick(c.r, 4, 6, 12)
	size := slide * pick(c.r, 1, 1, 2, 8)
	call := fmt.Sprintf("tumble(at, interval '%ds'", size)
	if slide < size {
		call = fmt.Sprintf("hop(at, interval '%ds', interval '%ds'", slide, size)
	}
	offset := 0
	if c.sometimes(2, "offset") {
		offset = pick(c.r, 1, 3, -1)
		call += fmt.Sprintf(", interval '%ds'", offset)
	}
	windows := fmt.Sprintf("LATERAL (SELECT s AS window_start, s + interval '%[2]ds' AS window_end "+
		"FROM generate_series(date_bin('%[1]ds', at, to_timestamp(%[3]d)), at - interval '%[2]ds', '-%[1]ds') s "+
		"WHERE at < s + interval '%[2]ds') w", slide, size, offset)
	return call + ")", windows, []string{"window_start", "window_end"}
}

// months is windows for calendar months.
func (c *sqlChain) months() (bounded, plain string) {
	size := pick(c.r, 1, 2)
	offset := fmt.Sprintf("interval '%ds'", monthOffset/time.Second)
	call := fmt.Sprintf("hop(at, interval '1 month', interval '%d months', %s, '%s')", size, offset, monthZone)
	windows := fmt.Sprintf("LATERAL (SELECT (s + %[1]s) AT TIME ZONE '%[2]s' AS window_start, "+
		"(s + interval '%[3]d months' + %[1]s) AT TIME ZONE '%[2]s' AS window_end FROM generate_series(0, %[3]d - 1) back, "+
		"LATERAL (SELECT date_trunc('month', (at AT TIME ZONE '%[2]s') - %[1]s) - back * interval '1 month' AS s) m) w",
		offset, monthZone, size)
	return call, windows
}

func (c *sqlChain) window() (bounded, plain string) {
	c.drawn.note("window", true)
	bounded, plain, bounds := c.windows()
	bound := pick(c.r, bounds...)
	query := fmt.Sprintf("SELECT k, %s AS v, %s AS at FROM $in, ", c.aggregates(), bound)
	groups := " GROUP BY k, " + bound
	return query + bounded + groups, query + plain + groups
}

// bestOfWindow keeps the greatest values of each window. Rows that tie are equal.
func (c *sqlChain) bestOfWindow() (bounded, plain string) {
	bounded, plain, _ = c.windows()
	query := "SELECT DISTINCT ON (k, window_end) k, v, window_end AS at FROM $in, %s ORDER BY k, window_end, v DESC"
	if rank := c.oneOf("best of a window", "DISTINCT ON", "row_number", "rank"); rank != "DISTINCT ON" {
		query = "SELECT k, v, at FROM (SELECT k, v, window_end AS at, " + rank +
			"() OVER (PARTITION BY window_end ORDER BY v DESC, k) AS place FROM $in, %s) ranked WHERE place <= 2"
	}
	return fmt.Sprintf(query, bounded), fmt.Sprintf(query, plain)
}

// keepingValues are the aggregates that keep the values of a group. $x has few different values, and nulls.
var keepingValues = []string{
	"count(DISTINCT $x)",
	"sum(DISTINCT $x)",
	"array_agg($x ORDER BY at DESC, v)",
	"array_agg(DISTINCT $x)",
	"array_agg(v ORDER BY v) FILTER (WHERE $x = 1)",
	"string_agg($x::text, '-' ORDER BY v)",
	"percentile_cont(0.25) WITHIN GROUP (ORDER BY $x)",
	"percentile_disc(0.5) WITHIN GROUP (ORDER BY $x DESC)",
	"mode() WITHIN GROUP (ORDER BY $x)",
}

// aggregates returns the value of a group: its sum, or a hash of the text of some keepingValues.
func (c *sqlChain) aggregates() string {
	if !c.sometimes(2, "aggregates that keep values") {
		return fmt.Sprintf("sum(v)::bigint %% %d", modulus)
	}
	var texts []string
	for _, i := range c.r.Perm(len(keepingValues))[:1+c.r.IntN(4)] {
		texts = append(texts, "coalesce(("+strings.ReplaceAll(keepingValues[i], "$x", "nullif(v % 4, 0)")+")::text, 'null')")
	}
	hash := "md5(" + strings.Join(texts, " || ") + ")"
	return fmt.Sprintf("translate(left(%s, 9), 'abcdef', '123456')::bigint %% %d", hash, modulus)
}

func (c *sqlChain) sessions() (bounded, plain string) {
	gap := fmt.Sprintf("interval '%ds'", pick(c.r, 1, 4))
	query := "SELECT k, " + c.aggregates() + " AS v, since AS at FROM (SELECT k, v, at, "
	const groups = ") s GROUP BY k, since"
	return query + "session_start(at, " + gap + ") OVER (PARTITION BY k) AS since FROM $in" + groups,
		query + "(SELECT max(at) FROM $in b WHERE b.k = r.k AND b.at <= r.at AND NOT EXISTS (" +
			"SELECT FROM $in e WHERE e.k = b.k AND e.at < b.at AND e.at > b.at - " + gap + ")) AS since FROM $in r" + groups
}

func (c *sqlChain) intervalJoin() (bounded, plain string) {
	other := c.stream(fmt.Sprint("b", c.views), sideSize)
	on := fmt.Sprintf("r.k = s.k AND r.at BETWEEN s.at - interval '%ds' AND s.at + interval '%ds'",
		pick(c.r, 0, 8), pick(c.r, 0, 2, 15))
	if c.sometimes(4, "join in a window") {
		on = "r.k = s.k AND date_bin('4s', r.at, 'epoch') = date_bin('4s', s.at, 'epoch')"
	}
	var query string
	switch c.oneOf("interval join", "inner or left", "inner or left", "right", "NOT EXISTS") {
	case "right":
		query = fmt.Sprintf("SELECT r.k, (coalesce(s.v, 0) * 31 + r.v) %% %d AS v, r.at FROM $in s RIGHT JOIN %s r ON %s",
			modulus, other, on)
	case "NOT EXISTS":
		query = fmt.Sprintf("SELECT k, v, at FROM $in s WHERE NOT EXISTS (SELECT FROM %s r WHERE %s)", other, on)
	default:
		query = c.joined() + other + " r ON " + on
	}
	return query, query
}
