//go:build realsql && unix

package pgviews_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/connect/postgres"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

// policiesSchema takes the role that owns the tables, and another one. Each view counts the rows of a table.
const policiesSchema = `
CREATE TABLE docs (id int PRIMARY KEY); CREATE TABLE forced (id int PRIMARY KEY); CREATE TABLE open (id int PRIMARY KEY);
INSERT INTO docs VALUES (1), (2); INSERT INTO forced TABLE docs; INSERT INTO open TABLE docs;
CREATE POLICY p ON docs USING (id = 1); CREATE POLICY p ON forced USING (id = 1); CREATE POLICY p ON open USING (id = 1);
ALTER TABLE docs OWNER TO %[1]s, ENABLE ROW LEVEL SECURITY;
ALTER TABLE forced OWNER TO %[1]s, ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE FUNCTION as_caller() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM public.docs';
CREATE FUNCTION as_definer() RETURNS bigint SECURITY DEFINER RETURN as_caller();
CREATE VIEW of_superuser AS SELECT count(*) AS n FROM forced;
CREATE VIEW of_owner AS SELECT count(*) AS n FROM docs; ALTER VIEW of_owner OWNER TO %[1]s;
CREATE VIEW of_forced_owner AS SELECT count(*) AS n FROM forced; ALTER VIEW of_forced_owner OWNER TO %[1]s;
CREATE VIEW of_other AS SELECT count(*) AS n FROM docs; ALTER VIEW of_other OWNER TO %[2]s;
CREATE VIEW over_other AS TABLE of_other;
CREATE VIEW calling AS SELECT as_caller() AS n;
CREATE VIEW calling_definer AS SELECT as_definer() AS n;
CREATE MATERIALIZED VIEW refreshed AS SELECT as_caller() AS n`

const invokerViews = `
CREATE VIEW invoked WITH (security_invoker = on) AS SELECT count(*) AS n FROM docs;
CREATE VIEW not_invoked WITH (security_invoker = false) AS SELECT count(*) AS n FROM docs;
CREATE VIEW invoked_open WITH (security_invoker) AS SELECT count(*) AS n FROM open;
CREATE VIEW invoked_over_owner WITH (security_invoker) AS TABLE of_owner;
CREATE VIEW over_invoked AS TABLE invoked`

// A view is followed exactly if the database shows all rows through it to an ordinary user. A file cannot hide a table
// from its readers, so it gets no view of a table with policies.
func TestPostgresInitLeavesOutViewsThatPoliciesRestrict(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, "")
	owner, other := r.AsUser(""), r.AsUser("")
	r.PipelineURL = r.URL
	r.SQL(fmt.Sprintf(policiesSchema, owner, other))
	if r.Version() >= 15 {
		r.SQL(invokerViews)
	}
	r.SQL("GRANT SELECT ON ALL TABLES IN SCHEMA public TO PUBLIC")
	views := strings.Fields(r.SQL(`SELECT string_agg(relname, ' ') FROM pg_class
		WHERE relkind IN ('v', 'm') AND relnamespace = 'public'::regnamespace`))

	text, messages := r.Initialize("--views", "--follow")
	r.Tells(messages, "view of_other: its owner is subject to the row-level security of docs")
	f := &following{Replicated: r}
	f.serve()
	reader := r.Session()
	for _, view := range views {
		seen := r.ValueOn(reader, "SET ROLE "+other+"; TABLE "+view)
		if got := rowsAfter(r.Job, "now", view); strings.HasPrefix(got, "[") != (seen == "2") {
			t.Errorf("%s counts %s of 2 rows in the database, and the pipeline answers %s\n%s", view, seen, got, text)
		}
	}
	f.kill()
	r.Does("detach")
	r.Job = r.Elsewhere()

	r.SQL("CREATE VIEW of_open AS TABLE open")
	text, messages = r.Initialize("--views")
	r.Tells(messages, "left out: docs has row-level security", "--ignore-row-security")
	r.Lacks(text, "\nCREATE TABLE docs", "\nCREATE MATERIALIZED VIEW of_owner")
	r.Lacks(r.CatchesUp(), "row-level security")

	_, messages = r.Initialize("--views", "--ignore-row-security")
	r.CatchesUp()
	r.Lacks(messages+r.CatchesUp()+r.Examined(0), "left out", "row-level security")
	r.Holds("of_other", "2")
}

const (
	enablePolicies = "ALTER TABLE orders ENABLE ROW LEVEL SECURITY"
	hasPolicies    = "public.orders has row-level security"
)

func TestPostgresRefusesPoliciesUntilTheyAreAcknowledged(t *testing.T) {
	t.Parallel()
	r := e2e.LoadedShop(t, "")
	r.SQL(enablePolicies)
	for _, messages := range []string{r.Run(2), r.Examined(1)} {
		r.Tells(messages, hasPolicies, "set ignore_row_security to true for the table")
	}
	r.ReplaceInFile("(connector = 'postgres')", "(connector = 'postgres', ignore_row_security = true)")
	r.Lacks(r.CopiesNothing()+r.Examined(0), hasPolicies)
}

func TestPostgresRefusesPoliciesInGo(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop+";"+enablePolicies)
	job := func(db postgres.Database) *e2e.Job {
		p := engine.New("shop")
		engine.Replicate[int64, struct{ ID int64 }](p, "orders", db.Table("orders"), "id")
		return e2e.GoJob(t, p)
	}
	job(postgres.Database{URL: r.URL}).Refused(2, hasPolicies, "postgres.Database.IgnoreRowSecurity")
	r.LeavesNothing()
	job(postgres.Database{URL: r.URL, IgnoreRowSecurity: true}).Run(0)
}

func TestPostgresRefusesInheritanceChildrenInGo(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop+"; CREATE TABLE old () INHERITS (orders)")
	job := func(db postgres.Database) *e2e.Job {
		p := engine.New("shop")
		engine.Replicate[int64, struct{ ID int64 }](p, "orders", db.Table("orders"), "id")
		return e2e.GoJob(t, p)
	}
	job(postgres.Database{URL: r.URL}).Refused(2, "inheritance children", "postgres.Database.IgnoreChildren")
	r.LeavesNothing()
	job(postgres.Database{URL: r.URL, IgnoreChildren: true}).Run(0)
}

func TestPostgresSuspendsATableThatGetsPolicies(t *testing.T) {
	t.Parallel()
	f := newFollowing(t, checkSoon)
	f.launch()
	f.heals()
	f.suspends(enablePolicies, hasPolicies)
	f.answers("TABLE orders", true, hasPolicies)

	f.ReplaceInFile("(connector = 'postgres')", "(connector = 'postgres', ignore_row_security = 'true')")
	f.Does("reload")
	f.heals()
	f.Lacks(f.Does("status")+f.Examined(0), hasPolicies)
}
