package pgserve

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tridentd/tridentd/internal/base/quota"
)

// tightWorld has 8 MiB for its readers to share, and 24 MiB for one of them.
func tightWorld(t *testing.T) *world {
	return worldOf(t, "shop.sql", "SET memory_limit = '64MiB';"+shopFile)
}

// heavy needs more than the shared memory of a tightWorld.
const heavy = "SELECT length(repeat(customer, 5000000)) FROM orders WHERE id = 1"

func (w *world) awaitWaiting(n int) {
	w.Helper()
	w.await("queries wait for memory", func() bool {
		_, waiting := w.backend.Budget().Usage()
		return waiting == n
	})
}

func TestQueriesWaitForMemory(t *testing.T) {
	w := tightWorld(t)
	s := w.serve(nil)
	// These leave nothing but what each reader is guaranteed.
	var hogs []*quota.Reader
	for _, mib := range []int{24, 6, 1, 1} {
		ctx, hog := w.backend.Budget().NewReader(t.Context(), nil)
		memory := quota.Open(ctx)
		w.check(memory.Reserve(ctx, mib<<20, "a test"))
		hogs = append(hogs, hog)
	}
	patient, cancelled, c := connect(t, s.url()), connect(t, s.url()), connect(t, s.url())
	patient.send(&pgproto3.Query{String: heavy})
	cancelled.send(&pgproto3.Query{String: heavy})
	w.awaitWaiting(2)
	cancel(t, s, cancelled.PID, cancelled.SecretKey)
	cancelled.expectResult("ERROR 57014; ready I")

	c.expect(countOrders, counted(firstOrders, "I"))
	c.expect("SELECT n FROM revenue WHERE customer = 'c1'", counted(firstOrders/3, "I"))
	c.expect("SELECT count(*) FROM generate_series(1, 2000000)", counted(2_000_000, "I"))
	c.expect("SET statement_timeout = '20ms'; "+heavy, "SET; ERROR 57014; ready I")
	cancelled.send(&pgproto3.Query{String: "SELECT 1" + strings.Repeat(" ", 20_000)}) // which waits before it is read
	w.awaitWaiting(2)
	cancel(t, s, cancelled.PID, cancelled.SecretKey)
	cancelled.expectResult("ERROR 57014; ready I")
	for _, hog := range hogs {
		hog.Close()
	}
	patient.expectResult(counted(10_000_000, "I"))
}

func TestWhatCannotFitAloneFails(t *testing.T) {
	w := tightWorld(t)
	c := connect(t, w.serve(nil).url())
	const large = " FROM (SELECT id, repeat(customer, 500000) AS x FROM orders) s "
	many := strings.Repeat("x, ", 40) + "id"
	for _, text := range []string{
		"SELECT length(repeat('x', 30000000))",
		"SELECT string_agg(x, '')" + large,
		"SELECT " + many + large + "ORDER BY -id",
		"WITH RECURSIVE r(n, s) AS (SELECT 1, repeat('x', 50000) UNION SELECT n + 1, s FROM r) SELECT count(*) FROM r",
		"-- it's long\n" + strings.Repeat("SELECT 1;", 100_000),
		"SELECT " + strings.Repeat("nullif(", 14) + "id" + strings.Repeat(", 1)", 14) + " FROM orders",
	} {
		c.expect(text, "ERROR 53200; ready I")
	}
	c.expect("SELECT 'a' ~ repeat('(a|bc){200}', 600)", "ERROR 2201B; ready I")
	c.expect("SELECT 'a' ~ (repeat('(a|bc){200}', 600) || id) FROM orders", "ERROR 2201B; ready I")
	c.expect("SELECT count(*) FROM orders WHERE customer ~ (repeat('x{200}', id::int) || '|' || customer)", counted(firstOrders, "I"))
	// A session does not wait for its own cursors.
	c.expect("BEGIN; DECLARE a CURSOR FOR "+heavy+"; MOVE a; "+heavy, "BEGIN; DECLARE CURSOR; MOVE 1; "+counted(10_000_000, "T"))
	c.expect("DECLARE b CURSOR FOR "+heavy+"; MOVE b; "+heavy, "DECLARE CURSOR; MOVE 1; ERROR 53200; ready E")
	c.expect("ROLLBACK", "ROLLBACK; ready I")
	w.await("an idle session holds nothing", func() bool {
		held, _ := w.backend.Budget().Usage()
		return held == 0
	})
}

func TestStalledClientsGiveWay(t *testing.T) {
	t.Parallel()
	w := tightWorld(t)
	s := w.serve(nil)
	idle, modest, c := connect(t, s.url()), connect(t, s.url()), connect(t, s.url())
	const declared = "BEGIN; DECLARE CURSOR; MOVE 1; ready T"
	modest.expect("BEGIN; DECLARE c CURSOR FOR SELECT generate_series(1, 100000); MOVE c", declared)
	idle.expect("BEGIN; DECLARE c CURSOR FOR "+heavy+"; MOVE c", declared)
	c.expect(heavy, counted(10_000_000, "I"))
	idle.expectResult("FATAL 53200; closed")
	modest.expect("FETCH c", `"2"; FETCH 1; ready T`)
}
