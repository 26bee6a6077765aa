//go:build realsql

package pgserve

import (
	"fmt"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// The tests of this file send the same messages to a server and to PostgreSQL, and compare all answers.

// sameShop returns the URL of a database with the tables and the rows of shopFile.
func sameShop(t testing.TB) string {
	url := testenv.Postgres(t).Database(t, testenv.CollationC)
	statements := []string{
		moodType, ordersTable, "CREATE VIEW revenue AS " + revenueQuery, "CREATE SCHEMA sales",
		`CREATE VIEW sales."Big Orders" AS SELECT id, amount FROM orders WHERE amount > 50`,
	}
	for id := 1; id <= firstOrders; id++ {
		statements = append(statements, "INSERT INTO orders SELECT * FROM json_populate_record(null::orders, '"+orderRecord(id)+"')")
	}
	if got := connect(t, url).ask(strings.Join(statements, ";")); strings.Contains(got, "ERROR") {
		t.Fatal(got)
	}
	return url
}

type pair struct{ ours, theirs *client }

func pairs(t *testing.T) func() pair {
	ours, theirs := newWorld(t).serve(nil).url(), sameShop(t)
	return func() pair { return pair{connect(t, ours), connect(t, theirs+"&TimeZone=UTC")} }
}

// userOID matches the OID of a type that is not built in, which differs between databases.
var userOID = regexp.MustCompile(`([:\[])\d{5,}`)

// compare sends messages, of which the last must be the only one that asks for a ReadyForQuery.
func (p pair) compare(about string, messages ...pgproto3.FrontendMessage) {
	p.ours.Helper()
	var answers [2]string
	for i, c := range []*client{p.ours, p.theirs} {
		c.send(messages...)
		lines := c.answers()
		// PostgreSQL reports changed settings in an order of its own.
		if first := slices.IndexFunc(lines, func(l string) bool { return strings.HasPrefix(l, "ParameterStatus") }); first >= 0 {
			slices.Sort(lines[first : len(lines)-1])
		}
		// It also describes a result before it finds an error that does not depend on the rows.
		lines = slices.DeleteFunc(lines, func(l string) bool {
			return strings.HasPrefix(l, "columns") && strings.HasPrefix(lines[min(1, len(lines)-1)], "ERROR")
		})
		answers[i] = userOID.ReplaceAllString(strings.Join(lines, "\n     "), "${1}user")
	}
	if answers[0] != answers[1] {
		p.ours.Errorf("%s\n got %s\nwant %s", about, answers[0], answers[1])
	}
}

// Each paragraph of testdata/sessions.sql is a session, and each line a simple query.
func TestSessionsAgainstPostgreSQL(t *testing.T) {
	newPair := pairs(t)
	for session := range strings.SplitSeq(string(must(os.ReadFile("testdata/sessions.sql"))), "\n\n") {
		p := newPair()
		for line := range strings.Lines(session) {
			p.compare(line, &pgproto3.Query{String: line})
		}
	}
	newPair().compare("CR LF in a string", &pgproto3.Query{String: "SELECT 'a\r\nb'"})
}

// PostgreSQL must give the codes that TestCodesOfErrors expects of us.
func TestCodesOfErrorsInPostgreSQL(t *testing.T) { expectCodes(connect(t, sameShop(t))) }

func TestTimeZonesOfDrivers(t *testing.T) {
	ours, theirs := newWorld(t).serve(nil).url(), sameShop(t)
	const query = `SELECT at, at::text, at::date, at::timestamp, at + interval '6 months', date_trunc('day', at), to_json(at),
		extract(hour FROM at), to_char(at, 'HH24:MI'), '2026-01-01 10:00'::timestamptz, '2026-07-01'::date::timestamptz,
		to_timestamp('2026-07-01 10', 'YYYY-MM-DD HH24'), make_timestamptz(2026, 7, 1, 0, 0, 0), current_setting('TimeZone')
		FROM orders WHERE id = 1`
	for zone := range strings.FieldsSeq("CET cet EST EST5EDT GB-Eire NZ-CHAT W-SU PRC Japan Etc/UTC utc GMT GMT0 Etc/GMT-14 " +
		"America/Port-au-Prince GMT+05:30 GMT-05:45 gmt+3 UTC-13:00 GMT-00:30 +05:30 -08:00 +00:00 5.5 -7 0 JST-9 <+0330>-3:30") {
		option := "&TimeZone=" + url.QueryEscape(zone)
		p := pair{connect(t, ours+option), connect(t, theirs+option)}
		if got, want := p.ours.ParameterStatuses["TimeZone"], p.theirs.ParameterStatuses["TimeZone"]; got != want {
			t.Errorf("%s is reported as %s, want %s", zone, got, want)
		}
		p.compare(zone, &pgproto3.Query{String: query})
		p.compare(zone+" after RESET", &pgproto3.Query{String: "SET TimeZone = 'Asia/Tokyo'; RESET TimeZone; " + query})
		_, _ = p.ours.Conn.Close(), p.theirs.Conn.Close()
	}
}

func TestPositionsOfErrors(t *testing.T) {
	urls := []string{newWorld(t).serve(nil).url(), sameShop(t)}
	for _, text := range []string{"SELEC 1", "SELECT 'é';\r\nSELECT nope FROM orders", "SELECT 'é' FROM nope", "SELECT 1; SELECT 2 +* FROM"} {
		var positions [2]int32
		for i, url := range urls {
			conn := must(pgconn.Connect(t.Context(), url))
			_, err := conn.Exec(t.Context(), text).ReadAll()
			positions[i] = err.(*pgconn.PgError).Position //nolint:errorlint // pgconn does not wrap it
			_ = conn.Close(t.Context())
		}
		if positions[0] != positions[1] {
			t.Errorf("%s: the error is at %d, want %d", text, positions[0], positions[1])
		}
	}
}

func TestExtendedQueriesAgainstPostgreSQL(t *testing.T) {
	type messages = []pgproto3.FrontendMessage
	parse := func(name, text string, oids ...uint32) *pgproto3.Parse {
		return &pgproto3.Parse{Name: name, Query: text, ParameterOIDs: oids}
	}
	bind := func(portal, statement string, args ...string) *pgproto3.Bind {
		m := &pgproto3.Bind{DestinationPortal: portal, PreparedStatement: statement}
		for _, a := range args {
			m.Parameters = append(m.Parameters, []byte(a))
		}
		return m
	}
	statement := func(name string) *pgproto3.Describe { return &pgproto3.Describe{ObjectType: 'S', Name: name} }
	portal := func(name string) *pgproto3.Describe { return &pgproto3.Describe{ObjectType: 'P', Name: name} }
	execute := func(name string, rows uint32) *pgproto3.Execute {
		return &pgproto3.Execute{Portal: name, MaxRows: rows}
	}
	run := func(text string, args ...string) messages {
		return messages{parse("", text), statement(""), bind("", "", args...), portal(""), execute("", 0)}
	}
	const some = "SELECT id FROM orders WHERE id <= $1 ORDER BY id"
	p := pairs(t)()
	for i, step := range []messages{
		run(""),
		run("SELECT FROM orders WHERE id < 3"),
		run("SELECT 1; SELECT 2"),
		run("SELECT * FROM orders WHERE id = ANY($1) AND amount > $2 AND at < $3 ORDER BY id LIMIT $4", "{1,2,9}", "2.5", "2027-01-01", "1"),
		run("SELECT count(*) FROM orders WHERE mood = $1", "ok"),
		run("SELECT $1::regclass::text, $2::oid, $3::name", "orders", "7", "x"),
		run(`SELECT lag(id, $1) OVER w > $2, ntile($3) OVER w, sum(id) OVER (w GROUPS $4 PRECEDING),
			count(*) OVER (ORDER BY id::int RANGE $5 PRECEDING) FROM orders WINDOW w AS (ORDER BY id) ORDER BY id`,
			"2", "3", "4", "1", "2"),
		run(some, "x"),
		run(some),
		run("SELECT $1::text", "\xff"),
		run("SHOW TimeZone"),
		run("COPY (SELECT 1) TO STDOUT"),
		{parse("", "SELECT length($1)", 1043, 23), statement("")},
		{parse("s", some), parse("s", some)},
		{bind("p", "s", "4"), execute("p", 2), execute("p", 2), execute("p", 2), execute("p", 0)},
		{execute("p", 1)},
		{bind("p", "s", "4"), bind("p", "s", "4")},
		{bind("", "nope"), execute("", 0), parse("t", "SELECT 1")},
		{statement("t")},
		{&pgproto3.Bind{PreparedStatement: "s", Parameters: [][]byte{nil}, ResultFormatCodes: []int16{1, 1}}},
		{&pgproto3.Bind{PreparedStatement: "s", Parameters: [][]byte{make([]byte, 9)}, ParameterFormatCodes: []int16{1}}},
		{&pgproto3.Close{ObjectType: 'S', Name: "nope"}, &pgproto3.Close{ObjectType: 'P', Name: "nope"}},
		run("BEGIN"),
		{bind("p", "s", "5"), execute("p", 1)},
		{execute("p", 1), bind("", "s", "2"), execute("", 1)},
		run("FETCH 2 FROM p"),
		run("DECLARE c CURSOR FOR "+some, "3"),
		{portal("c"), execute("c", 1)},
		{parse("", "FETCH ALL c"), &pgproto3.Bind{ResultFormatCodes: []int16{1}}, portal(""), execute("", 1), execute("", 0)},
		run("SELECT nope"),
		run("SELECT 1"),
		{bind("", "s", "1")},
		run("COMMIT"),
		{execute("p", 1)},
		slices.Concat(run("SET application_name = 'lost'"), run("SELECT nope")),
		run("EXECUTE s (2)"),
		run("DEALLOCATE s"),
		{bind("", "s", "1")},
	} {
		p.compare(fmt.Sprint("step ", i), append(step, &pgproto3.Sync{})...)
	}
}

// samples has literals of each type. Those of the types after "name" can be parameters only as text.
var samples = [][]string{
	{"bool", "t", "f"},
	{"int2", "-32768", "7"},
	{"int4", "-2147483648", "2147483647"},
	{"int8", "-9223372036854775808", "0"},
	{"float4", "1.1", "NaN", "-Infinity", "-0"},
	{"float8", "1e300", "NaN", "Infinity", "5e-324"},
	{"numeric", "0", "1", "-10000", "123456789.0123456789", "0.00001", "NaN", "1e30"},
	{"numeric(12,4)", "0", "1.5", "-0.0001", "99990000"},
	{"text", "", `a "b" \ {é}`, "NULL"},
	{"varchar(5)", "abc"},
	{"char(5)", "abc"},
	{"bytea", `\x`, `\x00ff`},
	{"uuid", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"},
	{"date", "0001-01-01", "1999-12-31", "9999-12-31", "infinity", "-infinity"},
	{"time", "00:00", "24:00", "12:34:56.789"},
	{"timestamp", "1969-12-31 23:59:59.999999", "9999-12-31", "infinity", "-infinity"},
	{"timestamptz(3)", "2026-07-01 12:00:00.5", "2026-01-01 12:00+05:30", "1800-01-01Z", "infinity"},
	{"interval", "0", "-1 year 2 months -3 days 04:05:06.7"},
	{"json", `{"b": 1,  "a": [1.0]}`},
	{"jsonb", `{"b": 1,  "a": [1.0]}`, "null"},
	{"oid", "4294967295"},
	{`"char"`, "r", ""},
	{"regtype", "integer", "character varying[]"},
	{"name", "x y"},
	{"inet", "10.1.2.3", "10.1.2.3/8", "::1"},
	{"cidr", "10.0.0.0/8"},
	{"macaddr", "08:00:2b:01:02:03"},
	{"timetz", "12:00:00+05:30", "00:00:01.5-08"},
	{"varbit", "101"},
	{"point", "(1.5,2)"},
	{"int4range", "[1,5)", "empty", "(,5)"},
	{"daterange", "[2026-01-01,2026-02-01)"},
	{"xml", "<a/>"},
}

// Every value is read in both formats, alone and in an array. PostgreSQL's bytes for it are then sent as a parameter.
func TestValuesAgainstPostgreSQL(t *testing.T) {
	p := pairs(t)()
	p.compare("the zone", &pgproto3.Query{String: "SET TimeZone = 'America/St_Johns'"})
	takesBinary := true
	for _, s := range samples {
		for _, literal := range s[1:] {
			one := "'" + literal + "'::" + s[0]
			for i, expr := range []string{one, "ARRAY[" + one + ", NULL]", "'{}'::" + s[0] + "[]"} {
				for format := range int16(2) {
					read := &pgproto3.Bind{ResultFormatCodes: []int16{format}}
					p.compare(fmt.Sprint(expr, " in format ", format),
						&pgproto3.Parse{Query: "SELECT " + expr + " AS v"}, read, &pgproto3.Execute{}, &pgproto3.Sync{})
					if format == 1 && !takesBinary {
						continue
					}
					p.theirs.send(read, &pgproto3.Execute{}, &pgproto3.Sync{})
					must(p.theirs.Frontend.Receive())
					data := slices.Clone(must(p.theirs.Frontend.Receive()).(*pgproto3.DataRow).Values[0])
					p.theirs.answers()
					p.compare(fmt.Sprint(expr, " as a parameter in format ", format),
						&pgproto3.Parse{Query: "SELECT $1::" + s[0] + strings.Repeat("[]", min(i, 1)) + " AS v"},
						&pgproto3.Bind{Parameters: [][]byte{data}, ParameterFormatCodes: []int16{format}},
						&pgproto3.Describe{ObjectType: 'P'}, &pgproto3.Execute{}, &pgproto3.Sync{})
				}
			}
		}
		takesBinary = takesBinary && s[0] != "name"
	}
}

// Every relation of the catalog can be read, and has PostgreSQL's columns.
func TestRelationsOfTheCatalog(t *testing.T) {
	p := pairs(t)()
	names := regexp.MustCompile(`"([\w.]+)"`).FindAllStringSubmatch(p.ours.ask(
		"SELECT table_schema || '.' || table_name FROM information_schema.tables WHERE table_schema NOT IN ('public', 'sales')"), -1)
	if len(names) < 100 {
		t.Fatalf("the catalog has %d relations", len(names))
	}
	sameVersion := strings.HasPrefix(p.theirs.ParameterStatuses["server_version"], "15.")
	for _, name := range names {
		if got := p.ours.ask("SELECT * FROM " + name[1]); strings.Contains(got, "ERROR") {
			t.Errorf("%s: %.200s", name[1], got)
		}
		if sameVersion { // other versions have other columns
			columns := "SELECT attname FROM pg_attribute WHERE attrelid = '" + name[1] + "'::regclass AND attnum > 0 ORDER BY attnum"
			p.compare(name[1], &pgproto3.Query{String: columns})
		}
	}
	ours := regexp.MustCompile(`"(\d+)"`).FindAllString(p.ours.ask("SELECT oid FROM pg_type WHERE oid < 10000"), -1)
	types := `SELECT oid, typname, typlen, typtype, typcategory, typinput, typsend::text = 'array_send', format_type(oid, NULL), format_type(oid, -1)
		FROM pg_type WHERE oid IN (` + strings.ReplaceAll(strings.Join(ours, ","), `"`, "") + ") ORDER BY oid"
	p.compare("the types", &pgproto3.Query{String: types})
}
