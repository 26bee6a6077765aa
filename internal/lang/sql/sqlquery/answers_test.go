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

// PostgreSQL takes k and +k for two keys. The binder does not, so it must refuse the queries in which that matters.
func TestKeysThatDifferOnlyInSpelling(t *testing.T) {
	db := openTables(t)
	for query, refused := range map[string]bool{
		"SELECT count(*) FROM customers GROUP BY name, ROLLUP (name::varchar)":             true,
		"SELECT id, +id FROM customers GROUP BY id, ROLLUP (+id)":                          true,
		"SELECT id AS a, +id AS b FROM customers GROUP BY ROLLUP (b), a":                   true,
		"SELECT id, (SELECT id) AS b FROM customers GROUP BY 1, ROLLUP (2)":                true,
		"SELECT count(*) FROM customers GROUP BY CUBE (lower(name), lower(name::varchar))": true,
		"SELECT id, +id FROM customers GROUP BY id, +id":                                   false,
		"SELECT id, +id FROM customers GROUP BY ROLLUP ((id, +id))":                        false,
		"SELECT id FROM customers c GROUP BY c.id, ROLLUP (id)":                            false,
		"SELECT * FROM customers GROUP BY 1, 2, ROLLUP (id, 3)":                            false,
		"SELECT id + 1 AS a FROM customers c GROUP BY a, ROLLUP (c.id + 1, name)":          false,
		"SELECT id AS a, id AS b FROM customers GROUP BY a, ROLLUP (b)":                    false,
	} {
		_, err := db.Bind(query)
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "written differently") {
			t.Errorf("%s gives %v, want refused = %v", query, err, refused)
		}
	}
}

// PostgreSQL does not count the month of an infinite date. Ours fails if the date cannot be null, and so must its count.
func TestCountOfAFieldOfAnInfiniteTime(t *testing.T) {
	const query = "SELECT count(extract(month FROM d)) FROM (VALUES (date '2024-01-01'), (date 'infinity')) v(d)"
	db := openTables(t)
	if _, err := db.Query(query); err == nil || !strings.Contains(err.Error(), "infinite") {
		t.Errorf("the error is %v", err)
	}
}
