package daemon_test

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/server"
)

const anyPostgresPort = "--pg-listen=127.0.0.1:0"

// session connects to the job as a client of PostgreSQL.
func (j *job) session() (conn *pgx.Conn) {
	j.t.Helper()
	j.await("a session", func(st *server.Status) bool {
		conn, _ = pgx.Connect(j.t.Context(), "postgres://reader@"+st.Postgres.Listen+"/words?application_name=report")
		return conn != nil
	})
	j.t.Cleanup(func() { _ = conn.PgConn().Conn().Close() })
	return conn
}

// readAfter returns the only value of a query, or its error.
func readAfter(t *testing.T, conn *pgx.Conn, after, query string) string {
	results, err := conn.PgConn().Exec(t.Context(), "SET tridentd.read_after = '"+after+"'; "+query).ReadAll()
	if err != nil {
		return err.Error()
	}
	return string(results[1].Rows[0][0])
}

const countWords = "SELECT sum(n) FROM counts"

func TestASessionOnAStandbyOutlivesItsPromotion(t *testing.T) {
	t.Parallel()
	b := fakeBrokers(t)
	b.topic("t", 1)
	leader := newJob(t, b, wordsOnKafka)
	standby := leader.replica()
	stopLeader := leader.start(anyPostgresPort)
	leader.awaitRole("leader", 0)
	standby.start("--standby", anyPostgresPort)
	b.produce("t", "a")
	leader.awaitNext(1)
	first, second := leader.session(), standby.session()

	b.produce("t", "b", "a")
	txid := readAfter(t, first, "now", "SHOW tridentd.txid")
	if got := readAfter(t, second, txid, countWords); got != "3" {
		t.Errorf("at txid %s the standby has %s", txid, got)
	}
	b.produce("t", "d")
	if got := readAfter(t, second, "now", countWords); got != "4" {
		t.Errorf("the standby now has %s", got)
	}
	standby.acceptsStaleness(second, "1h")
	standby.awaitAnswer(second, "SELECT 'it answers' FROM counts", "it answers")
	standby.acceptsStaleness(second, "0")
	_, out, _ := standby.command("status")
	standby.tells(out, "1 of 256 sessions, 1 idle")
	addressOf := func(c *pgx.Conn) string { return c.PgConn().Conn().RemoteAddr().String() }
	for role, hosts := range map[string][2]*pgx.Conn{"primary": {second, first}, "standby": {first, second}} {
		list := addressOf(hosts[0]) + "," + addressOf(hosts[1])
		conn, err := pgx.Connect(t.Context(), "postgres://reader@"+list+"/words?target_session_attrs="+role)
		if err != nil || addressOf(conn) != addressOf(hosts[1]) {
			t.Fatalf("the client has not found the %s: %v", role, err)
		}
		_ = conn.Close(t.Context())
	}
	before := second.PgConn().ParameterStatus("in_hot_standby")

	stopLeader()
	standby.awaitRole("leader", 0)
	b.produce("t", "c")
	if got := readAfter(t, second, "now", countWords); got != "5" {
		t.Errorf("the new leader has %s", got)
	}
	if after := second.PgConn().ParameterStatus("in_hot_standby"); before != "on" || after != "off" {
		t.Errorf("in_hot_standby was %q, and is %q", before, after)
	}
}

func TestEveryWorkerOfAClusterReadsItsClientsWrites(t *testing.T) {
	t.Parallel()
	b := fakeBrokers(t)
	b.topic("t", 1)
	b.produce("t", "a")
	master := newJob(t, b, rankedOnCluster)
	worker := master.replica()
	master.start("--worker", "one", anyPostgresPort)
	master.await("the first commit", func(st *server.Status) bool { return allSlotsReady(st) && st.Committed > 0 })
	worker.start("--worker", "two", anyPostgresPort)
	worker.await("the master's summary", func(st *server.Status) bool {
		return st.Ready && st.Cluster.MasterStatus != nil && allSlotsReady(st)
	})
	for i, j := range []*job{worker, master} {
		conn := j.session()
		b.produce("t", "b", "c")
		if got, want := readAfter(t, conn, "now", countWords), []string{"3", "5"}[i]; got != want {
			t.Errorf("process %d has %s, want %s", i, got, want)
		}
	}
}

func TestASessionLearnsThatThePipelineHasChanged(t *testing.T) {
	t.Parallel()
	const (
		kept = "pipeline: shop\nsources: {in: {file: {paths: [words]}, decode: string}}\nstreams:\n" +
			"  counts: {from: in, steps: [{group_by: value}, {aggregate: {n: count()}}]}\n"
		removed = "  total: {from: in, steps: [{group_by: value}, {aggregate: {last: max(value)}}]}\n"
	)
	j := sqlJob(t, "")
	j.file = filepath.Join(j.dir, "shop.yaml")
	j.put("words", "a\n")
	j.put("shop.yaml", kept+removed)
	j.run(0)
	j.put("shop.yaml", kept)
	j.start(anyPostgresPort)
	config := j.session().Config()
	var notices []string
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { notices = append(notices, n.Message) }
	conn, err := pgx.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	for range 2 {
		j.tells(readAfter(t, conn, "off", "SELECT count(*) FROM total"), "1")
	}
	if len(notices) != 1 || !strings.Contains(notices[0], "total is no longer in the pipeline") {
		t.Errorf("the warnings are %q", notices)
	}
	_, err = conn.Exec(t.Context(), "REFRESH MATERIALIZED VIEW total")
	if e, ok := errors.AsType[*pgconn.PgError](err); !ok || !strings.Contains(e.Hint, "shop.yaml --drop total") {
		t.Errorf("a refresh gives %#v, want a hint with a command for this file", err)
	}

	j.put("shop.yaml", kept+strings.Replace(removed, "total", "added", 1))
	j.eventually(func() bool {
		_, err := conn.Exec(t.Context(), "TABLE added")
		e, ok := errors.AsType[*pgconn.PgError](err)
		return ok && strings.Contains(e.Hint, "tridentd reload")
	})
}

// A process that has followed another one advises commands with its own file and data directory.
func TestHintsNameTheFileOfTheProcess(t *testing.T) {
	t.Parallel()
	const removed = "streams:\n  gone: {from: in, steps: [{group_by: value}, {aggregate: {last: max(value)}}]}\n"
	for name, c := range map[string]struct {
		pipeline      string
		first, second string // flags
	}{
		"standby": {strings.Replace(rankedOnCluster, "cluster: {slots: 2}\n", "", 1), "--standby", "--standby"},
		"cluster": {rankedOnCluster, "--worker=one", "--worker=two"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := fakeBrokers(t)
			b.topic("t", 1)
			b.produce("t", "a")
			first := newJob(t, b, strings.Replace(c.pipeline, "streams:\n", removed, 1))
			stop := first.start(c.first)
			first.awaitNext(1)
			stop()
			first.replace(removed, "streams:\n")
			stop = first.start(c.first)
			first.await("a leader", func(st *server.Status) bool { return st.Ready && st.Role == "leader" })
			second := first.replica()
			second.file = filepath.Join(second.dir, "second.yaml")
			second.put("second.yaml", files(t, first.file)[""])
			second.start(c.second, anyPostgresPort)
			conn := second.session()
			stop()
			second.await("the takeover", func(st *server.Status) bool { return st.Ready && st.Role == "leader" })

			_, err := conn.Exec(t.Context(), "REFRESH MATERIALIZED VIEW gone")
			want := second.file + " --drop gone --data " + second.data
			if e, ok := errors.AsType[*pgconn.PgError](err); !ok || !strings.Contains(e.Hint, want) {
				t.Errorf("a refresh gives %#v, want a hint with %q", err, want)
			}
		})
	}
}
