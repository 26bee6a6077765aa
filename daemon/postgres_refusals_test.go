//go:build realsql

package daemon_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

const positiveOut = "ALTER TABLE tridentd_out ADD CONSTRAINT positive CHECK (n > 0)"

func postgresSinkOf(name, options, query string) string {
	const common = "connector = 'postgres', create_table = true"
	return fmt.Sprintf("CREATE TABLE %s WITH (%s, table = '%s'%s) AS %s;", name, common, name, options, query)
}

// awaitSame waits until two queries have the same rows in the database.
func (f *following) awaitSame(query, oracle string) {
	f.t.Helper()
	f.awaitNo(func() string {
		if got, want := f.answer(query), f.answer(oracle); !slices.Equal(got, want) {
			return fmt.Sprintf("%s:\n got %v\nwant %v", query, got, want)
		}
		return ""
	})
}

func TestPostgresRefusedRowHoldsOnlyItsSink(t *testing.T) {
	t.Parallel()
	const plain = "SELECT id, n FROM orders"
	f := newFollowing(t, checkSoon+"SET batch.max_records = 1;"+postgresSinkOf("other", "", plain))
	f.sql(positiveOut, "ALTER TABLE tridentd_out ADD CONSTRAINT once UNIQUE (price) DEFERRABLE INITIALLY DEFERRED")
	launch := func() { f.launch("--listen", "127.0.0.1:0") }
	isHeldBy := func(constraint string) {
		t.Helper()
		f.awaitWarning(constraint)
		f.awaitWarning("sink tridentd_out is held, because its destination refuses a row")
		f.sql("UPDATE orders SET n = n + 1 WHERE id = 3")
		f.awaitSame("TABLE other", plain)
		f.awaitNo(f.difference)
	}
	launch()
	f.heals()
	f.sql("UPDATE orders SET n = -1 WHERE id = 2")
	isHeldBy("positive")
	f.kill()
	launch()
	isHeldBy("positive")
	f.heals("UPDATE orders SET n = 1 WHERE id = 2")

	t.Log("a bounded run stops, and leaves its batches recorded")
	f.kill()
	f.sql("UPDATE orders SET price = 1, n = 5 WHERE id = 2", "UPDATE orders SET n = 8 WHERE id = 4", "DELETE FROM orders WHERE id = 4")
	f.haltsWith(batch.CodeBadRecord).says("once")
	launch()
	isHeldBy("once")
	f.sql("ALTER TABLE tridentd_out DROP CONSTRAINT once") // no input follows
	f.awaitNo(f.sinkDifference)
	f.process.inOrder()
	f.does("replay", "--verify")
}

// The first load is refused already.
func TestPostgresMissingPartitionHoldsItsSink(t *testing.T) {
	t.Parallel()
	const plain = "SELECT id, n FROM orders"
	f := newFollowing(t, checkSoon+postgresSinkOf("parts", "", plain))
	f.sql(`CREATE TABLE parts (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
		CREATE TABLE low PARTITION OF parts FOR VALUES FROM (1) TO (3)`)
	f.launch("--listen", "127.0.0.1:0")
	f.heals()
	f.awaitWarning("sink parts is held")
	f.sql("CREATE TABLE rest PARTITION OF parts DEFAULT")
	f.awaitSame("TABLE parts", plain)
}

// These faults also fail each claim of the sink.
func TestPostgresAlteredDestinationHoldsOnlyItsSink(t *testing.T) {
	t.Parallel()
	const plain = "SELECT id, n FROM orders"
	for name, c := range map[string]struct{ fault, repair string }{
		"table":  {"ALTER TABLE tridentd_out RENAME TO gone", "ALTER TABLE gone RENAME TO tridentd_out"},
		"column": {"ALTER TABLE tridentd_out RENAME n TO gone", "ALTER TABLE tridentd_out RENAME gone TO n"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFollowing(t, checkSoon+postgresSinkOf("other", "", plain))
			f.launch("--listen", "127.0.0.1:0")
			f.heals()
			f.sql(c.fault, "DELETE FROM orders WHERE id = 4; UPDATE orders SET n = n + 1")
			f.awaitNo(func() string {
				if strings.Count(f.process.errs.String(), "the sink is held, because") < 2 {
					return "no retry has failed"
				}
				return ""
			})
			f.awaitWarning("sink tridentd_out is held")
			f.sql("UPDATE orders SET n = n + 1 WHERE id = 3")
			f.awaitSame("TABLE other", plain)
			f.heals(c.repair)
			f.process.inOrder()
			f.does("replay", "--verify")
		})
	}
}

func TestPostgresRefusedRowStopsARunThatDoesNotFollowTheSchema(t *testing.T) {
	t.Parallel()
	f := newFollowing(t, "")
	f.replace("follow_schema = true", "follow_schema = false")
	f.sql(positiveOut)
	f.launch()
	f.heals()
	f.sql("UPDATE orders SET n = -1 WHERE id = 2")
	if code := f.process.exit(patience); code != 4 {
		t.Errorf("exit %d:\n%s", code, f.process.errs.String())
	}
}

func TestPostgresWiderKeyOfASinkSuspendsNothing(t *testing.T) {
	t.Parallel()
	const plain = "SELECT id, n FROM orders"
	f := newFollowing(t, checkSoon+postgresSinkOf("log", ", changes.op = 'op'", plain))
	f.launch("--listen", "127.0.0.1:0")
	f.heals()
	f.sql("ALTER TABLE log ALTER id TYPE numeric", "ALTER TABLE orders ALTER id TYPE numeric; DELETE FROM orders WHERE id = 4")
	f.awaitNo(f.sinkDifference)
	f.sql("UPDATE orders SET n = n + 1; DELETE FROM orders WHERE id = 3")
	f.awaitNo(f.sinkDifference)

	f.sql("UPDATE orders SET id = 2.5 WHERE id = 2")
	f.awaitWarning("sink tridentd_out is held, because its destination refuses a row")
	f.answers("SELECT id FROM listed", false, "2.5")
	f.sql("ALTER TABLE tridentd_out ALTER id TYPE numeric")
	f.awaitNo(f.sinkDifference)
	f.awaitSame("SELECT id, n FROM log GROUP BY id, n HAVING sum(CASE op WHEN 'insert' THEN 1 ELSE -1 END) <> 0", plain)
	f.process.inOrder()
	f.does("replay", "--verify")
}
