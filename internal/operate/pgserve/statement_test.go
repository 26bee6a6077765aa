package pgserve

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
)

func TestParametersFollowAReload(t *testing.T) {
	w := worldOf(t, "shop.sql", shopFile+"CREATE VIEW scores AS SELECT id AS score FROM orders;")
	c := connect(t, w.serve(nil).url())
	c.expect("PREPARE declared (mood, mood[]) AS SELECT $1, $1 < $2[1]", "PREPARE; ready I")
	c.expect("PREPARE retyped AS SELECT count(*) FROM scores WHERE score <= $1", "PREPARE; ready I")
	c.expect("EXECUTE declared ('meh', '{ok}')", "ERROR 22P02; ready I")
	bind := func(portal, label string) *pgproto3.Bind {
		return &pgproto3.Bind{DestinationPortal: portal, PreparedStatement: "inferred", Parameters: [][]byte{[]byte(label)}}
	}
	c.expect("BEGIN", "BEGIN; ready T")
	c.send(&pgproto3.Parse{Name: "inferred", Query: "SELECT mood FROM orders WHERE mood > $1 LIMIT 1"},
		bind("early", "sad"), &pgproto3.Sync{})
	c.expectResult("ParseComplete&{}; BindComplete&{}; ready T")

	w.reload(strings.Replace(shopFile, "'sad',", "'sad', 'meh',", 1) + "CREATE VIEW scores AS SELECT id::float8 AS score FROM orders;")

	c.send(&pgproto3.Execute{Portal: "early"}, bind("", "meh"), &pgproto3.Execute{}, &pgproto3.Sync{})
	c.expectResult(`"ok"; SELECT 1; BindComplete&{}; "ok"; SELECT 1; ready T`)
	c.expect("EXECUTE declared ('meh', '{ok}')", `"meh","t"; SELECT 1; ready T`)
	c.expect("EXECUTE retyped (3)", counted(3, "T"))
	c.expect("EXECUTE declared ('glad', '{ok}')", "ERROR 22P02; ready E")
}

func TestRefreshWaitsForTheSources(t *testing.T) {
	w := newWorld(t)
	c := connect(t, w.serve(nil).url())
	for i, view := range []string{"revenue", "CONCURRENTLY public.revenue", "shop.public.revenue WITH DATA"} {
		w.order(100 + i)
		c.expect("REFRESH MATERIALIZED VIEW "+view+"; SELECT sum(n) FROM revenue",
			"REFRESH MATERIALIZED VIEW; "+counted(firstOrders+1+i, "I"))
	}
	c.expect("REFRESH MATERIALIZED VIEW revenue WITH NO DATA", "ERROR 0A000; ready I")
}

func TestParametersOfTimeWindows(t *testing.T) {
	c := connect(t, newWorld(t).serve(nil).url())
	c.expect("PREPARE p AS SELECT count(*) FROM orders, hop(at, '1 minute', $1)", "PREPARE; ready I")
	c.expect("EXECUTE p ('3 minutes')", counted(3*firstOrders, "I"))
	c.expect("EXECUTE p ('0')", "ERROR 22023; ready I")
}

func TestCallsThatCannotBeMadeOnceForEachRowAreRefused(t *testing.T) {
	c := connect(t, newWorld(t).serve(nil).url())
	c.expect("SELECT 1 FROM orders LEFT JOIN revenue ON random() < 0.5", "ERROR 0A000; ready I")
	c.expect("WITH RECURSIVE r (n) AS (SELECT 1::int8 UNION SELECT rank() OVER (ORDER BY random()) FROM r) TABLE r",
		"ERROR 0A000; ready I")
}

func TestTheCatalogHasWhatTheFileDeclares(t *testing.T) {
	text := strings.Replace(shopFile, "varchar(10)", "varchar(10) NOT NULL", 1) +
		`CREATE MATERIALIZED VIEW named ("A", b) AS SELECT id,/* a */mood, -- b
  '--' AS c FROM orders WITH NO DATA;`
	c := connect(t, worldOf(t, "shop.sql", text).serve(nil).url())
	for view, query := range map[string]string{
		"revenue":    revenueQuery,
		"Big Orders": "SELECT id, amount FROM orders WHERE amount > 50",
		"named":      "SELECT * FROM (SELECT id, mood,\n  '--' AS c FROM orders) AS renamed (\"A\", b)",
	} {
		c.expect(`SELECT pg_get_viewdef(oid, true), definition, view_definition FROM pg_class
			JOIN pg_views ON viewname = relname JOIN information_schema.views ON table_name = relname
			WHERE relname = '`+view+"'", fmt.Sprintf("%q,%[1]q,%[1]q; SELECT 1; ready I", " "+query+";"))
	}
	c.expect("SELECT attname FROM pg_attribute WHERE attrelid = 'orders'::regclass AND attnotnull ORDER BY attnum",
		`"id"; "customer"; SELECT 2; ready I`)
}
