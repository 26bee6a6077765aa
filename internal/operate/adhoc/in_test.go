package adhoc

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/query"
)

func TestInWithParameters(t *testing.T) {
	t.Parallel()
	var accounts []batch.Record
	for id := range 300 {
		accounts = append(accounts, account(id, id))
	}
	db := openStore(t)
	e := New(runBank(t, bank, db, accounts), query.SQLOptions{})
	snap := must(db.Snapshot())
	defer snap.Close()
	ask := func(text string, args ...string) string {
		t.Helper()
		rows, err := run(e, snap, must(prepare(e, snap, text)), time.Now(), args...)
		if err != nil {
			t.Fatalf("%.200s: %v", text, err)
		}
		return rows
	}

	// Separate comparisons give the same. Each statement runs with several lists, none of which may outlast its run.
	for x, values := range map[string][3]string{
		"id":                                 {"1", "2", "7"},
		"nullif(id, 3)":                      {"1", "3", "7"},
		"region":                             {"r0", "r1", "r9"},
		"tier":                               {"low", "best", "high"},
		"code":                               {"c1", "c2 ", "c"},
		"(id / 2.0)":                         {"0.50", "1", "7.25"},
		"nullif(id, 3)::float8":              {"1", "NaN", "-0"},
		"(id * 'NaN'::real)":                 {"1", "NaN", "2"},
		"(id > 2)":                           {"true", "true", "false"},
		"(date '2026-01-01' + id)":           {"2026-01-02", "2026-01-03", "infinity"},
		"(id * interval '12 hours')":         {"1 day", "36 hours", "1 second"},
		"nullif(id, 3)::text::bytea":         {"1", "2", "x"},
		"md5(id::text)::uuid":                {"c4ca4238a0b923820dcc509a6f75849b", "c81e728d9d4c2f636f067f89cc14862c", strings.Repeat("0", 32)},
		"2":                                  {"1", "2", "7"},
		"(SELECT max(branch) FROM branches)": {"1", "2", "7"},
	} {
		a, b, c := values[0], values[1], values[2]
		for _, args := range [][]string{{a, b}, {c, a}, {b, "NULL"}, {"NULL", "NULL"}, {c, c}} {
			for _, text := range []string{
				"SELECT id, %s FROM balances WHERE id < 5 ORDER BY id",
				"SELECT count(*), sum(id) FROM balances WHERE %s",
				"SELECT count(*), sum(id) FROM balances WHERE NOT %s",
				"SELECT count(*), sum(id) FROM balances WHERE %s IS NULL",
			} {
				in, or := fmt.Sprintf(text, "("+x+" IN ($1, $2))"), fmt.Sprintf(text, "("+x+" = $1 OR "+x+" = $2)")
				if got, want := ask(in, args...), ask(or, args...); got != want {
					t.Errorf("%s with %q: got %s, want %s", in, args, got, want)
				}
			}
		}
	}

	// A long list, with a constant and a cast, is one test in the plan.
	list, args := []string{"1"}, []string(nil)
	for i := range 2000 {
		list, args = append(list, fmt.Sprint("$", i+1)), append(args, strconv.Itoa(2*i))
	}
	list[1] += "::int"
	for column, by := range map[string]string{"id": "by key (id)", "balance": "by index richest (balance)", "-(-id)": "all rows"} {
		text := "SELECT count(*) FROM balances WHERE " + column + " IN (" + strings.Join(list, ", ") + ")"
		if plan := ask("EXPLAIN "+text, args...); !strings.Contains(plan, by) || strings.Contains(plan, " or ") {
			t.Fatalf("%s is not read %s with one test: %.500s", column, by, plan)
		}
		if got := ask(text, args...); got != "151" {
			t.Errorf("%s is in the list %s times", column, got)
		}
	}
}
