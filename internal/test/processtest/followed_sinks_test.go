//go:build realkafka && realsql

package processtest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// This file checks sinks while their database changes.

const createOrders = `CREATE TABLE orders (id int PRIMARY KEY, shop text NOT NULL, region text, amount int NOT NULL);
	INSERT INTO orders VALUES (1, 'a', 'north', 10), (2, 'b', 'north', 20), (3, 'c', 'south', 30), (4, 'd', 'south', 40);
	CREATE VIEW v_total AS SELECT sum(amount) FROM orders;`

// shopOn returns a scenario that is not deployed yet. Its database has createOrders and some more statements.
func shopOn(t *testing.T, server *testenv.PostgresServer, statements string) *scenario {
	s := &scenario{t: t, mode: alone}
	s.data = newDatasetIn(t, testenv.Kafka(t), server.Database(t, testenv.CollationC), "public")
	s.data.exec(createOrders + statements)
	return s
}

func (s *scenario) deployText(statements string) {
	const settings = "SET pipeline = '%s'; SET connections.postgres.url = '%s'; SET connections.kafka.brokers = '%s';\n"
	s.file = &sqlFile{settings: fmt.Sprintf(settings, s.data.name, s.data.url, s.data.kafka.Addr) + statements}
	s.deploy()
}

func tableSink(name, table, query string) string {
	return fmt.Sprintf("CREATE TABLE %s WITH (connector = 'postgres', table = '%s', create_table = true) AS %s;\n",
		name, table, query)
}

// awaitSame waits until two queries of the database have the same rows.
func (s *scenario) awaitSame(query, oracle string) {
	s.t.Helper()
	s.await(query, func() error {
		s.checkRunning()
		got, err := rowsOf(s.t.Context(), s.data.db, query)
		if want := s.data.rows(oracle); err == nil && !slices.Equal(got, want) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return err
	})
}

// catchUp runs some statements in the database, and waits until the view v_total has applied them.
func (s *scenario) catchUp(statements string) {
	s.t.Helper()
	s.data.exec(statements)
	ctx := s.t.Context()
	var got []string
	s.await("the view", func() error {
		st, err := s.status(s.leader())
		if err != nil {
			return err
		}
		conn, err := pgx.Connect(ctx, "postgres://reader@"+st.Postgres.Listen+"/views?sslmode=disable&tridentd.read_after=now")
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		got, err = rowsOf(ctx, conn, "TABLE v_total")
		return err
	})
	s.wantRows("TABLE v_total", got...)
}

func (s *scenario) wantRows(query string, want ...string) {
	s.t.Helper()
	if got := s.data.rows(query); !slices.Equal(got, want) {
		s.t.Fatalf("%s: got %q, want %q", query, got, want)
	}
}

func (s *scenario) awaitCause(sink, cause string) {
	s.t.Helper()
	s.await("the hold of sink "+sink, func() error {
		st, err := s.status(s.leader())
		explains := func(w string) bool {
			return strings.HasPrefix(w, "sink "+sink+" is held") && strings.Contains(w, cause)
		}
		if err == nil && !slices.ContainsFunc(st.Warnings, explains) {
			return fmt.Errorf("the warnings are %q", st.Warnings)
		}
		return err
	})
}

func (s *scenario) crash() {
	s.kill(s.replicas[0])
	s.must(s.start(s.replicas[0], s.file))
}

func TestSinksAreHeldWithOneWhoseViewHasGone(t *testing.T) {
	t.Parallel()
	const createNorth = "CREATE VIEW v_north AS SELECT id, amount FROM orders WHERE region = 'north';"
	s := shopOn(t, testenv.Postgres(t), createNorth+`
		CREATE VIEW v_south AS SELECT id, amount FROM orders WHERE region = 'south';
		CREATE TABLE shared (id int PRIMARY KEY, amount int);
		CREATE TABLE child (id int PRIMARY KEY REFERENCES shared)`)
	s.deployText(followSettings + tableSink("north", "public.shared", "TABLE v_north") +
		tableSink("south", "shared", "TABLE v_south") + tableSink("ids", "child", "SELECT id FROM orders") +
		tableSink("unrelated", "apart", "TABLE v_south"))
	s.awaitSame("TABLE shared", "SELECT id, amount FROM orders")

	s.data.exec("DROP VIEW v_north")
	s.awaitCause("south", "with sink north")
	s.awaitCause("ids", "with sink north")
	s.catchUp("UPDATE orders SET region = 'north' WHERE id = 3")
	s.wantRows("SELECT sum(amount) FROM shared", "100")
	s.wantRows("TABLE apart", "4,40")

	r := s.replicas[0]
	s.stop(r)
	s.data.exec("INSERT INTO orders VALUES (5, 'e', 'south', 50); DELETE FROM orders WHERE id IN (1, 4)")
	code, out := s.command(r, "run", "--until", "caught-up", "--listen", "off")
	if code == 0 || !strings.Contains(out, "restore what it reads") {
		t.Fatalf("a bounded run exits with status %d:\n%s", code, out)
	}
	s.wantRows("TABLE shared", "1,10", "2,20", "3,30", "4,40")
	s.wantRows("TABLE apart", "5,50")

	s.must(s.start(r, s.file))
	s.catchUp(createNorth)
	s.awaitSame("TABLE shared", "SELECT id, amount FROM orders")
	s.awaitSame("TABLE child", "SELECT id FROM orders")
	s.checkReplay()
}

func TestSinksAreHeldWithOneWhoseViewIsOvertaken(t *testing.T) {
	t.Parallel()
	const (
		north = "CREATE OR REPLACE VIEW v_north AS SELECT id, amount FROM orders WHERE region = 'north'"
		south = "CREATE OR REPLACE VIEW v_south AS SELECT id, amount FROM orders WHERE region = 'south'"
	)
	s := shopOn(t, testenv.OwnPostgres(t, testenv.Set("wal_level", "logical")),
		north+";"+south+"; CREATE TABLE moved (id int PRIMARY KEY); INSERT INTO moved VALUES (3)")
	s.deployText(followSettings + tableSink("north", "shared", "TABLE v_north") +
		tableSink("south", "shared", "TABLE v_south") + tableSink("unrelated", "apart", "TABLE v_south"))
	s.awaitSame("TABLE shared", "SELECT id, amount FROM orders")
	writer, err := pgx.Connect(t.Context(), s.data.url)
	s.must(err)
	defer writer.Close(t.Context())
	_, err = writer.Exec(t.Context(), "BEGIN; INSERT INTO moved VALUES (9)") // the copy of that table waits for it
	s.must(err)

	s.data.exec(north + " OR id IN (TABLE moved)")
	s.awaitSame("SELECT count(*) FROM pg_publication_tables WHERE tablename = 'moved'", "SELECT 1")
	s.data.exec(south + " AND id <> 3")
	s.awaitSame("TABLE apart", "TABLE v_south")
	s.wantRows("SELECT sum(amount) FROM shared", "100")
	s.awaitCause("south", "with sink north")

	_, err = writer.Exec(t.Context(), "DELETE FROM orders WHERE id IN (1, 4); COMMIT")
	s.must(err)
	s.awaitSame("TABLE shared", "SELECT id, amount FROM orders")
}

func TestSinksOfFollowedViewsKeepTheirKeys(t *testing.T) {
	if !testenv.Full() {
		t.Skip("its many imports take minutes on a busy machine")
	}
	t.Parallel()
	const createRegions = "CREATE VIEW v_regions AS SELECT region, sum(amount) FROM orders GROUP BY 1;"
	s := shopOn(t, testenv.Postgres(t), createRegions+`
		CREATE VIEW v_shops AS SELECT shop, sum(amount) FROM orders GROUP BY 1;
		CREATE VIEW v_amounts AS SELECT amount AS id, count(*) AS k, max(id) AS v FROM orders GROUP BY 1;
		CREATE VIEW v_lines AS SELECT amount FROM orders`)
	topic := s.data.upsertTopic("amounts")
	s.deployText(followSettings + tableSink("regions", "regions", "TABLE v_regions") +
		tableSink("shops", "shops", "TABLE v_shops") + tableSink("lines", "lines", "TABLE v_lines") +
		"CREATE TABLE amounts WITH (" + strings.TrimSuffix(topic.options, ", key = 'id'") + ") AS TABLE v_amounts;")
	delivers := func(columnsOfLines string) {
		t.Helper()
		s.awaitSame("SELECT region, sum FROM regions", "TABLE v_regions")
		s.awaitSame("TABLE shops", "TABLE v_shops")
		s.awaitSame("SELECT "+columnsOfLines+" FROM lines", "TABLE v_lines")
		s.await("the topic", func() error {
			if got, _ := topic.read(); !slices.Equal(got, s.data.rows("TABLE v_amounts")) {
				return fmt.Errorf("it has %q", got)
			}
			return nil
		})
	}
	delivers("amount")

	s.data.exec(`ALTER TABLE orders ALTER region SET NOT NULL, ALTER shop DROP NOT NULL, ALTER amount DROP NOT NULL;
		CREATE OR REPLACE VIEW v_lines AS SELECT amount, id FROM orders`)
	delivers("amount, id")
	s.catchUp("DELETE FROM orders WHERE id = 1")
	delivers("amount, id")

	s.data.exec("DROP VIEW v_regions; INSERT INTO orders VALUES (5, NULL, 'east', NULL)")
	s.awaitCause("shops", "the key (shop) is null")
	s.awaitCause("regions", "it reads v_regions")
	s.awaitCause("amounts", "the key (id) is null")
	s.crash()
	s.data.exec(createRegions + `UPDATE orders SET shop = 'b', amount = 50 WHERE id = 5;
		CREATE OR REPLACE VIEW v_shops AS SELECT shop, sum(amount) FROM orders GROUP BY shop, region`)
	s.awaitCause("shops", "the key (shop) is not unique")
	s.catchUp("DELETE FROM orders WHERE id = 2")
	delivers("amount, id")
	s.checkReplay()
}

func TestSinkKeepsItsKeyWhenNullsAreAdopted(t *testing.T) {
	t.Parallel()
	const query = "SELECT shop, sum(amount) FROM orders GROUP BY 1"
	s := shopOn(t, testenv.Postgres(t), "")
	s.deployText(`SET connections.postgres.follow_schema = true; SET migration.auto = true;
		SET connections.postgres.check_every = '100ms';
		CREATE TABLE orders (id int PRIMARY KEY, shop text NOT NULL, amount int) WITH (connector = 'postgres');` +
		tableSink("shops", "shops", query))
	s.awaitSame("TABLE shops", query)
	s.data.exec("ALTER TABLE orders ALTER shop DROP NOT NULL; UPDATE orders SET shop = NULL WHERE id = 1")
	s.awaitCause("shops", "the key (shop) is null")

	s.file.settings = strings.Replace(s.file.settings, "text NOT NULL", "text", 1) // as status suggests
	s.must(s.refusalOf(s.replicas[0], "reload", s.file))
	s.crash()
	s.data.exec("UPDATE orders SET shop = 'b' WHERE id = 1")
	s.awaitSame("TABLE shops", query)
	s.checkReplay()
}

func TestEditChangesTheKeyOfOnlyItsOwnSink(t *testing.T) {
	t.Parallel()
	const (
		byShop = "SELECT shop, min(id) AS id FROM orders GROUP BY shop"
		byID   = "SELECT shop, id FROM orders"
	)
	s := shopOn(t, testenv.Postgres(t), "CREATE VIEW v_lines AS SELECT amount FROM orders")
	s.deployText(followSettings + tableSink("edited", "edited", byShop) + tableSink("lines", "lines", "TABLE v_lines"))
	s.awaitSame("TABLE edited", byShop)
	s.catchUp("INSERT INTO orders VALUES (5, 'a', 'south', 50)")

	r := s.replicas[0]
	s.stop(r)
	s.data.exec(`TRUNCATE edited; ALTER TABLE edited DROP CONSTRAINT edited_pkey, ADD PRIMARY KEY (id);
		CREATE OR REPLACE VIEW v_lines AS SELECT amount, id FROM orders`)
	s.file.settings = strings.Replace(s.file.settings, byShop, byID, 1) +
		"SET migration.name = 'by-id'; SET migration.accept = true; SET migration.rebuild = 'edited';"
	s.must(s.start(r, s.file))
	s.data.exec("DELETE FROM orders WHERE id = 2")
	s.awaitSame("TABLE edited", byID)
	s.awaitSame("SELECT amount, id FROM lines WHERE tridentd_key IS NOT NULL", "TABLE v_lines")
}

func TestLockedTableHoldsOnlyItsSink(t *testing.T) {
	t.Parallel()
	const query = "SELECT id, amount FROM orders"
	s := shopOn(t, testenv.OwnPostgres(t, testenv.Set("wal_level", "logical")), "")
	s.deployText(followSettings + tableSink("locked", "locked", query) + tableSink("free", "free", query))
	s.awaitSame("TABLE locked", query)
	other, err := pgx.Connect(t.Context(), s.data.url)
	s.must(err)
	defer other.Close(t.Context())
	inOtherSession := func(statements string) {
		_, err := other.Exec(t.Context(), statements)
		s.must(err)
	}
	advances := func() {
		t.Helper()
		s.catchUp("UPDATE orders SET amount = amount + 1")
		s.awaitSame("TABLE free", query)
		s.awaitCause("locked", "its destination is locked")
	}

	inOtherSession("BEGIN; SELECT FROM locked WHERE id = 1 FOR UPDATE")
	advances()
	inOtherSession("COMMIT")
	s.awaitSame("TABLE locked", query)

	inOtherSession("BEGIN; CREATE INDEX ON locked (amount)")
	advances()
	inOtherSession("ALTER TABLE locked ADD note text") // this also blocks reads
	s.catchUp("CREATE OR REPLACE VIEW v_total AS SELECT sum(amount + 1) FROM orders")
	s.crash()
	advances()
	inOtherSession("COMMIT")
	s.awaitSame("SELECT id, amount FROM locked", query)
	s.checkReplay()
}

func TestStandbyWithANewSinkOutlastsAnImport(t *testing.T) {
	t.Parallel()
	s := shopOn(t, testenv.Postgres(t), "")
	s.mode = withStandby
	s.deployText(followSettings + "SET ledger.postgres.lease = '60s';")
	s.catchUp("DELETE FROM orders WHERE id = 1")
	leader := s.leader()
	standby := s.replicas[1-slices.Index(s.replicas, leader)]
	s.stop(standby)
	s.must(s.start(standby, &sqlFile{settings: s.file.settings + tableSink("total", "total", "TABLE v_total")}))
	s.catchUp("CREATE OR REPLACE VIEW v_total AS SELECT sum(amount + 1) FROM orders")
	s.stop(leader)
	s.awaitSame("SELECT sum FROM total", "TABLE v_total")
}
