//go:build realsql

package pgserve

import (
	"cmp"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
)

// Real clients must print the same for a server as for PostgreSQL. scripts/setup clients installs them.
func TestRealClients(t *testing.T) {
	w := newWorld(t)
	ours, theirs := w.serveWith(w.secured())(readToken), sameShop(t)
	for name, read := range map[string]func(*testing.T, string) string{
		"psql": readWithPsql, "pgx": readWithPgx, "psycopg": readWithPsycopg, "JDBC": readWithJDBC,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got, want := read(t, ours), read(t, theirs); got != want || !strings.Contains(got, "14.5") {
				t.Errorf("got\n%s\nwant\n%s", got, want)
			}
		})
	}
}

func output(t *testing.T, program string, args ...string) string {
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Env = append(cmd.Environ(), "PGTZ=Europe/Oslo", "PGCLIENTENCODING=UTF8")
	var errs strings.Builder
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s (scripts/setup clients installs it): %v\n%s", program, err, &errs)
	}
	return string(out)
}

func readWithPsql(t *testing.T, at string) string {
	args := []string{"-X", "-A", "-v", "ON_ERROR_STOP=1", at}
	for _, command := range []string{
		"SELECT * FROM orders ORDER BY id", `\copy (SELECT * FROM revenue ORDER BY 1) TO STDOUT CSV HEADER`,
		`\d`, `\d+ orders`, `\d revenue`, `\d sales.*`, `\di orders*`, `\d orders_pkey`, `\dT`, `\dn sales`, `\df`, `\dd`,
		`\set FETCH_COUNT 7`, "SELECT id FROM orders ORDER BY id",
	} {
		args = append(args, "-c", command)
	}
	return strings.ReplaceAll(output(t, "psql", args...), "|"+must(url.Parse(at)).User.Username(), "|owner")
}

func readWithPsycopg(t *testing.T, at string) string {
	python := "python3"
	if exec.CommandContext(t.Context(), python, "-c", "import psycopg").Run() != nil {
		python = "/usr/bin/python3" // for which Debian installs it
	}
	return output(t, python, "testdata/client.py", at)
}

func readWithJDBC(t *testing.T, at string) string {
	u := must(url.Parse(at))
	password, _ := u.User.Password()
	return output(t, "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Duser.timezone=America/New_York",
		"-cp", cmp.Or(os.Getenv("JDBC_JAR"), "/usr/share/java/postgresql.jar"), "testdata/Client.java",
		"jdbc:postgresql://"+u.Host+u.Path+"?"+u.RawQuery, u.User.Username(), password)
}

func readWithPgx(t *testing.T, at string) string {
	conn := must(pgx.Connect(t.Context(), at))
	defer conn.Close(t.Context())
	var out strings.Builder
	const query = "SELECT id, customer, amount::float8, at, tags, mood FROM orders WHERE id = ANY($1) AND customer = $2 ORDER BY id"
	for _, mode := range []pgx.QueryExecMode{
		pgx.QueryExecModeCacheStatement, pgx.QueryExecModeCacheDescribe, pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol,
	} {
		fmt.Fprintln(&out, must(pgx.CollectRows(must(conn.Query(t.Context(), query, mode, []int64{1, 2, 7}, "c1")), pgx.RowToMap)))
	}
	var b pgx.Batch
	for _, customer := range []string{"c0", "c1"} {
		b.Queue("SELECT n FROM revenue WHERE customer = $1", customer).Query(func(rows pgx.Rows) error {
			fmt.Fprintln(&out, must(pgx.CollectRows(rows, pgx.RowTo[int])))
			return nil
		})
	}
	if err := conn.SendBatch(t.Context(), &b).Close(); err != nil {
		t.Fatal(err)
	}
	fmt.Fprintln(&out, must(conn.LoadType(t.Context(), "mood")).Name)
	return out.String()
}
