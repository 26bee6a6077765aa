//go:build realsql

package pgviews_test

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

const positiveOut = "ALTER TABLE tridentd_out ADD CONSTRAINT positive CHECK (n > 0)"

func postgresSinkOf(name, options, query string) string {
	const common = "connector = 'postgres', create_table = true"
	return fmt.Sprintf("CREATE TABLE %s WITH (%s, table = '%s'%s) AS %s;", name, common, name, options, query)
}

// awaitSame waits until two queries have the same rows in the database.
func (f *following) awaitSame(query, oracle string) {
	f.T.Helper()
	f.awaitNo(func() string {
		if got, want := f.Answer(query), f.Answer(oracle); !slices.Equal(got, want) {
			return fmt.Sprintf("%s:\n got %v\nwant %v", query, got, want)
		}
		return ""
	})
}

func TestPostgresRefusedRowHoldsOnlyItsSink(t *testing.T) {
	t.Parallel()
	const plain = "SELECT id, n FROM orders"
	f := newFollowing(t, checkSoon+"SET batch.max_records = 1;"+postgresSinkOf("other", "", plain))
	f.SQL(positiveOut, "ALTER TABLE tridentd_out ADD CONSTRAINT once UNIQUE (price) DEFERRABLE INITIALLY DEFERRED")
	launch := func() { f.launch("--listen", "127.0.0.1:0") }
	isHeldBy := func(constraint string) {
		t.Helper()
		f.AwaitWarning(constraint)
		f.AwaitWarning("sink tridentd_out is held, because its destination refuses a row")
		f.SQL("UPDATE orders SET n = n + 1 WHERE id = 3")
		f.awaitSame("TABLE other", plain)
		f.awaitNo(f.Difference)
	}
	launch()
	f.heals()
	f.SQL("UPDATE orders SET n = -1 WHERE id = 2")
	isHeldBy("positive")
	f.kill()
	launch()
	isHeldBy("positive")
	f.heals("UPDATE orders SET n = 1 WHERE id = 2")

	t.Log("a bounded run stops, and leaves its batches recorded")
	f.kill()
	f.SQL("UPDATE orders SET price = 1, n = 5 WHERE id = 2", "UPDATE orders SET n = 8 WHERE id = 4", "DELETE FROM orders WHERE id = 4")
	f.HaltsWith(batch.CodeBadRecord).Says("once")
	launch()
	isHeldBy("once")
	f.SQL("ALTER TABLE tridentd_out DROP CONSTRAINT once") // no input follows
	f.awaitNo(f.sinkDifference)
	f.process.InOrder()
	f.Does("replay", "--verify")
}

// The first load is refused already.
func TestPostgresMissingPartitionHoldsItsSink(t *testing.T) {
	t.Parallel()
	const plain = "SELECT id, n FROM orders"
	f := newFollowing(t, checkSoon+postgresSinkOf("parts", "", plain))
	f.SQL(`CREATE TABLE parts (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
		CREATE TABLE low PARTITION OF parts FOR VALUES FROM (1) TO (3)`)
	f.launch("--listen", "127.0.0.1:0")
	f.heals()
	f.AwaitWarning("sink parts is held")
	f.SQL("CREATE TABLE rest PARTITION OF parts DEFAULT")
	f.awaitSame("TABLE parts", plain)
}

// These faults also fail each claim of the sink.
func TestPostgresAlteredDestinationHoldsOnlyItsSink(t *testing.T) {
	t.Parallel()
	const plain = "SELECT id, n FROM orders"
	for name, c := range map[string]struct{ fault, repair, remedy string }{
		"table":  {"ALTER TABLE tridentd_out RENAME TO gone", "ALTER TABLE gone RENAME TO tridentd_out", "CREATE TABLE"},
		"column": {"ALTER TABLE tridentd_out RENAME n TO gone", "ALTER TABLE tridentd_out RENAME gone TO n", "ADD COLUMN n"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFollowing(t, checkSoon+postgresSinkOf("other", "", plain))
			f.launch("--listen", "127.0.0.1:0")
			f.heals()
			f.SQL(c.fault, "DELETE FROM orders WHERE id = 4; UPDATE orders SET n = n + 1")
			f.awaitNo(func() string {
				if strings.Count(f.process.Log.String(), "the sink is held, because") < 2 {
					return "no retry has failed"
				}
				return ""
			})
			f.AwaitWarning("sink tridentd_out is held, because its destination needs repair")
			f.AwaitWarning(c.remedy)
			f.AddView("added", plain)
			f.Does("reload")
			f.kill()
			f.launch("--listen", "127.0.0.1:0")
			f.AwaitWarning(c.remedy)
			f.SQL("UPDATE orders SET n = n + 1 WHERE id = 3")
			f.awaitSame("TABLE other", plain)
			f.heals(c.repair)
			f.process.InOrder()
			f.Does("replay", "--verify")
		})
	}
}

func TestPostgresRecoveredBatchThatWasSentIsNotWithdrawn(t *testing.T) {
	t.Parallel()
	var hangs, received atomic.Bool
	hook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		if hangs.Swap(false) {
			received.Store(true)
			<-t.Context().Done()
		}
	}))
	t.Cleanup(hook.Close)
	f := newFollowing(t, "CREATE TABLE hook WITH (connector = 'http', changes.op = 'op', url = '"+hook.URL+"') AS SELECT id, n FROM orders;")
	f.launch()
	f.heals()
	hangs.Store(true)
	f.SQL("UPDATE orders SET n = -1 WHERE id = 2")
	f.awaitNo(func() string {
		if !received.Load() {
			return "the hook has not received the batch"
		}
		return ""
	})
	f.kill()
	f.SQL(positiveOut, "UPDATE orders SET n = 2 WHERE id = 2")
	f.launch()
	if code := f.process.Exit(e2e.Patience); code != 4 {
		t.Fatalf("exit %d:\n%s", code, f.process.Log.String())
	}
	f.SQL("ALTER TABLE tridentd_out DROP CONSTRAINT positive")
	f.launch()
	f.heals()
}

func TestPostgresRecreatedTableHoldsItsSinkUntilItIsFilled(t *testing.T) {
	t.Parallel()
	const plain = "SELECT id, n FROM orders"
	for name, create := range map[string]string{
		"by the user": "CREATE TABLE other (id int PRIMARY KEY, n int)",
		"by the sink": "",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFollowing(t, postgresSinkOf("other", "", plain))
			f.launch("--listen", "127.0.0.1:0")
			f.heals()
			f.SQL("ALTER TABLE other ADD CHECK (n > 0)", "UPDATE orders SET n = -1 WHERE id = 2")
			f.AwaitWarning("sink other is held")
			f.SQL("DROP TABLE other;" + create)
			f.AwaitWarning("give the sink another name")
			f.kill()
			f.launch("--listen", "127.0.0.1:0")
			f.AwaitWarning("give the sink another name")
			f.heals()
			f.Replace("CREATE TABLE other", "CREATE TABLE again")
			f.Does("reload")
			f.awaitSame("TABLE other", plain)
		})
	}
}

func TestPostgresReadersMayEmptyTheTableOfASink(t *testing.T) {
	t.Parallel()
	const plain = "SELECT id, n FROM orders"
	f := newFollowing(t, postgresSinkOf("other", "", plain))
	f.launch()
	f.heals()
	f.awaitSame("TABLE other", plain)
	f.shutDown()
	f.SQL("DELETE FROM other", "UPDATE orders SET n = n + 1 WHERE id = 2")
	f.launch()
	f.awaitSame("TABLE other", plain+" WHERE id = 2")
}

func TestPostgresRevokedGrantHoldsOnlyItsSink(t *testing.T) {
	t.Parallel()
	const large = "SELECT id, n FROM orders WHERE n > 100"
	f := &following{Replicated: e2e.NewReplicated(t, createApp)}
	role := "writer_" + strings.ToLower(rand.Text())
	f.SQL("CREATE ROLE "+role+" LOGIN PASSWORD 'secret'", "CREATE SCHEMA AUTHORIZATION "+role)
	t.Cleanup(func() { f.SQL("DROP OWNED BY "+role, "DROP ROLE "+role) })
	as, err := url.Parse(f.URL)
	if err != nil {
		t.Fatal(err)
	}
	as.User = url.UserPassword(role, "secret")
	table := role + ".other"
	f.write(fmt.Sprintf("CREATE TABLE other WITH (connector = 'postgres', create_table = true, url = '%s', table = '%s') AS %s;", as, table, large))
	f.launch("--listen", "127.0.0.1:0")
	f.heals("UPDATE orders SET n = 101 WHERE id = 2")
	f.heals("UPDATE orders SET n = 2 WHERE id = 2") // a table that is rightly empty must not prolong the hold
	f.heals("REVOKE INSERT ON "+table+" FROM "+role, "UPDATE orders SET n = 101 WHERE id = 3")
	f.AwaitWarning("GRANT INSERT")
	f.SQL("GRANT INSERT ON " + table + " TO " + role)
	f.awaitSame("TABLE "+table, large)
}

func TestPostgresRefusedRowStopsARunThatDoesNotFollowTheSchema(t *testing.T) {
	t.Parallel()
	f := newFollowing(t, "")
	f.Replace("follow_schema = true", "follow_schema = false")
	f.SQL(positiveOut)
	f.launch()
	f.heals()
	f.SQL("UPDATE orders SET n = -1 WHERE id = 2")
	if code := f.process.Exit(e2e.Patience); code != 4 {
		t.Errorf("exit %d:\n%s", code, f.process.Log.String())
	}
}

func TestPostgresWiderKeyOfASinkSuspendsNothing(t *testing.T) {
	t.Parallel()
	const plain = "SELECT id, n FROM orders"
	f := newFollowing(t, checkSoon+postgresSinkOf("log", ", changes.op = 'op'", plain))
	f.launch("--listen", "127.0.0.1:0")
	f.heals()
	f.SQL("ALTER TABLE log ALTER id TYPE numeric", "ALTER TABLE orders ALTER id TYPE numeric; DELETE FROM orders WHERE id = 4")
	f.awaitNo(f.sinkDifference)
	f.SQL("UPDATE orders SET n = n + 1; DELETE FROM orders WHERE id = 3")
	f.awaitNo(f.sinkDifference)

	f.SQL("UPDATE orders SET id = 2.5 WHERE id = 2")
	f.AwaitWarning("sink tridentd_out is held, because its destination refuses a row")
	f.answers("SELECT id FROM listed", false, "2.5")
	f.SQL("ALTER TABLE tridentd_out ALTER id TYPE numeric")
	f.awaitNo(f.sinkDifference)
	f.awaitSame("SELECT id, n FROM log GROUP BY id, n HAVING sum(CASE op WHEN 'insert' THEN 1 ELSE -1 END) <> 0", plain)
	f.process.InOrder()
	f.Does("replay", "--verify")
}

// The leader creates the table of other again, and so resets its progress. That of tridentd_out stays missing.
func TestPostgresStandbyTakesOverWithBrokenSinks(t *testing.T) {
	t.Parallel()
	leader := &following{Replicated: e2e.NewReplicated(t, createApp)}
	ledger := fmt.Sprintf("SET ledger.postgres.url = '%s';", leader.Server.Database(t))
	leader.write(ledger + postgresSinkOf("other", "", "SELECT id, n FROM orders"))
	leader.launch("--standby", "--listen", "127.0.0.1:0")
	leader.heals()
	leader.SQL("DROP TABLE other; ALTER TABLE tridentd_out RENAME TO gone", "UPDATE orders SET n = n + 1 WHERE id = 2")
	leader.AwaitWarning("sink other is held")
	leader.AwaitWarning("sink tridentd_out is held")

	standby := &following{Replicated: new(*leader.Replicated)}
	standby.Job = leader.Elsewhere()
	standby.launch("--standby", "--listen", "127.0.0.1:0")
	standby.AwaitRole("standby", 1)
	leader.kill()
	standby.AwaitWarning("give the sink another name")
	standby.AwaitWarning("sink tridentd_out is held")
	standby.SQL("ALTER TABLE gone RENAME TO tridentd_out")
	standby.awaitSame("TABLE tridentd_out", orderRows)
}
