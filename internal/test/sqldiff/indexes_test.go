//go:build realsql

package sqldiff

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/operate/adhoc"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
)

// indexedViews have keys of one and of two columns, and rows that occur several times. They have a column of each type.
var indexedViews = []view{
	{name: "va", query: "SELECT * FROM a"},
	{name: "vb", query: "SELECT * FROM b"},
	{name: "vc", query: "SELECT * FROM c"},
	{name: "ve", query: "SELECT * FROM e"},
	{name: "copies", query: "SELECT x, ok FROM b"},
	{name: "groups", query: `SELECT s, count(*) AS id, sum(n) AS n, max(at) - min(at) AS span, (sum(x) / 4.0)::real AS part,
  s::bytea AS raw, max(at)::timestamp AS at, ('00000000-0000-0000-0000-00000000000' || min(id))::uuid AS uid FROM a GROUP BY s`},
	{name: "codes", query: `SELECT s::char(3) AS code, (ARRAY['low', 'high', 'best']::tier[])[min(x) % 3 + 1] AS tier, max(s)::char(2) AS short,
  (max(x) || ':30')::time AS hour, CASE min(x) WHEN 0 THEN 'NaN' ELSE min(x) / 4.0 END::numeric(5,2) AS n,
  CASE max(x) WHEN 4 THEN 'infinity' ELSE max(born) END AS born FROM b GROUP BY 1`},
}

const tierType = "CREATE TYPE tier AS ENUM ('low', 'high', 'best');\n"

// indexedRelation is a view with its indexes, and the values that its columns have at some time.
type indexedRelation struct {
	name    string
	columns []string
	types   map[string]uint32
	indexes [][]sortKey
	values  map[string][]string // in PostgreSQL's text
}

type sortKey struct {
	column                 string
	descending, nullsFirst bool
}

func orderText(keys []sortKey) string {
	var all []string
	for _, k := range keys {
		direction, nulls := " ASC", " NULLS LAST"
		if k.descending {
			direction = " DESC"
		}
		if k.nullsFirst {
			nulls = " NULLS FIRST"
		}
		all = append(all, k.column+direction+nulls)
	}
	return strings.Join(all, ", ")
}

// read is a query with parameters.
type read struct {
	columns []string
	rest    string   // what follows FROM
	args    []string // in PostgreSQL's text
	ordered bool     // it has only one right order of rows
}

// text returns the query, with a suffix after each column.
func (q read) text(suffix string) string {
	return "SELECT " + strings.Join(q.columns, suffix+", ") + suffix + " FROM " + q.rest
}

// indexedCase is a pipeline with random indexes, whose views PostgreSQL has too.
type indexedCase struct {
	*rand.Rand
	t         *testing.T
	pg        *pgx.Conn
	text      string // of the pipeline
	history   history
	relations []*indexedRelation
}

func newIndexedCase(t *testing.T, pg *pgx.Conn, r *rand.Rand) *indexedCase {
	c := &indexedCase{Rand: r, t: t, pg: pg, text: tierType, history: newHistory(r, 5)}
	c.exec("BEGIN;" + tierType)
	t.Cleanup(func() { c.exec("ROLLBACK") })
	for _, table := range tables {
		c.exec(table.definition())
		c.text += table.definition() + " WITH (" + table.options() + ");\n"
	}
	for _, v := range indexedViews {
		c.exec("CREATE VIEW " + v.name + " AS " + v.query)
		c.text += "CREATE MATERIALIZED VIEW " + v.name + " AS " + v.query + ";\n"
		rel := c.describe(v.name)
		for range 1 + r.IntN(3) {
			rel.indexes = append(rel.indexes, c.sortKeys(rel))
			c.text += "CREATE INDEX ON " + v.name + " (" + orderText(rel.indexes[len(rel.indexes)-1]) + ");\n"
		}
		c.relations = append(c.relations, rel)
	}
	return c
}

func (c *indexedCase) exec(sql string) {
	if err := c.pg.PgConn().Exec(context.Background(), sql).Close(); err != nil {
		c.t.Fatalf("PostgreSQL: %v\n%s", err, sql)
	}
}

func (c *indexedCase) describe(name string) *indexedRelation {
	described, err := c.pg.PgConn().Prepare(c.t.Context(), "", "TABLE "+name, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	rel := &indexedRelation{name: name, types: map[string]uint32{}, values: map[string][]string{}}
	for _, f := range described.Fields {
		rel.columns, rel.types[f.Name] = append(rel.columns, f.Name), f.DataTypeOID
	}
	return rel
}

// moveTo gives PostgreSQL the rows after a batch, and adds their values to those that conditions have.
func (c *indexedCase) moveTo(step int) {
	c.exec(fill(c.history.content[step]))
	for _, rel := range c.relations {
		result := c.pg.PgConn().ExecParams(c.t.Context(), "TABLE "+rel.name, nil, nil, nil, nil).Read()
		if result.Err != nil {
			c.t.Fatal(result.Err)
		}
		for _, row := range result.Rows {
			for i, column := range rel.columns {
				if row[i] != nil {
					rel.values[column] = append(rel.values[column], string(row[i]))
				}
			}
		}
	}
}

func (c *indexedCase) sortKeys(rel *indexedRelation) (keys []sortKey) {
	for _, i := range c.Perm(len(rel.columns))[:1+c.IntN(min(3, len(rel.columns)))] {
		keys = append(keys, sortKey{rel.columns[i], c.IntN(2) == 0, c.IntN(2) == 0})
	}
	return keys
}

// path returns columns by which a relation can probably be read: those of an index, or its first ones.
func (c *indexedCase) path(rel *indexedRelation) []sortKey {
	if c.IntN(5) == 0 {
		return []sortKey{{column: rel.columns[0]}, {column: rel.columns[1]}}
	}
	return slices.Clone(rel.indexes[c.IntN(len(rel.indexes))])
}

// condition adds parameters to a query, and returns a condition with them.
func (c *indexedCase) condition(q *read, rel *indexedRelation, column string, pins bool) string {
	forms := []string{
		"# = ?", "? = #", "# IS NULL", "# IS NOT DISTINCT FROM ?", "# IN (?, ?, ?)", "(# = ? OR # IS NULL)", // these pin
		"# < ?", "# <= ?", "# > ?", "? <= #", "# BETWEEN ? AND ?", "# IS NOT NULL", "# <> ?",
	}
	if pins {
		forms = forms[:6]
	}
	text := forms[c.IntN(len(forms))]
	if rel.values[column] == nil {
		text = "# IS NULL"
	}
	for strings.Contains(text, "?") {
		text = strings.Replace(text, "?", c.parameter(q, rel, column), 1)
	}
	return strings.ReplaceAll(text, "#", "r."+column)
}

// rowCondition is condition for a comparison of two columns at once, by which clients ask for the next page.
func (c *indexedCase) rowCondition(q *read, rel *indexedRelation, first, second string) string {
	if rel.values[first] == nil || rel.values[second] == nil {
		return "true"
	}
	op := []string{"<", "<=", ">", ">="}[c.IntN(4)]
	return fmt.Sprintf("(r.%s, r.%s) %s (%s, %s)", first, second, op, c.parameter(q, rel, first), c.parameter(q, rel, second))
}

// parameter adds one with a value of a column to a query.
func (c *indexedCase) parameter(q *read, rel *indexedRelation, column string) string {
	q.args = append(q.args, rel.values[column][c.IntN(len(rel.values[column]))])
	return fmt.Sprint("$", len(q.args))
}

// read returns a query that a key or an index can probably serve.
func (c *indexedCase) read() (q read) {
	rel := c.relations[c.IntN(len(c.relations))]
	path, from, conditions := c.path(rel), rel.name+" r", []string{"true"}
	switch column := path[0].column; c.IntN(8) {
	case 0, 1:
		other, match := c.matching(rel, column)
		from = fmt.Sprintf("%s o %s JOIN %s ON r.%s = o.%s", other.name, []string{"", "LEFT"}[c.IntN(2)], from, column, match)
		path = append(path[1:], path[0])
	case 2:
		other, match := c.matching(rel, column)
		condition := c.condition(&q, other, c.path(other)[0].column, true)
		conditions = append(conditions, fmt.Sprintf("r.%s IN (SELECT r.%s FROM %s r WHERE %s)", column, match, other.name, condition))
		path = append(path[1:], path[0])
	}
	pinned := c.IntN(len(path))
	for _, k := range path[:pinned] {
		conditions = append(conditions, c.condition(&q, rel, k.column, true))
	}
	switch next := path[pinned].column; c.IntN(6) {
	case 0, 1, 2:
		conditions = append(conditions, c.condition(&q, rel, next, false))
	case 3:
		conditions = append(conditions, c.rowCondition(&q, rel, next, path[len(path)-1].column))
	}
	from += " WHERE " + strings.Join(conditions, " AND ")
	if next := path[pinned].column; c.IntN(6) == 0 && !slices.Contains(withoutExtremes, rel.types[next]) {
		q.columns, q.rest = []string{[]string{"min", "max"}[c.IntN(2)] + "(r." + next + ")"}, from
		return q
	}
	q.ordered = c.IntN(2) == 0
	if !q.ordered {
		q.rest = from
		for _, column := range rel.columns {
			q.columns = append(q.columns, "r."+column)
		}
		return q
	}
	order, reversed := path[c.IntN(pinned+1):], c.IntN(2) == 0
	for i, k := range order {
		turned, nullsTurned := reversed != (c.IntN(8) == 0), reversed != (c.IntN(4) == 0)
		order[i] = sortKey{"r." + k.column, k.descending != turned, k.nullsFirst != nullsTurned}
		q.columns = append(q.columns, order[i].column) // only these, because ties have no order
	}
	q.args = append(q.args, fmt.Sprint(1+c.IntN(8)))
	q.rest = fmt.Sprintf("%s ORDER BY %s LIMIT $%d OFFSET %d", from, orderText(order), len(q.args), c.IntN(5)/3)
	return q
}

// withoutExtremes are the types for which PostgreSQL has no min and no max.
var withoutExtremes = []uint32{pgtype.BoolOID, pgtype.ByteaOID, pgtype.JSONBOID, pgtype.UUIDOID}

// matching returns a column that has the type of a given one.
func (c *indexedCase) matching(rel *indexedRelation, column string) (*indexedRelation, string) {
	for {
		other := c.relations[c.IntN(len(c.relations))]
		if match := other.columns[c.IntN(len(other.columns))]; other.types[match] == rel.types[column] {
			return other, match
		}
	}
}

// Queries that use keys and indexes give PostgreSQL's rows after each batch.
func TestIndexes(t *testing.T) {
	t.Parallel()
	n := *seeds
	if n == 0 {
		n = 3
		if testenv.Full() {
			n = 200
		}
	}
	pg, asked, indexed := newOracle(t), 0, 0
	for seed := *first; seed < *first+n; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := newIndexedCase(t, pg, rand.New(rand.NewPCG(seed, 5)))
			o := run(t, c.Rand, c.text, c.history)
			engine := adhoc.New(query.NewAnswers(compile(t, c.text)), query.SQLOptions{})
			for step := range 5 {
				c.moveTo(step)
				for range 15 {
					q := c.read()
					text := q.text("::text")
					got, want := answer(t, engine, o.snapshots[step], text, q.args), c.answer(text, q.args)
					if !q.ordered {
						slices.Sort(got)
						slices.Sort(want)
					}
					plan := strings.Join(answer(t, engine, o.snapshots[step], "EXPLAIN "+text, q.args), "\n")
					if !slices.Equal(got, want) {
						t.Errorf("after batch %d: %s with %q\n got %s\nwant %s\n%s", step+1, text, q.args, got, want, plan)
					}
					asked++
					if strings.Contains(plan, "by index ") {
						indexed++
					}
				}
			}
		})
	}
	t.Logf("%d of %d queries have used an index", indexed, asked)
	if 2*indexed < asked {
		t.Error("too few queries use an index for the test to mean much")
	}
}

// answer returns PostgreSQL's rows for a query.
func (c *indexedCase) answer(text string, args []string) (rows []string) {
	var params [][]byte
	for _, arg := range args {
		params = append(params, append([]byte{}, arg...))
	}
	result := c.pg.PgConn().ExecParams(c.t.Context(), text, params, nil, nil, nil).Read()
	if result.Err != nil {
		c.t.Fatalf("PostgreSQL: %v\n%s with %q", result.Err, text, args)
	}
	for _, row := range result.Rows {
		var cells []string
		for _, cell := range row {
			cells = append(cells, cellText(string(cell), cell == nil))
		}
		rows = append(rows, strings.Join(cells, "|"))
	}
	return rows
}

// answer returns the rows of a query whose columns are texts.
func answer(t *testing.T, e *adhoc.Engine, snap *pebblestate.Snapshot, text string, args []string) []string {
	return answerAt(t, e, snap, epoch, text, args)
}

// answerAt is answer with a value for now().
func answerAt(t *testing.T, e *adhoc.Engine, snap *pebblestate.Snapshot, now time.Time, text string, args []string) (rows []string) {
	check := func(err error) {
		if err != nil {
			t.Fatalf("%v\n%s with %q", err, text, args)
		}
	}
	file, mistakes := parse.Parse("query", []byte(text))
	if len(mistakes) > 0 {
		check(mistakes[0])
	}
	p, err := e.Prepare(t.Context(), snap, file, file.Statements[0].Stmt, nil, nil)
	check(err)
	params := make([]sqlfunc.Value, len(args))
	for i, arg := range args {
		params[i], err = sqlfunc.Cast(sqlfunc.Constant(sqlfunc.Unknown, value.StringOf(arg)), p.Params[i], sqlfunc.Implicit)
		check(err)
	}
	check(e.Run(t.Context(), snap, p, params, now, func(row []value.Value) error {
		var cells []string
		for _, v := range row {
			cells = append(cells, cellText(string(value.AppendText(nil, v)), v.IsNull()))
		}
		rows = append(rows, strings.Join(cells, "|"))
		return nil
	}))
	return rows
}

func cellText(text string, null bool) string {
	if null {
		return "NULL"
	}
	return text
}
