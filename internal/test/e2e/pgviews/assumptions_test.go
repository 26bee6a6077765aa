//go:build realsql

package pgviews_test

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

const (
	followSoon  = "SET connections.postgres.follow_schema = true;" + checkSoon
	incomplete  = "SET connections.postgres.complete = false;"
	wholeOrders = "SELECT to_jsonb(o)::text AS doc FROM orders o"
)

func TestPostgresNoticesAColumnThatWholeRowsLack(t *testing.T) {
	t.Parallel()
	const cause = "not declared (extra), so its whole rows lack them in view documents"
	f := newFollowing(t, checkSoon)
	f.AddView("documents", wholeOrders)
	f.launch()
	f.heals()
	f.heals("ALTER TABLE ticks ADD unread int")
	f.suspends("ALTER TABLE orders ADD extra int DEFAULT 7", cause)
	f.kill()
	f.Examined(1, cause)
	f.launch()
	f.suspends("UPDATE orders SET extra = id", cause)
	f.ReplaceInFile("memo text,", "memo text, extra int,")
	f.Does("reload")
	f.heals()
}

func TestPostgresNoticesANewInheritanceChild(t *testing.T) {
	t.Parallel()
	const cause = "inheritance children, whose rows are missing from view revenue"
	f := &following{Replicated: e2e.LoadedShop(t, followSoon)}
	f.SQL("CREATE TABLE old () INHERITS (orders); INSERT INTO old VALUES (99, 'old', 1)")
	f.launch()
	f.answers("TABLE revenue", true, cause)
	f.SQL("ALTER TABLE old NO INHERIT orders; UPDATE orders SET amount = 2")
	f.awaitNo(f.Difference)
	f.SQL("ALTER TABLE old INHERIT orders")
	f.answers("TABLE revenue", true, cause)
	f.kill()
	f.launch()
	f.AwaitStatus(cause)
	f.answers("TABLE revenue", true, cause)

	f.Declare(followSoon, []string{e2e.OrdersTable}, "revenue", strings.Replace(e2e.RevenueByCustomer, "FROM", "FROM ONLY", 1))
	f.Does("reload")
	f.awaitNo(f.Difference)
}

const (
	addColumn = "ALTER TABLE orders ADD hidden int"
	addChild  = "CREATE TABLE old () INHERITS (orders)"
)

// The stream shows nothing of a child, and no periodic check happens here.
func TestPostgresShowsAFreshReaderANewInheritanceChild(t *testing.T) {
	t.Parallel()
	for _, read := range []string{"SET tridentd.read_after = 'now'; TABLE revenue", "REFRESH MATERIALIZED VIEW revenue"} {
		r := e2e.LoadedShop(t, followSchema+e2e.CheckNever)
		r.SQL(addChild, "DROP TABLE old") // the next child does not change the parent's row in pg_class
		r.Start(e2e.AnyPostgresPort)
		reader := r.Job.Session()
		if _, err := reader.Exec(t.Context(), read); err != nil {
			t.Fatal(err)
		}
		r.SQL(addChild, "INSERT INTO old VALUES (99, 'old', 1)")
		if _, err := reader.Exec(t.Context(), read); err == nil || !strings.Contains(err.Error(), "inheritance children") {
			t.Errorf("%s: got %v, want an error about the child", read, err)
		}
	}
}

func TestPostgresNoticesTheOrderOfColumns(t *testing.T) {
	t.Parallel()
	const table = "pairs (id int PRIMARY KEY, g int GENERATED ALWAYS AS (id + 1) STORED, a int, b int)"
	r := e2e.NewReplicated(t, "CREATE TABLE "+table+"; INSERT INTO pairs VALUES (1, DEFAULT, 3, 4)")
	r.Declare(incomplete+"SET migration.auto = true;", []string{table},
		"listed", "SELECT json_agg(p)::text AS doc FROM pairs p",
		"numbered", "SELECT to_jsonb(ROW(p.*))::text AS doc FROM pairs p",
		"single", "SELECT row_to_json(p)::text AS doc FROM pairs p",
		"sorted", "SELECT to_jsonb(p)::text AS doc FROM pairs p")
	r.ReplaceInFile("a int, b int", "b int, a int")
	for _, messages := range []string{r.Run(0), r.Examined(0)} {
		r.Tells(messages, "order (id, g, a, b)", "another in view listed, view numbered, view single")
		r.Lacks(messages, "view sorted")
	}
	r.ReplaceInFile("b int, a int", "a int, b int")
	r.Lacks(r.CatchesUp(), "in the order")
	r.SQL("ALTER TABLE pairs DROP a, ADD a int")
	r.Tells(r.Run(2), "order (id, g, b, a)")
}

func TestPostgresRefusesWhatAFileLeavesOutUnlessThatIsMeant(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop+";"+addColumn+";"+addChild)
	r.Declare("", []string{e2e.OrdersTable}, "documents", wholeOrders)
	r.Refused(2, "not declared (hidden)", "missing from view documents", "set complete to false for the table")
	r.ReplaceInFile("connector = 'postgres'", "connector = 'postgres', complete = false")
	r.Run(0)

	for _, settings := range []string{"", followSoon} {
		r.Declare(incomplete+settings, []string{e2e.OrdersTable}, "documents", wholeOrders)
		for _, messages := range []string{r.Run(0), r.Examined(0)} {
			r.Tells(messages, "not declared (hidden)", "missing from view documents")
		}
		r.Holds("--sql=SELECT count(*) FROM documents", "30")
	}
}

func TestPostgresStopsForWhatAViewWouldMiss(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"VIEW", "MATERIALIZED VIEW"} {
		r := e2e.NewReplicated(t, e2e.CreateShop)
		r.Declare("CREATE "+kind+" documents AS "+wholeOrders+";", []string{e2e.OrdersTable}, "own", "SELECT id FROM ONLY orders")
		r.CatchesUp()
		r.SQL(addColumn)
		r.Tells(r.Run(2), "not declared (hidden)")
		r.SQL("ALTER TABLE orders DROP hidden", addChild)
		r.Tells(r.Run(2), "missing from view documents")
		r.SQL("DROP TABLE old; DELETE FROM orders WHERE id = 1")
		r.CatchesUp()
	}
}

func TestPostgresNoticesAColumnBetweenInitAndTheFirstRun(t *testing.T) {
	t.Parallel()
	f := &following{Replicated: e2e.NewReplicated(t, e2e.CreateShop+"; CREATE VIEW documents AS "+wholeOrders)}
	f.Initialize("--views")
	f.Views["documents"] = wholeOrders
	f.SQL(addColumn)
	f.Examined(1, "not declared (hidden)")
	f.launch()
	f.answers("TABLE documents", true, "not declared (hidden)")
	f.ReplaceInFile("amount integer", "amount integer, hidden integer")
	f.Does("reload")
	f.awaitNo(f.Difference)
}

func TestPostgresReloadCorrectsATableBeforeTheSlotExists(t *testing.T) {
	t.Parallel()
	f := &following{Replicated: e2e.OwnReplicated(t, e2e.CreateShop+"; CREATE VIEW documents AS "+wholeOrders)}
	f.Initialize("--views")
	f.Views["documents"] = wholeOrders
	f.SQL(addColumn)
	release := f.BlockSnapshots()
	f.launch()
	f.answers("TABLE documents", true, "not declared (hidden)")
	f.ReplaceInFile("amount integer", "amount integer, hidden integer")
	f.Does("reload")
	release()
	f.awaitNo(f.Difference)
}

// No periodic check and no reader causes a review here, so the stream must notice the change.
func TestPostgresSendsNoMisreadRowToASink(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ value, change string }{
		{"to_jsonb(o)::text FROM orders o", addColumn + "; INSERT INTO orders VALUES (99, 'new', 1, 1)"},
		{"((c).pairs[1]).b FROM boxes", swapField + "; INSERT INTO boxes VALUES (99, ROW(ARRAY[(3, 4)::pair]))"},
	} {
		r := e2e.NewReplicated(t, e2e.CreateShop+";"+createBoxes)
		sink := "CREATE TABLE sent WITH (connector = 'postgres', table = 'sent', create_table = true) AS SELECT id, " + c.value + ";"
		r.Declare(followSchema+e2e.CheckNever+sink, []string{e2e.OrdersTable, boxesTable})
		r.ReplaceInFile("CREATE TABLE", boxTypes+"CREATE TABLE")
		r.Run(0)
		f := &following{Replicated: r}
		f.launch()
		has := func(id string) bool { return r.SQL("SELECT count(*) FROM sent WHERE id = "+id) == "1" }
		r.SQL("INSERT INTO orders VALUES (98); INSERT INTO boxes VALUES (98)")
		r.Until("the stream has begun", func() bool { return has("98") })
		r.SQL(c.change)
		r.Until("the change has arrived", func() bool {
			return has("99") || strings.Contains(f.process.Log.String(), "a table is suspended")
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
	f := &following{Replicated: e2e.NewReplicated(t, createBoxes)}
	f.Initialize()
	f.ReplaceInFile("SET timezone", checkSoon+"SET timezone")
	f.AddView("seconds", "SELECT ((c).pairs[1]).b, to_jsonb(c)::text AS doc FROM boxes")
	f.launch()
	f.awaitNo(f.Difference)
	f.SQL(swapField)
	f.answers("TABLE seconds", true, "pair is (b integer, z integer)")
	f.ReplaceInFile("(a integer, b integer)", "(b integer, z integer)")
	f.Does("reload")
	f.awaitNo(f.Difference)
	f.SQL("ALTER TYPE pair DROP ATTRIBUTE z, ADD ATTRIBUTE z text")
	f.answers("TABLE seconds", true, "pair is (b integer, z text)")
}

func TestPostgresStopsForOtherFieldsOnlyIfAViewReadsThem(t *testing.T) {
	t.Parallel()
	for query, exit := range map[string]int{"SELECT c::text FROM boxes": 0, "SELECT ((c).pairs[1]).b FROM boxes": 2} {
		r := e2e.NewReplicated(t, createBoxes)
		r.Declare("", []string{boxesTable}, "shown", query)
		r.ReplaceInFile("CREATE TABLE", boxTypes+"CREATE TABLE")
		r.CatchesUp()
		r.SQL(swapField)
		r.Tells(r.Run(exit), "pair is (b integer, z integer)")
	}
}

// Fields are found by position, so this file has the right rows.
func TestPostgresRunsWithOtherNamesAndTypesForFields(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, createBoxes)
	r.Declare(incomplete+followSoon, []string{boxesTable}, "shown", "SELECT ((c).pairs[1]).b FROM boxes")
	r.ReplaceInFile("CREATE TABLE", boxTypes+"CREATE TABLE")
	r.ReplaceInFile("(a int, b int)", "(first text, b smallint)")
	r.Tells(r.CatchesUp(), "pair is (a integer, b integer)")
}

func TestPostgresStopsForFieldsThatAPlainViewReads(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, createBoxes)
	r.Declare("CREATE VIEW shown AS SELECT to_jsonb(c) FROM boxes;", []string{boxesTable}, "ids", "SELECT id FROM boxes")
	r.ReplaceInFile("CREATE TABLE", boxTypes+"CREATE TABLE")
	r.CatchesUp()
	r.SQL("ALTER TYPE pair RENAME ATTRIBUTE b TO z")
	r.Tells(r.Run(2), "pair is (a integer, z integer)")
	r.SQL("ALTER TYPE pair DROP ATTRIBUTE z, ADD ATTRIBUTE b text")
	r.Tells(r.Run(2), "pair is (a integer, b text)")
}
