//go:build realsql

package sql

import (
	"fmt"
	"maps"
	"regexp"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// shop is a database with what applications commonly have. Each materialized view has the columns k and v.
const shop = `
CREATE SCHEMA sales;
CREATE SCHEMA "My Reports";
CREATE TYPE sales.size AS ENUM ('small', 'medium', 'large');
CREATE TYPE pair AS (a int, b int);
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE SEQUENCE tickets;
CREATE TABLE customers (
  id serial PRIMARY KEY, "Full Name" varchar(40) NOT NULL UNIQUE, country char(2) DEFAULT 'NO', address inet, p pair,
  note text COLLATE "C"
) WITH (fillfactor = 90);
CREATE TABLE sales.customers (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, rank int CHECK (rank > 0));
CREATE TABLE sales."Order Items" (
  "order" int, line smallint, customer int REFERENCES customers ON DELETE CASCADE DEFERRABLE, size sales.size,
  "qty.total" positive, twice int GENERATED ALWAYS AS ("qty.total" * 2) STORED, PRIMARY KEY ("order", line)
);
CREATE UNLOGGED TABLE _tags (customer int, tag text);
ALTER TABLE _tags REPLICA IDENTITY FULL;
CREATE TABLE payments (id int, year int, cents bigint, PRIMARY KEY (id, year)) PARTITION BY RANGE (year);
CREATE TABLE payments_old PARTITION OF payments FOR VALUES FROM (2000) TO (2025);
CREATE TABLE payments_new PARTITION OF payments DEFAULT;
CREATE INDEX ON customers (lower("Full Name")) WHERE country <> 'NO';
CREATE INDEX ON payments (cents);
CREATE STATISTICS related ON country, note FROM customers;
CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.note = 'a;b'; RETURN NEW; END $$;
CREATE FUNCTION sign_of(int) RETURNS int BEGIN ATOMIC SELECT CASE WHEN $1 < 0 THEN -1 ELSE 1 END; END;
CREATE AGGREGATE total(int) (sfunc = int4pl, stype = int);
CREATE TRIGGER touched BEFORE UPDATE ON customers FOR EACH ROW EXECUTE FUNCTION touch();
CREATE RULE logged AS ON DELETE TO customers DO ALSO (NOTIFY gone; NOTIFY really_gone);
ALTER TABLE customers ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON customers USING (true);
CREATE PUBLICATION changes FOR TABLE customers;
COMMENT ON TABLE customers IS E'Who buys.\n\\restrict nothing';
GRANT SELECT ON ALL TABLES IN SCHEMA sales TO PUBLIC;

-- This view needs the primary key, so a dump creates it in two steps.
CREATE VIEW sales.units WITH (security_barrier) AS
  SELECT c."Full Name", sum(i.twice) AS units FROM customers c JOIN sales."Order Items" i ON i.customer = c.id GROUP BY c.id;

INSERT INTO customers ("Full Name", note) VALUES ('Ann O''Neil', E'x;\n\\.'), ('Bo', NULL);
INSERT INTO sales.customers (rank) VALUES (7), (8), (9);
INSERT INTO sales."Order Items" VALUES (1, 1, 1, 'large', 2), (1, 2, 1, 'small', 3), (2, 1, 2, 'medium', 5);
INSERT INTO _tags VALUES (1, 'new'), (1, 'new'), (2, 'old');
INSERT INTO payments VALUES (1, 2020, 100), (2, 2026, 250), (3, 2026, 50);

CREATE MATERIALIZED VIEW "My Reports"."Units" (k, v) AS SELECT "Full Name"::text, sum(units)::text FROM sales.units GROUP BY 1;
CREATE MATERIALIZED VIEW sales.largest (k, v) AS SELECT "order"::text, max(size)::text FROM sales."Order Items" GROUP BY 1;
CREATE MATERIALIZED VIEW ranks (k, v) AS
  SELECT public.customers."Full Name"::text, max(sales.customers.rank)::text FROM customers JOIN sales.customers USING (id) GROUP BY 1;
CREATE MATERIALIZED VIEW _uses (k, v) AS SELECT tag, count(*)::text FROM _tags GROUP BY 1;
CREATE MATERIALIZED VIEW "by.year" (k, v) AS SELECT year::text, sum(cents)::text FROM payments GROUP BY 1;
`

// createTable matches the statement of a table of shop that is no partition, and its storage parameters.
var createTable = regexp.MustCompile(`(?m)^(CREATE (?:UNLOGGED )?TABLE (?:\S+|\S+ \S+") \(\n(?:    .*\n)*\)(?:\nPARTITION BY .*)?)(?:\nWITH \((.*)\))?;$`)

var isPartition = regexp.MustCompile(`^CREATE TABLE \S*payments_`)

// addConnectors makes the one change that a dump needs.
func addConnectors(dump string) string {
	return createTable.ReplaceAllStringFunc(dump, func(statement string) string {
		if isPartition.MatchString(statement) {
			return statement
		}
		m := createTable.FindStringSubmatch(statement)
		if m[2] != "" {
			m[2] += ", "
		}
		return m[1] + " WITH (" + m[2] + "connector = 'file', paths = 'f', format = 'debezium');"
	})
}

func TestDumpOfPostgreSQL(t *testing.T) {
	url := testenv.Postgres(t).Database(t, testenv.CollationC)
	db, err := pgx.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close(t.Context()) //nolint:errcheck // the database is dropped
	if _, err := db.Exec(t.Context(), shop); err != nil {
		t.Fatal(err)
	}
	pairs := func(query string) map[string]string {
		all := map[string]string{}
		var k, v string
		keep := func() error {
			all[k] = v
			return nil
		}
		rows, _ := db.Query(t.Context(), query) // ForEachRow returns the error
		if _, err := pgx.ForEachRow(rows, []any{&k, &v}, keep); err != nil {
			t.Fatal(err)
		}
		return all
	}

	in := enginetest.Input{}
	for _, table := range []relname.Name{
		{Name: "customers"}, {Name: "_tags"}, {Name: "payments"}, {Schema: "sales", Name: "customers"}, {Schema: "sales", Name: "Order Items"},
	} {
		for _, row := range pairs("SELECT (row_number() OVER ())::text, to_json(t)::text FROM " + table.SQL() + " t") {
			in[table.String()] = append(in[table.String()], fmt.Sprintf(`{"op":"r","after":%s}`, row))
		}
	}
	views := pairs("SELECT matviewname::text, schemaname::text FROM pg_matviews")
	if len(views) != 5 {
		t.Fatalf("the database has the views %v", views)
	}

	for _, flags := range [][]string{{"--schema-only"}, {"--create"}, {"--clean", "--if-exists", "--inserts", "--quote-all-identifiers"}} {
		r := enginetest.Run(t, pipelineOf(t, addConnectors(testenv.Dump(t, url, flags...))), in)
		for name, schema := range views {
			view, got := relname.Name{Schema: schema, Name: name}, map[string]string{}
			for k, row := range enginetest.State[string, struct{ V string }](r, view.String()) {
				got[k] = row.V
			}
			if want := pairs("SELECT * FROM " + view.SQL()); !maps.Equal(got, want) {
				t.Errorf("pg_dump %s: %s has %v, want %v", flags, view, got, want)
			}
		}
	}
}
