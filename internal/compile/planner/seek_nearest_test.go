package planner_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
)

// Sinks depend on the key of a query, so it must be the one that a plan without the rule has.
func TestNearestRowsKeepTheirKeys(t *testing.T) {
	const nearest = "LATERAL (SELECT n, price FROM lines WHERE order_id = o.customer AND n <= o.amount ORDER BY n DESC LIMIT 1) l"
	for _, query := range []string{
		"SELECT o.id, l.n, l.price FROM orders o, " + nearest,
		"SELECT o.id, l.n, l.price FROM orders o LEFT JOIN " + nearest + " ON true",
		"SELECT o.customer, o.amount, l.price FROM orders o, " + nearest + " GROUP BY 1, 2, 3",
		"SELECT o.id, l.n, c.id AS other FROM orders o, " + nearest + " JOIN customers c ON c.id = l.price",
		"SELECT o.id, o.note, max(l.n) FROM orders o JOIN lines l ON l.n < o.amount GROUP BY 1",
		"SELECT DISTINCT ON (o.id) o.id, l.order_id, l.n FROM orders o JOIN lines l ON l.n < o.amount ORDER BY 1, 3 DESC",
		"SELECT id, note, amount FROM orders o WHERE NOT EXISTS (SELECT FROM lines WHERE order_id = customer AND n > amount)",
		"SELECT o.id, l.order_id, l.n FROM orders o LEFT JOIN lines l ON order_id = customer AND n > amount WHERE n IS NULL",
		"SELECT place, note, count(*) FROM (SELECT note, row_number() OVER (PARTITION BY id ORDER BY n) AS place " +
			"FROM orders JOIN lines ON n > amount) ranked WHERE place <= 1 GROUP BY 1, 2",
	} {
		keys := func(seeks bool) (ofSink, ofView []int) {
			q := bind(t, query)
			if !seeks {
				all := planner.Rules
				defer func() { planner.Rules = all }()
				planner.Rules = slices.DeleteFunc(slices.Clone(all), func(r planner.Rule) bool {
					return r.Name == "seek_nearest" || r.Name == "complete_bounds"
				})
			}
			root, err := planner.Plan(q.Root, q.IDs)
			if err != nil {
				t.Fatal(err)
			}
			ofView, _ = lower.KeyAmong(root, []int{0, 1, 2})
			ofSink, ok := lower.WholeKeyAmong(root, []int{0, 1, 2})
			isRewritten := root.Contains(func(n *algebra.Node) bool { return n.Known != nil })
			if !ok || isRewritten != seeks {
				t.Errorf("with seeks = %t, it has a key: %t, and is rewritten: %t\n%s", seeks, ok, isRewritten, root)
			}
			return ofSink, ofView
		}
		sink, view := keys(true)
		oldSink, oldView := keys(false)
		if !slices.Equal(sink, oldSink) || !slices.Equal(view, oldView) {
			t.Errorf("%s: the keys of a sink and a view are %v and %v, and were %v and %v", query, sink, view, oldSink, oldView)
		}
	}
}

// The nearest row is the best one only if the compared value follows the order.
func TestOrdersThatFollowThePosition(t *testing.T) {
	const declarations = `SET timezone = 'Europe/Berlin'; SET lc_collate = 'C';
CREATE TABLE t (id int PRIMARY KEY, day date, wall timestamp, at timestamptz, s text, n numeric, span interval);`
	for subquery, narrows := range map[string]bool{
		"max(day) FROM t WHERE day <= o.at":                                 true,
		"id FROM t WHERE day <= o.at ORDER BY day DESC LIMIT 1":             true,
		"max(wall) FROM t WHERE wall <= o.at":                               false,
		"max(wall) FROM t WHERE wall::date <= o.day":                        true,
		"max(wall) FROM t WHERE wall + interval '1 day' < o.wall":           true,
		"max(wall) FROM t WHERE wall + interval '1 month' < o.wall":         false,
		"max(at) FROM t WHERE at < o.at - interval '1 month'":               true,
		"min(o.at - at) FROM t WHERE at < o.at":                             true,
		"max(at) FROM t WHERE at < o.at AND o.at - at < '1 hour'":           true,
		"max(at) FROM t WHERE at < o.at AND o.at - at > '1 hour'":           false,
		"max(span) FROM t WHERE span < o.span":                              true,
		"max(n) FROM t WHERE n < o.n":                                       true,
		"min(o.n - n) FROM t WHERE n < o.n":                                 false,
		`max(s COLLATE "de-x-icu") FROM t WHERE s < o.s`:                    false,
		`max(s COLLATE "de-x-icu") FROM t WHERE s < o.s COLLATE "de-x-icu"`: true,
	} {
		f := sqlfile.Read("p.sql", declarations+"CREATE MATERIALIZED VIEW v AS SELECT (SELECT "+subquery+") FROM t o", nil, nil)
		if len(f.Errors) > 0 {
			t.Fatalf("%s: %s", subquery, f.Errors[0].Msg)
		}
		root, err := planner.Plan(f.Views[0].Bound.Root, f.Views[0].Bound.IDs)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(root.String(), "over next") != narrows {
			t.Errorf("%s should be narrowed: %t\n%s", subquery, narrows, root)
		}
	}
}
