package sqlfile

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/compile/algebra"
)

func TestWhatAGeneratedColumnReads(t *testing.T) {
	for _, c := range []struct{ connector, change, reads, warning string }{
		{"postgres", "", "a,g", ""},
		{"kafka", "", "a,g", ""},
		{"kafka", "ALTER TABLE t SET (compute_generated = false)", "g", ""},
		{"postgres", "ALTER TABLE t RENAME a TO c; ALTER TABLE t RENAME b TO a", "c,g", ""},
		{"postgres", "ALTER TABLE t ALTER g SET EXPRESSION AS (b)", "b,g", ""},
		{"postgres", "ALTER TABLE t ALTER g DROP EXPRESSION", "g", ""},
		{"postgres", "ALTER TABLE t DROP g, ADD g int", "g", ""},
		{"postgres", "ALTER TABLE t ALTER g SET EXPRESSION AS ((SELECT a))", "g", "more than its row"},
		{"postgres", "ALTER TABLE t ALTER g SET EXPRESSION AS (sum(a))", "g", "cannot be computed"},
	} {
		f := Read("", `CREATE TABLE t (id int PRIMARY KEY, a int, b int, g int GENERATED ALWAYS AS (a * 2) STORED,
			unread int GENERATED ALWAYS AS (b * 2) STORED) WITH (connector = '`+c.connector+"');"+c.change+
			"; CREATE MATERIALIZED VIEW v AS SELECT g FROM t", nil, nil)
		if len(f.Errors) > 0 {
			t.Fatalf("%v: %v", c, f.Errors[0])
		}
		reads := strings.Join(algebra.ReadColumns(f.Views[0].Bound.Root)["t"], ",")
		warnings := strings.Join(f.Warnings, "\n")
		if reads != c.reads || !strings.Contains(warnings, c.warning) || c.warning == "" && warnings != "" {
			t.Errorf("%v: the view reads %s, with the warnings %q", c, reads, warnings)
		}
	}
}

func TestNegatedGenerationsMatchWhatPostgresPrints(t *testing.T) {
	for written, printed := range map[string]string{
		"a NOT BETWEEN 1 AND 5 AND id > 0": "(((a < 1) OR (a > 5)) AND (id > 0))",
		"a NOT BETWEEN SYMMETRIC 1 AND b":  "(((a < 1) OR (a > b)) AND ((a < b) OR (a > 1)))",
		"a NOT IN (1, b, 3)":               "((a <> ALL (ARRAY[1, 3])) AND (a <> b))",
		"a NOT IN (id, b)":                 "((a <> id) AND (a <> b))",
		"(a, b) IS DISTINCT FROM (1, 2)":   "((a IS DISTINCT FROM 1) OR (b IS DISTINCT FROM 2))",
	} {
		f := Read("", "CREATE TABLE t (id int PRIMARY KEY, a int, b int, g bool GENERATED ALWAYS AS ("+written+
			") STORED) WITH (connector = 'postgres')", nil, nil)
		if len(f.Errors) > 0 {
			t.Fatalf("%s: %v", written, f.Errors[0])
		}
		matches := f.Tables[0].Computed[0].Matches
		if !matches(printed, "boolean") {
			t.Errorf("%s does not match %s", written, printed)
		}
		if other := strings.NewReplacer(" AND ", " OR ", " OR ", " AND ").Replace(printed); matches(other, "boolean") {
			t.Errorf("%s matches %s", written, other)
		}
	}
}
