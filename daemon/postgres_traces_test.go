//go:build realsql

package daemon_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

// This file checks the losses whose cause is gone by the next check, and the routine work that leaves similar traces.

// copiesNothing is catchesUp for a run that must not copy a table.
func (r *replicated) copiesNothing() string {
	r.t.Helper()
	log := r.catchesUp()
	if strings.Contains(log, "copied") {
		r.t.Errorf("a table was copied:\n%s", log)
	}
	return log
}

// loadedTraces returns a stopped pipeline. The partitions of p have no TOAST table, those of wide have one, and late has
// no partitions yet.
func loadedTraces(t *testing.T, settings string) *replicated {
	t.Helper()
	r := newReplicated(t, `CREATE TYPE mood AS ENUM ('sad', 'ok'); CREATE TYPE pair AS (a int, m mood);
		CREATE TABLE t (id int PRIMARY KEY, m mood, ms mood[], net cidr, at timestamp, two pair);
		INSERT INTO t VALUES (1, 'ok', '{ok}', '10.0.0.1/32', '2026-01-01', '(1,ok)');
		CREATE TABLE f (id int PRIMARY KEY, n int); ALTER TABLE f REPLICA IDENTITY FULL; INSERT INTO f VALUES (1, 1);
		CREATE TABLE p (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
		CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (0) TO (10); INSERT INTO p VALUES (1, 1);
		CREATE TABLE p2 PARTITION OF p FOR VALUES FROM (10) TO (20);
		CREATE TABLE wide (id int PRIMARY KEY, s text) PARTITION BY RANGE (id); CREATE TABLE wide1 PARTITION OF wide DEFAULT;
		CREATE TABLE late (id int PRIMARY KEY, n int) PARTITION BY RANGE (id)`)
	const numbers = " (id int PRIMARY KEY, n int)"
	r.declare(settings, []string{
		"t (id int PRIMARY KEY, m text, ms text, net text, at text, two text)", "wide (id int PRIMARY KEY, s text)",
		"f" + numbers, "p" + numbers, "late" + numbers,
	}, "v", `SELECT concat_ws(' ', id, m, ms, net, at, two) AS x FROM t UNION ALL SELECT concat('w', id) FROM wide
		UNION ALL SELECT concat('f', id, n) FROM f UNION ALL SELECT concat('p', id, n) FROM p
		UNION ALL SELECT concat('l', id, n) FROM late`)
	r.catchesUp()
	return r
}

const duplicateInF = "ALTER TABLE f DROP CONSTRAINT f_pkey; INSERT INTO f VALUES (1, 2)"

func TestPostgresCopiesAfterAFaultThatLosesChanges(t *testing.T) {
	t.Parallel()
	r := loadedTraces(t, "")
	r.sql("ALTER TABLE p1 SET UNLOGGED", "INSERT INTO p VALUES (2, 2)")
	r.sql(regexp.MustCompile(`ALTER TABLE \S+ SET LOGGED`).FindString(r.haltsWith(batch.CodeConfiguration).line))
	r.tells(r.catchesUp(), "public.p1 were not in the log")

	r.sql(duplicateInF)
	r.haltsWith(batch.CodeConfiguration).says("no unique constraint")
	r.sql("DELETE FROM f WHERE n = 2; ALTER TABLE f ADD PRIMARY KEY (id)")
	r.tells(r.catchesUp(), "had no unique constraint")

	if r.version() >= 15 {
		alter := "ALTER PUBLICATION " + r.slot()
		r.sql(alter+" ADD TABLE p1 WHERE (id > 5)", "INSERT INTO p VALUES (3, 3)")
		r.haltsWith(batch.CodeConfiguration).says("row filter")
		r.sql(alter + " DROP TABLE p1")
		r.tells(r.catchesUp(), "had a row filter")
	}

	// The fault of one table does not hide the gap of another.
	r.sql("ALTER TABLE f RENAME n TO k; ALTER TYPE mood RENAME VALUE 'ok' TO 'fine'")
	r.haltsWith(batch.CodeColumnMissing)
	r.sql("ALTER TABLE f RENAME k TO n; ALTER TYPE mood RENAME VALUE 'fine' TO 'ok'")
	r.resyncs("renamed to 'fine'")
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
				r.sql(c.changes...)
				r.tells(r.catchesUp(), c.says)
			}
			r.copiesNothing()
		})
	}
}

// A running pipeline's checks fall anywhere between the transactions, and so do its copies.
func TestPostgresCopiesAfterChangesWhileRunning(t *testing.T) {
	t.Parallel()
	r := loadedTraces(t, checkOften+resyncOnGap)
	r.start()
	for _, c := range tracelessCases["types"] {
		t.Log(c.name)
		r.sql(c.changes...)
		r.follows()
	}
	r.sql(tracelessCases["partitions"][0].changes...)
	r.follows()
}

func TestPostgresSimilarTracesAreNoGap(t *testing.T) {
	t.Parallel()
	r := loadedTraces(t, "")
	// The next check must find that the rows are older than all transactions of the server.
	r.untilTrue("SELECT pg_snapshot_xmin(pg_current_snapshot()) > '" + r.sql("SELECT pg_current_xact_id()") + "'")
	for _, changes := range [][]string{
		{"ALTER TYPE mood ADD VALUE 'new' BEFORE 'ok'", "UPDATE t SET m = 'new', ms = '[2:3]={new,NULL}'", "UPDATE f SET n = 5"},
		{"INSERT INTO wide VALUES (1)", "VACUUM FULL p, wide", "REINDEX TABLE CONCURRENTLY f"},
		{"ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id)", "CREATE DOMAIN net AS cidr; ALTER TABLE t ALTER net TYPE net"},
		{"CREATE TABLE p3 PARTITION OF p DEFAULT", "INSERT INTO p VALUES (30, 1)", "TRUNCATE p; INSERT INTO p VALUES (31, 1)"},
	} {
		t.Log(changes)
		r.sql(changes...)
		r.copiesNothing()
	}
}

func TestPostgresFollowsLabelsInsideOtherTypes(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, `CREATE TYPE mood AS ENUM ('ok'); CREATE TYPE span AS RANGE (subtype = mood);
		CREATE TYPE pair AS (gone int, s text, m mood); ALTER TYPE pair DROP ATTRIBUTE gone;
		CREATE DOMAIN pairs AS pair[]; CREATE TYPE deep AS (p pairs, r span_multirange);
		CREATE TABLE t (id int PRIMARY KEY, p pair, r span, d deep); INSERT INTO t VALUES (1)`)
	r.declare("", []string{"t (id int PRIMARY KEY, p text, r text, d text)"}, "v", "SELECT p::text, r::text, d::text FROM t")
	r.catchesUp()
	uses := []string{
		"p = ('a]', LABEL)", "r = span(NULL, LABEL, '(]')", "d.p = ARRAY[('', LABEL)::pair, (NULL, NULL)::pair]",
		"d.r = span_multirange(span(NULL, 'ok'), span(LABEL, NULL))",
	}
	use := func(label string, uses ...string) {
		r.sql("ALTER TYPE mood ADD VALUE "+label, "UPDATE t SET "+strings.ReplaceAll(strings.Join(uses, ", "), "LABEL", label))
	}
	for _, label := range []string{`'a "b", \(c]'`, "''", "'NULL'"} {
		use(label, uses...)
	}
	r.copiesNothing()
	for i, assignment := range uses {
		use("'first'", assignment)
		r.sql(fmt.Sprintf("ALTER TYPE mood RENAME VALUE 'first' TO 'second %d'", i))
		r.tells(r.catchesUp(), "label 'first'")
	}
}

func TestPostgresCopiesAfterARowFilterBetweenChecks(t *testing.T) {
	t.Parallel()
	r := loadedTraces(t, "")
	if r.version() < 15 {
		t.Skip("row filters need PostgreSQL 15")
	}
	const deleted = "SELECT pg_stat_get_tuples_deleted('pg_publication_rel'::regclass) = "
	r.sql("CREATE PUBLICATION other FOR TABLE p1")
	r.copiesNothing()
	r.sql("DROP PUBLICATION other", "BEGIN; DROP TABLE f; ROLLBACK")
	r.untilTrue(deleted + "2")
	r.copiesNothing()

	alter := "ALTER PUBLICATION " + r.slot()
	r.sql(alter+" ADD TABLE p1 WHERE (id > 5)", "INSERT INTO p VALUES (3, 3)", alter+" DROP TABLE p1")
	r.untilTrue(deleted + "3")
	r.tells(r.catchesUp(), "may have had a row filter")
	r.copiesNothing()

	database := "ALTER DATABASE " + r.sql("SELECT quote_ident(current_database())")
	r.sql(database + " SET track_counts = off")
	r.sql(alter+" ADD TABLE p1 WHERE (id > 5)", "INSERT INTO p VALUES (4, 4)", alter+" DROP TABLE p1")
	r.tells(r.run(0), "track_counts is off")
	r.examined(0, "track_counts is off")
	r.sql(database + " RESET track_counts")
	r.tells(r.catchesUp(), "track_counts has been off")
	r.copiesNothing()
}
