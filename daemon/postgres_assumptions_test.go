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

const (
	addColumn = "ALTER TABLE orders ADD hidden int"
	addChild  = "CREATE TABLE old () INHERITS (orders)"
)

// The stream shows nothing of a child, and no periodic check happens here.
func TestPostgresShowsAFreshReaderANewInheritanceChild(t *testing.T) {
	t.Parallel()
	for _, read := range []string{"SET tridentd.read_after = 'now'; TABLE revenue", "REFRESH MATERIALIZED VIEW revenue"} {
		r := loadedShop(t, followSchema+checkNever)
		r.sql(addChild, "DROP TABLE old") // the next child does not change the parent's row in pg_class
		r.start(anyPostgresPort)
		reader := r.job.session()
		if _, err := reader.Exec(t.Context(), read); err != nil {
			t.Fatal(err)
		}
		r.sql(addChild, "INSERT INTO old VALUES (99, 'old', 1)")
		if _, err := reader.Exec(t.Context(), read); err == nil || !strings.Contains(err.Error(), "inheritance children") {
			t.Errorf("%s: got %v, want an error about the child", read, err)
		}
	}
}

func TestPostgresNoticesTheOrderOfColumns(t *testing.T) {
	t.Parallel()
	const table = "pairs (id int PRIMARY KEY, g int GENERATED ALWAYS AS (id + 1) STORED, a int, b int)"
	r := newReplicated(t, "CREATE TABLE "+table+"; INSERT INTO pairs VALUES (1, DEFAULT, 3, 4)")
	r.declare("SET migration.auto = true;", []string{table},
		"listed", "SELECT json_agg(p)::text AS doc FROM pairs p",
		"numbered", "SELECT to_jsonb(ROW(p.*))::text AS doc FROM pairs p",
		"single", "SELECT row_to_json(p)::text AS doc FROM pairs p",
		"sorted", "SELECT to_jsonb(p)::text AS doc FROM pairs p")
	r.replaceInFile("a int, b int", "b int, a int")
	for _, messages := range []string{r.run(0), r.examined(0)} {
		r.tells(messages, "order (id, g, a, b)", "another in view listed, view numbered, view single")
		r.lacks(messages, "view sorted")
	}
	r.replaceInFile("b int, a int", "a int, b int")
	r.lacks(r.catchesUp(), "in the order")
	r.sql("ALTER TABLE pairs DROP a, ADD a int")
	r.tells(r.run(2), "order (id, g, b, a)")
}

// Such files have always run, and may mean what they say.
func TestPostgresOnlyWarnsOfWhatAFileLeavesOut(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop+";"+addColumn+";"+addChild)
	for _, settings := range []string{"", followSoon} {
		r.declare(settings, []string{ordersTable}, "documents", wholeOrders)
		for _, messages := range []string{r.run(0), r.examined(0)} {
			r.tells(messages, "not declared (hidden)", "missing from view documents")
		}
		r.holds("--sql=SELECT count(*) FROM documents", "30")
	}

	r.declare("SET connections.postgres.complete = true;", []string{ordersTable}, "documents", wholeOrders)
	r.tells(r.run(2), "not declared (hidden)", "missing from view documents")
	r.replaceInFile("connector = 'postgres'", "connector = 'postgres', complete = false")
	r.run(0)
}

func TestPostgresStopsForWhatAViewWouldMiss(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"VIEW", "MATERIALIZED VIEW"} {
		r := newReplicated(t, createShop)
		r.declare("CREATE "+kind+" documents AS "+wholeOrders+";", []string{ordersTable}, "own", "SELECT id FROM ONLY orders")
		r.catchesUp()
		r.sql(addColumn)
		r.tells(r.run(2), "not declared (hidden)")
		r.sql("ALTER TABLE orders DROP hidden", addChild)
		r.tells(r.run(2), "missing from view documents")
		r.sql("DROP TABLE old; DELETE FROM orders WHERE id = 1")
		r.catchesUp()
	}
}

func TestPostgresNoticesAColumnBetweenInitAndTheFirstRun(t *testing.T) {
	t.Parallel()
	f := &following{replicated: newReplicated(t, createShop+"; CREATE VIEW documents AS "+wholeOrders)}
	f.initialize("--views")
	f.views["documents"] = wholeOrders
	f.sql(addColumn)
	f.examined(1, "not declared (hidden)")
	f.launch()
	f.answers("TABLE documents", true, "not declared (hidden)")
	f.replaceInFile("amount integer", "amount integer, hidden integer")
	f.does("reload")
	f.awaitNo(f.difference)
}

func TestPostgresReloadCorrectsATableBeforeTheSlotExists(t *testing.T) {
	t.Parallel()
	f := &following{replicated: replicatedOn(t, ownLogicalServer(t), createShop+"; CREATE VIEW documents AS "+wholeOrders)}
	f.initialize("--views")
	f.views["documents"] = wholeOrders
	f.sql(addColumn)
	release := f.blockSnapshots()
	f.launch()
	f.answers("TABLE documents", true, "not declared (hidden)")
	f.replaceInFile("amount integer", "amount integer, hidden integer")
	f.does("reload")
	release()
	f.awaitNo(f.difference)
}

// No periodic check and no reader causes a review here, so the stream must notice the change.
func TestPostgresSendsNoMisreadRowToASink(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ value, change string }{
		{"to_jsonb(o)::text FROM orders o", addColumn + "; INSERT INTO orders VALUES (99, 'new', 1, 1)"},
		{"((c).pairs[1]).b FROM boxes", swapField + "; INSERT INTO boxes VALUES (99, ROW(ARRAY[(3, 4)::pair]))"},
	} {
		r := newReplicated(t, createShop+";"+createBoxes)
		sink := "CREATE TABLE sent WITH (connector = 'postgres', table = 'sent', create_table = true) AS SELECT id, " + c.value + ";"
		r.declare(followSchema+checkNever+sink, []string{ordersTable, boxesTable})
		r.replaceInFile("CREATE TABLE", boxTypes+"CREATE TABLE")
		r.run(0)
		f := &following{replicated: r}
		f.launch()
		has := func(id string) bool { return r.sql("SELECT count(*) FROM sent WHERE id = "+id) == "1" }
		r.sql("INSERT INTO orders VALUES (98); INSERT INTO boxes VALUES (98)")
		r.until("the stream has begun", func() bool { return has("98") })
		r.sql(c.change)
		r.until("the change has arrived", func() bool {
			return has("99") || strings.Contains(f.process.errs.String(), "a table is suspended")
		})
		f.kill()
		if has("99") {
			t.Errorf("the sink has a wrong row after %s", c.change)
		}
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

// Fields are found by position, so this file has the right rows.
func TestPostgresRunsWithOtherNamesAndTypesForFields(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createBoxes)
	r.declare(followSoon, []string{boxesTable}, "shown", "SELECT ((c).pairs[1]).b FROM boxes")
	r.replaceInFile("CREATE TABLE", boxTypes+"CREATE TABLE")
	r.replaceInFile("(a int, b int)", "(first text, b smallint)")
	r.tells(r.catchesUp(), "pair is (a integer, b integer)")
}

func TestPostgresStopsForFieldsThatAPlainViewReads(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createBoxes)
	r.declare("CREATE VIEW shown AS SELECT to_jsonb(c) FROM boxes;", []string{boxesTable}, "ids", "SELECT id FROM boxes")
	r.replaceInFile("CREATE TABLE", boxTypes+"CREATE TABLE")
	r.catchesUp()
	r.sql("ALTER TYPE pair RENAME ATTRIBUTE b TO z")
	r.tells(r.run(2), "pair is (a integer, z integer)")
	r.sql("ALTER TYPE pair DROP ATTRIBUTE z, ADD ATTRIBUTE b text")
	r.tells(r.run(2), "pair is (a integer, b text)")
}
