package pgserve

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"weak"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/spec"
)

const (
	countOrders = "SELECT count(*) FROM orders"
	// endless streams more rows than any buffer holds.
	endless = "SELECT repeat('x', 5000) FROM orders a, orders b, orders c"
	forever = "SELECT pg_sleep(1000)"
)

func counted(n int, status string) string { return fmt.Sprintf(`"%d"; SELECT 1; ready %s`, n, status) }

func (w *world) awaitRunning(s *server, text string) {
	w.Helper()
	w.await("the statement runs", func() bool {
		return slices.ContainsFunc(s.allSessions(), func(ses *session) bool {
			ses.activity.mu.Lock()
			defer ses.activity.mu.Unlock()
			return ses.activity.Query == text && ses.activity.cancel != nil
		})
	})
}

func TestReadingOwnWritesAndOneTxid(t *testing.T) {
	w := newWorld(t)
	s := w.serve(nil)
	fresh, repeatable, committed, cursor := connect(t, s.url()), connect(t, s.url()), connect(t, s.url()), connect(t, s.url())
	fresh.expect("SET tridentd.read_after = 'now'", "SET; ready I")
	repeatable.expect("BEGIN ISOLATION LEVEL REPEATABLE READ; "+countOrders, "BEGIN; "+counted(firstOrders, "T"))
	committed.expect("BEGIN; "+countOrders, "BEGIN; "+counted(firstOrders, "T"))
	cursor.expect("DECLARE c CURSOR WITH HOLD FOR "+countOrders, "DECLARE CURSOR; ready I")
	for id := firstOrders + 1; id <= firstOrders+3; id++ {
		w.order(id)
		fresh.expect(countOrders, counted(id, "I"))
	}
	repeatable.expect("SELECT sum(n) FROM revenue", counted(firstOrders, "T"))
	committed.expect(countOrders, counted(firstOrders+3, "T"))
	cursor.expect("FETCH c", fmt.Sprintf(`"%d"; FETCH 1; ready I`, firstOrders))

	txid := w.h.Status().Txid
	fresh.expect("SHOW tridentd.txid", fmt.Sprintf(`"%d"; SHOW; ready I`, txid))
	fresh.expect(fmt.Sprint("SET tridentd.read_after = ", txid+1), "SET; ready I")
	fresh.send(&pgproto3.Query{String: countOrders})
	w.awaitRunning(s, countOrders)
	w.order(100)
	fresh.expectResult(counted(firstOrders+4, "I"))
}

func TestWaitingForWritesIsLimited(t *testing.T) {
	w := newWorld(t)
	c := connect(t, w.serve(func(l *limits) { l.readAfter = 20 * time.Millisecond }).url())
	c.expect("SET tridentd.read_after = 1000000; SELECT 1", "SET; ERROR 57014; ready I")
	c.expect("SET tridentd.read_after = 'soon'", "ERROR 22023; ready I")
	c.expect("SET tridentd.read_afterr = 'now'", "ERROR 42704; ready I")
}

func cancel(t *testing.T, s *server, pid uint32, key []byte) {
	conn := must(net.Dial("tcp", s.listener.Addr().String()))
	defer conn.Close()
	must(conn.Write(must((&pgproto3.CancelRequest{ProcessID: pid, SecretKey: key}).Encode(nil))))
	if answer := must(io.ReadAll(conn)); len(answer) > 0 {
		t.Errorf("a cancel request is answered with %q", answer)
	}
}

func TestEndingAStatement(t *testing.T) {
	w := newWorld(t)
	s := w.serve(func(l *limits) { l.slow = time.Millisecond })
	c := connect(t, s.url()+"&application_name=report")
	c.expect("BEGIN; DECLARE c CURSOR FOR "+forever+"; SAVEPOINT a", "BEGIN; DECLARE CURSOR; SAVEPOINT; ready T")
	for _, text := range []string{forever, "FETCH c"} {
		c.send(&pgproto3.Query{String: text})
		w.awaitRunning(s, text)
		cancel(t, s, c.PID, []byte{c.SecretKey[0] + 1, c.SecretKey[1], c.SecretKey[2], c.SecretKey[3]})
		a := &s.session(int32(c.PID)).activity
		a.mu.Lock()
		if !a.handling || a.interrupted != nil {
			t.Error("a wrong key has cancelled the statement")
		}
		a.mu.Unlock()
		cancel(t, s, c.PID, c.SecretKey)
		c.expectResult("ERROR 57014; ready E")
		c.expect("ROLLBACK TO a", "ROLLBACK; ready T")
	}
	cancel(t, s, c.PID, c.SecretKey) // nothing is running
	c.expect("ROLLBACK; "+countOrders, "ROLLBACK; "+counted(firstOrders, "I"))
	const timed = "SET statement_timeout = '50ms'; " + forever
	c.expect(timed, "SET; ERROR 57014; ready I")
	if q := s.Status().SlowQueries[0]; q.Query != timed || q.SQLState != string(pgerror.QueryCanceled) || q.Application != "report" {
		t.Errorf("the last slow query is %+v", q)
	}

	c.send(&pgproto3.Query{String: forever})
	w.awaitRunning(s, forever)
	w.check(c.Conn.Close())
	w.await("the session of a client that has hung up ends", func() bool { return len(s.listSessions()) == 0 })
}

func TestAStuckClientDelaysNobody(t *testing.T) {
	w := newWorld(t)
	s := w.serve(nil)
	for range 3 {
		stuck := connect(t, s.url())
		stuck.send(&pgproto3.Query{String: endless})
		must(stuck.Frontend.Receive())
	}
	c := connect(t, s.url()+"&tridentd.read_after=now")
	w.order(100)
	c.expect("SELECT count(*) FROM orders a, generate_series(1, 10000)", counted(10000*(firstOrders+1), "I"))
}

func TestASnapshotIsNotHeldForLong(t *testing.T) {
	w := newWorld(t)
	s := w.serve(func(l *limits) { l.idle = 300 * time.Millisecond })
	unaffected, stuck, idle, cursor := connect(t, s.url()), connect(t, s.url()), connect(t, s.url()), connect(t, s.url())
	unaffected.expect("BEGIN; "+countOrders, "BEGIN; "+counted(firstOrders, "T"))
	stuck.send(&pgproto3.Query{String: endless})
	idle.expect("BEGIN ISOLATION LEVEL SERIALIZABLE; "+countOrders, "BEGIN; "+counted(firstOrders, "T"))
	cursor.expect("DECLARE c CURSOR WITH HOLD FOR SELECT 1", "DECLARE CURSOR; ready I")
	idle.expectResult("FATAL 25P03; closed")
	cursor.expectResult("FATAL 25P03; closed")
	w.await("only the session without a snapshot is left", func() bool { return len(s.listSessions()) == 1 })
	unaffected.expect("SET idle_in_transaction_session_timeout = 10", "SET; ready T")
	unaffected.expectResult("FATAL 25P03; closed")
}

func TestSessionsOutliveTheStore(t *testing.T) {
	w := newWorld(t)
	s := w.serve(nil)
	held, cursor, running, stuck := connect(t, s.url()), connect(t, s.url()), connect(t, s.url()), connect(t, s.url())
	held.expect("BEGIN ISOLATION LEVEL REPEATABLE READ; "+countOrders, "BEGIN; "+counted(firstOrders, "T"))
	cursor.expect("DECLARE c CURSOR WITH HOLD FOR SELECT id FROM orders; MOVE c", "DECLARE CURSOR; MOVE 1; ready I")
	running.send(&pgproto3.Query{String: forever})
	w.awaitRunning(s, forever)
	stuck.send(&pgproto3.Query{String: endless})
	must(stuck.Frontend.Receive())

	s.EndReads()
	running.expectResult("ERROR 57P03; ready I")
	w.await("all snapshots are released", func() bool {
		return !slices.ContainsFunc(s.allSessions(), func(ses *session) bool {
			ses.mu.Lock()
			defer ses.mu.Unlock()
			return ses.snapshots > 0
		})
	})
	running.expect(countOrders, "ERROR 57P03; ready I")
	expectRefusal(t, s.url(), string(pgerror.CannotConnectNow))

	s.BeginReads()
	held.expect(countOrders, "ERROR 40001; ready E")
	cursor.expect("FETCH c", "ERROR 40001; ready I")
	held.expect("ROLLBACK; "+countOrders, "ROLLBACK; "+counted(firstOrders, "I"))
	s.Close()
	held.expectResult("FATAL 57P01; closed")
}

// reload replaces the pipeline's file.
func (w *world) reload(text string) {
	file := must(spec.Parse("shop.sql", []byte(text), spec.Options{Dir: filepath.Dir(w.orders.Name())}))
	must(run.Of(w.h).Reload(w.Context(), must(file.Plan()), func(string) {}))
}

func TestSessionsFollowAReload(t *testing.T) {
	w := newWorld(t)
	s := w.serve(nil)
	c, held := connect(t, s.url()), connect(t, s.url())
	const listed = "SELECT count(*) FROM pg_views WHERE schemaname = 'public'"
	c.expect("PREPARE same AS SELECT max(n) FROM revenue; "+listed, "PREPARE; "+counted(1, "I"))
	c.send(&pgproto3.Parse{Name: "described", Query: "SELECT total FROM revenue"}, &pgproto3.Sync{})
	c.answers()
	held.expect("BEGIN ISOLATION LEVEL REPEATABLE READ; "+listed, "BEGIN; "+counted(1, "T"))

	text := strings.Replace(shopFile, "count(*) AS n, sum(amount)", "2 * count(*) AS n, max(id)", 1) + "CREATE VIEW added AS SELECT 1;"
	w.reload(text)

	c.expect("EXECUTE same", counted(2*firstOrders/3, "I"))
	c.expect(listed, counted(2, "I"))
	c.send(&pgproto3.Bind{PreparedStatement: "described"}, &pgproto3.Execute{}, &pgproto3.Sync{})
	c.expectResult("BindComplete&{}; ERROR 0A000; ready I")
	held.expect("SELECT max(n) FROM revenue", counted(firstOrders/3, "T"))
	held.expect(listed, counted(1, "T"))
}

func TestAnIdleSessionKeepsNoEarlierVersion(t *testing.T) {
	w := newWorld(t)
	s := w.serve(nil)
	idle, active := connect(t, s.url()), connect(t, s.url())
	const query = "SELECT max(n) FROM revenue"
	idle.expect("PREPARE most AS "+query+"; EXECUTE most", "PREPARE; "+counted(firstOrders/3, "I"))
	earlier := weak.Make(s.catalog.Load())

	w.reload(shopFile + "CREATE VIEW added AS SELECT 1;")
	active.expect(query, counted(firstOrders/3, "I"))
	w.await("the earlier catalog is collected", func() bool {
		runtime.GC()
		return earlier.Value() == nil
	})
	idle.expect("EXECUTE most", counted(firstOrders/3, "I"))
}

func expectRefusal(t *testing.T, url, want string) {
	t.Helper()
	conn, err := pgconn.Connect(t.Context(), url)
	if err == nil {
		_ = conn.Close(t.Context())
	}
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("connecting to %s: got %v, want %s", url, err, want)
	}
}

func TestLimits(t *testing.T) {
	w := newWorld(t)
	s := w.serve(func(l *limits) { l.sessions, l.arriving, l.statements, l.portals, l.savepoints = 2, 2, 2, 2, 2 })
	s.memory.limit = 256 << 10
	silent := must(net.Dial("tcp", s.listener.Addr().String()))
	defer silent.Close()
	defer must(net.Dial("tcp", s.listener.Addr().String())).Close()
	c, other := connect(t, s.url()), connect(t, s.url())
	if _, err := silent.Read(make([]byte, 1)); err == nil {
		t.Error("the oldest silent connection is still open")
	}
	expectRefusal(t, s.url(), string(pgerror.TooManyConnections))

	c.expect("PREPARE a AS SELECT 1; PREPARE b AS SELECT 2; PREPARE c AS SELECT 3", "PREPARE; PREPARE; ERROR 54000; ready I")
	c.expect("DEALLOCATE a; PREPARE c AS SELECT 3; EXECUTE c", "DEALLOCATE; PREPARE; "+counted(3, "I"))
	c.expect("DECLARE a CURSOR FOR SELECT 1; DECLARE b CURSOR FOR SELECT 1; DECLARE c CURSOR FOR SELECT 1",
		"DECLARE CURSOR; DECLARE CURSOR; ERROR 54000; ready I")
	c.expect("BEGIN; SAVEPOINT a; SAVEPOINT a; SAVEPOINT a", "BEGIN; SAVEPOINT; SAVEPOINT; ERROR 54000; ready E")
	c.expect("ROLLBACK; SELECT set_config('a.b' || i, '', false) FROM generate_series(1, 1000) i ORDER BY 1", "ROLLBACK; ERROR 54000; ready I")

	long := func(n int) string { return "SELECT length('" + strings.Repeat("x", n) + "')" }
	c.expect("DEALLOCATE b", "DEALLOCATE; ready I")
	c.expect("PREPARE b AS "+long(200_000), "ERROR 53200; ready I")
	c.expect(long(100_000), counted(100_000, "I"))
	must(c.Conn.Write(binary.BigEndian.AppendUint32([]byte{'Q'}, 1<<30)))
	c.expectResult("FATAL 08P01; closed")
	other.expect("SELECT 1", counted(1, "I"))
}

func TestNamesDoNotKeepTheirText(t *testing.T) {
	c := connect(t, newWorld(t).serve(nil).url())
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // which empties the pools of the plans' idle instances
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	const n, padding = 30, 200_000
	before := heap()
	c.ask("BEGIN")
	for i := range n {
		text := fmt.Sprintf("SAVEPOINT a; PREPARE p%d AS SELECT 1 AS b; DECLARE c%[1]d CURSOR FOR SELECT 1 AS b; MOVE ALL c%[1]d; --", i)
		c.expect(text+strings.Repeat("x", padding), "SAVEPOINT; PREPARE; DECLARE CURSOR; MOVE 1; ready T")
	}
	if grown := heap() - before; grown > n*padding/2 {
		t.Errorf("the session keeps %d bytes", grown)
	}
}

func TestMalformedInputEndsOnlyItsConnection(t *testing.T) {
	s := newWorld(t).serve(nil)
	other := connect(t, s.url())
	for _, input := range []string{
		"?\x00\x00\x00\x04", "Q\x00\x00\x00\x03", "Q\x00\x00\x00\x05x", "B\x00\x00\x00\x07\x00\x00\xff", "p\x00\x00\x00\x04",
		"B\x00\x00\x00\x10\x00\x00\x00\x00\x00\x01\xff\xff\xff\xfe\x00\x00", // a parameter of length -2
	} {
		c := connect(t, s.url())
		must(c.Conn.Write([]byte(input)))
		c.expectResult("FATAL 08P01; closed")
	}
	other.expect("SELECT 1", counted(1, "I"))
}

// PostgreSQL takes these, so it cannot judge the answers.
func TestWhatIsRefused(t *testing.T) {
	c := connect(t, newWorld(t).serve(nil).url())
	for code, texts := range map[pgerror.Code][]string{
		pgerror.ReadOnlyTransaction: {
			"DELETE FROM orders", "CREATE TABLE t (a int)", "SELECT * FROM orders FOR UPDATE", "SELECT 1 INTO t", "COPY orders FROM STDIN",
			"WITH d AS (DELETE FROM orders RETURNING id) SELECT * FROM d", "EXPLAIN UPDATE orders SET id = 1", "VACUUM",
			"PREPARE p AS DELETE FROM orders", "COPY (DELETE FROM orders RETURNING id) TO STDOUT",
		},
		pgerror.FeatureNotSupported: {
			"LISTEN x", "COPY orders TO 'file'", "COPY orders TO PROGRAM 'true'", "DECLARE c SCROLL CURSOR WITH HOLD FOR SELECT 1",
			"DO ''", "PREPARE TRANSACTION 'x'", "WITH RECURSIVE r(n) AS (SELECT 1 UNION SELECT * FROM r) CYCLE n SET seen USING path SELECT * FROM r",
		},
		pgerror.InvalidParameterValue: {"SET DateStyle = German", "SET client_encoding = LATIN1", "SET bytea_output = escape", "SET extra_float_digits = 0"},
	} {
		for _, text := range texts {
			c.expect(text, "ERROR "+string(code)+"; ready I")
		}
	}
}

func TestAFailedViewHasTheStateOfItsFailure(t *testing.T) {
	w := worldOf(t, "shop.sql", "SET on_bad_record = 'fail_view';"+shopFile+"CREATE MATERIALIZED VIEW shares AS SELECT 1 / (id - 7) FROM orders;")
	c := connect(t, w.serve(nil).url())
	c.expect("TABLE shares", "ERROR 22012; ready I")
	c.expect("REFRESH MATERIALIZED VIEW shares", "ERROR 22012; ready I")
	c.expect(countOrders, counted(firstOrders, "I"))
}

func TestRefreshOfAViewComputedOnReadChecksItsParts(t *testing.T) {
	w := worldOf(t, "shop.sql", "SET on_bad_record = 'fail_view';"+shopFile+`
		CREATE MATERIALIZED VIEW sound AS SELECT sum(id), now() FROM orders;
		CREATE MATERIALIZED VIEW failed AS SELECT sum(1 / (id - 7)), now() FROM orders;`)
	c := connect(t, w.serve(nil).url())
	c.expect("REFRESH MATERIALIZED VIEW sound", "REFRESH MATERIALIZED VIEW; ready I")
	c.expect("REFRESH MATERIALIZED VIEW failed", "ERROR 22012; ready I")
}

func TestAnErrorAfterTheFirstRows(t *testing.T) {
	c := connect(t, newWorld(t).serve(nil).url())
	const query = "SELECT 1 / (90 - a.id - b.id - c.id) FROM orders a, orders b, orders c"
	for _, text := range []string{query, "COPY (" + query + ") TO STDOUT"} {
		if got := c.ask(text); !strings.Contains(got, `"0`) || !strings.HasSuffix(got, `"; ERROR 22012; ready I`) {
			t.Errorf("%s ends with %s", text, got[max(len(got)-100, 0):])
		}
	}
}

// PostgreSQL has no index on a plain view.
func TestTheCatalogHasTheIndexesOfViews(t *testing.T) {
	connect(t, newWorld(t).serve(nil).url()).expect(
		"SELECT pg_get_indexdef(indexrelid), indkey, indoption, indisunique FROM pg_index WHERE indrelid = 'revenue'::regclass",
		`"CREATE INDEX by_total ON public.revenue USING btree (total DESC, customer NULLS FIRST)","3 1","3 2","f"; SELECT 1; ready I`)
}

func TestAPipelineInYAML(t *testing.T) {
	const file = `pipeline: shop
sources:
  orders:
    file: {paths: [orders.jsonl]}
    decode: json
    types: {customer: string}
streams:
  per_customer: {from: orders, steps: [{group_by: customer}, {aggregate: {n: count()}}]}
`
	c := connect(t, worldOf(t, "shop.yaml", file).serve(nil).url())
	c.expect("SELECT table_name, column_name, data_type FROM information_schema.columns WHERE table_schema = 'public' ORDER BY ordinal_position",
		`"per_customer","customer","text"; "per_customer","n","bigint"; SELECT 2; ready I`)
	c.expect("SELECT pg_get_viewdef('per_customer')",
		`" SELECT NULL::text AS customer, NULL::bigint AS n WHERE false /* the rows are not computed in SQL */;"; SELECT 1; ready I`)
	c.expect("SELECT n FROM per_customer WHERE customer = 'c1'", counted(firstOrders/3, "I"))
}

func TestActivityAndMetrics(t *testing.T) {
	s := newWorld(t).serve(func(l *limits) { l.slow = 0 })
	c, other := connect(t, s.url()), connect(t, s.url()+"&application_name=other")
	other.expect("BEGIN; SELECT 1 / 0", "BEGIN; ERROR 22012; ready E")
	c.expect("SELECT application_name, state, query FROM pg_stat_activity WHERE pid <> pg_backend_pid()",
		`"other","idle in transaction (aborted)","BEGIN; SELECT 1 / 0"; SELECT 1; ready I`)
	expectRefusal(t, s.url()+"&nonsense=1", string(pgerror.UndefinedObject))

	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(s)
	var names []string
	totals := map[string]float64{}
	for _, family := range must(registry.Gather()) {
		names = append(names, family.GetName())
		for _, m := range family.Metric {
			totals[family.GetName()] += m.GetCounter().GetValue() + m.GetGauge().GetValue() + float64(m.GetHistogram().GetSampleCount())
		}
	}
	const want = "map[tridentd_pg_errors_total:1 tridentd_pg_logins_refused_total:1 tridentd_pg_sessions:2 " +
		"tridentd_pg_slow_statements_total:3 tridentd_pg_statement_seconds:3]"
	if got := fmt.Sprint(totals); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	page := must(os.ReadFile("../../../docs/reference/postgres-protocol.md"))
	documented := regexp.MustCompile(`tridentd_pg_\w+`).FindAllString(string(page), -1)
	slices.Sort(documented)
	if !slices.Equal(names, slices.Compact(documented)) {
		t.Errorf("the metrics are %q, and the reference has %q", names, documented)
	}
}
