//go:build realsql

package pgviews_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

// readsBy checks that a query gives the database's rows, and that its plan has a text.
func readsBy(r *e2e.Replicated, query, access string) {
	r.T.Helper()
	r.Tells(r.Does("query", "--sql", "EXPLAIN "+query), access)
	got := strings.Join(e2e.SortedRows(r.T, r.Does("query", "--sql", query, "--format", "json")), "\n")
	if want := strings.Join(r.Answer(query), "\n"); got != want || want == "" {
		r.T.Errorf("%s:\n got %s\nwant %s", query, got, want)
	}
}

const createPosts = `CREATE TABLE users (id int PRIMARY KEY, name varchar(9) UNIQUE);
	CREATE TABLE posts (id int PRIMARY KEY, hidden bool, user_id int, topic int, day date, title text, score numeric(6,1), secret int);
	INSERT INTO users SELECT i, 'u' || i FROM generate_series(0, 9) i;
	INSERT INTO posts SELECT i, i % 2 = 0, i % 10, i % 7, date '2024-01-01' + i, 't' || i, i, i FROM generate_series(1, 50) i;
	CREATE INDEX ON posts (hidden); CREATE INDEX ON posts (user_id); CREATE INDEX ON posts (user_id, day DESC) INCLUDE (score);
	CREATE INDEX ON posts (topic, secret) WHERE NOT hidden; CREATE INDEX ON posts (lower(title), day);
	CREATE INDEX ON posts USING hash (title); CREATE INDEX ON posts (score);`

func TestPostgresInitDerivesIndexes(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, createPosts+`
		CREATE VIEW feed AS SELECT p.id, hidden, user_id AS "Author", topic, day, name, title, score
			FROM posts p LEFT JOIN users u ON u.id = user_id;
		CREATE VIEW counted AS SELECT count(*) AS n, name, max(topic) AS topic FROM feed GROUP BY name;
		CREATE VIEW united AS WITH p AS (TABLE posts) SELECT 1 AS kind, topic FROM p UNION ALL SELECT 2, secret FROM p;
		CREATE VIEW stamped AS SELECT topic, title, now() AS at FROM posts;
		CREATE VIEW either AS SELECT now() AS at, topic FROM posts UNION ALL SELECT now(), id FROM users;
		CREATE MATERIALIZED VIEW stored AS SELECT id, topic FROM posts`)
	text, messages := r.Initialize("--views")
	r.Tells(messages, "moved 6 of 6")
	r.Tells(text, `;
CREATE INDEX ON feed ("Author", day DESC);
CREATE INDEX ON feed (topic);
CREATE INDEX ON feed (name);
CREATE INDEX ON feed (title);
-- Its tables`, "-- CREATE INDEX ON feed (score);\n-- CREATE INDEX ON feed (hidden);\n")
	r.Lacks(text, "ON feed (id)", `("Author")`, "(day)", "ON counted (topic)", "ON stored", "ON either")
	r.Run(0)
	r.SQL("UPDATE posts SET user_id = 7, topic = 3 WHERE id < 5")
	r.Run(0)
	readsBy(r, `SELECT id FROM feed WHERE "Author" = 7 ORDER BY day DESC LIMIT 7`, "(Author), in order")
	readsBy(r, "SELECT n FROM counted WHERE name = 'u7'", "by index")
	readsBy(r, "SELECT kind FROM united WHERE topic = 3", "by index")
	readsBy(r, "SELECT title FROM stamped WHERE topic = 3", "by index")
}

func TestPostgresKeepsTheIndexesOfAViewWithTheTime(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, createPosts+`
		CREATE MATERIALIZED VIEW sums AS SELECT now() AS refreshed, user_id, sum(score) AS total, max(title) AS last, min(day) AS since
			FROM posts GROUP BY user_id;
		CREATE INDEX by_total ON sums (total DESC); CREATE INDEX by_last ON sums (last, refreshed);
		CREATE INDEX by_since ON sums (since);
		CREATE MATERIALIZED VIEW copied AS SELECT id, topic + 1 AS next, now() AS refreshed FROM posts;
		CREATE INDEX by_next ON copied (next);
		CREATE MATERIALIZED VIEW above AS SELECT * FROM copied WHERE id > 3;
		CREATE INDEX above_next ON above (next)`)
	r.Initialize("--views")
	r.Run(0)
	r.SQL(`UPDATE posts SET score = 900, topic = 3 WHERE id = 4;
		REFRESH MATERIALIZED VIEW sums; REFRESH MATERIALIZED VIEW copied; REFRESH MATERIALIZED VIEW above`)
	r.Run(0)
	readsBy(r, "SELECT user_id FROM sums ORDER BY total DESC LIMIT 2", "by index by_total")
	readsBy(r, "SELECT user_id FROM sums WHERE last = 't7' AND refreshed <= now()", "by index by_last")
	readsBy(r, "SELECT user_id FROM sums WHERE since < '2024-01-04'", "by index by_since")
	readsBy(r, "SELECT id FROM above WHERE next = 4", "by index above_next")
	const query = "SELECT id FROM copied WHERE next = 4"
	readsBy(r, query, "by index by_next")

	r.ReplaceInFile("CREATE INDEX by_next", "-- CREATE INDEX by_next")
	r.Run(0)
	readsBy(r, query, "table posts")
	r.ReplaceInFile("-- CREATE INDEX by_next", "CREATE INDEX by_next")
	r.Run(0)
	readsBy(r, query, "by index by_next")
}

func TestPostgresIndexesEachTypeInAViewWithTheTime(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, "CREATE TYPE mood AS ENUM ('sad', 'glad'); CREATE TABLE things (id int PRIMARY KEY); INSERT INTO things VALUES (1)")
	// A server may have been built without ICU.
	collation := cmp.Or(r.SQL("SELECT collname FROM pg_collation WHERE collname = 'en-x-icu'"), "ucs_basic")
	columns := [][2]string{
		{"bytea", "ab"},
		{"bytea[]", "{ab}"},
		{"date[]", "{2024-01-01}"},
		{"int[]", "{1}"},
		{"numeric[]", "{1.50}"},
		{"text[]", "{a}"},
		{"interval[]", "{1 day}"},
		{"timestamptz[]", "{infinity}"},
		{"real[]", "{NaN}"},
		{"jsonb", "2.0"},
		{"interval", "1 day"},
		{"real", "0.1"},
		{"char(3)", "q"},
		{"mood", "glad"},
		{"time", "10:30"},
		{"timestamp", "infinity"},
		{"uuid", "c4ca4238-a0b9-2382-0dcc-509a6f75849b"},
		{`text COLLATE "` + collation + `"`, "B"},
	}
	var indexes []string
	for i, c := range columns {
		r.SQL(fmt.Sprintf("ALTER TABLE things ADD c%d %s; UPDATE things SET c%[1]d = '%[3]s'", i, c[0], c[1]))
		indexes = append(indexes, fmt.Sprintf("CREATE INDEX ON stamped (c%d)", i))
	}
	r.SQL("INSERT INTO things VALUES (2); CREATE MATERIALIZED VIEW stamped AS SELECT *, now() FROM things")
	r.SQL(indexes...)
	text, _ := r.Initialize("--views")
	r.Lacks(text, "Left out")
	r.Run(0)
	for i, c := range columns {
		readsBy(r, fmt.Sprintf("SELECT id FROM stamped WHERE c%d = '%s'", i, c[1]), "stamped (part 1)")
	}
	readsBy(r, "SELECT id FROM stamped WHERE c0 = 'ab'", "by index")
}

func TestPostgresStatusAdvisesIndexes(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, `CREATE TABLE events (id int PRIMARY KEY, "user" text, kind int, n int, at int);
		INSERT INTO events SELECT i, 'u' || i % 500, i % 2, i, i FROM generate_series(1, 10000) i;
		CREATE VIEW listed AS TABLE events`)
	r.Initialize("--views")
	r.Run(0)
	r.Start(e2e.AnyPostgresPort)
	conn := r.Job.Session()
	repeat := func(times int, queries ...string) {
		t.Helper()
		if _, err := conn.Exec(t.Context(), strings.Repeat(strings.Join(queries, ";")+";", times)); err != nil {
			t.Fatal(err)
		}
	}
	const (
		ofUser = `SELECT id FROM listed WHERE "user" = 'u77' AND n > 5`
		latest = "SELECT id FROM listed ORDER BY at DESC LIMIT 3"
	)
	repeat(10, "SELECT count(*) FROM listed WHERE kind = 1", "SELECT id FROM listed WHERE n % 5000 = 0", "SELECT id FROM events WHERE n = 1")
	repeat(9, ofUser, latest)
	r.Lacks(r.Does("status"), "CREATE INDEX")
	repeat(1, ofUser, latest)
	advised := []string{`CREATE INDEX ON listed ("user", n);`, "CREATE INDEX ON listed (at DESC);"}
	r.Tells(r.Does("status"), advised...)

	r.ReplaceInFile("FROM public.events;", "FROM public.events;"+strings.Join(advised, ""))
	r.Does("reload")
	r.Lacks(r.Does("status"), "CREATE INDEX")
	readsBy(r, ofUser, "by index")
	readsBy(r, latest, "by index")
}

func TestPostgresSessionsBeginWithTheSearchPath(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop+`; CREATE SCHEMA "My App";
		CREATE VIEW shown AS SELECT min(id) FROM orders; CREATE VIEW "My App".shown AS SELECT max(id) FROM orders;
		DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET search_path = "My App", public', current_database()); END $$`)
	r.Initialize("--views")
	r.Run(0)
	r.Start(e2e.AnyPostgresPort)
	ours, theirs := r.Job.Session(), r.Session()
	defer theirs.Close(t.Context())
	for _, query := range []string{"SHOW search_path", "TABLE shown", "SET search_path = public; TABLE shown", "RESET ALL; TABLE shown"} {
		if got, want := r.ValueOn(ours, query), r.ValueOn(theirs, query); got != want || want == "" {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
	r.ReplaceInFile(`search_path = "My App", public`, "search_path = public")
	r.Does("reload")
	if got := r.ValueOn(r.Job.Session(), "TABLE shown"); got != "1" {
		t.Errorf("after a reload: got %q, want 1", got)
	}
}

func TestPostgresInitTakesRowsOverloadsAndUnusedColumns(t *testing.T) {
	t.Parallel()
	views := map[string]string{
		"counted": "SELECT o.id, count(d.*) AS n FROM orders o LEFT JOIN docs d ON d.owner = o.id GROUP BY o.id",
		"without": "SELECT o.id FROM orders o LEFT JOIN docs d ON d.owner = o.id WHERE d IS NULL",
		"filled":  "SELECT id FROM orders o WHERE o IS NOT NULL",
		"rounded": "SELECT round(avg(amount / 8::float8), 2)::text AS mean FROM orders",
		"floored": "SELECT at_least_nine(amount) AS n FROM orders",
		"starred": "SELECT id FROM (SELECT * FROM docs) d",
		"named":   "WITH d AS (SELECT * FROM docs) SELECT a.id, b.body FROM d a JOIN d b USING (owner)",
		"firsts":  "SELECT body FROM (SELECT DISTINCT ON (owner) * FROM docs ORDER BY owner, body) d",
		"ranked":  "SELECT body FROM (SELECT *, row_number() OVER (PARTITION BY owner ORDER BY body) n FROM docs) d WHERE n = 1",
	}
	r := e2e.NewReplicated(t, e2e.CreateShop+`;
		CREATE TABLE docs (id int PRIMARY KEY, owner int, body text, words tsvector GENERATED ALWAYS AS (to_tsvector('simple', body)) STORED);
		INSERT INTO docs VALUES (1, 1, 'a'), (2, 1, 'b'), (3, 2, NULL);
		CREATE FUNCTION round(double precision, int) RETURNS numeric LANGUAGE sql AS 'SELECT round($1::numeric, $2)';
		CREATE FUNCTION max(int, int) RETURNS int RETURN greatest($1, $2);
		CREATE FUNCTION rank(int) RETURNS int RETURN $1 + 1;
		CREATE FUNCTION at_least_nine(int) RETURNS int LANGUAGE sql AS 'SELECT rank(max($1, 8))';
		CREATE VIEW filtered AS SELECT id FROM (SELECT * FROM docs) d WHERE words IS NULL`)
	for name, query := range views {
		r.SQL(`CREATE VIEW "` + name + `" AS ` + query)
	}
	_, messages := r.Initialize("--views")
	r.Tells(messages, "moved 9 of 10", "view filtered: the generated column words")
	r.Views = views
	r.CatchesUp()
	r.SQL("UPDATE docs SET owner = 5 WHERE id = 1; DELETE FROM docs WHERE id = 3; UPDATE orders SET amount = NULL WHERE id = 2")
	r.CatchesUp()
	_, _, refusal := r.Command("query", "--sql", "SELECT words FROM docs")
	r.Tells(refusal, "column words of docs is not stored")
}
