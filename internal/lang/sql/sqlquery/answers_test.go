package sqlquery_test

import (
	"os"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/test/answers"
	"github.com/tridentd/tridentd/internal/test/interpret"
)

func openTables(t *testing.T) *interpret.Database {
	t.Helper()
	script, err := os.ReadFile(answers.TablesFile)
	if err != nil {
		t.Fatal(err)
	}
	db, err := interpret.Open(string(script))
	if err != nil {
		t.Fatal(err)
	}
	return db
}

func TestBoundTreesAgainstRecordedAnswers(t *testing.T) {
	answers.Check(t, "testdata/*.answers", openTables(t).Query)
}

// If only this test fails, the fault is in package planner, or the binder has built a tree that the planner does not expect.
func TestPlannedTreesAgainstRecordedAnswers(t *testing.T) {
	db := openTables(t)
	answers.Check(t, "testdata/*.answers", func(question string) (answers.Result, error) {
		q, err := db.Bind(question)
		if err != nil {
			return answers.Result{}, err
		}
		q.Root, err = planner.Plan(q.Root, q.IDs)
		if err != nil {
			t.Fatalf("%s: %v", question, err)
		}
		return db.Run(q)
	})
}

// A sink can use a column as its key only if it cannot be null.
func TestWhichResultsCannotBeNull(t *testing.T) {
	db := openTables(t)
	for _, c := range []struct{ query, want string }{
		{"SELECT id, name, city FROM customers", "id name"},
		{"SELECT coalesce(city, '') AS filled, nullif(id, 1) AS emptied FROM customers", "filled"},
		{"SELECT c.id, o.id AS o FROM customers c LEFT JOIN orders o ON o.customer = c.id", "id"},
		{"SELECT c.id, o.id AS o FROM customers c FULL JOIN orders o ON o.customer = c.id", ""},
		{"SELECT name, count(*) FROM customers GROUP BY name", "name count"},
		{"SELECT name, count(*) FROM customers GROUP BY ROLLUP (name)", "count"},
		{"SELECT max(id) FROM customers", ""},
		{"SELECT id, (SELECT id FROM orders LIMIT 1) AS any_order FROM customers", "id"},
		{"SELECT id AS a, id AS b FROM customers UNION ALL SELECT id, customer FROM orders", "a"},
	} {
		q, err := db.Bind(c.query)
		if err != nil {
			t.Fatalf("%s: %v", c.query, err)
		}
		var names []string
		for _, column := range q.Columns {
			if column.NotNull {
				names = append(names, column.Name)
			}
		}
		if got := strings.Join(names, " "); got != c.want {
			t.Errorf("%s: %q cannot be null, want %q", c.query, got, c.want)
		}
	}
}
