//go:build realsql

package pgtables_test

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

func TestPostgresStoresOnlyWhatIsUsed(t *testing.T) {
	t.Parallel()
	tables := []string{
		"users (id int PRIMARY KEY, hash text, name text, city text)", "jobs (id int PRIMARY KEY, n int)", "hits (a int, b int)",
	}
	r := e2e.NewReplicated(t, "CREATE TABLE "+tables[0]+"; CREATE TABLE "+tables[1]+"; CREATE TABLE "+tables[2]+`;
		ALTER TABLE hits REPLICA IDENTITY FULL; INSERT INTO hits VALUES (1, 1), (1, 2);
		INSERT INTO users VALUES (1, 'secret', 'ann', 'oslo'); INSERT INTO jobs VALUES (1, 1)`)
	declare := func() {
		r.Declare(e2e.StoreUsed+"SET migration.auto = true; CREATE VIEW cities AS SELECT d FROM users u (a, b, c, d);", tables,
			"names", "SELECT name FROM (SELECT * FROM users) u WHERE EXISTS (SELECT * FROM users WHERE id = 1)",
			"visits", "SELECT count(*) AS n FROM hits")
	}
	storesLittle := func() {
		t.Helper()
		r.Holds("users", "1,ann,oslo")
		r.Tells(r.Succeeds("query", "--sql", "TABLE cities"), "oslo")
		for _, query := range []string{"TABLE users", "SELECT id FROM users WHERE hash > ''", "SELECT count(*) FROM jobs"} {
			r.FailsWith(batch.CodeConfiguration, "query", "--sql", query).Says("is not stored", "store = 'all'")
		}
		// A publication of the table would make the update fail.
		r.SQL("ALTER TABLE jobs DROP CONSTRAINT jobs_pkey; UPDATE jobs SET n = n + 1; ALTER TABLE jobs ADD PRIMARY KEY (id)")
	}
	declare()
	r.CatchesUp()
	storesLittle()
	r.SQL("ALTER TABLE users DROP hash; ALTER TABLE users ADD hash text DEFAULT 'other'", "DELETE FROM hits WHERE b = 2")
	r.CopiesNothing()

	r.Start()
	r.Await("it runs", func(st *server.Status) bool { return len(st.Databases) > 0 })
	r.AddView("more", "SELECT n FROM jobs UNION ALL SELECT b FROM hits")
	r.Replace("city text) WITH (", "city text) WITH (store = 'all', ")
	r.Does("reload")
	r.Follows()
	r.Holds("users", "1,other,ann,oslo")

	declare()
	r.Does("reload")
	r.SQL("INSERT INTO hits VALUES (3, 3)")
	r.Follows()
	storesLittle()
}
