//go:build realsql

package daemon_test

import (
	"os"
	"strings"
	"testing"
)

// replaceInFile replaces the first occurrence of a text in the pipeline's file.
func (r *replicated) replaceInFile(old, replacement string) {
	r.t.Helper()
	text, err := os.ReadFile(r.file)
	if err != nil {
		r.t.Fatal(err)
	}
	r.tells(string(text), old)
	r.put("shop.sql", strings.Replace(string(text), old, replacement, 1))
}

// awaitStatus waits until the command status prints a text.
func (r *replicated) awaitStatus(text string) {
	r.t.Helper()
	r.until("status says: "+text, func() bool {
		_, out, _ := r.command("status")
		return strings.Contains(out, text)
	})
}

const (
	followSoon  = "SET connections.postgres.follow_schema = true;" + checkSoon
	wholeOrders = "SELECT to_jsonb(o)::text AS doc FROM orders o"
)

func TestPostgresNoticesAColumnThatWholeRowsLack(t *testing.T) {
	t.Parallel()
	const cause = "not declared (extra), so its whole rows lack them in view documents"
	f := newFollowing(t, checkSoon)
	f.addView("documents", wholeOrders)
	f.launch()
	f.heals()
	f.heals("ALTER TABLE ticks ADD unread int")
	f.suspends("ALTER TABLE orders ADD extra int DEFAULT 7", cause)
	f.kill()
	f.examined(1, cause)
	f.launch()
	f.suspends("UPDATE orders SET extra = id", cause)
	f.replaceInFile("memo text,", "memo text, extra int,")
	f.does("reload")
	f.heals()
}

func TestPostgresNoticesANewInheritanceChild(t *testing.T) {
	t.Parallel()
	const cause = "inheritance children, whose rows are missing from view revenue"
	f := &following{replicated: loadedShop(t, followSoon)}
	f.sql("CREATE TABLE old () INHERITS (orders); INSERT INTO old VALUES (99, 'old', 1)")
	f.launch()
	f.answers("TABLE revenue", true, cause)
	f.sql("ALTER TABLE old NO INHERIT orders; UPDATE orders SET amount = 2")
	f.awaitNo(f.difference)
	f.sql("ALTER TABLE old INHERIT orders")
	f.answers("TABLE revenue", true, cause)
	f.kill()
	f.launch()
	f.awaitStatus(cause)
	f.answers("TABLE revenue", true, cause)

	f.declare(followSoon, []string{ordersTable}, "revenue", strings.Replace(revenueByCustomer, "FROM", "FROM ONLY", 1))
	f.does("reload")
	f.awaitNo(f.difference)
}

// Such files have always run, and may mean what they say.
func TestPostgresOnlyWarnsOfWhatAFileLeavesOut(t *testing.T) {
	t.Parallel()
	const change = "ALTER TABLE orders ADD hidden int; CREATE TABLE old () INHERITS (orders)"
	for _, c := range []struct{ settings, before, after string }{{followSoon, change, ""}, {"", "", change}} {
		r := newReplicated(t, createShop+";"+c.before)
		r.declare(c.settings, []string{ordersTable}, "documents", wholeOrders)
		r.run(0)
		r.sql(c.after)
		for _, messages := range []string{r.run(0), r.examined(0)} {
			r.tells(messages, "not declared (hidden)", "missing from view documents")
		}
		r.holds("--sql=SELECT count(*) FROM documents", "30")
	}
}

const (
	boxTypes    = "CREATE TYPE pair AS (a int, b int); CREATE TYPE crate AS (pairs pair[]);"
	boxesTable  = "boxes (id int PRIMARY KEY, c crate)"
	createBoxes = boxTypes + "CREATE TABLE " + boxesTable + "; INSERT INTO boxes VALUES (1, ROW(ARRAY[(1, 2)::pair]))"
	swapField   = "ALTER TYPE pair DROP ATTRIBUTE a, ADD ATTRIBUTE z int"
)

func TestPostgresNoticesOtherFieldsOfAComposite(t *testing.T) {
	t.Parallel()
	f := &following{replicated: newReplicated(t, createBoxes)}
	f.initialize()
	f.replaceInFile("SET timezone", checkSoon+"SET timezone")
	f.addView("seconds", "SELECT ((c).pairs[1]).b, to_jsonb(c)::text AS doc FROM boxes")
	f.launch()
	f.awaitNo(f.difference)
	f.sql(swapField)
	f.answers("TABLE seconds", true, "pair is (b integer, z integer)")
	f.replaceInFile("(a integer, b integer)", "(b integer, z integer)")
	f.does("reload")
	f.awaitNo(f.difference)
	f.sql("ALTER TYPE pair DROP ATTRIBUTE z, ADD ATTRIBUTE z text")
	f.answers("TABLE seconds", true, "pair is (b integer, z text)")
}

func TestPostgresStopsForOtherFieldsOnlyIfAViewReadsThem(t *testing.T) {
	t.Parallel()
	for query, exit := range map[string]int{"SELECT c::text FROM boxes": 0, "SELECT ((c).pairs[1]).b FROM boxes": 2} {
		r := newReplicated(t, createBoxes)
		r.declare("", []string{boxesTable}, "shown", query)
		r.replaceInFile("CREATE TABLE", boxTypes+"CREATE TABLE")
		r.catchesUp()
		r.sql(swapField)
		r.tells(r.run(exit), "pair is (b integer, z integer)")
	}
}
