package lower_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

const tables = `
CREATE TABLE customers (id bigint PRIMARY KEY, country text, vip boolean);
CREATE TABLE orders (id bigint PRIMARY KEY, customer bigint, amount bigint, note text);
CREATE TABLE lines (order_id bigint, n bigint, price bigint, PRIMARY KEY (order_id, n));
`

func bind(t *testing.T, query string) *sqlquery.Query {
	t.Helper()
	f := sqlfile.Read("p.sql", tables+"CREATE MATERIALIZED VIEW v AS "+query, nil, nil)
	if len(f.Errors) > 0 {
		t.Fatalf("%s: %s", query, f.Errors[0].Msg)
	}
	return f.Views[0].Bound
}

func TestKeys(t *testing.T) {
	for query, want := range map[string]string{
		"SELECT note, id FROM orders": "[1]",
		"SELECT note FROM orders":     "none",
		"SELECT o.id, c.vip FROM orders o JOIN customers c ON c.id = o.customer":                       "[0]",
		"SELECT order_id, n, o.note FROM lines JOIN orders o ON o.id = order_id":                       "[0 1]",
		"SELECT c.id, o.id AS o FROM customers c LEFT JOIN orders o ON c.id = o.customer":              "[0 1]",
		"SELECT c.id FROM orders o LEFT JOIN customers c ON c.id = o.customer":                         "none",
		"SELECT o.id, c.id AS c FROM orders o FULL JOIN customers c ON c.id = o.id":                    "none",
		"SELECT price, order_id FROM lines WHERE n = 1":                                                "[1]",
		"SELECT sum(amount), note FROM orders GROUP BY note":                                           "[1]",
		"SELECT DISTINCT ON (customer) amount, customer FROM orders ORDER BY customer, amount":         "[1]",
		"SELECT id FROM orders UNION ALL SELECT id FROM customers":                                     "none",
		"SELECT id FROM orders UNION SELECT id FROM customers":                                         "[0]",
		"SELECT id FROM orders, generate_series(1, 2)":                                                 "none",
		"SELECT n FROM orders, LATERAL (SELECT n FROM lines WHERE order_id = id ORDER BY n LIMIT 2) l": "none",
	} { // order: each is checked
		q := bind(t, query)
		root, err := planner.Plan(q.Root, q.IDs)
		if err != nil {
			t.Fatal(err)
		}
		all := []int{0, 1, 2}[:len(q.Columns)]
		got := "none"
		if key, ok := lower.KeyAmong(root, all); ok {
			got = fmt.Sprint(key)
		}
		if got != want {
			t.Errorf("%s: the key is %s, want %s", query, got, want)
		}
	}
}

func TestFingerprint(t *testing.T) {
	const query = "SELECT customer, sum(amount) FROM orders o WHERE EXISTS (SELECT FROM orders p WHERE p.id = o.customer) GROUP BY 1"
	of := func(from, to string) string {
		return lower.Fingerprint(bind(t, strings.ReplaceAll(query, from, to)).Root)
	}
	for _, c := range []struct {
		from, to string
		same     bool
	}{
		{" ", "\n  ", true},
		{"SELECT", "select /* note */", true},
		{"sum(amount)", "SUM((o.amount)) AS total", true},
		{"GROUP BY 1", "GROUP BY customer ORDER BY 2", true},
		{"sum(amount)", "sum(id)", false},
		{"p.id = o.customer", "o.id = p.customer", false},
		{"p.id = o.customer", "p.id = p.customer", false},
		{"EXISTS", "NOT EXISTS", false},
	} {
		if same := of(c.from, c.to) == of("", ""); same != c.same {
			t.Errorf("with %q for %q, the fingerprint is the same: %t", c.to, c.from, same)
		}
	}
}
