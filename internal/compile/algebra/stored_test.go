package algebra_test

import (
	"strings"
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

func TestTheStoredFormIgnoresSpelling(t *testing.T) {
	marshal := func(query string) string {
		text, err := algebra.Marshal(bind(t, query).Root)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	plain := marshal("SELECT sum(amount + 1) AS n FROM orders WHERE id > 2")
	if got := marshal("select SUM( amount+1 ) as n\n  from orders where (id>2)"); got != plain {
		t.Errorf("the reformatted query is stored as\n%s\nwant\n%s", got, plain)
	}
	if marshal("SELECT sum(amount + 2) AS n FROM orders WHERE id > 2") == plain {
		t.Error("another constant is stored in the same way")
	}
}

func TestAStoredTreeThatCannotRunIsRefused(t *testing.T) {
	text, err := algebra.Marshal(bind(t, "SELECT reverse(note) FROM orders").Root)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ from, to, want string }{
		{`"Version":1`, `"Version":3`, "it has version 3"},
		{"reverse(", "unknown(", "there is no function"},
		{`"Root":`, `"Root"`, "invalid character"},
	} {
		_, err := algebra.Unmarshal([]byte(strings.ReplaceAll(string(text), c.from, c.to)), nil)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("with %s: got %v, want %q", c.to, err, c.want)
		}
	}
}
