package algebra_test

import (
	"testing"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

const tables = `
CREATE TABLE orders (id bigint PRIMARY KEY, customer bigint, amount bigint, note text);
CREATE TABLE clicks (visitor bigint, url text, at timestamptz) WITH (event_time = 'at');
`

func bind(t *testing.T, query string) *sqlquery.Query {
	t.Helper()
	f := sqlfile.Read("p.sql", tables+"CREATE MATERIALIZED VIEW v AS "+query, nil, nil)
	if len(f.Errors) > 0 {
		t.Fatalf("%s: %s", query, f.Errors[0].Msg)
	}
	return f.Views[0].Bound
}

func TestStoredPlan(t *testing.T) {
	q := bind(t, `SELECT url, rank() OVER (ORDER BY count(*) DESC), max(at) FROM clicks, tumble(at, interval '1 hour')
		WHERE url LIKE 'a%' AND visitor NOT IN (SELECT customer FROM orders) GROUP BY url, window_start`)
	root, err := planner.Plan(q.Root, q.IDs)
	if err != nil {
		t.Fatal(err)
	}
	text, err := algebra.Marshal(root)
	if err != nil {
		t.Fatal(err)
	}
	read, err := algebra.Unmarshal(text, nil)
	if err != nil || read.String() != root.String() || lower.Fingerprint(read) != lower.Fingerprint(root) {
		t.Errorf("%v\nstored:\n%s\nread:\n%s", err, root, read)
	}
}
