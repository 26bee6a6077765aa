//go:build realsql

package pgviews_test

import (
	"fmt"
	"strings"
	"testing"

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

// A view moves exactly if the database shows all rows through it to an ordinary user.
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

	text, messages := r.Initialize("--views")
	reader := r.Session()
	for _, view := range views {
		seen := r.ValueOn(reader, "SET ROLE "+other+"; TABLE "+view)
		if moved := strings.Contains(text, "\nCREATE MATERIALIZED VIEW "+view+" "); moved != (seen == "2") {
			t.Errorf("%s counts %s of 2 rows in the database; moved: %t\n%s", view, seen, moved, messages)
		}
	}
	r.Tells(messages, "view of_other: its owner is subject to the row-level security of docs", "--ignore-row-security",
		"note: docs has row-level security")
	r.Tells(r.CatchesUp(), "public.docs has row-level security")

	_, messages = r.Initialize("--views", "--ignore-row-security")
	r.CatchesUp()
	r.Lacks(messages+r.CatchesUp()+r.Examined(0), "left out", "row-level security")
	r.Holds("of_other", "2")
}

func TestPostgresWarnsOfPoliciesUntilTheyAreAcknowledged(t *testing.T) {
	t.Parallel()
	const warning = "public.orders has row-level security"
	f := newFollowing(t, checkSoon)
	f.launch()
	f.heals()
	f.heals("ALTER TABLE orders ENABLE ROW LEVEL SECURITY")
	f.AwaitStatus(warning)
	for _, messages := range []string{f.Examined(0), f.Does("status"), f.process.Log.String()} {
		f.Tells(messages, warning, "ignore_row_security = 'true'")
	}

	f.ReplaceInFile("(connector = 'postgres')", "(connector = 'postgres', ignore_row_security = 'true')")
	f.Does("reload")
	f.heals()
	f.Lacks(f.Does("status")+f.Examined(0), warning)
}
