//go:build realsql

package pgtables_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

// This file checks the losses whose cause is gone by the next check, and the routine work that leaves similar traces.

// loadedTraces returns a stopped pipeline. The partitions of p have no TOAST table, those of wide have one, and late has
// no partitions yet.
func loadedTraces(t *testing.T, settings string) *e2e.Replicated {
	t.Helper()
	r := e2e.NewReplicated(t, `CREATE TYPE mood AS ENUM ('sad', 'ok'); CREATE TYPE pair AS (a int, m mood);
		CREATE TABLE t (id int PRIMARY KEY, m mood, ms mood[], net cidr, at timestamp, two pair);
		INSERT INTO t VALUES (1, 'ok', '{ok}', '10.0.0.1/32', '2026-01-01', '(1,ok)');
		CREATE TABLE f (id int PRIMARY KEY, n int); ALTER TABLE f REPLICA IDENTITY FULL; INSERT INTO f VALUES (1, 1);
		CREATE TABLE p (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
		CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (0) TO (10); INSERT INTO p VALUES (1, 1);
		CREATE TABLE p2 PARTITION OF p FOR VALUES FROM (10) TO (20);
		CREATE TABLE wide (id int PRIMARY KEY, s text) PARTITION BY RANGE (id); CREATE TABLE wide1 PARTITION OF wide DEFAULT;
		CREATE TABLE late (id int PRIMARY KEY, n int) PARTITION BY RANGE (id)`)
	const numbers = " (id int PRIMARY KEY, n int)"
	r.Declare(settings, []string{
		"t (id int PRIMARY KEY, m text, ms text, net text, at text, two text)", "wide (id int PRIMARY KEY, s text)",
		"f" + numbers, "p" + numbers, "late" + numbers,
	}, "v", `SELECT concat_ws(' ', id, m, ms, net, at, two) AS x FROM t UNION ALL SELECT concat('w', id) FROM wide
		UNION ALL SELECT concat('f', id, n) FROM f UNION ALL SELECT concat('p', id, n) FROM p
		UNION ALL SELECT concat('l', id, n) FROM late`)
	r.CatchesUp()
	return r
}

const duplicateInF = "ALTER TABLE f DROP CONSTRAINT f_pkey; INSERT INTO f VALUES (1, 2)"

func TestPostgresCopiesAfterAFaultThatLosesChanges(t *testing.T) {
	t.Parallel()
	r := loadedTraces(t, "")
	r.SQL("ALTER TABLE p1 SET UNLOGGED", "INSERT INTO p VALUES (2, 2)")
	r.SQL(regexp.MustCompile(`ALTER TABLE \S+ SET LOGGED`).FindString(r.HaltsWith(batch.CodeConfiguration).Line))
	r.Tells(r.CatchesUp(), "public.p1 were not in the log")

	r.SQL(duplicateInF)
	r.HaltsWith(batch.CodeConfiguration).Says("no unique constraint")
	r.SQL("DELETE FROM f WHERE n = 2; ALTER TABLE f ADD PRIMARY KEY (id)")
	r.Tells(r.CatchesUp(), "had no unique constraint")

	if r.Version() >= 15 {
		alter := "ALTER PUBLICATION " + r.Slot()
		r.SQL(alter+" ADD TABLE p1 WHERE (id > 5)", "INSERT INTO p VALUES (3, 3)")
		r.HaltsWith(batch.CodeConfiguration).Says("row filter")
		r.SQL(alter + " DROP TABLE p1")
		r.Tells(r.CatchesUp(), "had a row filter")
	}

	// The fault of one table does not hide the gap of another.
	r.SQL("ALTER TABLE f RENAME n TO k; ALTER TYPE mood RENAME VALUE 'ok' TO 'fine'")
	r.HaltsWith(batch.CodeColumnMissing)
	r.SQL("ALTER TABLE f RENAME k TO n; ALTER TYPE mood RENAME VALUE 'fine' TO 'ok'")
	r.Resyncs("renamed to 'fine'")
}

// Each case starts from the tables that the one before has left.
var tracelessCases = map[string][]definitionCase{
	"partitions": {
		{"created unlogged", []string{
			"CREATE UNLOGGED TABLE p3 PARTITION OF p DEFAULT; INSERT INTO p VALUES (30, 1); ALTER TABLE p3 SET LOGGED",
		}, "p3 was rewritten"},
		{"unlogged for a while", []string{
			"ALTER TABLE wide1 SET UNLOGGED", "INSERT INTO wide VALUES (1)", "ALTER TABLE wide1 SET LOGGED",
		}, "wide1 was rewritten"},
		{"and then vacuumed", []string{
			"ALTER TABLE p1 SET UNLOGGED", "INSERT INTO p VALUES (2, 2)", "ALTER TABLE p1 SET LOGGED", "VACUUM FULL p1",
		}, "p1 was rewritten"},
		{"emptied while unlogged", []string{
			"INSERT INTO p VALUES (11, 1)", "ALTER TABLE p2 SET UNLOGGED; DELETE FROM p2; ALTER TABLE p2 SET LOGGED",
		}, "p2 was rewritten"},
		{"loaded in bulk", []string{
			"TRUNCATE p; ALTER TABLE p1 SET UNLOGGED; INSERT INTO p VALUES (4, 4); ALTER TABLE p1 SET LOGGED",
		}, "p1 was rewritten"},
		{"all new, and converted", []string{
			"CREATE TABLE late1 PARTITION OF late DEFAULT; INSERT INTO late VALUES (1, 1)",
			"ALTER TABLE late ALTER n TYPE int USING n * 100",
		}, "late1 was rewritten"},
		{"duplicates", []string{duplicateInF, "DELETE FROM f WHERE n = 2; ALTER TABLE f ADD PRIMARY KEY (id)"}, "duplicates"},
	},
	"types": {
		{"label", []string{
			"ALTER TYPE mood ADD VALUE 'a'", "UPDATE t SET m = 'a'", "ALTER TYPE mood RENAME VALUE 'a' TO 'b'",
		}, "label 'a'"},
		{"label in an array", []string{
			"ALTER TYPE mood ADD VALUE 'c d'", `UPDATE t SET ms = '{{ok,NULL},{sad,"c d"}}'`,
			"ALTER TYPE mood RENAME VALUE 'c d' TO 'd'",
		}, "label 'c d'"},
		{"label whose text is reused", []string{
			"ALTER TYPE mood ADD VALUE 'e'", "UPDATE t SET m = 'e'", "ALTER TYPE mood RENAME VALUE 'e' TO 'f'",
			"ALTER TYPE mood ADD VALUE 'e'",
		}, "label 'e'"},
		{"label renamed and back", []string{
			"ALTER TYPE mood RENAME VALUE 'f' TO 'g'; UPDATE t SET id = 2; ALTER TYPE mood RENAME VALUE 'g' TO 'f'",
		}, "label 'f'"},
		{"cidr to inet", []string{"ALTER TABLE t ALTER net TYPE inet"}, "column net had another type"},
		{"another type and back", []string{
			"SET timezone = 'UTC'; ALTER TABLE t ALTER at TYPE timestamptz; UPDATE t SET id = 3; ALTER TABLE t ALTER at TYPE timestamp",
		}, "column at had another type"},
		{"attribute", []string{"ALTER TYPE pair ADD ATTRIBUTE c int"}, "attributes of the type of its column two"},
	},
}

func TestPostgresCopiesAfterChangesBetweenChecks(t *testing.T) {
	t.Parallel()
	for name, cases := range tracelessCases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := loadedTraces(t, "")
			for _, c := range cases {
				t.Log(c.name)
				r.SQL(c.changes...)
				r.Tells(r.CatchesUp(), c.says)
			}
			r.CopiesNothing()
		})
	}
}

// A running pipeline's checks fall anywhere between the transactions, and so do its copies.
func TestPostgresCopiesAfterChangesWhileRunning(t *testing.T) {
	t.Parallel()
	r := loadedTraces(t, e2e.CheckOften+e2e.ResyncOnGap)
	r.Start()
	for _, c := range tracelessCases["types"] {
		t.Log(c.name)
		r.SQL(c.changes...)
		r.Follows()
	}
	r.SQL(tracelessCases["partitions"][0].changes...)
	r.Follows()
}

func TestPostgresSimilarTracesAreNoGap(t *testing.T) {
	t.Parallel()
	r := loadedTraces(t, "")
	// The next check must find that the rows are older than all transactions of the server.
	r.UntilTrue("SELECT pg_snapshot_xmin(pg_current_snapshot()) > '" + r.SQL("SELECT pg_current_xact_id()") + "'")
	for _, changes := range [][]string{
		{"ALTER TYPE mood ADD VALUE 'new' BEFORE 'ok'", "UPDATE t SET m = 'new', ms = '[2:3]={new,NULL}'", "UPDATE f SET n = 5"},
		{"INSERT INTO wide VALUES (1)", "VACUUM FULL p, wide", "REINDEX TABLE CONCURRENTLY f"},
		{"ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id)", "CREATE DOMAIN net AS cidr; ALTER TABLE t ALTER net TYPE net"},
		{"CREATE TABLE p3 PARTITION OF p DEFAULT", "INSERT INTO p VALUES (30, 1)", "TRUNCATE p; INSERT INTO p VALUES (31, 1)"},
	} {
		t.Log(changes)
		r.SQL(changes...)
		r.CopiesNothing()
	}
}

func TestPostgresFollowsLabelsInsideOtherTypes(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, `CREATE TYPE mood AS ENUM ('ok'); CREATE TYPE span AS RANGE (subtype = mood);
		CREATE TYPE pair AS (gone int, s text, m mood); ALTER TYPE pair DROP ATTRIBUTE gone;
		CREATE DOMAIN pairs AS pair[]; CREATE TYPE deep AS (p pairs, r span_multirange);
		CREATE TABLE t (id int PRIMARY KEY, p pair, r span, d deep); INSERT INTO t VALUES (1)`)
	r.Declare("", []string{"t (id int PRIMARY KEY, p text, r text, d text)"}, "v", "SELECT p::text, r::text, d::text FROM t")
	r.CatchesUp()
	uses := []string{
		"p = ('a]', LABEL)", "r = span(NULL, LABEL, '(]')", "d.p = ARRAY[('', LABEL)::pair, (NULL, NULL)::pair]",
		"d.r = span_multirange(span(NULL, 'ok'), span(LABEL, NULL))",
	}
	use := func(label string, uses ...string) {
		r.SQL("ALTER TYPE mood ADD VALUE "+label, "UPDATE t SET "+strings.ReplaceAll(strings.Join(uses, ", "), "LABEL", label))
	}
	for _, label := range []string{`'a "b", \(c]'`, "''", "'NULL'"} {
		use(label, uses...)
	}
	r.CopiesNothing()
	for i, assignment := range uses {
		use("'first'", assignment)
		r.SQL(fmt.Sprintf("ALTER TYPE mood RENAME VALUE 'first' TO 'second %d'", i))
		r.Tells(r.CatchesUp(), "label 'first'")
	}
}

func TestPostgresCopiesAfterARowFilterBetweenChecks(t *testing.T) {
	t.Parallel()
	r := loadedTraces(t, "")
	if r.Version() < 15 {
		t.Skip("row filters need PostgreSQL 15")
	}
	const deleted = "SELECT pg_stat_get_tuples_deleted('pg_publication_rel'::regclass) = "
	r.SQL("CREATE PUBLICATION other FOR TABLE p1")
	r.CopiesNothing()
	r.SQL("DROP PUBLICATION other", "BEGIN; DROP TABLE f; ROLLBACK")
	r.UntilTrue(deleted + "2")
	r.CopiesNothing()

	alter := "ALTER PUBLICATION " + r.Slot()
	r.SQL(alter+" ADD TABLE p1 WHERE (id > 5)", "INSERT INTO p VALUES (3, 3)", alter+" DROP TABLE p1")
	r.UntilTrue(deleted + "3")
	r.Tells(r.CatchesUp(), "may have had a row filter")
	r.CopiesNothing()

	database := "ALTER DATABASE " + r.SQL("SELECT quote_ident(current_database())")
	r.SQL(database + " SET track_counts = off")
	r.SQL(alter+" ADD TABLE p1 WHERE (id > 5)", "INSERT INTO p VALUES (4, 4)", alter+" DROP TABLE p1")
	r.Tells(r.Run(0), "track_counts is off")
	r.Examined(0, "track_counts is off")
	r.SQL(database + " RESET track_counts")
	r.Tells(r.CatchesUp(), "track_counts has been off")
	r.CopiesNothing()
}
