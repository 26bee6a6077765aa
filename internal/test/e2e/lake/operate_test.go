//go:build realiceberg

package lake_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

const (
	shopA = `{"shop":"a","total":4}`
	shopB = `{"shop":"b","total":6}`
)

func TestAMissingTableIsReported(t *testing.T) {
	t.Parallel()
	l := shop(t, into("revenue", "", revenueQuery))
	l.Tells(l.Succeeds("doctor"), "shop.revenue", "will be created")
	if _, err := os.Stat(l.catalog); err == nil {
		t.Error("doctor has created the catalog")
	}
	l.Replace(", create_table = true", "")
	l.Tells(l.ExitsWith(1, "doctor"), "shop.revenue", "create_table")
	l.HaltsWith(batch.CodeConfiguration).Says("shop.revenue", "create_table")
}

func TestATableOfAnotherProgram(t *testing.T) {
	t.Parallel()
	l := shop(t, strings.Replace(into("pages", "", "SELECT page, 1 AS n FROM clicks"), ", create_table = true", "", 1))
	if err := os.Mkdir(l.catalog, 0o777); err != nil {
		t.Fatal(err)
	}
	l.python(`
import pyarrow
catalog.create_namespace("shop")
catalog.create_table("shop.pages", pyarrow.schema({"n": pyarrow.bool_(), "page": pyarrow.string()}))`)
	l.HaltsWith(batch.CodeConfiguration).Says("shop.pages", "boolean")

	l.python(`
import pyarrow
catalog.drop_table("shop.pages")
rows = pyarrow.table({"n": [7], "note": ["theirs"], "page": ["y"]})
catalog.create_table("shop.pages", rows.schema).append(rows)`)
	l.Run(0)
	l.has("shop.pages", `{"n":1,"note":null,"page":"x"}`, `{"n":7,"note":"theirs","page":"y"}`)
}

func TestARefusedTokenIsReportedWithoutTheToken(t *testing.T) {
	t.Parallel()
	catalog := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer catalog.Close()
	l := shop(t, into("revenue", ", token = 'hunter2'", revenueQuery))
	l.Replace("'lake'", "'"+catalog.URL+"'")
	said := l.ExitsWith(1, "doctor") + l.HaltsWith(batch.CodeUnauthorized).Says("valid token").Log + l.Succeeds("validate")
	l.Lacks(said, "hunter2")
}

func TestResetRestoresADroppedOrRolledBackTable(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]string{
		"dropped": `catalog.drop_table("shop.revenue")`,
		"rolled back": `
table = catalog.load_table("shop.revenue")
first = next(s for s in table.snapshots() if s.summary["added-records"])
table.manage_snapshots().rollback_to_snapshot(first.snapshot_id).commit()`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := shop(t, into("revenue", "", revenueQuery))
			l.Run(0)
			l.Put("orders2.jsonl", e2e.Lines(`{"id":1,"shop":"a","amount":5}`))
			l.Run(0)
			l.python(damage)

			l.Tells(l.ExitsWith(1, "doctor"), "sinks reset")
			l.HaltsWith(batch.CodeSinkBehind).Follow("sinks reset")
			l.has("shop.revenue", `{"shop":"a","total":5}`, shopB)
			l.Put("orders3.jsonl", e2e.Lines(`{"id":2,"shop":"a","amount":1}`))
			l.Run(0)
			l.has("shop.revenue", `{"shop":"a","total":6}`)
			l.Succeeds("doctor")
		})
	}
}

func TestAStartLeavesTheNameOfAMissingTableFree(t *testing.T) {
	t.Parallel()
	l := shop(t, into("revenue", "", revenueQuery), into("pages", "", "SELECT page FROM clicks"))
	l.Run(0)
	for _, name := range []string{"shop.revenue", "shop.pages"} {
		l.python(`catalog.rename_table("` + name + `", "shop.moved")`)
		l.Tells(l.HaltsWith(batch.CodeSinkBehind).Says("restore it").Log, name+" no longer exists")
		l.python(`catalog.rename_table("shop.moved", "` + name + `")`)
	}
	l.Put("orders2.jsonl", e2e.Lines(`{"id":1,"shop":"a","amount":5}`))
	l.Run(0)
	l.has("shop.revenue", `{"shop":"a","total":5}`, shopB)
}

func TestEditsAddAndWidenColumns(t *testing.T) {
	t.Parallel()
	l := shop(t, "SET migration.auto = true;\n",
		into("copy", "", "SELECT id, amount FROM orders"), into("pages", "", "SELECT page FROM clicks"))
	l.Run(0)
	l.Replace("SELECT id, amount FROM", "SELECT id::bigint, amount::bigint, shop FROM")
	l.Replace("SELECT page FROM", "SELECT page, length(page) AS n FROM")
	l.Put("orders2.jsonl", e2e.Lines(`{"id":1,"shop":"c","amount":5}`))
	l.Put("clicks.jsonl", e2e.Lines(`{"page":"x"}`, `{"page":"yy"}`))
	l.HaltsWith(batch.CodePlanChanged).Says("sink pages", "only to later input").Follow("migrate")
	l.Run(0)
	l.hasColumns("shop.copy", "id long, amount long, shop string")
	l.has("shop.copy", `{"id":1,"amount":5,"shop":"c"}`, `{"id":2,"amount":6,"shop":"b"}`)
	l.has("shop.pages", `{"page":"x","n":null}`, `{"page":"yy","n":2}`)

	l.Replace("amount::bigint", "amount::text")
	code, _, log := l.Command(l.RunArgs("--until", "caught-up")...)
	if code == 0 {
		t.Error("a column of numbers has taken texts")
	}
	l.Tells(log, "amount", "long")
	l.Replace("amount::text", "amount::bigint")
	l.Run(0)
}

func TestAnotherKeyNeedsAnotherTable(t *testing.T) {
	t.Parallel()
	l := shop(t, "SET migration.auto = true;\n", into("revenue", "", revenueQuery))
	l.Put("orders2.jsonl", e2e.Lines(`{"id":3,"shop":"b","amount":1}`))
	l.Run(0)
	l.Replace("AS total FROM", "AS total, id FROM")
	l.Replace("GROUP BY shop", "GROUP BY shop, id")
	l.HaltsWith(batch.CodePlanChanged).Says("cannot be deleted", "a new destination")
	l.Tells(l.ExitsWith(2, "migrate", "--accept", "--rebuild", "revenue"), "another key", "a new name and a new table")

	l.Replace("TABLE revenue", "TABLE by_order")
	l.Replace("shop.revenue", "shop.by_order")
	l.Run(0)
	l.has("shop.revenue", shopA, `{"shop":"b","total":7}`)
	l.has("shop.by_order", `{"shop":"a","total":4,"id":1}`, `{"shop":"b","total":6,"id":2}`, `{"shop":"b","total":1,"id":3}`)
}

func TestAChangedPartitioningIsFollowed(t *testing.T) {
	t.Parallel()
	l := shop(t, into("revenue", "", revenueQuery))
	l.Run(0)
	l.python(`catalog.load_table("shop.revenue").update_spec().add_identity("shop").commit()`)
	l.Put("orders2.jsonl", e2e.Lines(`{"id":2,"shop":"c","amount":7}`))
	l.Run(0)
	l.has("shop.revenue", shopA, `{"shop":"c","total":7}`)
}
