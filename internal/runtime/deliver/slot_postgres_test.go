//go:build realsql

package deliver_test

import (
	"context"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sqlsink"
)

func database(t *testing.T) (url string, conn *pgx.Conn) {
	url = testenv.PostgresWithoutSlots(t).Database(t)
	conn, err := pgx.Connect(t.Context(), url)
	must(t, err)
	t.Cleanup(func() { _ = conn.Close(context.WithoutCancel(t.Context())) })
	return url, conn
}

func execute(t *testing.T, conn *pgx.Conn, statements string) {
	t.Helper()
	_, err := conn.Exec(t.Context(), statements)
	must(t, err)
}

func TestSlotsDeliverToPostgres(t *testing.T) {
	url, conn := database(t)
	execute(t, conn, "CREATE TABLE latest (id int PRIMARY KEY, n int); CREATE TABLE log (id int, n int, seq serial PRIMARY KEY)")
	read := func(query string) func() []row {
		return func() []row {
			rows, _ := conn.Query(t.Context(), query)
			all, err := pgx.CollectRows(rows, pgx.RowToStructByPos[row])
			must(t, err)
			return all
		}
	}
	checkDivided(t, sqlsink.Postgres[row](url, "latest", "id", "n").Key("id"), true, read("TABLE latest"))
	checkDivided(t, sqlsink.Postgres[row](url, "log", "id", "n"), false, read("SELECT id, n FROM log ORDER BY seq"))
}

func TestSlotsRefuseATableWithAConstraintAcrossRows(t *testing.T) {
	url, conn := database(t)
	const plain = "CREATE TABLE t (id int PRIMARY KEY, n int); "
	for definition, want := range map[string]string{
		plain + "CREATE INDEX ON t (n); ALTER TABLE t ADD CHECK (n > 0)":                                                    "",
		plain + "CREATE UNIQUE INDEX ON t (id) INCLUDE (n)":                                                                 "",
		plain + "CREATE UNIQUE INDEX once ON t (n)":                                                                         "constraint once",
		plain + "CREATE UNIQUE INDEX parity ON t ((id % 2))":                                                                "constraint parity",
		plain + "ALTER TABLE t ADD CONSTRAINT apart EXCLUDE (n WITH =)":                                                     "constraint apart",
		plain + "ALTER TABLE t ADD CONSTRAINT up FOREIGN KEY (n) REFERENCES t":                                              "foreign key up",
		plain + "CREATE TABLE child (id int CONSTRAINT down REFERENCES t)":                                                  "foreign key down",
		plain + "CREATE TRIGGER same BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger()": "trigger same",
		"CREATE TABLE t (id int PRIMARY KEY, n int) PARTITION BY RANGE (id); CREATE TABLE rest PARTITION OF t DEFAULT; " +
			"CREATE UNIQUE INDEX inner_one ON rest (n)": "constraint inner_one",
		"CREATE TABLE t (id real PRIMARY KEY, n int)": "column id (real)",
	} {
		execute(t, conn, "DROP TABLE IF EXISTS t, child; "+definition)
		_, err := divide(t, sqlsink.Postgres[row](url, "t", "id", "n").Key("id")).master()
		if want == "" && err != nil || want != "" && (batch.CodeOf(err) != batch.CodeConfiguration || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %v, want %q", definition, err, want)
		}
	}
	execute(t, conn, "DROP TABLE IF EXISTS t, child; "+plain)
	if _, err := divide(t, sqlsink.Postgres[row](url, "t", "id", "n")).master(); err == nil || !strings.Contains(err.Error(), "t_pkey") {
		t.Errorf("a primary key that is not the sink's key: %v", err)
	}
}

func TestRowsThatWaitKeepTheirDeliverer(t *testing.T) {
	url, conn := database(t)
	execute(t, conn, "CREATE TABLE t (id int PRIMARY KEY, n int)")
	claim := func(divided bool) error {
		s, err := sqlsink.Postgres[row](url, "t", "id", "n").Key("id").Open("p", "out", emitter.Env{Upsert: true, Divided: divided})
		must(t, err)
		defer s.Close(t.Context())
		_, err = s.Claim(t.Context(), 1)
		return err
	}
	must(t, claim(false))
	for name, divided := range map[string]bool{"out": false, "out.slot-1": true} {
		execute(t, conn, "DELETE FROM tridentd_keys; INSERT INTO tridentd_keys VALUES ('p', '"+name+"', '[1]', '1.0', '{}')")
		must(t, claim(divided))
		if err := claim(!divided); batch.CodeOf(err) != batch.CodeConfiguration {
			t.Errorf("a row of %s is left waiting: %v", name, err)
		}
	}
}

// Two slots that wrote such keys would wait for each other's row.
func TestSlotsRefuseAKeyThatTheTableWouldShorten(t *testing.T) {
	url, conn := database(t)
	for column, keys := range map[string][2]string{
		"date":          {`"2026-01-02T00:00:00Z"`, `"2026-01-02T10:00:00Z"`},
		"timestamp":     {`"2026-01-02T10:00:00.5Z"`, `"2026-01-02T10:00:00+01:00"`},
		"numeric(10,2)": {`"1.50"`, `1.001`},
		"boolean":       {`true`, `"yes"`},
	} {
		execute(t, conn, "DROP TABLE IF EXISTS t; CREATE TABLE t (id "+column+" PRIMARY KEY, n int)")
		s, err := divide(t, sqlsink.Postgres[row](url, "t", "id", "n").Key("id")).master()
		must(t, err)
		out := &sink.Output{Txid: 1, Epoch: 1, Count: 2, Parts: []sink.Part{{Records: []sink.Record{
			{Value: []byte(`{"id":` + keys[0] + `}`)}, {Value: []byte(`{"id":` + keys[1] + `}`)},
		}}}}
		refused, err := s.(sink.Screener).Screen(t.Context(), out, 2)
		if err != nil || len(refused) != 1 || refused[0].Index != 1 || !strings.Contains(refused[0].Cause, "slots deliver") {
			t.Fatalf("%s: refused %v, error %v", column, refused, err)
		}
	}
}
