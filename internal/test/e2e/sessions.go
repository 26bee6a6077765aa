package e2e

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/server"
)

// AnyPostgresPort is the flag that serves PostgreSQL's protocol on a free port, for Job.Session.
const AnyPostgresPort = "--pg-listen=127.0.0.1:0"

// Session connects to the job as a client of PostgreSQL.
func (j *Job) Session() (conn *pgx.Conn) {
	j.T.Helper()
	j.Await("a session", func(st *server.Status) bool {
		conn, _ = pgx.Connect(j.T.Context(), "postgres://reader@"+st.Postgres.Listen+"/words?application_name=report")
		return conn != nil
	})
	j.T.Cleanup(func() { _ = conn.PgConn().Conn().Close() })
	return conn
}

// ReadAfter returns the only value of a query, or its error.
func ReadAfter(t *testing.T, conn *pgx.Conn, after, query string) string {
	results, err := conn.PgConn().Exec(t.Context(), "SET tridentd.read_after = '"+after+"'; "+query).ReadAll()
	if err != nil {
		return err.Error()
	}
	return string(results[1].Rows[0][0])
}

// AwaitAnswer repeats a query until its only value, or its error, contains a text.
func (j *Job) AwaitAnswer(conn *pgx.Conn, query, text string) {
	j.T.Helper()
	var got string
	defer func() {
		if !strings.Contains(got, text) {
			j.T.Logf("%s: %s", query, got)
		}
	}()
	j.Eventually(func() bool {
		got = ReadAfter(j.T, conn, "off", query)
		return strings.Contains(got, text)
	})
}

// AcceptsStaleness sets tridentd.max_staleness in a session.
func (j *Job) AcceptsStaleness(conn *pgx.Conn, limit string) {
	j.T.Helper()
	if _, err := conn.Exec(j.T.Context(), "SET tridentd.max_staleness = '"+limit+"'"); err != nil {
		j.T.Fatal(err)
	}
}
