//go:build realsql

package starter

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
)

func TestAnImportValidatesOnlyWhatHasChanged(t *testing.T) {
	t.Parallel()
	for _, tables := range []int{2, 12} {
		d := newFollowedDatabase(t)
		d.sql("CREATE SCHEMA reports")
		for i := range tables {
			d.sql(fmt.Sprintf(`CREATE TABLE t%[1]d (id int PRIMARY KEY);
				CREATE VIEW reports.v%[1]d AS SELECT count(*) FROM t%[1]d;
				CREATE VIEW reports.refused%[1]d AS SELECT pg_sleep(id)::text FROM t%[1]d`, i))
		}
		d.read()
		var compiled string
		d.source.(*viewSource).checked.compile = func(text []byte) (*plan.Outline, error) {
			compiled += string(text)
			return Validate(text)
		}
		d.sql("CREATE VIEW reports.added AS SELECT count + 1 AS n FROM reports.v0")
		if found := d.read(); len(found.Views) != tables+1 || len(found.Refused) != tables {
			t.Errorf("with %d tables, it imports %v and refuses %v", tables, found.Views, found.Refused)
		}
		if strings.Count(compiled, "\nCREATE ") != 3 {
			t.Errorf("with %d tables, want only t0, v0 and added; it has compiled:\n%s", tables, compiled)
		}
	}
}

func TestAnImportDoesNotDependOnEarlierOnes(t *testing.T) {
	t.Parallel()
	d := newFollowedDatabase(t)
	const function = "CREATE OR REPLACE FUNCTION twice(n int) RETURNS int IMMUTABLE LANGUAGE "
	for _, step := range []struct {
		change  string
		refused int
	}{
		{`CREATE SCHEMA reports; CREATE TABLE a (id int PRIMARY KEY, n int); CREATE INDEX ON a (n);
			CREATE VIEW inner_view AS SELECT id, n FROM a; CREATE VIEW reports.top AS TABLE inner_view`, 0},
		{"CREATE TABLE b (id int PRIMARY KEY); CREATE VIEW reports.pairs AS SELECT * FROM reports.top JOIN b USING (id)", 0},
		{"CREATE VIEW reports.aged AS SELECT id, n, now() AS at FROM a", 0},
		{"CREATE OR REPLACE VIEW inner_view AS SELECT id, length(pg_sleep(n)::text) AS n FROM a", 2},
		{"CREATE VIEW reports.constant AS SELECT 1 AS one; CREATE VIEW reports.above AS TABLE reports.top", 3},
		{function + "sql AS 'SELECT 2 * n'; CREATE OR REPLACE VIEW inner_view AS SELECT id, twice(n) AS n FROM a", 0},
		{function + "sql AS 'SELECT length(pg_sleep(n)::text)'", 3},
		{function + "sql AS 'SELECT n + n'", 0},
		{"ALTER TABLE b SET UNLOGGED", 1},
		{"ALTER TABLE b SET LOGGED; ALTER TABLE a RENAME n TO m; DROP VIEW reports.above", 0},
	} {
		d.sql(step.change)
		got := d.read()
		fresh := NewViewSource(d.source.(*viewSource).Followed).(*viewSource)
		want := fresh.importOf(d.source.(*viewSource).reading)
		if !got.Equal(want) || len(got.Refused) != step.refused {
			t.Fatalf("after %s\ngot  %+v\nwant %+v\nwith %d refusals", step.change, got, want, step.refused)
		}
	}
}
