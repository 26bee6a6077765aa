//go:build realsql

package pgtables_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

// The engine gives a database's table a topic, a partition and offsets, which its users know nothing of.
func TestPostgresTablesAreNotShownAsTopics(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, "CREATE TABLE items (id int PRIMARY KEY, price numeric); INSERT INTO items VALUES (1, 2), (7, 'Infinity')")
	declare := func(policy string) {
		r.Declare("SET on_bad_record = '"+policy+"';", []string{"items (id int PRIMARY KEY, price numeric)"},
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
	check(r.Run(4), "table items: decode: key 7: column price: ")
	declare("skip")
	check(r.Run(0), "table items: key 7: column price: ")
	check(r.Does("lag"), "items")
	check(r.Does("offsets show"), "items")
	check(r.Does("ledger"), " items [0,3)")
	check(r.Does("ledger", "--txid", "1"), " items [0,3)")
	check(r.Does("explain", "items", "1"), " items [0,3)")
	check(r.Does("replay", "--dump", "1"), "items")
	r.Tells(r.Does("lag", "--format", "csv"), "items,public.items,0,")
}
