//go:build realsql && unix

package pgviews_test

import (
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestPostgresLockLetsNoFreshReadUseAnOldDefinition(t *testing.T) {
	t.Parallel()
	const schema = `CREATE SCHEMA reports;
		CREATE TABLE wide (id int PRIMARY KEY, x int, y int, z int); INSERT INTO wide VALUES (1, 2, 3, 4);
		CREATE VIEW reports.kept AS SELECT y, z FROM wide;
		CREATE VIEW reports.aliased AS SELECT b FROM wide w (id, a, b, c)`
	f := followReports(e2e.OwnReplicated(t, schema), e2e.CheckNever)
	f.serve()
	f.equalOn(f.Job, "reports.aliased")
	locker := f.ExecOn()
	reader := f.Job.Session()
	if _, err := reader.Exec(t.Context(), "SET statement_timeout = '1s'"); err != nil {
		t.Fatal(err)
	}
	for _, migration := range []string{
		"ALTER TABLE wide DROP x, ADD extra int", // in the old text, b would now mean z
		"CREATE OR REPLACE VIEW reports.aliased AS SELECT y + z AS b FROM wide",
	} {
		locker(migration)
		want := f.SQL("TABLE reports.aliased")
		locker("BEGIN; LOCK wide")
		if got := e2e.ReadAfter(t, reader, "now", "TABLE reports.aliased"); got != want {
			f.Tells(got, "57014")
		}
		locker("COMMIT")
		f.equalOn(f.Job, "reports.aliased")
	}
}
