//go:build realsql && unix

package pgviews_test

import (
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestPostgresTypesAreKnownWhileNoViewIsFollowed(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop+`; CREATE SCHEMA reports; CREATE TYPE mood AS ENUM ('sad', 'glad');
		CREATE DOMAIN reports.cents AS numeric(8, 2); CREATE TYPE pair AS (a int, b mood)`)
	r.Declare("SET connections.postgres.views = 'reports.*';"+checkSoon, nil)
	f := &following{Replicated: r}
	f.launch(e2e.AnyPostgresPort)
	const casts = `SELECT concat('sad'::mood < 'glad', 1.239::reports.cents, ('(1,sad)'::pair).b)`
	f.answers(casts, false, r.SQL(casts))
	f.deploys("CREATE VIEW reports.counted AS SELECT count(*) FROM orders", "reports.counted")
	r.SQL("DROP VIEW reports.counted")
	f.answers("TABLE reports.counted", true, "counted")
	f.answers(casts, false, r.SQL(casts))
	f.Tells(rowsAfter(f.Job, "now", "("+casts+")"), r.SQL(casts))
}

func TestPostgresNamesInBodiesAreNotTakenAsBuiltIn(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.NewReplicated(t, e2e.CreateShop+`; CREATE SCHEMA reports; CREATE SCHEMA app;
		CREATE DOMAIN app.int8 AS numeric;
		CREATE FUNCTION halved(n int) RETURNS text LANGUAGE sql SET search_path = app, pg_catalog AS 'SELECT (n::int8 / 2)::text';
		CREATE FUNCTION make_interval(secs int) RETURNS interval RETURN interval '1 year';
		CREATE FUNCTION in_secs(n int) RETURNS text LANGUAGE sql AS 'SELECT make_interval(secs => n)::text';
		CREATE FUNCTION in_days(n int) RETURNS text LANGUAGE sql AS 'SELECT make_interval(days => n)::text';
		CREATE VIEW reports.halves AS SELECT halved(id) FROM orders;
		CREATE VIEW reports.secs AS SELECT in_secs(id) FROM orders;
		CREATE VIEW reports.days AS SELECT in_days(id) FROM orders`), checkSoon)
	f.serve()
	f.equalOn(f.Job, "reports.days")
	f.withholds("reports.secs", "public.make_interval")
	f.withholds("reports.halves", "app.int8")
}
