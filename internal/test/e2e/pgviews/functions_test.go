//go:build realsql

package pgviews_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestPostgresViewsFollowTheirFunctions(t *testing.T) {
	t.Parallel()
	const users = "users (id int PRIMARY KEY, name ext.citext, props ext.hstore)"
	r := e2e.NewReplicated(t, e2e.CreateShop+`; CREATE SCHEMA ext; CREATE EXTENSION citext SCHEMA ext;
		CREATE EXTENSION hstore SCHEMA ext; CREATE TABLE `+users+`;
		INSERT INTO users VALUES (1, 'C1', 'rate=>2'), (2, 'c1', 'rate=>3, a=>NULL'), (3, 'c0', ''), (4, 'C2', NULL)`)
	declare := func(aggregate string) {
		function := `CREATE OR REPLACE FUNCTION spent(who ext.citext, rate int) RETURNS int STRICT LANGUAGE sql
			AS 'SELECT ` + aggregate + `(amount * rate) FROM orders WHERE customer::ext.citext OPERATOR(ext.=) who';`
		r.SQL(function)
		r.Declare(function, []string{e2e.OrdersTable, users},
			"spending", "SELECT id, spent(name, (props OPERATOR(ext.->) 'rate')::int) FROM users",
			"names", "SELECT lower(name), count(*) FROM users GROUP BY name",
			"pairs", "SELECT ext.skeys(props), ext.svals(props), count(*) FROM users GROUP BY 1, 2",
			"sorted", "SELECT id, name FROM users ORDER BY name, id")
	}
	answers := func(query string) {
		t.Helper()
		got := e2e.SortedRows(t, r.Succeeds("query", "--sql", query, "--format", "json"))
		want := r.Answer(strings.Replace(query, "sorted", "("+r.Views["sorted"]+") s", 1))
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", query, got, want)
		}
	}
	declare("sum")
	stop := r.Start()
	r.Follows()
	answers("SELECT spent('C1', 1)")
	answers("SELECT id FROM sorted LIMIT 1")
	r.SQL("DELETE FROM users WHERE id = 1; UPDATE users SET props = 'rate=>3' WHERE id > 2; DELETE FROM orders WHERE id < 9")
	r.Follows()

	declare("max")
	if out := r.Does("reload"); !strings.Contains(out, "view spending: changed") || strings.Contains(out, "view names") {
		t.Errorf("the reload should change only the view that calls the function:\n%s", out)
	}
	r.Follows()
	answers("SELECT spent('C1', 1)")
	stop()

	r.SQL("UPDATE orders SET amount = -amount; UPDATE users SET name = 'c2' WHERE id = 2")
	r.CatchesUp() // with the stored plans
}
