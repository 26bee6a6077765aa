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
	t.Run("adopted", func(t *testing.T) {
		r := newRecorder(t)
		r.adoptTypes()
		r.finish(postgresPrefix+"adopted", func() {})
	})
}

// adoptTypes leaves a store that has adopted a wider number and a new label, and has rows that need them.
func (r *recorder) adoptTypes() {
	const (
		types = "CREATE TYPE status AS ENUM ('open', 'paid'%s);"
		table = `
CREATE TABLE orders (
  id bigint PRIMARY KEY, status status, amount numeric(6,2), boxes integer,
  pieces integer GENERATED ALWAYS AS (boxes * 12) STORED
);
INSERT INTO orders VALUES (1, 'open', 19.95, 1), (2, 'paid', 5, 2);
`
		widened = `
ALTER TABLE orders ALTER amount TYPE numeric(12,4);
INSERT INTO orders VALUES (3, 'lost', 1234567.8901, 3);
`
	)
	r.start("tridentd", "adopting.sql")
	useDatabase(r.t, []byte(fmt.Sprintf(types, "")+table))
	r.do(runLine)
	execPostgres(r.t, "ALTER TYPE status ADD VALUE 'lost'")
	execPostgres(r.t, widened)
	r.do(runLine)
	if adopted := r.definition().Adopted; len(adopted) != 2 {
		r.t.Errorf("the store has adopted %+v, want status and amount", adopted)
	}
	// The dump is one transaction, which could not use a label that it has added.
	writeFile(r.t, filepath.Join(r.root, dumpFile), []byte(fmt.Sprintf(types, ", 'lost'")+table+widened))
	r.resumeWith(databasePrefix+"changes.sql", `
UPDATE orders SET status = 'lost', amount = 0.0001 WHERE id = 1;
UPDATE orders SET status = 'paid', boxes = 4 WHERE id = 3;
`)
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
