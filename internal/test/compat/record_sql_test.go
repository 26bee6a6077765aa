//go:build record && realsql

package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestRecordPostgresFixtures(t *testing.T) {
	t.Run("journal", func(t *testing.T) {
		useDatabase(t, []byte("CREATE TABLE totals (shop text PRIMARY KEY, n bigint, total numeric, cheapest bigint)"))
		r := newRecorder(t)
		r.start("tridentd", "board.sql", items)
		r.grow(r.Pipeline, []byte(`SET ledger.postgres.url = '${DATABASE_URL}';
CREATE TABLE totals WITH (connector = 'postgres', url = '${DATABASE_URL}', table = 'totals') AS SELECT * FROM by_shop;
`))
		r.do(runLine)
		r.leaveRecorded(items, generate(1)[items], "board")
		r.also("files out/audit", "sqlite board", "postgres totals")
		r.finish(postgresPrefix+"journal", func() {
			r.dump()
			check(t, os.RemoveAll(r.path(dataDir)))
		})
	})
	t.Run("source", func(t *testing.T) {
		r := newRecorder(t)
		due := time.Now().Add(30 * time.Second)
		writeFile(t, filepath.Join(r.root, dumpFile), []byte(r.follow(due)))
		if time.Until(due) < time.Second {
			t.Fatal("the order became overdue before the store was complete")
		}
		r.checkRows()
		r.also(indexedRead)
		r.allChange = true
		r.finish(postgresPrefix+"source", func() { time.Sleep(time.Until(due)) })
	})
	t.Run("views", func(t *testing.T) {
		r := newRecorder(t)
		r.followViews()
		r.finish(postgresPrefix+"views", func() {})
	})
}

// followViews leaves a store that has imported views twice, and has refused one. A sink writes one of them by
// tridentd_key. On resuming, the database has other rows and a replaced view.
func (r *recorder) followViews() {
	const (
		pipeline = `SET connections.postgres.url = '${DATABASE_URL}';
SET connections.postgres.views = 'reports.*';
SET connections.postgres.on_gap = 'resync';
SET ledger.retention.age = '0s';
CREATE TABLE copied WITH (connector = 'sqlite', path = 'out.db', table = 'copied', create_table = true) AS
  SELECT * FROM reports.revenue;
`
		created = `
CREATE TYPE status AS ENUM ('open', 'paid');
CREATE TABLE orders (id bigint PRIMARY KEY, status status, amount numeric(6,2), unread text);
INSERT INTO orders VALUES (1, 'open', 19.95), (2, 'paid', 5), (3, NULL, 120);
CREATE FUNCTION gross(net numeric) RETURNS numeric LANGUAGE sql IMMUTABLE RETURN net * 1.2;
CREATE SCHEMA reports;
CREATE VIEW reports.revenue AS SELECT status, sum(gross(amount)) AS total FROM orders GROUP BY status;
`
		migrated = `
CREATE VIEW reports.large AS SELECT id, amount FROM orders WHERE amount > 100;
CREATE VIEW reports.located AS SELECT id, ctid AS location FROM orders;
INSERT INTO orders VALUES (4, 'paid', 250);
`
	)
	r.Program = "tridentd"
	r.Pipeline = "views.sql"
	r.grow(r.Pipeline, []byte(pipeline))
	useDatabase(r.t, []byte(created))
	r.do(runLine)
	execPostgres(r.t, migrated)
	r.do(runLine)
	if i := r.definition().Import; i == nil || len(i.Views) < 2 || len(i.Refused) != 1 {
		r.t.Errorf("the store has imported %+v, want two views and a refused one", i)
	}
	writeFile(r.t, filepath.Join(r.root, dumpFile), []byte(created+migrated))
	r.resumeWith(databasePrefix+"changes.sql", `
UPDATE orders SET status = 'paid' WHERE id = 1;
UPDATE orders SET amount = 130 WHERE id = 3;
CREATE OR REPLACE VIEW reports.large AS SELECT id, amount FROM orders WHERE amount > 10;
`)
	r.also("sqlite copied",
		"sql SELECT * FROM reports.revenue ORDER BY status", "sql SELECT * FROM reports.large ORDER BY id")
	r.allChange = true
}

// tablesQuery lists each table with its columns and constraints, those that others refer to first.
const tablesQuery = `
SELECT c.oid::regclass::text, concat_ws(', ',
  (SELECT string_agg(concat_ws(' ', quote_ident(attname), format_type(atttypid, atttypmod),
            CASE WHEN attnotnull THEN 'NOT NULL' END, 'DEFAULT ' || pg_get_expr(adbin, adrelid)), ', ' ORDER BY attnum)
   FROM pg_attribute LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
   WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped),
  (SELECT string_agg(pg_get_constraintdef(oid), ', ') FROM pg_constraint WHERE conrelid = c.oid AND contype <> 'n'))
FROM pg_class c WHERE relkind = 'r' AND relnamespace = 'public'::regnamespace ORDER BY c.oid`

// dump writes the statements that recreate the database's tables and rows.
func (r *recorder) dump() {
	db := openPostgres(r.t)
	defer db.Close()
	result, err := db.QueryContext(r.t.Context(), tablesQuery)
	check(r.t, err)
	defer result.Close()
	var out []byte
	for result.Next() {
		var table, definition, rows string
		check(r.t, result.Scan(&table, &definition))
		query := "SELECT quote_literal(coalesce(json_agg(t), '[]')::text) FROM " + table + " t"
		check(r.t, db.QueryRowContext(r.t.Context(), query).Scan(&rows))
		out = fmt.Appendf(out, "CREATE TABLE %[1]s (%[2]s);\n"+
			"INSERT INTO %[1]s SELECT * FROM json_populate_recordset(NULL::%[1]s, %[3]s);\n", table, definition, rows)
	}
	check(r.t, result.Err())
	writeFile(r.t, filepath.Join(r.root, dumpFile), out)
}
