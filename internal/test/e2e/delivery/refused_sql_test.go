//go:build realsql

package delivery_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// refusingDB is a new PostgreSQL database.
type refusingDB struct {
	*sqldb.DB
	t   *testing.T
	url string
}

func newRefusingDB(t *testing.T, schema string) refusingDB {
	url := testenv.PostgresWithoutSlots(t).Database(t)
	db, err := sqldb.OpenPostgres(url, "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	d := refusingDB{db, t, url}
	d.exec(schema)
	return d
}

func (d refusingDB) exec(statement string) {
	d.t.Helper()
	if _, err := d.ExecContext(d.t.Context(), statement); err != nil {
		d.t.Fatal(err)
	}
}

func (d refusingDB) expect(query string, want ...string) {
	d.t.Helper()
	got, err := sqldb.Texts(d.QueryContext(d.t.Context(), query))
	if err != nil || strings.Join(got, "\n") != strings.Join(want, "\n") {
		d.t.Errorf("%s: %q, %v, want %q", query, got, err, want)
	}
}

func TestRefusedRowsBecomeDeadLetters(t *testing.T) {
	t.Parallel()
	db := newRefusingDB(t, "CREATE TABLE users (id int PRIMARY KEY, name varchar(5), age smallint)")
	j := e2e.NewJob(t, nil, `pipeline: refused
connections: {postgres: {url: "`+db.url+`"}}
on_bad_record: dead_letter
dead_letters: {postgres: {table: dead}}
sources: {users: {file: {paths: [users.jsonl]}, decode: json, types: {id: int, name: string, age: int}}}
streams: {names: {from: users, steps: [{group_by: name}, {aggregate: {n: count()}}]}}
states: {names: {postgres: {}}}
sinks: {table: {from: users, postgres: {table: users, columns: [id, name, age], key: id}}}
`)
	users := []string{
		`{"id":1,"name":"a","age":1}`, `{"id":2,"name":"b\u0000c","age":1}`, `{"id":3,"name":"much too long","age":1}`,
		`{"id":4,"name":"d","age":70000}`, `{"id":5,"name":"e","age":1}`,
	}
	j.Put("users.jsonl", e2e.Lines(users...))
	j.Run(0)
	db.expect("SELECT id || name FROM users ORDER BY id", "1a", "5e")
	db.expect("SELECT name FROM names ORDER BY name", "a", "d", "e", "much too long")
	db.expect(`SELECT concat_ws(' ', source, "offset", substring(cause FROM 'column \w+'), convert_from(value, 'UTF8')) FROM dead ORDER BY 1`,
		`state names 0 column name {"name":"b\u0000c","n":1}`,
		"users 1 column name "+users[1], "users 2 column name "+users[2], "users 3 column age "+users[3])
}

func TestDeferredConstraintFailsBeforeAnySinkPublishes(t *testing.T) {
	t.Parallel()
	db := newRefusingDB(t, "CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE child (id int REFERENCES parent INITIALLY DEFERRED)")
	j := e2e.NewJob(t, nil, `pipeline: deferred
sources: {in: {file: {paths: [in.jsonl]}, decode: json, types: {id: int}}}
streams: {rows: {from: in, steps: [{filter: id > 0}]}}
sinks:
  archive: {from: rows, file: {dir: archive}}
  table: {from: rows, postgres: {url: "`+db.url+`", table: child, columns: [id]}}
`)
	j.Put("in.jsonl", e2e.Lines(`{"id":7}`))
	j.Refused(4, "offset 0", "column id", "abandon")
	if published, _ := filepath.Glob(filepath.Join(j.Dir, "archive", "*.jsonl")); len(published) > 0 {
		t.Errorf("published: %s", published)
	}
	if code, _, errs := j.Command("abandon"); code != 0 {
		t.Fatal(errs)
	}
	db.exec("INSERT INTO parent VALUES (7)")
	j.Run(0)
	db.expect("SELECT id::text FROM child", "7")
}

func TestForeignKeyBetweenSinksDropsNoValidRow(t *testing.T) {
	t.Parallel()
	db := newRefusingDB(t, "CREATE TABLE orders (id int PRIMARY KEY); CREATE TABLE payments (id int REFERENCES orders)")
	j := e2e.NewJob(t, nil, `pipeline: linked
connections: {postgres: {url: "`+db.url+`"}}
on_bad_record: skip
sources: {in: {file: {paths: [in.jsonl]}, decode: json, types: {id: int}}}
streams: {rows: {from: in, steps: [{filter: id > 0}]}}
sinks:
  orders: {from: rows, postgres: {table: orders, columns: [id]}}
  payments: {from: rows, postgres: {table: payments, columns: [id]}}
`)
	j.Put("in.jsonl", e2e.Lines(`{"id":7}`))
	j.Run(0)
	db.expect("SELECT id::text FROM payments", "7")
}

// Batches in flight have read the expiry bookkeeping of a batch from before its rows were refused.
func TestRefusedRowsExpireAsAReplayExpects(t *testing.T) {
	t.Parallel()
	db := newRefusingDB(t, "CREATE TABLE a (n int CHECK (n % 7 <> 0))")
	j := e2e.NewJob(t, nil, `pipeline: expiring
batch: {max_records: 2}
on_bad_record: skip
rejected: {retention: 1ms}
sources: {in: {file: {paths: [in.jsonl]}, decode: json, types: {n: int}}}
streams: {rows: {from: in, steps: [{filter: n > 0}]}}
sinks: {a: {from: rows, postgres: {url: "`+db.url+`", table: a, columns: [n]}}}
`)
	var in []string
	for n := range 50 {
		in = append(in, fmt.Sprintf(`{"n":%d}`, n))
	}
	j.Put("in.jsonl", e2e.Lines(in...))
	j.Run(0)
	db.expect("SELECT count(*)::text FROM a", "42")
	verified(t, j.File, j.Data)
}

// TestKillWithRefusedRows kills a process again and again while two tables refuse rows of most batches.
func TestKillWithRefusedRows(t *testing.T) {
	t.Parallel()
	records, kills := 1500, 6
	if testenv.Full() {
		records, kills = 15_000, 60
	}
	db := newRefusingDB(t, `CREATE TABLE a (n int CHECK (n % 37 <> 0));
CREATE TABLE b (n int);
CREATE FUNCTION no() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN IF NEW.n % 41 = 0 THEN RAISE 'no'; END IF; RETURN NULL; END $$;
CREATE CONSTRAINT TRIGGER no AFTER INSERT ON b INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION no()`)
	j := e2e.NewJob(t, nil, `pipeline: killed
batch: {max_records: 20}
connections: {postgres: {url: "`+db.url+`"}}
on_bad_record: dead_letter
dead_letters: {postgres: {table: dead}, limit: {count: 100000}}
sources: {in: {file: {paths: [in.jsonl]}, decode: json, types: {n: int}}}
streams: {total: {from: in, steps: [{set: {k: n % 3}}, {group_by: k}, {aggregate: {n: count()}}]}}
states: {total: {postgres: {}}}
sinks:
  a: {from: in, postgres: {table: a, columns: [n]}}
  b: {from: in, postgres: {table: b, columns: [n]}}
`)
	var in strings.Builder
	for n := range records {
		fmt.Fprintf(&in, "{\"n\":%d}\n", n)
	}
	j.Put("in.jsonl", in.String())
	runKilled(t, j.File, j.Data, j.Store(), kills, records/20, 22)
	for table, divisor := range map[string]int{"a": 37, "b": 41} {
		all := fmt.Sprintf("SELECT n FROM generate_series(0, %d) n WHERE n %% %d", records-1, divisor)
		for got, want := range map[string]string{
			"SELECT n FROM " + table: all + " <> 0",
			`SELECT "offset" FROM dead WHERE step = 'sink ` + table + "'": all + " = 0",
		} {
			db.expect(fmt.Sprintf("SELECT n::text FROM ((%s EXCEPT ALL %s) UNION ALL (%[2]s EXCEPT ALL %[1]s)) AS differs (n)", got, want))
		}
	}
	db.expect("SELECT sum(n)::text FROM total", fmt.Sprint(records))
	db.exec("DROP TABLE a, b, dead, total, tridentd_sinks")
	verified(t, j.File, j.Data)
}

const mirroring = `pipeline: mirror
batch: {max_records: BATCH}
sources: {events: {file: {paths: [events.jsonl]}, decode: json, types: {id: string, handle: string}}}
states: {users: {latest: {from: events, key: id, remove: handle == "gone"}}}
sinks: {mirror: {from: users, changes: upsert, postgres: {url: "URL", table: users, columns: [id, handle], key: id}}}
`

func TestMirrorTakesTheHistoryOfItsSource(t *testing.T) {
	t.Parallel()
	user := func(id, handle string) string { return fmt.Sprintf(`{"id":%q,"handle":%q}`, id, handle) }
	for _, size := range []string{"1", "1000"} {
		db := newRefusingDB(t, "CREATE EXTENSION citext; CREATE TABLE users (id citext PRIMARY KEY, handle text NOT NULL UNIQUE)")
		j := e2e.NewJob(t, nil, strings.NewReplacer("BATCH", size, "URL", db.url).Replace(mirroring))
		events := []string{user("1", "red"), user("2", "blue"), user("a", "green")}
		j.Put("events.jsonl", e2e.Lines(events...))
		j.Run(0)
		// Two rows swap their handles by way of a third value, and the key a becomes A.
		events = append(events, user("1", "spare"), user("2", "red"), user("1", "blue"), user("a", "gone"), user("A", "green"))
		j.Put("events.jsonl", e2e.Lines(events...))
		j.Run(0)
		db.expect("SELECT id || ' ' || handle FROM users ORDER BY id", "1 blue", "2 red", "A green")
	}
}

func TestDoctorAsksAMirrorForThePermissionToDelete(t *testing.T) {
	t.Parallel()
	role := strings.ReplaceAll(testenv.Unique("role"), "-", "_")
	db := newRefusingDB(t, "CREATE TABLE users (id text PRIMARY KEY, handle text); CREATE ROLE "+role+
		"; GRANT SELECT, INSERT, UPDATE ON users TO "+role+"; GRANT CREATE ON SCHEMA public TO "+role)
	defer db.exec("DROP OWNED BY " + role + "; DROP ROLE " + role)
	j := e2e.NewJob(t, nil, strings.NewReplacer("BATCH", "1", "URL", db.url+"&role="+role).Replace(mirroring))
	j.Put("events.jsonl", "")
	remedy := "GRANT DELETE ON users TO " + role
	if code, out, errs := j.Command("doctor"); code == 0 || !strings.Contains(out, remedy) {
		t.Errorf("exit %d\n%s%s", code, out, errs)
	}
	db.exec(remedy)
	if _, out, errs := j.Command("doctor"); strings.Contains(out, "GRANT") {
		t.Errorf("%s%s", out, errs)
	}
}
