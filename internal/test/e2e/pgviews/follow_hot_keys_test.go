//go:build realsql && unix

package pgviews_test

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestPostgresHotKeyOfAHiddenTableIsWithheld(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.NewReplicated(t, e2e.CreateShop+`; CREATE SCHEMA reports;
		INSERT INTO orders SELECT i, 'secret', 1 FROM generate_series(100, 1100) i;
		CREATE VIEW reports.largest AS SELECT max(n) FROM (SELECT count(*) AS n FROM orders GROUP BY customer) counts`),
		e2e.CheckNever)
	f.serve()
	f.Eventually(func() bool {
		return strings.Contains(f.Succeeds("status"), "have one key, which is hidden from readers")
	})
	report := f.Succeeds("status", "--format", "json")
	f.Tells(report, `"hot_key"`)
	f.Lacks(report+f.Succeeds("status"), "secret")
}
