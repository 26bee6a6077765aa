//go:build realsql

package values

import (
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	_ "modernc.org/sqlite"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// fromJSON declares a table whose rows are in the file in.jsonl.
func fromJSON(table string) string {
	return "CREATE TABLE " + table + " WITH (connector = 'file', paths = 'in.jsonl', format = 'json');\n"
}

func (d database) expectLines(query string, want ...string) {
	d.t.Helper()
	if got := d.lines(query); !slices.Equal(got, want) {
		d.t.Errorf("%s:\n got %q\nwant %q", query, got, want)
	}
}

// A table without arrays takes the sink's fast path. PostgreSQL computes what each table must hold.
func TestDocumentsInColumnsOfEachType(t *testing.T) {
	t.Parallel()
	const documents = `SELECT id, t, t::jsonb AS d, ARRAY[t::jsonb, t::jsonb] AS ds FROM texts`
	tables := []struct{ columns, query, want string }{
		{"x jsonb", "d AS x", "d"},
		{"x json", "d AS x", "d"},
		{"x document", "d AS x", "d"},
		{"x text", "d AS x", "d::text"},
		{"x jsonb[]", "ds AS x", "ds"},
		{"x text[]", "ds AS x", "ds::text[]"},
		{"x jsonb", "ds AS x", "to_jsonb(ds)"},
		{"x integer", "jsonb_build_array(nullif(id, 1)) -> 0 AS x", "nullif(id, 1)"},
		{"x date", `'"2024-02-29"'::jsonb AS x`, "date '2024-02-29'"},
		{"x integer[]", "jsonb_build_array(id, 1) AS x", "ARRAY[id, 1]"},
		{"x text[]", "jsonb_build_array(t) AS x", "ARRAY[t]"},
	}
	d := newDatabase(t, testenv.Postgres(t), `CREATE DOMAIN document AS jsonb;
		CREATE TABLE texts AS SELECT id::int, t
		FROM unnest(ARRAY['null', NULL, '"null"', '"1"', '1', '[1, 2]', '{"a": "\\"}', '"\n"']) WITH ORDINALITY u (t, id)`)
	p := newProject(t)
	p.write("in.jsonl", strings.Join(d.lines("SELECT to_json(texts)::text FROM texts"), "\n")+"\n")
	pipeline := fromJSON("texts (id int, t text)")
	for i, table := range tables {
		name := fmt.Sprint("s", i)
		d.exec("CREATE TABLE " + name + " (id int, " + table.columns + ")")
		pipeline += fmt.Sprintf("CREATE TABLE %s WITH (%s) AS SELECT id, %s FROM (%s) q;\n", name, d.sink(name), table.query, documents)
	}
	p.run(0, pipeline)
	for i, table := range tables {
		d.expectLines(fmt.Sprintf("SELECT quote_nullable(x) FROM s%d ORDER BY id", i),
			d.lines("SELECT quote_nullable("+table.want+") FROM ("+documents+") q ORDER BY id")...)
	}
}

func TestKeysOfArraysDocumentsAndIntervals(t *testing.T) {
	keys := map[string][]string{ // the first two are equal in SQL, but need not be written alike
		"text[]":   {`{a,b}`, `{"a","b"}`, `{"a,b"}`, `{}`, `{NULL}`},
		"interval": {`1 day`, `24:00:00`, `1 mon`, `0`, `-1 day`},
		"jsonb":    {`{"a": 1}`, `{"a": 1.0}`, `null`, `"null"`, `[1]`},
		"bpchar[]": {`{a}`, `{"a "}`, `{""}`, `{}`, `{NULL}`},
		"jsonb[]":  {`{1.0}`, `{1}`, `{"null"}`, `{NULL}`, `{"[1]"}`},
	}
	for sqlType, values := range keys {
		t.Run(sqlType, func(t *testing.T) {
			t.Parallel()
			d := newDatabase(t, testenv.Postgres(t), fmt.Sprintf(`CREATE TABLE src (id int PRIMARY KEY, t text);
				CREATE TABLE derived (k %s PRIMARY KEY, n bigint); CREATE TABLE declared (LIKE derived INCLUDING ALL)`, sqlType))
			query := "SELECT t::" + sqlType + " AS k, count(*) AS n FROM src GROUP BY 1"
			pipeline := fromJSON("src (id int PRIMARY KEY, t text NOT NULL)") + fmt.Sprintf(`
				CREATE TABLE derived WITH (%s) AS %s;
				CREATE TABLE declared (k %s PRIMARY KEY, n bigint) WITH (%s);
				INSERT INTO declared %[2]s;`, d.sink("derived"), query, sqlType, d.sink("declared"))
			p, input := newProject(t), ""
			for _, step := range [][]int{{0, 1, 2, 3, 4}, {1, 1, 3, 3, 4}, {2, 2, 2, 0, 2}, {4, 4, 4, 4, 4}} {
				for id, v := range step {
					d.exec("INSERT INTO src VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET t = excluded.t", id, values[v])
				}
				input += strings.Join(d.lines("SELECT to_json(src)::text FROM src"), "\n") + "\n"
				p.write("in.jsonl", input)
				p.run(0, pipeline)
				for _, table := range []string{"derived", "declared"} {
					d.expectLines(fmt.Sprintf("SELECT d::text FROM ((TABLE %s EXCEPT ALL %s) UNION ALL (%[2]s EXCEPT ALL TABLE %[1]s)) d",
						table, query))
				}
			}
		})
	}
}

// groupsOfDocuments returns a project, and a pipeline that counts its documents by a key and writes that to a sink.
func groupsOfDocuments(t *testing.T, key, sink string) (project, string) {
	p := newProject(t)
	p.write("in.jsonl", `{"id":1,"t":"5"}
{"id":2,"t":"\"5\""}
{"id":3,"t":"null"}
`)
	return p, fromJSON("src (id int PRIMARY KEY, t text NOT NULL)") +
		fmt.Sprintf("CREATE TABLE s WITH (%s) AS SELECT %s AS k, count(*) AS n FROM src GROUP BY 1", sink, key)
}

func TestArraysAndDocumentsAsKeysInKafka(t *testing.T) {
	arrays := []string{`{"k":["5"]}`, `{"k":["\"5\""]}`, `{"k":["null"]}`}
	for name, c := range map[string]struct {
		key, options string
		want         []string
	}{
		"jsonb":         {"t::jsonb", "", []string{`"5"`, `5`, `null`}},
		"array":         {"ARRAY[t]", "", arrays},
		"a named array": {"ARRAY[t]", ", key = 'k'", arrays},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBroker(t)
			p, pipeline := groupsOfDocuments(t, c.key, "connector = 'kafka', topic = 'rows', brokers = '"+b.addr+"'"+c.options)
			p.run(0, pipeline)
			var got []string
			for _, r := range b.readRecords() {
				got = append(got, string(r.Key))
			}
			slices.Sort(got)
			if !slices.Equal(got, c.want) {
				t.Errorf("the keys are %q, want %q", got, c.want)
			}
		})
	}
}

func TestKeysWithBothNullsAreRefused(t *testing.T) {
	t.Parallel()
	const kafka = "connector = 'kafka', topic = 'rows', brokers = '127.0.0.1:1'"
	for _, c := range []struct{ key, sink string }{
		{"ARRAY[t::jsonb -> 'a']", "connector = 'sqlite', path = 'out.db', table = 's', key = 'k'"},
		{"ARRAY[t::jsonb -> 'a']", kafka},
		{"t::jsonb -> 'a'", kafka + ", key = 'k, n'"},
	} {
		p, pipeline := groupsOfDocuments(t, c.key, c.sink)
		p.write("p.sql", pipeline)
		var out strings.Builder
		daemon.Execute(t.Context(), []string{"validate", p.path("p.sql")}, &out, &out)
		expectText(t, out.String(), "column k is in the key of sink s", "cast it to text")
	}
}

func TestAnAddedKeyKeepsBothNullsApart(t *testing.T) {
	t.Parallel()
	const sink = "connector = 'sqlite', path = 'out.db', table = 's', create_table = true"
	p, pipeline := groupsOfDocuments(t, "ARRAY[CASE WHEN id = 3 THEN t::jsonb END]", sink)
	p.run(0, pipeline)
	var got string
	lite := openSQLite(p, "SELECT tridentd_key FROM s")
	check(t, lite.QueryRowContext(t.Context(), "SELECT group_concat(k || ' ' || n ORDER BY n) FROM s").Scan(&got))
	if want := "[null] 1,[null] 2"; got != want {
		t.Errorf("the table has %s, want %s", got, want)
	}
}

func openSQLite(p project, statements string) *sql.DB {
	db, err := sql.Open("sqlite", p.path("out.db"))
	check(p.t, err)
	p.t.Cleanup(func() { _ = db.Close() })
	_, err = db.ExecContext(p.t.Context(), statements)
	check(p.t, err)
	return db
}

func TestDocumentsInSQLiteColumnsOfEachType(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	lite := openSQLite(p, "CREATE TABLE copied (id INTEGER PRIMARY KEY, i INTEGER, b BOOLEAN, d DATE, j JSON, t TEXT)")
	p.write("in.jsonl", `{"id":1,"t":"null"}
{"id":2,"t":"true"}
{"id":3,"t":"\"2024-02-29\""}
`)
	p.run(0, fromJSON("src (id int, t text)")+`CREATE TABLE s WITH (connector = 'sqlite', path = 'out.db', table = 'copied')
		AS SELECT id, x AS i, x AS b, x AS d, x AS j, x AS t FROM (SELECT id, t::jsonb AS x FROM src) q`)
	contents, texts := `NULL,1,'2024-02-29'`, `'null','true','"2024-02-29"'`
	for column, want := range map[string]string{"i": contents, "b": contents, "d": contents, "j": texts, "t": texts} {
		var got string
		check(t, lite.QueryRowContext(t.Context(), "SELECT group_concat(quote("+column+") ORDER BY id) FROM copied").Scan(&got))
		if got != want {
			t.Errorf("column %s has %s, want %s", column, got, want)
		}
	}
}

func TestQuotedNamesOfTables(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, testenv.Postgres(t), `CREATE SCHEMA "Sales"; CREATE SCHEMA "v1.2";
		CREATE TABLE "Sales"."Order" (id int PRIMARY KEY); CREATE TABLE "v1.2"."a""b" (id int PRIMARY KEY);
		CREATE TABLE "Sales"."Item" (id int PRIMARY KEY)`)
	p := newProject(t)
	lite := openSQLite(p, `CREATE TABLE "Order.s" (id INTEGER NOT NULL UNIQUE)`)
	p.write("in.jsonl", `{"id":7}`+"\n")
	pipeline := fromJSON("src (id int PRIMARY KEY)") +
		`CREATE TABLE lite WITH (connector = 'sqlite', path = 'out.db', table = '"Order.s"') AS SELECT * FROM src;`
	for i, table := range []string{`"Sales"."Order"`, `"v1.2"."a""b"`, `Sales.Item`} {
		pipeline += fmt.Sprintf("CREATE TABLE s%d WITH (%s) AS SELECT * FROM src;\n", i, d.sink(table))
	}
	p.run(0, pipeline)
	p.exits(0, "doctor")
	d.expectLines(`SELECT id::text FROM (TABLE "Sales"."Order" UNION ALL TABLE "v1.2"."a""b" UNION ALL TABLE "Sales"."Item") t`,
		"7", "7", "7")
	var id int
	if err := lite.QueryRowContext(t.Context(), `SELECT id FROM "Order.s"`).Scan(&id); err != nil || id != 7 {
		t.Errorf("SQLite has %d, error %v", id, err)
	}
}

// readRecords returns the first records in the topic, which include all those of the first batch.
func (b broker) readRecords() []*kgo.Record {
	fetches := b.client(kgo.ConsumeTopics("rows"), kgo.FetchIsolationLevel(kgo.ReadCommitted())).PollFetches(b.t.Context())
	check(b.t, fetches.Err())
	return fetches.Records()
}

// Our own reader could undo a mistake of the writer, so these records are compared with their bytes.
func TestBytesOfRecords(t *testing.T) {
	const avro, protobuf = "format = 'avro', schema = 'schema.proto'", "format = 'protobuf', schema = 'schema.proto'"
	record := func(of string) string {
		return `{"type":"record","name":"R","fields":[{"name":"value","type":` + of + "}]}"
	}
	document, err := structpb.NewValue(map[string]any{"a": []any{1.5, nil, "x"}})
	check(t, err)
	message, err := proto.Marshal(document)
	check(t, err)
	for name, c := range map[string]struct{ value, options, schema, want string }{
		"bytea as bytes": {`'\x00ff'::bytea`, "format = 'bytes'", "", "\x00\xff"},
		"bytea as text":  {`'\x00ff'::bytea`, "format = 'string'", "", `\x00ff`},
		"bytea in Avro":  {`'\x00ff'::bytea`, avro, record(`"bytes"`), "\x04\x00\xff"},
		"date in Avro":   {`date '1970-01-03'`, avro, record(`{"type":"int","logicalType":"date"}`), "\x04"},
		"real in Avro":   {`real '0.1'`, avro, record(`"float"`), "\xcd\xcc\xcc\x3d"},
		"jsonb as a map": {`'{"a": 1}'::jsonb`, avro, record(`{"type":"map","values":"long"}`), "\x02\x02a\x02\x00"},
		"jsonb as a Value": {
			`'{"a": [1.5, null, "x"]}'::jsonb`, protobuf,
			`syntax = "proto3"; import "google/protobuf/struct.proto"; message R { google.protobuf.Value value = 1; }`,
			string(protowire.AppendBytes([]byte{0x0a}, message)),
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, b := newProject(t), newBroker(t)
			p.write("in.jsonl", `{"id":1}`+"\n")
			p.write("schema.proto", c.schema)
			p.run(0, fromJSON("src (id int)")+fmt.Sprintf(`CREATE TABLE s WITH (connector = 'kafka', brokers = '%s', topic = 'rows', %s)
				AS SELECT %s AS value FROM src WHERE id = 1`, b.addr, c.options, c.value))
			if got := string(b.readRecords()[0].Value); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestPipelineTestsSeeDocuments(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	p.write("p.sql", fromJSON("src (d jsonb, t text)")+
		`CREATE TABLE out WITH (connector = 'postgres', url = 'postgres://127.0.0.1/unused', table = 'out') AS
			SELECT d, ARRAY[d] AS ds, t FROM src`)
	p.write("p_test.yaml", `tests:
  - name: documents
    batches:
      - records: {src: [{d: 1, t: "1"}, {d: "1", t: x}, {d: [a], t: x}]}
        expect: {sinks: {out: [{d: 1, ds: [1], t: "1"}, {d: "1", ds: ["1"], t: x}, {d: [a], ds: [[a]], t: x}]}}
`)
	var out strings.Builder
	if status := daemon.Execute(t.Context(), []string{"test", p.path("p.sql")}, &out, &out); status != 0 {
		t.Errorf("test exits with %d:\n%s", status, &out)
	}
}

func TestDocumentsAsKeysInRedis(t *testing.T) {
	t.Parallel()
	p, addr, hash := newProject(t), testenv.Redis(t).Addr, testenv.Unique("documents")
	p.write("in.jsonl", `{"d":1}`+"\n"+`{"d":"1"}`+"\n"+`{"d":"1"}`+"\n"+`{"d":"x"}`+"\n")
	p.run(0, fromJSON("src (d jsonb NOT NULL)")+fmt.Sprintf(`CREATE TABLE s WITH (connector = 'redis', url = 'redis://%s', hash = '%s')
		AS SELECT d, count(*) AS n FROM src GROUP BY d`, addr, hash))
	client := redis.NewClient(&redis.Options{Addr: addr})
	defer client.Close()
	stored, err := client.HGetAll(t.Context(), hash).Result()
	if got, want := fmt.Sprint(stored), `map["1":2 1:1 x:1]`; err != nil || got != want {
		t.Errorf("the hash is %s, error %v; want %s", got, err, want)
	}
	var out strings.Builder
	daemon.Execute(t.Context(), []string{"validate", p.path("p.sql")}, &out, &out)
	expectText(t, out.String(), "updating, keyed by (d)")
}

func TestTheContentOfAnAppendedDocumentIsItsFieldInRedis(t *testing.T) {
	t.Parallel()
	p, addr, hash := newProject(t), testenv.Redis(t).Addr, testenv.Unique("documents")
	p.write("in.jsonl", `{"d":{"id":"123"}}`+"\n")
	p.run(0, fromJSON("src (d jsonb)")+fmt.Sprintf(`CREATE TABLE s WITH (connector = 'redis', url = 'redis://%s', hash = '%s', key = 'id')
		AS SELECT d -> 'id' #>> '{}' AS id, 1 AS n FROM src`, addr, hash))
	client := redis.NewClient(&redis.Options{Addr: addr})
	defer client.Close()
	if fields, err := client.HKeys(t.Context(), hash).Result(); err != nil || !slices.Equal(fields, []string{"123"}) {
		t.Errorf("the hash has the fields %q, error %v", fields, err)
	}
}

func TestDecimalsAsNumbersInRedis(t *testing.T) {
	t.Parallel()
	p, addr, hash := newProject(t), testenv.Redis(t).Addr, testenv.Unique("decimals")
	p.write("in.jsonl", `{"d":1.5,"n":2}`+"\n")
	p.run(0, "SET json_decimals = 'number';"+fromJSON("src (d numeric NOT NULL, n bigint NOT NULL)")+
		fmt.Sprintf(`CREATE TABLE s WITH (connector = 'redis', url = 'redis://%s', hash = '%s')
		AS SELECT d, n, sum(n) AS total, count(*) AS records FROM src GROUP BY d, n`, addr, hash))
	client := redis.NewClient(&redis.Options{Addr: addr})
	defer client.Close()
	stored, err := client.HGetAll(t.Context(), hash).Result()
	if got, want := fmt.Sprint(stored), `map[["1.5",2]:{"total":2,"records":1}]`; err != nil || got != want {
		t.Errorf("the hash is %s, error %v; want %s", got, err, want)
	}
}
