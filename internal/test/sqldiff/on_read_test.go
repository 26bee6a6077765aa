//go:build realsql

package sqldiff

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/internal/operate/adhoc"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/state"
)

// slowViews use values of the clock that change at most hourly.
var slowViews = []string{
	`SELECT id, age(current_date, born) AS age, current_date - born AS days FROM b`,
	`SELECT date_trunc('hour', now()) AS hour, to_char(now(), 'Dy HH24') AS name, extract(isodow FROM now()) AS day,
		date_bin('90 minutes', now(), '2020-01-01') AS bin, (now() AT TIME ZONE 'Asia/Kathmandu')::date AS there`,
	`SELECT id, date_part('day', now() - at) AS days, extract(month FROM age(now(), at)) AS months FROM a`,
	`SELECT id, floor(extract(epoch FROM now() - at) / 3600) AS hours, (date_part('epoch', now() - at) / 86400)::int AS days FROM a`,
	`SELECT current_date - at::date AS days, count(*) AS n, max(current_date + k) AS last FROM e GROUP BY 1`,
	`SELECT m, count(e.k) AS n FROM generate_series('2024-01-01'::date, current_date, '1 month') m
		LEFT JOIN e ON date_trunc('month', e.at) = m GROUP BY m`,
	`SELECT id, d FROM a, generate_series('2027-03-25'::timestamptz, now(), '1 day') d WHERE id < 3`,
	`SELECT id, (SELECT count(*) FROM generate_series(at, now(), '1 month')) AS bills FROM a`,
	`SELECT current_date - n AS day, b.id FROM generate_series(0, 3) n LEFT JOIN b ON date '2027-03-25' + b.x = current_date - n`,
	`SELECT id, CASE WHEN x <> 0 THEN extract(day FROM now() - at + interval '1 day' / x) END AS guarded FROM a`,
	`SELECT k, t::date AS today FROM (SELECT k, at, now() AS t FROM e) x WHERE at < t`,
	`SELECT id, sum(current_date - born) OVER (ORDER BY id) AS total, days FROM b JOIN v0 USING (id)`,
}

// viewsOnRead cannot be maintained entirely.
var viewsOnRead = []string{
	`SELECT id, now() - at AS age, n / 3 AS third FROM a`,
	`SELECT *, now() AS seen, s::bytea AS bytes, ARRAY[s::bytea] AS many, ARRAY[born] AS days, born - timestamp '2020-01-01' AS span
		FROM b WHERE x > 0`,
	`SELECT *, localtimestamp AS seen FROM e`,
	`SELECT code, avg(n)::text || now()::text AS text, array_agg(odd ORDER BY p, q) AS odd, max(weight)::real AS w FROM c GROUP BY code`,
	`SELECT now() AS seen FROM e`,
	`SELECT now() AS seen`,
	`SELECT a.id, (SELECT max(now() - e.at) FROM e WHERE e.k = a.x AND e.x > 0) AS oldest FROM a, b WHERE a.id = b.aid`,
	`SELECT s, max(age) AS age FROM v0 JOIN a USING (id) GROUP BY s`,
	`SELECT third::text FROM v0`,
	`SELECT k FROM e WHERE now()::text LIKE '%' || k || '%' AND x > 0`,
	`WITH RECURSIVE edges AS (SELECT DISTINCT k, x FROM e),
		reach AS (SELECT k, x FROM edges UNION SELECT r.k, edges.x FROM reach r JOIN edges ON edges.k = r.x)
		SELECT k, count(*) AS n FROM reach GROUP BY k`,
	`SELECT id, (WITH RECURSIVE up AS (SELECT a.x UNION SELECT p.x FROM a p JOIN up ON p.id = up.x) SELECT count(*) FROM up) AS depth
		FROM a`,
	`SELECT x.k, y.n FROM v10 x JOIN v10 y ON x.k = y.n`,
}

// orderedViews have orders without ties between different rows.
var orderedViews = []string{
	`SELECT x, count(*) AS n FROM a GROUP BY x ORDER BY x`,
	`SELECT id, x FROM a ORDER BY x DESC, id`,
	`SELECT s, count(*) AS n FROM e GROUP BY s ORDER BY count(*) DESC, 1 NULLS FIRST`,
	`SELECT s FROM a ORDER BY n DESC NULLS LAST, id`,
	`SELECT id, mood, born FROM b ORDER BY mood, born DESC, -id`,
	`SELECT coalesce(n, 0) AS n FROM a ORDER BY at, id DESC LIMIT 4`,
	`SELECT DISTINCT ON (x) x, id FROM a ORDER BY x DESC, at, id`,
	`SELECT x FROM a UNION ALL SELECT k FROM e ORDER BY 1 DESC`,
	`SELECT id FROM a ORDER BY now() - at, id`,
	`SELECT k, now() - at AS age FROM e ORDER BY at DESC, k`,
}

func numbered(queries []string) (views []view) {
	for i, q := range queries {
		views = append(views, view{name: fmt.Sprint("v", i), query: q})
	}
	return views
}

// changesOfTime are moments at which a zone's clocks change. Havana's do at midnight, and Lord Howe's by half an hour.
var changesOfTime = []struct{ zone, at string }{
	{"Europe/Oslo", "2027-03-28T01:00:00Z"},
	{"America/Havana", "2027-11-07T05:00:00Z"},
	{"America/Havana", "2028-03-12T05:00:00Z"},
	{"Europe/Oslo", "2027-10-31T01:00:00Z"},
	{"Australia/Lord_Howe", "2027-04-03T15:00:00Z"},
	{"UTC", "2027-04-01T00:00:00Z"},
}

// eachSeed runs a test for a few seeds, or for many.
func eachSeed(t *testing.T, few, many uint64, test func(t *testing.T, pg *pgx.Conn, seed uint64)) {
	if testenv.Full() {
		few = many
	}
	pg := newOracle(t)
	for seed := *first; seed < *first+cmp.Or(*seeds, few); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { test(t, pg, seed) })
	}
}

func TestSlowValuesOfTheClockAreMaintained(t *testing.T) {
	t.Parallel()
	eachSeed(t, 2, 12, func(t *testing.T, pg *pgx.Conn, seed uint64) {
		pl := compareReads(t, pg, seed, numbered(slowViews), false)
		if views := pl.Outline.ComputedOnRead(); views != nil {
			t.Errorf("%v are computed on read", views)
		}
	})
}

func TestViewsComputedOnRead(t *testing.T) {
	t.Parallel()
	eachSeed(t, 1, 12, func(t *testing.T, pg *pgx.Conn, seed uint64) {
		pl := compareReads(t, pg, seed, numbered(viewsOnRead), false)
		if views := pl.Outline.ComputedOnRead(); len(views) != len(viewsOnRead) {
			t.Errorf("only %v are computed on read", views)
		}
	})
}

func TestPlainReadsFollowTheOrderOfTheView(t *testing.T) {
	t.Parallel()
	eachSeed(t, 1, 12, func(t *testing.T, pg *pgx.Conn, seed uint64) {
		compareReads(t, pg, seed, numbered(orderedViews), true)
	})
}

// The clock is put below or above generated queries, so that they are split at all kinds of nodes.
func TestGeneratedWithValuesOfTheClock(t *testing.T) {
	t.Parallel()
	forms := []string{
		"SELECT q.*, now() AS seen FROM (%s\n) q",
		"SELECT q.*, current_date AS seen FROM (%s\n) q",
		"WITH e AS (SELECT * FROM e WHERE now()::text <> '') SELECT * FROM (%s\n) q",
		"WITH e AS (SELECT k + extract(minute FROM now())::int %% 2 AS k, x, s, at, list, clock FROM e) SELECT * FROM (%s\n) q",
		"WITH e AS (SELECT k + extract(hour FROM now())::int %% 2 AS k, x, s, at, list, clock FROM e) SELECT * FROM (%s\n) q",
	}
	eachSeed(t, 1, 40, func(t *testing.T, pg *pgx.Conn, seed uint64) {
		r := rand.New(rand.NewPCG(seed, 65))
		views := newViews(r, 10)
		for i, v := range views {
			form := forms[r.IntN(len(forms))]
			views[i].query = fmt.Sprintf(form, v.query)
			views[i].oracle = fmt.Sprintf(form, cmp.Or(v.oracle, v.query))
		}
		compareReads(t, pg, seed, views, false)
	})
}

// compareReads runs batches around one of changesOfTime. After each, a SELECT of each view must give PostgreSQL's rows.
func compareReads(t *testing.T, pg *pgx.Conn, seed uint64, views []view, inOrder bool) *plan.Plan {
	exec := func(sql string) {
		if _, err := pg.Exec(t.Context(), sql); err != nil {
			t.Fatalf("PostgreSQL: %v\n%s", err, sql)
		}
	}
	change := changesOfTime[seed%uint64(len(changesOfTime))]
	setZone := "SET timezone = '" + change.zone + "';\n"
	exec("BEGIN; " + setZone)
	defer exec("ROLLBACK")
	for _, table := range tables {
		exec(table.definition())
	}
	for _, v := range views {
		exec("CREATE VIEW " + v.name + " AS " + onTestClock.Replace(cmp.Or(v.oracle, v.query)))
	}

	r := rand.New(rand.NewPCG(seed, 66))
	text := setZone + pipelineFile(append([]view{{name: "sunk", query: "SELECT id, current_date FROM a"}}, views...))
	h := newHistory(r, 5)
	h.clocks = clocksAround(t, change.at)
	pl, o := compile(t, text), run(t, r, text, h)
	if seed%12 == 5 {
		crash(t, text, h)
	}
	engine := adhoc.New(query.NewAnswers(pl), query.SQLOptions{})
	for i, content := range h.content {
		exec(fill(content))
		exec("SET LOCAL test.clock = '" + h.clocks[i].Format(time.RFC3339Nano) + "'")
		for _, v := range views {
			if v.waits && i < len(h.content)-1 {
				continue
			}
			read := "SELECT to_json(v.*)::text FROM " + v.name + " v"
			result, _ := pg.Query(t.Context(), read, pgx.QueryExecModeSimpleProtocol)
			want, err := pgx.CollectRows(result, pgx.RowTo[string])
			if err != nil {
				t.Fatalf("PostgreSQL: %v\n%s", err, v.query)
			}
			got := answerAt(t, engine, o.snapshots[i], h.clocks[i], read, nil)
			normalize(t, pl.Outline.Relation(v.name), got, inOrder)
			normalize(t, pl.Outline.Relation(v.name), want, inOrder)
			if !slices.Equal(got, want) {
				t.Fatalf("at %s in %s: %s\n got %s\nwant %s", h.clocks[i], change.zone, v.query, got, want)
			}
		}
	}
	return pl
}

func clocksAround(t *testing.T, moment string) (all []time.Time) {
	at, err := time.Parse(time.RFC3339, moment)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range []time.Duration{-3 * time.Hour, -time.Millisecond, 0, time.Hour, 21 * time.Hour, 23 * time.Hour, 800 * time.Hour} {
		all = append(all, at.Add(d))
	}
	return all
}

// normalize makes the rows of a view canonical, and sorts them unless their order matters.
func normalize(t *testing.T, of *plan.Relation, rows []string, inOrder bool) {
	var columns []state.Column
	for _, c := range of.Columns {
		column := state.Column{Name: c.Name}
		if strings.HasPrefix(c.Type, "numeric") || c.Type == "double precision" {
			column.Type = "float"
		}
		columns = append(columns, column)
	}
	for i, row := range rows {
		rows[i] = canonical(t, columns, []byte(row))
	}
	if !inOrder {
		slices.Sort(rows)
	}
}

// An idle pipeline starts a batch for each timer, so each must be a change of the value.
func TestTimersAreTheChangesOfValues(t *testing.T) {
	t.Parallel()
	start := time.Date(2026, 3, 28, 12, 0, 0, 0, time.UTC) // the next day has 23 hours in Oslo
	for expression, hours := range map[string][]float64{
		"age(at)":                                    {11, 34, 58},
		"date_trunc('hour', now())":                  {1, 2, 3},
		"date_trunc('month', current_date)":          {82, 82 + 30*24},
		"to_char(now(), 'YYYY-MM')":                  {82, 82 + 30*24},
		"date_part('day', now() - at)":               {24, 48},
		"extract(year FROM age(now(), at))":          {365*24 - 1},
		"generate_series(at, now(), '1 day')":        {23, 47},
		"extract(epoch FROM now() - at)::int / 7200": {2 - 0.5/3600},
	} {
		t.Run(expression, func(t *testing.T) {
			l := newTimeline(t, "SET timezone = 'Europe/Oslo';", "", "SELECT "+expression+" AS x FROM logins")
			l.add(start, login(1, start))
			for _, after := range hours {
				l.run(scripted.Circumstances{})
				want := start.Add(time.Duration(after * float64(time.Hour))).Round(time.Millisecond)
				if _, timer := l.state(); timer != want.UnixNano() {
					t.Fatalf("the timer is %s, want %s", time.Unix(0, timer).UTC(), want)
				}
				l.add(want)
			}
		})
	}
}
