package sqlfile

import (
	"reflect"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
)

func TestSummariesAgreeWithAWholeParse(t *testing.T) {
	statements := []string{
		"CREATE TABLE t (a int);\n",
		"CREATE VIEW commented AS SELECT 1 -- not the end;\nFROM t;\n",
		"-- only a comment;\n",
		"CREATE VIEW quoted AS SELECT ';\nCREATE TABLE t (a int);\n' FROM t\n;\n",
		"CREATE FUNCTION f() RETURNS int BEGIN ATOMIC SELECT 1;\nSELECT 2;\nEND;\n",
		"CREATE VIEW x AS TABLE t; CREATE INDEX i ON x (a); ",
		"/* ;\n */ CREATE FUNCTION g() RETURNS int LANGUAGE sql AS $$SELECT 1;\n$$;\n",
	}
	// Each text finds the pieces of the one before, at other lines.
	for range 2 * len(statements) {
		statements = append(statements[1:], statements[0])
		text := strings.Join(statements, "")
		got := summarize(text)
		want := parseImport(&plan.Import{Statements: text})
		if len(got) != 7 || len(want) != 7 {
			t.Fatalf("got %d and %d statements, want 7, in\n%s", len(got), len(want), text)
		}
		for i, s := range want {
			s.node = nil
			if !reflect.DeepEqual(got[i], s) {
				t.Errorf("got %+v, want %+v", got[i], s)
			}
			got[i].visited = true // as a merge does
		}
	}
}
