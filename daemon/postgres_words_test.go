//go:build realsql

package daemon_test

import (
	"regexp"
	"strings"
	"testing"
)

// The engine gives a database's table a topic, a partition and offsets, which its users know nothing of.
func TestPostgresTablesAreNotShownAsTopics(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, "CREATE TABLE items (id int PRIMARY KEY, price numeric); INSERT INTO items VALUES (1, 2), (7, 'Infinity')")
	declare := func(policy string) {
		r.declare("SET on_bad_record = '"+policy+"';", []string{"items (id int PRIMARY KEY, price numeric)"},
			"total", "SELECT sum(price) AS n FROM items")
	}
	asTopic := regexp.MustCompile(`public\.items(-0| +0)|topic=|topic +partition`)
	check := func(output, want string) {
		t.Helper()
		if asTopic.MatchString(output) || !strings.Contains(output, want) {
			t.Errorf("want %q and no topic in\n%s", want, output)
		}
	}
	declare("stop")
	check(r.run(4), "table items: decode: key 7: column price: ")
	declare("skip")
	check(r.run(0), "table items: key 7: column price: ")
	check(r.does("lag"), "items")
	check(r.does("offsets show"), "items")
	check(r.does("ledger"), " items [0,3)")
	check(r.does("ledger", "--txid", "1"), " items [0,3)")
	check(r.does("explain", "items", "1"), " items [0,3)")
	check(r.does("replay", "--dump", "1"), "items")
	r.tells(r.does("lag", "--format", "csv"), "items,public.items,0,")
}
