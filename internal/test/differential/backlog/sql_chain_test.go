//go:build realsql

package backlog

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// sqlChain is a generated chain of views with its input. Each view has the columns k, v and at, and is written twice:
// with the spellings that bound its state, and in plain SQL.
type sqlChain struct {
	r     *rand.Rand
	input input

	bounded, plain strings.Builder
	views          int
	used           map[string]bool // the names of the spellings
}

// sqlStep returns a query in both forms. It reads the previous view under the name $in.
type sqlStep func(*sqlChain) (bounded, plain string)

// A chain begins with its as-of lookups, because they need the event time of the source.
var (
	firstSteps = []sqlStep{(*sqlChain).lookUpNow, (*sqlChain).lookUpAsOf, (*sqlChain).lookUpAsOf}
	laterSteps = []sqlStep{(*sqlChain).lookUpNow, (*sqlChain).over, (*sqlChain).window, (*sqlChain).intervalJoin}
)

// spellings must all occur in the default cases.
var spellings = []string{
	"computed time", "nested time", "dedup", "dedup.ttl", "proctime", "keyed view", "as of", "over", "lag", "offset",
	"interval join", "stored view",
}

// fixed is the source of a table that does not change. It lacks one of the keys.
const fixed = "fixed"

var fixedRows = []record{{K: 0, V: 17}, {K: 2, V: 400}, {K: keys, V: 5}}

// generateSQL returns a chain that ends in the view result, and in the sink appended.
func generateSQL(seed uint64) *sqlChain {
	c := &sqlChain{r: rand.New(rand.NewPCG(seed, 2)), used: map[string]bool{}}
	c.table(fixed, "k bigint PRIMARY KEY, v bigint", "load = 'first'")
	last := c.stream("a")
	last = c.extend(last, firstSteps, c.r.IntN(3))
	last = c.extend(last, laterSteps, c.r.IntN(4))
	result := "SELECT k, v, extract(epoch FROM at)::bigint AS at FROM " + last
	fmt.Fprintf(&c.plain, "CREATE VIEW result AS %s;\n", result)
	fmt.Fprintf(&c.bounded, "CREATE MATERIALIZED VIEW result WITH (emit = 'final') AS %s;\n", result)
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

// sometimes decides to use a spelling in one of n cases.
func (c *sqlChain) sometimes(n int, spelling string) bool {
	if c.r.IntN(n) > 0 {
		return false
	}
	c.used[spelling] = true
	return true
}

func (c *sqlChain) table(name, columns, options string) {
	fmt.Fprintf(&c.bounded, "CREATE TABLE %s (%s)\n  WITH (connector = 'file', paths = '%[1]s', format = 'json', %[3]s);\n",
		name, columns, options)
	fmt.Fprintf(&c.plain, "CREATE VIEW %s AS SELECT * FROM records WHERE source = '%[1]s';\n", name)
}

// view declares a view, and returns its name.
func (c *sqlChain) view(bounded, plain string) string {
	c.views++
	name := fmt.Sprint("v", c.views)
	if c.sometimes(5, "stored view") {
		fmt.Fprintf(&c.bounded, "CREATE MATERIALIZED VIEW %s WITH (emit = 'final') AS %s;\n", name, bounded)
	} else {
		fmt.Fprintf(&c.bounded, "CREATE VIEW %s AS %s;\n", name, bounded)
	}
	fmt.Fprintf(&c.plain, "CREATE VIEW %s AS %s;\n", name, plain)
	return name
}

// eventTime chooses how a source declares its event time. It returns the columns and options for that, and the
// expression that reads the time.
func (c *sqlChain) eventTime() (columns, options, at string) {
	switch {
	case c.sometimes(4, "computed time"):
		return "at bigint, t timestamptz GENERATED ALWAYS AS (to_timestamp(at)) STORED",
			"event_time = 't', compute_generated = true", "t"
	case c.sometimes(3, "nested time"):
		return `"meta.at" timestamptz`, `event_time = 'meta.at', "types.meta.at" = 'timestamp_s'`, `"meta.at"`
	}
	return "at timestamptz", "event_time = 'at', types.at = 'timestamp_s'", "at"
}

// stream adds a source, and returns the view of its rows.
func (c *sqlChain) stream(name string) string {
	c.input.addSource(c.r, name)
	columns, options, at := c.eventTime()
	options += fmt.Sprintf(", lateness = '%ds'", lateness)
	plain := name
	switch {
	case c.sometimes(8, "dedup"):
		options += ", dedup.by = 'lane, k'"
		plain = fmt.Sprintf("(%s) firsts", firstRecords(name))
	case c.sometimes(2, "dedup.ttl"):
		ttl := pick(c.r, "1s", "4s", "15s")
		options += ", dedup.by = 'lane, k', dedup.ttl = '" + ttl + "'"
		plain = fmt.Sprintf(`(WITH RECURSIVE kept AS ((%s) UNION ALL SELECT later.* FROM kept, LATERAL (
			SELECT * FROM %s WHERE (lane, k) = (kept.lane, kept.k) AND position > kept.position AND at >= kept.at + '%s'
			ORDER BY position LIMIT 1) later) TABLE kept) firsts`, firstRecords(name), name, ttl)
	}
	c.table(name, "lane bigint, k bigint, v bigint, "+columns, options)
	return c.view("SELECT k, v, "+at+" AS at FROM "+name+" WHERE k >= 0", "SELECT k, v, at FROM "+plain+" WHERE k >= 0")
}

func firstRecords(source string) string {
	return "SELECT DISTINCT ON (lane, k) * FROM " + source + " ORDER BY lane, k, position"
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
	c.used["proctime"] = true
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

func (c *sqlChain) lookUpAsOf() (bounded, plain string) {
	if !c.used["as of"] {
		c.used["as of"] = true
		c.input.addRules(c.r)
		columns, options, _ := c.eventTime()
		c.table(rules, "k bigint PRIMARY KEY, v bigint, "+columns, options+", history = "+pick(c.r, "'1s'", "'10s'"))
	}
	query := c.joined()
	on := c.lookupCondition()
	return query + "rules FOR SYSTEM_TIME AS OF s.at" + on,
		query + "LATERAL (SELECT DISTINCT ON (k) k, v FROM rules WHERE at <= s.at ORDER BY k, at DESC)" + on
}

// over breaks ties wherever their order would change the result.
func (c *sqlChain) over() (bounded, plain string) {
	const window = "OVER (PARTITION BY k ORDER BY at"
	value := fmt.Sprintf("v * 31 + coalesce(lag(v, %d) %s, v), 0)", 1+c.r.IntN(2), window)
	if !c.sometimes(3, "lag") {
		c.used["over"] = true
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

func (c *sqlChain) window() (bounded, plain string) {
	slide := pick(c.r, 4, 6, 12)
	size := slide * pick(c.r, 1, 1, 2)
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
	bound := pick(c.r, "window_start", "window_end")
	query := fmt.Sprintf("SELECT k, sum(v)::bigint %% %d AS v, %s AS at FROM $in, ", modulus, bound)
	groups := " GROUP BY k, " + bound
	return query + call + ")" + groups, query + windows + groups
}

func (c *sqlChain) intervalJoin() (bounded, plain string) {
	c.used["interval join"] = true
	other := c.stream(fmt.Sprint("b", c.views))
	query := fmt.Sprintf("%s%s r ON r.k = s.k AND r.at BETWEEN s.at - interval '%ds' AND s.at + interval '%ds'",
		c.joined(), other, pick(c.r, 0, 8), pick(c.r, 2, 15))
	return query, query
}
