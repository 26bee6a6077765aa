//go:build realsql

package daemon_test

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/server"
)

const storeUsed = "SET connections.postgres.store = 'used';"

func TestPostgresStoresOnlyWhatIsUsed(t *testing.T) {
	t.Parallel()
	tables := []string{
		"users (id int PRIMARY KEY, hash text, name text, city text)", "jobs (id int PRIMARY KEY, n int)", "hits (a int, b int)",
	}
	r := newReplicated(t, "CREATE TABLE "+tables[0]+"; CREATE TABLE "+tables[1]+"; CREATE TABLE "+tables[2]+`;
		ALTER TABLE hits REPLICA IDENTITY FULL; INSERT INTO hits VALUES (1, 1), (1, 2);
		INSERT INTO users VALUES (1, 'secret', 'ann', 'oslo'); INSERT INTO jobs VALUES (1, 1)`)
	declare := func() {
		r.declare(storeUsed+"SET migration.auto = true; CREATE VIEW cities AS SELECT d FROM users u (a, b, c, d);", tables,
			"names", "SELECT name FROM (SELECT * FROM users) u WHERE EXISTS (SELECT * FROM users WHERE id = 1)",
			"visits", "SELECT count(*) AS n FROM hits")
	}
	storesLittle := func() {
		t.Helper()
		r.holds("users", "1,ann,oslo")
		r.tells(r.succeeds("query", "--sql", "TABLE cities"), "oslo")
		for _, query := range []string{"TABLE users", "SELECT id FROM users WHERE hash > ''", "SELECT count(*) FROM jobs"} {
			r.failsWith(batch.CodeConfiguration, "query", "--sql", query).says("is not stored", "store = 'all'")
		}
		// A publication of the table would make the update fail.
		r.sql("ALTER TABLE jobs DROP CONSTRAINT jobs_pkey; UPDATE jobs SET n = n + 1; ALTER TABLE jobs ADD PRIMARY KEY (id)")
	}
	declare()
	r.catchesUp()
	storesLittle()
	r.sql("ALTER TABLE users DROP hash; ALTER TABLE users ADD hash text DEFAULT 'other'", "DELETE FROM hits WHERE b = 2")
	r.copiesNothing()

	r.start()
	r.await("it runs", func(st *server.Status) bool { return len(st.Databases) > 0 })
	r.addView("more", "SELECT n FROM jobs UNION ALL SELECT b FROM hits")
	r.replace("city text) WITH (", "city text) WITH (store = 'all', ")
	r.does("reload")
	r.follows()
	r.holds("users", "1,other,ann,oslo")

	declare()
	r.does("reload")
	r.sql("INSERT INTO hits VALUES (3, 3)")
	r.follows()
	storesLittle()
}
