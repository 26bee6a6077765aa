package daemon_test

import (
	"regexp"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestEachViewHasItsCost(t *testing.T) {
	t.Parallel()
	j := e2e.SalesJob(t, `CREATE VIEW grouped AS SELECT units, count(*) AS n FROM sales GROUP BY units;
		CREATE MATERIALIZED VIEW most AS SELECT max(n + units) AS n FROM grouped;
		CREATE MATERIALIZED VIEW least AS SELECT min(n - units) AS n FROM grouped;
		CREATE MATERIALIZED VIEW above AS SELECT count(*) AS n FROM most;`)
	j.Holding(e2e.AnyPostgresPort)
	j.AwaitNext(3)
	conn := j.Session()
	j.AwaitAnswer(conn, `SELECT string_agg(concat_ws(' ', name, processor_time > shared_processor_time,
			shared_processor_time > '0', shared_with), ', ' ORDER BY name) FROM tridentd.views`,
		"above t f, grouped, least t t most, most t t least")
	j.AwaitAnswer(conn, "SELECT name FROM tridentd.sources WHERE processor_time > '0' AND shared_with IS NULL", "sales")
	if status := j.Succeeds("status"); !regexp.MustCompile(`(?m)^most +\d.* least$`).MatchString(status) {
		t.Errorf("the status does not say what view most shares:\n%s", status)
	}
}
