package sqldiff

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/spec"
)

type column struct {
	ref    string // how an expression refers to it
	kind   kind
	stored bool // it is a column of a table
}

// relation is a query whose columns are named c1, c2 and so on.
type relation struct {
	text  string
	kinds []kind
	waits bool // see view.waits; set only for a view
}

// generator makes queries that never fail and have one right answer: whatever chooses among rows orders them by all their
// columns.
type generator struct {
	*rand.Rand
	named   []relation // views and WITH queries, with their names as their texts
	aliases int
	budget  int  // of tables, and of constructs that copy their input; it bounds the size of results and plans
	waits   bool // the current view reads a table with event time
	moving  bool // conditions often have a moving bound
}

func newViews(r *rand.Rand, n int) []view { return (&generator{Rand: r}).views(n) }

func (g *generator) views(n int) (all []view) {
	for i := range n {
		q := g.queryWithinLimit(all)
		all = append(all, view{name: fmt.Sprint("v", i), query: q.text, oracle: sessionCall.ReplaceAllString(q.text, sessionInPostgres), waits: g.waits})
		if g.budget >= 3 {
			g.named = append(g.named, relation{all[i].name, q.kinds, g.waits})
		}
	}
	return all
}

// queryWithinLimit returns a query that may read some views. Nested window functions, which few queries have, can exceed
// the documented size of a plan. It then draws another query.
func (g *generator) queryWithinLimit(earlier []view) relation {
	const manyWindows = 8
	for {
		g.budget, g.waits = 5, false
		q := g.query(3, nil, g.kinds())
		if strings.Count(q.text, " OVER (") < manyWindows {
			return q
		}
		text := pipelineFile(append(slices.Clip(earlier), view{name: "drawn", query: q.text}))
		_, err := spec.Parse("p.sql", []byte(text), spec.Options{})
		if err == nil || !strings.Contains(err.Error(), planner.ErrTooLarge.Error()) {
			return q
		}
	}
}

// sessionCall finds a session of a table with the columns k and at. Its group is the table.
var sessionCall = regexp.MustCompile(`session_start\((\w)\.at, interval '1 minute'\) OVER \(PARTITION BY k\)`)

const sessionInPostgres = `(SELECT max(f.at) FROM $1 f WHERE f.k IS NOT DISTINCT FROM $1.k AND f.at <= $1.at AND NOT EXISTS (
  SELECT FROM $1 p WHERE p.k IS NOT DISTINCT FROM f.k AND p.at < f.at AND p.at > f.at - interval '1 minute'))`

func (g *generator) chance(oneIn int) bool { return g.IntN(oneIn) == 0 }

func oneOf[T any](g *generator, choices ...T) T { return choices[g.IntN(len(choices))] }

func (g *generator) kinds() (all []kind) {
	for range 1 + g.IntN(4) {
		all = append(all, g.kind())
	}
	return all
}

func (g *generator) alias() string {
	g.aliases++
	return fmt.Sprint("r", g.aliases)
}

// query returns a query with columns of the given kinds. It may read the columns outer.
func (g *generator) query(depth int, outer []column, kinds []kind) relation {
	var text string
	switch n := g.IntN(16); {
	case n < 2 && depth > 0 && g.budget > 1:
		op := oneOf(g, "UNION ALL", "UNION ALL", "UNION", "INTERSECT", "INTERSECT ALL", "EXCEPT", "EXCEPT ALL")
		text = "(" + g.query(depth-1, outer, kinds).text + ") " + op + " (" + g.query(depth-1, outer, kinds).text + ")"
	case n == 2 && depth > 0 && g.budget > 1:
		name, inner := g.alias(), g.query(depth-1, outer, g.kinds())
		g.named = append(g.named, relation{text: name, kinds: inner.kinds}, relation{text: name, kinds: inner.kinds})
		text = "WITH " + name + " AS (" + inner.text + ") " + g.plain(depth-1, outer, kinds)
		g.named = g.named[:len(g.named)-2]
	case n < 7:
		text = g.grouped(depth, outer, kinds)
	case n < 9 && g.budget > 0:
		text = g.windowed(depth, outer, kinds)
	case n == 9 && depth > 0:
		return relation{text: g.ofSorted(depth-1, outer, kinds), kinds: kinds}
	default:
		text = g.plain(depth, outer, kinds)
	}
	if g.chance(6) && !strings.Contains(text, "DISTINCT ON") { // which has an order of its own
		text += " ORDER BY " + g.orderOf(ordinals(len(kinds))) +
			oneOf(g, " LIMIT 1", " LIMIT 5", " LIMIT 3 OFFSET 1", " OFFSET 2", " FETCH FIRST 2 ROWS WITH TIES")
	}
	return relation{text: text, kinds: kinds}
}

func ordinals(n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprint(i+1))
	}
	return all
}

// orderOf orders by all of the items, in any sequence and direction.
func (g *generator) orderOf(items []string) string {
	items = slices.Clone(items)
	g.Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
	for i := range items {
		items[i] += oneOf(g, "", "", " DESC", " NULLS FIRST", " DESC NULLS LAST")
	}
	return strings.Join(items, ", ")
}

func selectList(exprs []string) string {
	var all []string
	for i, e := range exprs {
		all = append(all, fmt.Sprintf("%s AS c%d", e, i+1))
	}
	return strings.Join(all, ", ")
}

// rows returns FROM and WHERE, and the columns that they have.
func (g *generator) rows(depth int, outer []column) (text string, own []column) {
	text, own = g.from(depth, outer)
	var conditions []string
	for g.budget > 0 && g.chance(4) {
		next, more := g.item(depth, outer, own)
		if !g.chance(3) {
			conditions = append(conditions, g.link(own, more))
		}
		text, own = text+", "+next, slices.Concat(own, more)
	}
	if len(outer) > 0 && !g.chance(5) {
		conditions = append(conditions, g.link(own, outer))
	}
	for g.chance(3) && len(conditions) < 3 {
		conditions = append(conditions, g.expr(kBool, 2, depth, slices.Concat(own, own, outer)))
	}
	if g.moving && g.chance(2) {
		conditions = append(conditions, g.movingCondition(slices.Concat(own, own, outer)))
	}
	if conditions != nil {
		text += " WHERE " + strings.Join(conditions, " AND ")
	}
	return " FROM " + text, own
}

// link compares a column of each of two relations, mostly for equality.
func (g *generator) link(a, b []column) string {
	k := oneOf(g, kInt, kInt, kInt, g.kind())
	return g.expr(k, g.IntN(4)/3, 0, a) + oneOf(g, " = ", " = ", " = ", " = ", " = ", " < ", " <> ", " IS NOT DISTINCT FROM ") + g.expr(k, 0, 0, b)
}

func (g *generator) from(depth int, outer []column) (text string, own []column) {
	text, own = g.item(depth, outer, nil)
	for g.budget > 0 && g.chance(3) {
		how := oneOf(g, " JOIN ", " JOIN ", " LEFT JOIN ", " LEFT JOIN ", " RIGHT JOIN ", " FULL JOIN ")
		before := own
		if how == " RIGHT JOIN " || how == " FULL JOIN " {
			before = nil
		}
		next, more := g.item(depth, outer, before)
		on, subqueries := g.link(own, more), depth
		if how == " FULL JOIN " { // PostgreSQL needs an equality of both sides
			own, more, next, text = g.withKey(own, more, next, text)
			on, subqueries = own[0].ref+" = "+more[0].ref, 0
		}
		own = slices.Concat(own, more)
		if g.chance(3) {
			on += " AND " + g.expr(kBool, 1, subqueries, slices.Concat(own, outer))
		}
		if g.moving && g.chance(3) {
			on += " AND " + g.clockCondition(own)
		}
		text += how + next + " ON " + on
	}
	return text, own
}

// withKey moves an integer column to the front of both sides of a join, or replaces a side that has none by a table.
func (g *generator) withKey(left, right []column, rightText, leftText string) (_, _ []column, _, _ string) {
	front := func(columns []column, text string) ([]column, string) {
		if !slices.ContainsFunc(columns, func(c column) bool { return c.kind == kInt }) || strings.HasPrefix(text, "(") {
			text, columns = g.table()
		}
		columns = slices.Clone(columns)
		g.Shuffle(len(columns), func(i, j int) { columns[i], columns[j] = columns[j], columns[i] })
		i := slices.IndexFunc(columns, func(c column) bool { return c.kind == kInt })
		columns[0], columns[i] = columns[i], columns[0]
		return columns, text
	}
	left, leftText = front(left, leftText)
	right, rightText = front(right, rightText)
	return left, right, rightText, leftText
}

func (g *generator) table() (text string, own []column) {
	t, name := oneOf(g, untimed...), g.alias()
	g.budget--
	return t.name + " " + name, t.as(name)
}

// as returns the columns of a table under an alias.
func (t table) as(alias string) (all []column) {
	for _, c := range t.columns {
		all = append(all, column{alias + "." + c.name, c.kind, true})
	}
	return all
}

// using returns a join by the names of its columns, which are two integers and a text.
func (g *generator) using() string {
	g.budget -= 2
	how, right := oneOf(g, "", "LEFT ", "RIGHT ", "FULL ")+"JOIN ", "(SELECT x, s, "+oneOf(g, "aid AS y FROM b", "k AS y FROM e")+") r"
	return "SELECT x, l.id, s FROM (SELECT id, x, s FROM a) l " + oneOf(g, "NATURAL "+how+right, how+right+" USING (x, s)")
}

// timed returns a query by event time, whose columns are two integers and a time.
func (g *generator) timed() string {
	g.budget, g.waits = g.budget-2, true
	t := tables[4].as("t")
	total, where := g.aggregate(kInt, t, g.filter(t)), oneOf(g, "", " WHERE "+g.condition(1, 0, t))
	near := "u.at " + oneOf(g, "BETWEEN t.at - interval '30 seconds' AND t.at + interval '1 minute'", "> t.at AND u.at < t.at + interval '1 minute'")
	if g.chance(3) {
		return g.ofWindows()
	}
	return oneOf(g,
		"SELECT k, "+total+", window_start FROM t, tumble(at, interval '1 minute')"+where+" GROUP BY 1, 3",
		"SELECT count(*), "+total+", window_end FROM t, hop(at, interval '40 seconds', interval '1 minute')"+where+" GROUP BY 3",
		fmt.Sprintf("SELECT k, %s, began FROM (SELECT *, session_start(%s.at, interval '1 minute') OVER (PARTITION BY k) AS began FROM %[2]s) t GROUP BY 1, 3",
			total, oneOf(g, "t", "t", "e")),
		"SELECT t.x, u.k, u.at FROM t "+oneOf(g, "", "LEFT ", "RIGHT ", "FULL ")+"JOIN u ON t.k = u.k AND "+near+oneOf(g, "", " AND t.x > 0")+where,
		"SELECT k, x, at FROM t WHERE "+oneOf(g, "", "NOT ")+"EXISTS (SELECT FROM u WHERE u.k = t.k AND "+near+")",
		"SELECT t.x, length(v.s), v.at FROM t "+oneOf(g, "", "LEFT ")+
			"JOIN LATERAL (SELECT s, at FROM u WHERE u.k = t.k AND u.at <= t.at ORDER BY u.at DESC LIMIT 1) v ON true"+where)
}

// ofWindows is like timed, for a join, a top-N or an aggregate by the bounds of windows.
func (g *generator) ofWindows() string {
	rows := func(table string) string {
		from := " FROM " + table + ", " + oneOf(g, "tumble(at, interval '1 minute')", "hop(at, interval '40 seconds', interval '1 minute')")
		bound := oneOf(g, "window_start", "window_end", "window_start + interval '1 minute'")
		return oneOf(g, "(SELECT k, k % 2 AS n, "+bound+" AS w"+from+")", "(SELECT k, count(*) AS n, "+bound+" AS w"+from+" GROUP BY k, window_start, window_end)")
	}
	text := rows("t")
	for range 1 + g.IntN(2) {
		rank := oneOf(g, "row_number() OVER (PARTITION BY w ORDER BY n, k)", "rank() OVER (PARTITION BY w ORDER BY n DESC)", "dense_rank() OVER (PARTITION BY n, w ORDER BY k)")
		text = oneOf(g,
			"(SELECT l.k, r.n, "+oneOf(g, "l.w", "r.w")+" FROM "+text+" l "+oneOf(g, "", "LEFT ", "RIGHT ", "FULL ")+"JOIN "+rows(oneOf(g, "t", "u"))+
				" r ON l.w = r.w"+oneOf(g, "", " AND l.k = r.k", " AND l.k = r.k AND l.n <= r.n")+")",
			"(SELECT * FROM "+text+" l WHERE "+oneOf(g, "", "NOT ")+"EXISTS (SELECT FROM "+rows("u")+" r WHERE r.w = l.w AND r.k = l.k))",
			"(SELECT k, n, w FROM (SELECT *, "+rank+" AS place FROM "+text+" l) ranked WHERE place <= 2)",
			"(SELECT max(k) AS k, count(*) AS n, w FROM "+text+" l GROUP BY w)")
	}
	return "SELECT * FROM " + text + " l"
}

// ofSorted returns a query that relies on the order of its subquery.
func (g *generator) ofSorted(depth int, outer []column, kinds []kind) string {
	name, inner := g.alias(), g.query(depth, outer, kinds)
	var refs []string
	for i := range kinds {
		refs = append(refs, fmt.Sprintf("%s.c%d", name, i+1))
	}
	from := " FROM (SELECT * FROM (" + inner.text + ") " + name + " ORDER BY " + g.orderOf(refs) + oneOf(g, "", " LIMIT 6") + ") " + name
	if g.chance(2) {
		return "SELECT " + selectList(refs) + from + " LIMIT 3"
	}
	for i, k := range kinds {
		refs[i] = "lag(" + refs[i] + ") OVER ()"
		if k == kInt {
			refs[i] = oneOf(g, refs[i], "row_number() OVER ()")
		}
	}
	return "SELECT " + selectList(refs) + from
}

// item returns an item of FROM. It may read the columns before, laterally.
func (g *generator) item(depth int, outer, before []column) (text string, own []column) {
	name := g.alias()
	columnsOf := func(kinds ...kind) (all []column) {
		for i, k := range kinds {
			all = append(all, column{ref: fmt.Sprintf("%s.c%d", name, i+1), kind: k})
		}
		return all
	}
	list := slices.IndexFunc(before, func(c column) bool { return c.kind == kList })
	switch n := g.IntN(22); {
	case n < 4 && depth > 0 && g.budget > 0:
		lateral := ""
		if before != nil && g.chance(2) {
			lateral, outer = "LATERAL ", slices.Concat(before, outer)
		}
		q := g.query(depth-1, outer, g.kinds())
		return lateral + "(" + q.text + ") " + name, columnsOf(q.kinds...)
	case n < 7 && len(g.named) > 0:
		q := g.named[len(g.named)-1-g.IntN(min(len(g.named), 3))]
		g.budget, g.waits = g.budget-2, g.waits || q.waits
		return q.text + " " + name, columnsOf(q.kinds...)
	case n == 7 && before != nil:
		return "(VALUES (1, 'a'), (2, NULL), (NULL, 'B'), (2, 'ab')) " + name + "(c1, c2)", columnsOf(kInt, kText)
	case n < 10 && list >= 0:
		return "unnest(" + before[list].ref + ") WITH ORDINALITY " + name + "(c1, c2)", columnsOf(kInt, kInt)
	case n == 10 && before != nil:
		return "generate_series(1, least(" + g.expr(kInt, 0, 0, before) + ", 2)) " + name + "(c1)", columnsOf(kInt)
	case n == 11 && before != nil:
		call := oneOf(g, "tumble(%s, interval '1 minute')", "hop(%s, interval '40 seconds', interval '1 minute')")
		return fmt.Sprintf(call, g.expr(kTime, 0, 0, before)) + " " + name + "(c1, c2)", columnsOf(kTime, kTime)
	case n == 12 && before != nil:
		return "jsonb_each_text(" + g.operand(kJSON, before) + ") " + name + "(c1, c2)", columnsOf(kText, kText)
	case n == 15 && g.budget > 0:
		inner, t := g.alias(), oneOf(g, untimed...)
		g.budget--
		return fmt.Sprintf("(SELECT %[1]s.* FROM %[2]s o, LATERAL (SELECT o.*) %[1]s) %[3]s", inner, t.name, name), t.as(name)
	case n == 13 && g.budget > 1:
		return "(" + g.using() + ") " + name + "(c1, c2, c3)", columnsOf(kInt, kInt, kText)
	case n == 14 && g.budget > 1:
		return "(" + g.timed() + ") " + name + "(c1, c2, c3)", columnsOf(kInt, kInt, kTime)
	}
	return g.table()
}

func (g *generator) plain(depth int, outer []column, kinds []kind) string {
	rows, own := g.rows(depth, outer)
	var exprs []string
	for _, k := range kinds {
		exprs = append(exprs, g.expr(k, g.IntN(3), depth, slices.Concat(own, own, own, outer)))
	}
	switch g.IntN(8) {
	case 2:
		if kinds[0] == kInt {
			exprs[0] = "unnest(" + g.operand(kList, own) + ")"
		}
	case 0:
		return "SELECT DISTINCT " + selectList(exprs) + rows
	case 1:
		return "SELECT DISTINCT ON (1) " + selectList(exprs) + rows + " ORDER BY 1, " + g.orderOf(ordinals(len(kinds)))
	}
	return "SELECT " + selectList(exprs) + rows
}

func (g *generator) grouped(depth int, outer []column, kinds []kind) string {
	rows, own := g.rows(depth, outer)
	switch g.IntN(16) {
	case 0:
		return g.byConjunction(rows, own, kinds)
	case 1:
		return g.byAliases(rows, own, kinds)
	}
	var keys []string
	var groups []column
	for range g.IntN(3) {
		c := oneOf(g, own...)
		if c.kind == kInt && g.chance(4) {
			c.ref = "(" + c.ref + " % 2)"
		}
		c.stored = false
		keys, groups = append(keys, c.ref), append(groups, c)
	}
	if len(keys) > 0 {
		list := strings.Join(keys, ", ")
		rows += " GROUP BY " + oneOf(g, list, list, list, list, list, "ROLLUP("+list+")", "CUBE("+list+")",
			"GROUPING SETS (("+list+"), ("+keys[0]+"), "+keys[len(keys)-1]+")")
	}
	// PostgreSQL lets a subquery read only those keys that are columns.
	simple := slices.DeleteFunc(slices.Clone(groups), func(c column) bool { return c.ref[0] == '(' })
	call := func(k kind) column {
		return column{ref: g.aggregate(k, own, g.filter(own)), kind: k}
	}
	var exprs []string
	for i, k := range kinds {
		switch {
		case i == 0:
			exprs = append(exprs, call(k).ref)
		case k == kInt && len(keys) > 0 && g.chance(8):
			exprs = append(exprs, "GROUPING("+strings.Join(keys, ", ")+")")
		case g.chance(8):
			exprs = append(exprs, g.expr(k, 1, depth, slices.Concat(simple, outer)))
		default:
			exprs = append(exprs, g.expr(k, g.IntN(4)/3, 0, append(slices.Clone(groups), call(k))))
		}
	}
	switch g.IntN(10) {
	case 0:
		rows += " HAVING " + g.condition(1, 0, slices.Concat([]column{call(kInt)}, groups, outer))
	case 1:
		rows += " HAVING " + g.expr(kBool, 1, depth, simple)
	}
	return "SELECT " + selectList(exprs) + rows
}

// byConjunction returns a query whose HAVING repeats a key of GROUP BY that is a conjunction.
func (g *generator) byConjunction(rows string, own []column, kinds []kind) string {
	both := "(" + oneOf(g, own...).ref + " IS NOT NULL AND " + g.link(own, own) + ")"
	var exprs []string
	for _, k := range kinds {
		exprs = append(exprs, g.aggregate(k, own, ""))
	}
	return "SELECT " + selectList(exprs) + rows + " GROUP BY " + both + " HAVING " + oneOf(g, "", "count(*) > 1 AND ") + both
}

// byAliases returns a query over grouping sets whose keys are several names of one column.
func (g *generator) byAliases(rows string, own []column, kinds []kind) string {
	c, name := oneOf(g, own...), g.alias()
	p, q := oneOf(g, "g1", "1", c.ref), oneOf(g, "g2", "2")
	if g.chance(2) {
		p, q = q, p
	}
	sets := fmt.Sprintf(oneOf(g, "%s, ROLLUP(%s)", "ROLLUP(%s, %s)", "CUBE(%s, %s)", "GROUPING SETS (%s, %s)"), p, q)
	inner := fmt.Sprintf("SELECT %[1]s AS g1, %[1]s AS g2, %[1]s AS g3, GROUPING(%[1]s) AS mask%[2]s GROUP BY %[3]s", c.ref, rows, sets)
	results := []column{{ref: name + ".mask", kind: kInt}}
	for _, alias := range []string{".g1", ".g2", ".g3"} {
		results = append(results, column{ref: name + alias, kind: c.kind})
	}
	var exprs []string
	for _, k := range kinds {
		exprs = append(exprs, g.operand(k, []column{oneOf(g, results...)}))
	}
	return "SELECT " + selectList(exprs) + " FROM (" + inner + ") " + name
}

// windowed returns a query with window functions over a subquery.
func (g *generator) windowed(depth int, outer []column, kinds []kind) string {
	g.budget--
	name, inner := g.alias(), g.query(max(depth-1, 0), outer, append([]kind{kInt}, kinds...))
	var own []column
	var refs []string
	for i, k := range inner.kinds {
		own = append(own, column{ref: fmt.Sprintf("%s.c%d", name, i+1), kind: k})
		refs = append(refs, own[i].ref)
	}
	partition := oneOf(g, "", "PARTITION BY "+oneOf(g, refs...)+" ")
	total := partition + "ORDER BY " + g.orderOf(refs)
	var exprs []string
	for i, k := range kinds {
		exprs = append(exprs, oneOf(g, own[i+1].ref, g.window(k, own, partition, total), g.window(k, own, partition, total)))
	}
	text := "SELECT " + selectList(exprs) + " FROM (" + inner.text + ") " + name
	if !g.chance(4) {
		return text
	}
	rank := oneOf(g, "row_number() OVER ("+total+")", oneOf(g, "rank", "dense_rank")+"() OVER ("+partition+"ORDER BY "+g.orderOf(refs[:1])+")")
	var names []string
	for i := range kinds {
		names = append(names, fmt.Sprint("c", i+1))
	}
	return "SELECT " + strings.Join(names, ", ") + " FROM (" + strings.Replace(text, "SELECT ", "SELECT "+rank+" AS place, ", 1) + ") " +
		g.alias() + " WHERE place " + oneOf(g, "= 1", "<= 2", "< 4", "= 2", "> 1")
}

// window returns a call with OVER. total is a window in which only equal rows tie.
func (g *generator) window(k kind, own []column, partition, total string) string {
	by := oneOf(g, own...)
	tied := partition + "ORDER BY " + g.orderOf([]string{by.ref})
	between := func(near, far string) string {
		return " BETWEEN " + oneOf(g, "UNBOUNDED PRECEDING AND CURRENT ROW", far+" PRECEDING AND CURRENT ROW", "CURRENT ROW AND "+far+" FOLLOWING",
			"CURRENT ROW AND UNBOUNDED FOLLOWING", near+" PRECEDING AND "+far+" FOLLOWING", far+" PRECEDING AND "+near+" PRECEDING",
			"UNBOUNDED PRECEDING AND "+near+" FOLLOWING", "CURRENT ROW AND CURRENT ROW", near+" FOLLOWING AND UNBOUNDED FOLLOWING",
			"UNBOUNDED PRECEDING AND "+near+" PRECEDING", near+" FOLLOWING AND "+far+" FOLLOWING", near+" PRECEDING AND "+far+" PRECEDING") +
			oneOf(g, "", "", "", "", "", " EXCLUDE CURRENT ROW", " EXCLUDE GROUP", " EXCLUDE TIES")
	}
	rows, value := total+" ROWS"+between("1", "2"), g.expr(k, 0, 0, own)
	switch n := g.IntN(10); {
	case n < 3 && k == kInt:
		return oneOf(g, "row_number() OVER ("+total+")", "rank() OVER ("+tied+")", "dense_rank() OVER ("+tied+")", "ntile(3) OVER ("+total+")")
	case n < 2 && k == kNumber:
		return "round((" + oneOf(g, "percent_rank", "cume_dist") + "() OVER (" + tied + "))::numeric, 6)"
	case n < 5:
		return oneOf(g, "lag(", "lead(") + value + oneOf(g, "", ", 2", ", 1, "+g.expr(k, 0, 0, own)) + ") OVER (" + total + ")"
	case n == 5:
		// PostgreSQL gives null for a frame that ends in ties and lacks the current row, although other rows remain.
		hasCurrent := strings.Contains(rows, "CURRENT ROW") || strings.Contains(rows, "PRECEDING") && strings.Contains(rows, "FOLLOWING")
		if !hasCurrent {
			rows = strings.Replace(rows, "EXCLUDE TIES", "EXCLUDE GROUP", 1) // which means the same there
		}
		return oneOf(g, "first_value("+value, "last_value("+value, "nth_value("+value+", 2") + ") OVER (" + oneOf(g, total, rows) + ")"
	}
	frames := []string{partition, tied, rows, rows, tied + " GROUPS" + between("1", "2")}
	if by.kind == kInt || by.kind == kNumber || by.kind == kFloat {
		frames = append(frames, tied+" RANGE"+between("1", "2"))
	} else if by.kind == kTime {
		frames = append(frames, tied+" RANGE"+between("interval '20 seconds'", "interval '1 minute'"))
	}
	return g.aggregate(k, own, g.filter(own)+" OVER ("+oneOf(g, frames...)+")")
}
