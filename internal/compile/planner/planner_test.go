package planner_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

const tables = `
CREATE TABLE countries (code text PRIMARY KEY, name text);
CREATE TABLE customers (id bigint PRIMARY KEY, country text, vip boolean);
CREATE TABLE orders (id bigint PRIMARY KEY, customer bigint, amount bigint, note text);
CREATE TABLE lines (order_id bigint, n bigint, price bigint, PRIMARY KEY (order_id, n));
CREATE TABLE tags (order_id bigint, tag text, weight bigint, PRIMARY KEY (order_id, tag));
CREATE TABLE clicks (visitor bigint, url text, at timestamptz) WITH (event_time = 'at');
CREATE TABLE pages (url text, title text, since timestamptz) WITH (event_time = 'since');
CREATE TABLE logs (visitor bigint, at timestamptz);
`

func bind(t *testing.T, query string) *sqlquery.Query {
	t.Helper()
	f := sqlfile.Read("p.sql", tables+"CREATE MATERIALIZED VIEW v AS "+query, nil, nil)
	if len(f.Errors) > 0 {
		t.Fatalf("%s: %s", query, f.Errors[0].Msg)
	}
	return f.Views[0].Bound
}

// Each rule has a file that shows trees as the earlier rules leave them, and after the rule.
func TestRules(t *testing.T) {
	for i, rule := range planner.Rules {
		if slices.ContainsFunc(planner.Rules[:i], func(r planner.Rule) bool { return r.Name == rule.Name }) {
			continue
		}
		t.Run(rule.Name, func(t *testing.T) {
			datadriven.RunTest(t, "testdata/"+rule.Name, func(t *testing.T, d *datadriven.TestData) string {
				q := bind(t, d.Input)
				q.Root.Final = d.Cmd == "final"
				q.Root.Updates = d.Cmd == "updates"
				for _, earlier := range planner.Rules[:i] {
					q.Root = earlier.Apply(q.Root, q.IDs)
				}
				before := q.Root.String()
				after := rule.Apply(q.Root, q.IDs).String()
				switch {
				case q.Root.String() != before:
					d.Fatalf(t, "the rule has modified its input")
				case after == before:
					return "== unchanged\n" + before
				}
				return "== before\n" + before + "== after\n" + after
			})
		})
	}
}

func TestCompleteKeys(t *testing.T) {
	datadriven.RunTest(t, "testdata/complete_keys", func(t *testing.T, d *datadriven.TestData) string {
		q := bind(t, d.Input)
		before, err := planner.Plan(q.Root, q.IDs)
		if err != nil {
			t.Fatal(err)
		}
		after := planner.CompleteKeys(before, q.IDs)
		changed := after.String() != before.String()
		if planner.CompleteKeys(after, q.IDs).String() != after.String() {
			d.Fatalf(t, "the rule changes its own result")
		}
		if differs := lower.Fingerprint(before) != lower.Fingerprint(after); differs != changed {
			d.Fatalf(t, "the tree has changed: %t, and its fingerprint: %t", changed, differs)
		}
		return after.String()
	})
}

// Each level of these queries needs the one before it twice or more.
func TestRepeatedSubtreesAreShared(t *testing.T) {
	for _, level := range []string{
		"SELECT id, (SELECT sum(price) FROM lines WHERE n < id AND price > amount) AS amount FROM (%s) o",
		"SELECT id, rank() OVER (ORDER BY amount) + dense_rank() OVER (ORDER BY id) AS amount FROM (%s) o",
		"SELECT id, count(*) OVER (PARTITION BY amount) AS amount FROM (%s) o",
		"SELECT id, count(*) AS amount FROM (%s) o GROUP BY ROLLUP (id)",
		"WITH o AS (%s) SELECT a.id, sum(b.amount) AS amount FROM o a JOIN o b ON a.amount = b.id GROUP BY 1",
	} {
		nested := func(condition string) string {
			query := "SELECT id, amount FROM orders WHERE " + condition
			for range 10 {
				query = fmt.Sprintf(level, query)
			}
			return "SELECT o.* FROM customers c, LATERAL (" + query + ") o"
		}
		var fingerprints []string
		for _, condition := range []string{"customer = 1", "customer = c.id", "note = c.country"} {
			q := bind(t, nested(condition))
			fingerprints = append(fingerprints, lower.Fingerprint(q.Root))
			root, err := planner.Plan(q.Root, q.IDs)
			if err != nil {
				t.Fatalf("%s, where %s: %v", level, condition, err)
			}
			text, err := algebra.Marshal(root)
			if err != nil {
				t.Fatal(err)
			}
			if read, err := algebra.Unmarshal(text, nil); err != nil || lower.Fingerprint(read) != lower.Fingerprint(root) {
				t.Errorf("%s, where %s: the stored plan is another one: %v", level, condition, err)
			}
		}
		slices.Sort(fingerprints)
		if len(slices.Compact(fingerprints)) != 3 {
			t.Errorf("%s: different queries have one fingerprint", level)
		}
	}
}

// The steps after a union run for each of its parts, so sharing does not make this query smaller.
func TestUnionThatDoublesIsRefused(t *testing.T) {
	query := "SELECT id FROM orders"
	for range 14 {
		query = "WITH o AS (" + query + ") SELECT id FROM o UNION ALL SELECT id + 1 FROM o"
	}
	q := bind(t, query)
	if _, err := planner.Plan(q.Root, q.IDs); !errors.Is(err, planner.ErrTooLarge) {
		t.Errorf("got %v", err)
	}
}

func TestSubqueriesThatCanFailDoNotCopyEachOther(t *testing.T) {
	var values, conditions []string
	for i := range 12 {
		subquery := fmt.Sprintf("(SELECT sum(%d / price) FROM lines WHERE order_id = id)", i)
		values = append(values, fmt.Sprintf("%s AS c%d", subquery, i))
		conditions = append(conditions, fmt.Sprintf("amount IN (SELECT %d / price FROM lines WHERE order_id = id)", i))
	}
	q := bind(t, "SELECT "+strings.Join(values, ", ")+" FROM orders WHERE "+strings.Join(conditions, " AND "))
	if _, err := planner.Plan(q.Root, q.IDs); err != nil {
		t.Error(err)
	}
}
