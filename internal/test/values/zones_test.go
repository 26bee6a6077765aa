package values

import (
	"strings"
	"testing"
)

const inParis = "SET timezone = 'Europe/Paris';"

// The expected times are those of PostgreSQL's cast from timestamptz to timestamp.
func TestATimeWithAZoneBecomesLocal(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	p.write("1.jsonl", `{"id":1,"at":"2026-03-01T00:30:00+01:00"}
		{"id":2,"at":"2026-02-28T23:30:00Z","list":["2026-07-01T12:00:00Z"]}
		{"id":3,"at":"2026-07-01 00:30"}
		{"id":4,"at":"2026-06-30 24:00+00"}
		{"id":5,"at":"infinity"}`+"\n")
	const table = `CREATE TABLE t (id int PRIMARY KEY, at timestamp, list timestamp[])
		WITH (connector = 'file', paths = '1.jsonl', format = 'json')`
	p.run(0, inParis+table)
	p.selects("SELECT at::text FROM t ORDER BY id",
		"2026-03-01 00:30:00", "2026-03-01 00:30:00", "2026-07-01 00:30:00", "2026-07-01 02:00:00", "infinity")
	p.selects("SELECT list[1]::text FROM t WHERE id = 2", "2026-07-01 14:00:00")
	expectText(t, p.run(exitStopped, table), "time zone of column at")
}

func TestTimesSurviveASinkAndASource(t *testing.T) {
	t.Parallel()
	for _, format := range []string{"json", "csv", "parquet"} {
		writer := newProject(t)
		writer.write("1.csv", "at\n2026-03-01 00:30\n")
		writer.run(0, inParis+`CREATE TABLE t (at timestamp) WITH (connector = 'file', paths = '1.csv', format = 'csv');
			CREATE TABLE o WITH (connector = 'file', dir = 'out', format = '`+format+`') AS
			SELECT 1 AS id, at AS wall, at::timestamptz AS instant FROM t`)
		for columnType, want := range map[string]string{"timestamp": "2026-03-01 00:30:00", "timestamptz": "2026-03-01 00:30:00+01"} {
			p := newProject(t)
			p.run(0, inParis+`CREATE TABLE t (id int PRIMARY KEY, wall `+columnType+`, instant `+columnType+`)
				WITH (connector = 'file', paths = '`+writer.path("out/o-*")+`', format = '`+format+`')`)
			p.selects("SELECT wall::text, instant::text FROM t", want+","+want)
		}
	}
}

func TestADeadLetterAfterADeduplicationHasItsTime(t *testing.T) {
	t.Parallel()
	const file = inParis + `SET on_bad_record = 'dead_letter'; SET dead_letters.file.dir = 'dead';
		CREATE TABLE t (id int, amount int, at timestamp) WITH (connector = 'file', paths = '*.jsonl', format = 'json',
			event_time = 'at', lateness = '0s', dedup.by = 'id', dedup.ttl = '24h');
		CREATE MATERIALIZED VIEW hours AS SELECT window_start, sum(amount), max(at) FROM t, tumble(at, interval '1 hour') GROUP BY 1`
	p := newProject(t)
	p.write("1.jsonl", `{"id":1,"amount":1,"at":"2026-03-02 10:05"}`+"\n")
	p.run(0, file)
	p.write("2.jsonl", `{"id":2,"amount":500,"at":"2026-03-02 09:59"}`+"\n")
	p.run(0, file)
	expectText(t, strings.ReplaceAll(p.written("dead/*.jsonl"), `\"`, `"`), `{"amount":500,"at":"2026-03-02T09:59:00"}`)
}

func TestADeadLetterHasALocalTimeAsItsColumnReadsIt(t *testing.T) {
	t.Parallel()
	const layout, inTokyo = `"types.at.layout" = '%d/%m/%Y %H:%M'`, `"types.at.zone" = 'Asia/Tokyo'`
	for _, c := range []struct{ options, first, late, letter string }{
		{layout, "02/03/2026 10:05", "02/03/2026 09:59", "02/03/2026 09:59"},
		{inTokyo, "2026-03-02 18:05", "2026-03-02 17:59", "2026-03-02T08:59:00Z"},
		{layout + ", " + inTokyo, "02/03/2026 18:05", "02/03/2026 17:59", "02/03/2026 17:59"},
		{`"types.at.layout" = '%Y%m%d %H%M%z'`, "20260302 0905+0000", "20260302 0859+0000", "20260302 0959+0100"},
	} {
		file := inParis + `SET on_bad_record = 'dead_letter'; SET dead_letters.file.dir = 'dead';
			CREATE TABLE t (id int, at timestamp) WITH (connector = 'file', paths = '*.jsonl', format = 'json',
				event_time = 'at', lateness = '0s', dedup.by = 'id', dedup.ttl = '24h', ` + c.options + `);
			CREATE MATERIALIZED VIEW hours AS SELECT window_start, max(at) FROM t, tumble(at, interval '1 hour') GROUP BY 1`
		p := newProject(t)
		p.write("1.jsonl", `{"id":1,"at":"`+c.first+`"}`+"\n")
		p.run(0, file)
		p.write("2.jsonl", `{"id":2,"at":"`+c.late+`"}`+"\n")
		p.run(0, file)
		expectText(t, strings.ReplaceAll(p.written("dead/*.jsonl"), `\"`, `"`), `{"at":"`+c.letter+`"}`)

		again := newProject(t)
		again.write("1.jsonl", `{"id":2,"at":"`+c.letter+`"}`+"\n")
		again.run(0, inParis+`CREATE TABLE t (id int PRIMARY KEY, at timestamp)
			WITH (connector = 'file', paths = '*.jsonl', format = 'json', `+c.options+")")
		again.selects("SELECT at::text FROM t", "2026-03-02 09:59:00")
	}
}
