//go:build realsql

package sqldiff

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// nearestSpellings are queries in which a row l looks for rows r. {order} begins with {position}, which {match} compares.
var nearestSpellings = []string{
	"SELECT l.x, n.x AS found FROM {left} l LEFT JOIN LATERAL (SELECT r.x FROM {right} r WHERE {match} ORDER BY {order}, r.x {limit}) n ON true",
	"SELECT l.x, n.v FROM {left} l, LATERAL (SELECT r.x + l.x AS v FROM {right} r WHERE {match} ORDER BY {order}, r.x DESC {limit}) n",
	"SELECT l.x, n.v FROM {left} l LEFT JOIN LATERAL " +
		"(SELECT coalesce(r.x, 9) AS v FROM {right} r WHERE {match} ORDER BY {order}, 1 {limit}) n ON n.v > 1",
	"SELECT l.x, n.v FROM {left} l, LATERAL (SELECT r.x AS v FROM {right} r WHERE {match} ORDER BY {order} FETCH FIRST ROW WITH TIES) n",
	"SELECT l.x, (SELECT r.x FROM {right} r WHERE {match} ORDER BY {order}, abs(r.x - l.x), r.x LIMIT 1) AS v FROM {left} l",
	"SELECT l.x, (SELECT {extreme}({position}) FROM {right} r WHERE {match})::text AS v FROM {left} l WHERE l.x <> 1",
	"SELECT l.x, (SELECT {extreme}({position}) FILTER (WHERE r.x IS NOT NULL) FROM {right} r WHERE {match})::text AS v FROM {left} l",
	"SELECT l.x, {extreme}({position})::text AS v FROM {left} l {join} {right} r ON {match} GROUP BY {key}, l.x",
	"SELECT r.x, {extreme}({position})::text AS v, max(l.x) FROM {left} l {join} {right} r ON {match} GROUP BY r.x",
	"SELECT l.x, min({position})::text AS v, max({position})::text AS w FROM {left} l {join} {right} r ON {match} GROUP BY l.x",
	"SELECT DISTINCT ON ({key}) l.x, r.x AS v FROM {left} l {join} {right} r ON {match} ORDER BY {key}, {order}, r.x",
	"SELECT DISTINCT ON (l.x) l.x, r.x AS v, b.id FROM {left} l {join} {right} r ON {match} " +
		"{join} b ON b.aid = {either}.x ORDER BY l.x, {order}, r.x, b.id",
	"SELECT * FROM (SELECT l.x, r.x AS v, {rank}() OVER (PARTITION BY {key} ORDER BY {order}) AS place " +
		"FROM {right} r JOIN {left} l ON {match}) ranked WHERE place <= 2",
	"SELECT l.x FROM {left} l WHERE {not} EXISTS (SELECT FROM {right} r WHERE {match})",
	"SELECT l.x, EXISTS (SELECT FROM {right} r WHERE {match}) AS v FROM {left} l",
	"SELECT l.x, r.x AS v FROM {left} l LEFT JOIN {right} r ON {match} WHERE {other key} IS NULL",
	"SELECT l.x, r.x AS v FROM {left} l {join} {right} r ON {match} " +
		"WHERE NOT EXISTS (SELECT FROM {right} m WHERE {rival matches} AND {rival} {op} {position})",
}

// newNearestQuery returns a query that needs only some matches of an inequality, or one that merely looks like it.
func newNearestQuery(r *rand.Rand) string {
	family := rangeOperands[min(r.IntN(len(rangeOperands)), r.IntN(len(rangeOperands)))]
	names := slices.DeleteFunc([]string{"a", "b", "c", "e"}, func(name string) bool { return family[name] == nil })
	from := map[string]string{"l": anyOf(r, names...), "r": anyOf(r, names...)}
	operand := func(alias string) string {
		named := strings.NewReplacer("-@", "0 - "+alias, "@", alias) // min and max drop the sign of -0
		return "(" + named.Replace(anyOf(r, family[from[alias]]...)) + ")"
	}
	anyOp := func() string { return anyOf(r, " < ", " <= ", " > ", " >= ") }
	position, bound, op := operand("r"), operand("l"), anyOp()
	match := position + op + bound
	if r.IntN(8) == 0 {
		position = operand("r")
	}
	direction := anyOf(r, "", " DESC", "", " DESC", " NULLS FIRST", " DESC NULLS LAST")
	order := position + direction
	if r.IntN(5) == 0 {
		match = anyOf(r,
			"("+position+", r.x)"+op+"("+bound+", l.x)",
			"("+position+op+bound+" OR "+position+" = "+bound+" AND r.x"+anyOf(r, op, op, anyOp())+"l.x)",
		)
		order += ", r.x" + anyOf(r, direction, direction, " DESC")
	}
	otherKey := map[string]string{"a": "r.id", "b": "r.id", "c": "r.p", "e": "r.k"}[from["r"]]
	match += anyOf(r, "", "", " AND l.x = r.x", " AND l.x % 2 = r.x % 2", " AND l.x IS NOT DISTINCT FROM r.x")
	if r.IntN(3) == 0 {
		match += " AND " + anyOf(r, "l.x > 0", "r.x > 0", "l.x <> r.x", "l.x <> "+otherKey, position+anyOp()+operand("l"))
	}
	return strings.NewReplacer(
		"{left}", from["l"],
		"{right}", from["r"],
		"{key}", map[string]string{"a": "l.id", "b": "l.id", "c": "l.p, l.q", "e": "l.k, l.x"}[from["l"]],
		"{other key}", anyOf(r, otherKey, position, "r.x"),
		"{match}", match,
		"{position}", position,
		"{order}", order,
		"{rival}", strings.ReplaceAll(position, "r.", "m."),
		"{rival matches}", strings.ReplaceAll(match, "r.", "m.")+anyOf(r, "", "", " AND m.x > 1"),
		"{op}", anyOf(r, "<", ">"),
		"{limit}", anyOf(r, "LIMIT 1", "LIMIT 1", "LIMIT 1", "LIMIT 3", "OFFSET 1 LIMIT 1"),
		"{extreme}", anyOf(r, "min", "max"),
		"{rank}", anyOf(r, "rank", "dense_rank"),
		"{join}", anyOf(r, "JOIN", "LEFT JOIN"),
		"{either}", anyOf(r, "l", "r"),
		"{not}", anyOf(r, "", "NOT"),
	).Replace(anyOf(r, nearestSpellings...))
}

func TestNearestRows(t *testing.T) {
	t.Parallel()
	pg := newOracle(t)
	for i, seed := range chosenSeeds(t, max(*seeds, 3)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 77))
			var views []view
			for n := range 12 {
				views = append(views, view{name: fmt.Sprint("v", n), query: newNearestQuery(r)})
			}
			compare(t, pg, r, views, i == 0)
		})
	}
}

// A position fails a view only while its row has a partner, and a result only if its row is the nearest.
func TestFailingNearestRows(t *testing.T) {
	t.Parallel()
	var views []view
	for i, q := range []string{
		"SELECT a.id, max(4 / b.x) FROM a JOIN b ON b.aid = a.id AND 4 / b.x < a.x GROUP BY a.id",
		"SELECT a.id, min(4 / b.x) FROM a LEFT JOIN b ON b.aid = a.id AND 4 / b.x < a.x GROUP BY a.id",
		"SELECT a.id, max(b.x) FROM a LEFT JOIN b ON b.aid = a.id AND b.x < 12 / a.x GROUP BY a.id",
		"SELECT a.id, (SELECT 12 / max(b.x) FROM b WHERE b.aid = a.id AND b.x <= a.id) AS v FROM a",
		"SELECT a.id, 12 / n.x AS v FROM a, LATERAL (SELECT x FROM b WHERE b.id < a.x ORDER BY id DESC LIMIT 1) n",
	} {
		views = append(views, view{name: fmt.Sprint("v", i), query: q})
	}
	compareRecoveries(t, views)
}
