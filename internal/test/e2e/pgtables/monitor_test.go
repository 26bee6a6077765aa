//go:build realsql

package pgtables_test

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

func TestPostgresDoctorFindsAllAtOnce(t *testing.T) {
	t.Parallel()
	own := testenv.OwnPostgres(t, testenv.Set("max_replication_slots", "1"), testenv.Set("max_wal_senders", "1"),
		testenv.Set("synchronous_commit", "local"), testenv.Set("synchronous_standby_names", "*"))
	r := e2e.ReplicatedOn(t, own, e2e.CreateShop+"; CREATE TABLE log (n int)")
	user := r.AsUser("")
	r.Declare("", []string{e2e.OrdersTable, "log (n int, gone int)", "missing (id int PRIMARY KEY)"}, "revenue", e2e.RevenueByCustomer)
	r.Examined(1, "wal_level = replica", "may not replicate", "synchronous_standby_names", "needs 2 replication slots",
		"needs 2 WAL senders", "max_slot_wal_keep_size", "may not read public.orders", "has no column gone", "has no replica identity",
		"no table public.missing", `CREATE PUBLICATION "tridentd" FOR TABLE ONLY public.orders;`)
	if n := r.SQL("SELECT (SELECT count(*) FROM pg_publication) + (SELECT count(*) FROM pg_replication_slots)"); n != "0" {
		t.Errorf("doctor has created %s things", n)
	}

	// With the remedies applied, it finds nothing, and the run works.
	for _, setting := range []string{"max_replication_slots = 2", "max_wal_senders = 2", "wal_level = logical", "max_slot_wal_keep_size = '1GB'"} {
		own.Exec(t, "ALTER SYSTEM SET "+setting)
	}
	own.Stop(t)
	own.Start(t) // without the options of the first start
	r.SQL("ALTER ROLE " + user + " REPLICATION; GRANT SELECT ON orders TO " + user + "; CREATE PUBLICATION tridentd FOR TABLE ONLY orders")
	r.DeclareShop("SET connections.postgres.publication = 'tridentd';")
	r.Lacks(r.Examined(0, "public.orders can be published and copied"), "max_slot_wal_keep_size")
	r.CatchesUp()
}

func TestPostgresDoctorTriesTheDeclaredTypes(t *testing.T) {
	t.Parallel()
	const createMood = "CREATE TYPE mood AS ENUM ('sad', 'so so');"
	r := e2e.NewReplicated(t, createMood+`CREATE TABLE people (id int PRIMARY KEY, zip text, mood mood, moods mood[]);
		INSERT INTO people VALUES (1, NULL, 'sad', '{sad}'), (2, '10115', NULL, NULL), (3, 'N1 9GU', NULL, NULL)`)
	declare := func(zipType string) {
		r.Put("shop.sql", createMood+"SET connections.postgres.url = '"+r.PipelineURL+"'; CREATE TABLE people "+
			"(id bigint PRIMARY KEY, zip "+zipType+", mood mood, moods mood[]) WITH (connector = 'postgres');")
	}
	declare("int")
	r.Lacks(r.Examined(0, "column zip: ", "N1 9GU"), "column id", "column mood")

	declare("text")
	r.Lacks(r.Examined(0), "column ")
	r.Run(0)
	r.SQL("ALTER TYPE mood ADD VALUE 'glad'")
	r.Examined(0, "column mood of", "column moods of", "lacks the label 'glad'")
}

func TestPostgresDoctorSaysThatAPublicationIsMissing(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop)
	r.DeclareShop("SET connections.postgres.publication = 'absent';")
	r.Examined(1, "the database has no publication absent", `CREATE PUBLICATION "absent"`)
}

func TestPostgresDoctorFindsMissedChanges(t *testing.T) {
	t.Parallel()
	r := e2e.LoadedShop(t, "")
	r.Examined(0, "the replication slot "+r.Slot()+" retains", "public.orders can be followed")
	r.SQL("ALTER TABLE orders ALTER customer TYPE text USING upper(customer)")
	r.Examined(1, "table orders: its column customer was rewritten", "tridentd resync")
	r.Does("resync", "orders")
	r.Examined(0, "can be published and copied")
	r.CatchesUp()

	r.DropSlots()
	r.Examined(1, "no longer exists")
	if code, _, errs := r.Command("lag"); code == 0 || !strings.Contains(errs, "no longer exists") {
		t.Errorf("lag: exit %d\n%s", code, errs)
	}
	r.DeclareShop(e2e.ResyncOnGap)
	r.Examined(0, "no longer exists")
}

// A reload makes the same checks, so that a table which cannot be published does not stop the pipeline.
func TestPostgresDoctorChecksTheFirstTableOfARunningPipeline(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop)
	r.SQL("GRANT SELECT ON orders TO " + r.AsUser("REPLICATION"))
	r.Put("in.jsonl", `{"n": 1}`+"\n")
	r.Put("shop.sql", `CREATE TABLE numbers (n int) WITH (connector = 'file', paths = 'in.jsonl', format = 'json');
		CREATE MATERIALIZED VIEW total AS SELECT sum(n) FROM numbers;`)
	r.Start()
	r.Await("a commit", func(st *server.Status) bool { return st.Ready && st.Committed > 0 })
	r.DeclareShop("")
	r.Examined(1, "must own them")
}

func TestPostgresNamesTheViewsThatACollationAffects(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop)
	// A server that was built without ICU may have no collation that differs. No view may be named then.
	collation := cmp.Or(r.SQL("SELECT collname FROM pg_collation WHERE collname = 'und-x-icu'"), "ucs_basic")
	t.Logf("the collation is %s", collation)
	r.SQL(`CREATE TABLE people (id int PRIMARY KEY, name text COLLATE "` + collation + `");
		INSERT INTO people VALUES (1, 'ann'), (2, 'Bob'), (3, 'cy'), (4, 'Ann')`)
	differ := []string{
		"compared", "SELECT id FROM people WHERE name < 'a'",
		"ranged", "SELECT id FROM people WHERE name BETWEEN 'a' AND 'c'",
		"listed", "SELECT id FROM people WHERE name < ANY (ARRAY['a'])",
		"extreme", "SELECT min(name) AS name FROM people",
		"smaller", "SELECT least(name, 'a') AS name FROM people",
		"joined", "SELECT string_agg(name, ',' ORDER BY name) AS names FROM people",
		"unique_names", "SELECT string_agg(DISTINCT name, ',') AS names FROM people",
		"top", "SELECT id FROM people ORDER BY name LIMIT 1",
		"ranked", "SELECT id, rank() OVER (ORDER BY name) AS place FROM people",
		"derived", "SELECT count(*) AS n FROM compared",
	}
	agree := []string{
		"equal", "SELECT name, count(*) AS n FROM people WHERE name <> 'b' AND id > 0 GROUP BY name",
		"bytes", `SELECT min(name COLLATE "C") AS name FROM people WHERE name COLLATE "C" > 'B'`,
		"top_bytes", `SELECT id FROM people ORDER BY name COLLATE "C" LIMIT 1`,
		"numbers", "SELECT name FROM people ORDER BY id LIMIT 1",
		"elsewhere", "SELECT max(customer) AS customer FROM orders",
	}
	r.Declare("", []string{e2e.OrdersTable, "people (id int PRIMARY KEY, name text)"}, append(differ, agree...)...)
	r.SQL("CREATE VIEW compared AS " + r.Views["compared"])
	byCodePoint := strings.NewReplacer("FROM people", "FROM plain", "FROM compared", "FROM plain_compared").Replace
	r.SQL(`CREATE TABLE plain AS SELECT id, name COLLATE "C" AS name FROM people`,
		"CREATE VIEW plain_compared AS "+byCodePoint(r.Views["compared"]))
	if collation == "ucs_basic" {
		r.Lacks(r.Examined(0)+r.CatchesUp(), "collation")
		return
	}
	findings, log := r.Examined(1), r.Run(2)
	r.Tells(findings, "column name of public.people has the collation "+collation, `COLLATE "`+collation+`"`)
	for view, query := range r.Views {
		differs := !slices.Equal(r.Answer(byCodePoint(query)), r.Answer(query))
		for _, text := range []string{findings, log} {
			if named := regexp.MustCompile(`view ` + view + `\b`).MatchString(text); named != differs {
				t.Errorf("view %s: its rows differ: %t, and it is named: %t\n%s", view, differs, named, text)
			}
		}
	}
	r.ReplaceInFile("name text", `name text COLLATE "`+collation+`"`)
	r.Add("SET lc_collate = 'C';")
	r.CatchesUp()
}

// awaitDatabase waits until the status of the only database is as wanted.
func awaitDatabase(p *e2e.Process, what string, ok func(server.DatabaseStatus) bool) server.DatabaseStatus {
	p.T.Helper()
	st, _ := p.Becomes(what, func(st *server.Status) bool { return len(st.Databases) == 1 && ok(st.Databases[0]) })
	return st.Databases[0]
}

func TestPostgresShowsProgressAndLag(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, "CREATE TABLE "+e2e.OrdersTable+
		"; INSERT INTO orders SELECT i, repeat('c', 300), 1 FROM generate_series(1, 30000) i; ANALYZE orders")
	proxy := testenv.NewProxy(t, r.Server.Addr(t))
	r.PipelineURL = testenv.Through(t, r.URL, proxy)
	r.DeclareShop(e2e.CheckOften)
	r.Tells(r.Does("lag"), "postgres: no replication slot yet")

	proxy.Delay(30 * time.Millisecond) // for each 64 KiB
	p := r.Spawn("run", "--listen", "127.0.0.1:0")
	d := awaitDatabase(p, "rows are copied", func(d server.DatabaseStatus) bool { return d.CopiedRows > 0 })
	proxy.Delay(e2e.Patience)
	if d.ExpectedRows != 30000 || d.Measured.IsZero() || p.Gauge("tridentd_database_loading") != 1 || p.Gauge("tridentd_database_copied_rows") == 0 {
		t.Errorf("during the copy: %+v", d)
	}
	r.Tells(r.Does("status"), "loading: copying orders (table 1 of 1)", "of about 30000 rows")
	proxy.Delay(0)
	awaitDatabase(p, "the load ends", func(d server.DatabaseStatus) bool { return d.Loading == "" })
	r.Follows()

	r.Does("pause")
	r.SQL("UPDATE orders SET amount = 2 WHERE id <= 3000")
	d = awaitDatabase(p, "a lag", func(d server.DatabaseStatus) bool { return d.LagSeconds > 0.2 && d.RetainedBytes > 0 })
	if p.Gauge("tridentd_database_lag_seconds") < 0.2 || p.Gauge("tridentd_database_retained_bytes") <= 0 {
		t.Errorf("the metrics differ from %+v", d)
	}
	for _, command := range []string{"status", "lag", "offsets show", "doctor"} {
		r.Tells(r.Does(command), "slot "+d.Slot+" retains ")
	}
	p.Signal(syscall.SIGTERM)
	p.Exit(e2e.Patience)

	r.SQL("UPDATE orders SET amount = 3 WHERE id <= 3000")
	const written = 3000 * 300
	for _, command := range []string{"lag", "offsets show"} {
		var rows []struct {
			Source, Slot  string
			LagBytes      int64 `json:"lag_bytes"`
			RetainedBytes int64 `json:"retained_bytes"`
		}
		out := r.Does(command, "--format", "json")
		if err := json.Unmarshal([]byte(out), &rows); err != nil || len(rows) != 1 {
			t.Fatalf("%s: %v\n%s", command, err, out)
		}
		if row := rows[0]; row.Source != "orders" || row.Slot != d.Slot || row.LagBytes < written || row.RetainedBytes < row.LagBytes {
			t.Errorf("%s of the stopped pipeline: %s", command, out)
		}
	}
}
