package daemon_test

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

const countWords = "SELECT sum(n) FROM counts"

func TestASessionOnAStandbyOutlivesItsPromotion(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	leader := e2e.NewJob(t, b, e2e.WordsOnKafka)
	standby := leader.Replica()
	stopLeader := leader.Start(e2e.AnyPostgresPort)
	leader.AwaitRole("leader", 0)
	standby.Start("--standby", e2e.AnyPostgresPort)
	b.Produce("t", "a")
	leader.AwaitNext(1)
	first, second := leader.Session(), standby.Session()

	b.Produce("t", "b", "a")
	txid := e2e.ReadAfter(t, first, "now", "SHOW tridentd.txid")
	if got := e2e.ReadAfter(t, second, txid, countWords); got != "3" {
		t.Errorf("at txid %s the standby has %s", txid, got)
	}
	b.Produce("t", "d")
	if got := e2e.ReadAfter(t, second, "now", countWords); got != "4" {
		t.Errorf("the standby now has %s", got)
	}
	standby.AcceptsStaleness(second, "1h")
	standby.AwaitAnswer(second, "SELECT 'it answers' FROM counts", "it answers")
	standby.AcceptsStaleness(second, "0")
	_, out, _ := standby.Command("status")
	standby.Tells(out, "1 of 256 sessions, 1 idle")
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
	standby.AwaitRole("leader", 0)
	b.Produce("t", "c")
	if got := e2e.ReadAfter(t, second, "now", countWords); got != "5" {
		t.Errorf("the new leader has %s", got)
	}
	if after := second.PgConn().ParameterStatus("in_hot_standby"); before != "on" || after != "off" {
		t.Errorf("in_hot_standby was %q, and is %q", before, after)
	}
}

func TestEveryWorkerOfAClusterReadsItsClientsWrites(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", "a")
	master := e2e.NewJob(t, b, rankedOnCluster)
	worker := master.Replica()
	master.Start("--worker", "one", e2e.AnyPostgresPort)
	master.Await("the first commit", func(st *server.Status) bool { return e2e.AllSlotsReady(st) && st.Committed > 0 })
	worker.Start("--worker", "two", e2e.AnyPostgresPort)
	worker.Await("the master's summary", func(st *server.Status) bool {
		return st.Ready && st.Cluster.MasterStatus != nil && e2e.AllSlotsReady(st)
	})
	for i, j := range []*e2e.Job{worker, master} {
		conn := j.Session()
		b.Produce("t", "b", "c")
		if got, want := e2e.ReadAfter(t, conn, "now", countWords), []string{"3", "5"}[i]; got != want {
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
	j := e2e.SQLJob(t, "")
	j.File = filepath.Join(j.Dir, "shop.yaml")
	j.Put("words", "a\n")
	j.Put("shop.yaml", kept+removed)
	j.Run(0)
	j.Put("shop.yaml", kept)
	j.Start(e2e.AnyPostgresPort)
	config := j.Session().Config()
	var notices []string
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { notices = append(notices, n.Message) }
	conn, err := pgx.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	for range 2 {
		j.Tells(e2e.ReadAfter(t, conn, "off", "SELECT count(*) FROM total"), "1")
	}
	if len(notices) != 1 || !strings.Contains(notices[0], "total is no longer in the pipeline") {
		t.Errorf("the warnings are %q", notices)
	}
	_, err = conn.Exec(t.Context(), "REFRESH MATERIALIZED VIEW total")
	if e, ok := errors.AsType[*pgconn.PgError](err); !ok || !strings.Contains(e.Hint, "shop.yaml --drop total") {
		t.Errorf("a refresh gives %#v, want a hint with a command for this file", err)
	}

	j.Put("shop.yaml", kept+strings.Replace(removed, "total", "added", 1))
	j.Eventually(func() bool {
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
			b := e2e.FakeBrokers(t)
			b.Topic("t", 1)
			b.Produce("t", "a")
			first := e2e.NewJob(t, b, strings.Replace(c.pipeline, "streams:\n", removed, 1))
			stop := first.Start(c.first)
			first.AwaitNext(1)
			stop()
			first.Replace(removed, "streams:\n")
			stop = first.Start(c.first)
			first.Await("a leader", func(st *server.Status) bool { return st.Ready && st.Role == "leader" })
			second := first.Replica()
			second.File = filepath.Join(second.Dir, "second.yaml")
			second.Put("second.yaml", e2e.FileContents(t, first.File)[""])
			second.Start(c.second, e2e.AnyPostgresPort)
			conn := second.Session()
			stop()
			second.Await("the takeover", func(st *server.Status) bool { return st.Ready && st.Role == "leader" })

			_, err := conn.Exec(t.Context(), "REFRESH MATERIALIZED VIEW gone")
			want := second.File + " --drop gone --data " + second.Data
			if e, ok := errors.AsType[*pgconn.PgError](err); !ok || !strings.Contains(e.Hint, want) {
				t.Errorf("a refresh gives %#v, want a hint with %q", err, want)
			}
		})
	}
}
