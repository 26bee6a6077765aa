package sqlfile

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
)

func TestAViewIsRevertedOnlyIfItKeepsItsMeaning(t *testing.T) {
	const statements = `CREATE FUNCTION f(n int) RETURNS int LANGUAGE sql AS 'SELECT n * 2';
		CREATE TABLE t (a int, b int);
		CREATE VIEW lower_view AS SELECT a FROM t WHERE b > 0;
		CREATE MATERIALIZED VIEW slow AS SELECT min(f(a)) FROM lower_view;
		CREATE MATERIALIZED VIEW other AS SELECT count(*) FROM t;`
	importOf := func(text string) *plan.Import {
		i := &plan.Import{Statements: text, Relations: map[string]string{}}
		for _, s := range parseImport(i) {
			i.Relations[s.subject.name] = Digest(s.text)
		}
		return i
	}
	for _, c := range []struct {
		was, is string
		ok      bool
	}{
		{"count(*)", "sum(a)", true},
		{"b int", "b int, c int", true},
		{"a int, b int", "b int, a int", false},
		{"n * 2", "n * 3", false},
		{"b > 0", "b > 1", false},
	} {
		found := importOf(strings.NewReplacer("min(", "max(", c.was, c.is).Replace(statements))
		got, ok := RevertViews(importOf(statements), found, []string{"slow"})
		isMixed := strings.Contains(got, "min(") && strings.Contains(got, c.is) && !strings.Contains(got, "max(")
		if ok != c.ok || isMixed != c.ok {
			t.Errorf("with %s: %t\n%s", c.is, ok, got)
		}
	}
}
