//go:build realiceberg

package lake_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	_ "github.com/tridentd/tridentd/emitter/icebergsource"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/icebergtest"
	_ "github.com/tridentd/tridentd/sink/icebergsink"
)

func TestMain(m *testing.M) { e2e.Main(m) }

// lake is a job with the catalog of its tables.
type lake struct {
	*e2e.Job
	catalog string
}

// embedded returns a job whose catalog is the directory lake next to its file.
func embedded(j *e2e.Job) lake { return lake{j, filepath.Join(j.Dir, "lake")} }

// into returns a sink into the table shop.NAME of that catalog.
func into(name, options, query string) string {
	return "CREATE TABLE " + name + " WITH (connector = 'iceberg', catalog = 'lake', table = 'shop." + name +
		"', create_table = true" + options + ") AS " + query + ";\n"
}

const revenueQuery = "SELECT shop, sum(amount) AS total FROM orders WHERE shop IS NOT NULL AND amount > 0 GROUP BY shop"

// shop returns a job with two orders.
func shop(t *testing.T, sinks ...string) lake {
	j := e2e.SQLJob(t, e2e.ShopTables+strings.Join(sinks, ""))
	j.Put("orders1.jsonl", e2e.Lines(`{"id":1,"shop":"a","amount":4}`, `{"id":2,"shop":"b","amount":6}`))
	j.Put("clicks.jsonl", e2e.Lines(`{"page":"x"}`))
	return embedded(j)
}

func (l lake) rows(table, filter string) []string {
	l.T.Helper()
	return icebergtest.Rows(l.T, l.catalog, table, filter)
}

func (l lake) has(table string, want ...string) {
	l.T.Helper()
	if got := l.rows(table, ""); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		l.T.Fatalf("%s has\n%s\nwant\n%s", table, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func (l lake) python(code string) string {
	l.T.Helper()
	return icebergtest.Python(l.T, l.catalog, code)
}

// hasColumns checks the names and types of a table's columns.
func (l lake) hasColumns(table, want string) {
	l.T.Helper()
	got := l.python(`print(", ".join(f"{f.name} {f.field_type}" for f in catalog.load_table("` + table + `").schema().fields))`)
	if got != want {
		l.T.Errorf("%s has the columns\n%s\nwant\n%s", table, got, want)
	}
}
