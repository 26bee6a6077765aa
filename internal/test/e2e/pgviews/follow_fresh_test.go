//go:build realsql && unix

package pgviews_test

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

// No periodic check helps here, and the reader keeps its session and its prepared statement.
func TestPostgresNextFreshReadHasEachDefinition(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, `CREATE SCHEMA reports; CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1);
		CREATE VIEW reports.other AS TABLE t; CREATE VIEW reports.v AS SELECT 'first ' || id AS answer FROM t`)
	owner := r.AsUser("")
	r.PipelineURL = r.URL
	r.SQL("GRANT SELECT ON t TO " + owner + "; ALTER VIEW reports.v OWNER TO " + owner)
	f := followReports(r, e2e.CheckNever)
	f.serve()
	reader := f.Job.Session()
	e2e.ReadAfter(t, reader, "now", "SELECT 1")
	for _, step := range []struct{ migration, want string }{
		{"CREATE TABLE unrelated ()", "first 1"},
		{"CREATE OR REPLACE VIEW reports.v AS SELECT 'second ' || id AS answer FROM t", "second 1"},
		{"REVOKE SELECT ON t FROM " + owner, "no permission for t"},
		{"GRANT SELECT ON t TO " + owner, "second 1"},
		{"ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t USING (false)", "row-level security"},
	} {
		f.SQL(step.migration)
		for range 2 { // the second read finds that nothing has changed
			var got string
			if err := reader.QueryRow(t.Context(), "TABLE reports.v").Scan(&got); err != nil {
				got = err.Error()
			}
			if !strings.Contains(got, step.want) {
				t.Fatalf("after %s: got %s, want %s", step.migration, got, step.want)
			}
		}
	}
}
