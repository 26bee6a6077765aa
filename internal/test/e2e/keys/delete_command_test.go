package keys_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

const revenue = "CREATE MATERIALIZED VIEW revenue AS SELECT customer, sum(amount) AS total FROM orders GROUP BY customer;\n"

// withOrders runs a job over an order of ann and one of bob.
func withOrders(j *e2e.Job) *e2e.Job {
	appendOrders(j, orderOf("ann", 1), orderOf("bob", 2))
	j.Run(0)
	return j
}

func TestRefusalsNameTheStateUpstream(t *testing.T) {
	t.Parallel()
	j := withOrders(e2e.SQLJob(t, shopInSQL+`CREATE MATERIALIZED VIEW names AS SELECT DISTINCT customer FROM orders;
CREATE MATERIALIZED VIEW mean AS SELECT max(n) FROM (SELECT min(amount) AS n FROM orders GROUP BY customer) AS each;`))
	stop := j.Start()
	j.AwaitNext(4)
	for _, c := range [][]string{
		{"delete the keys from revenue", "large", "ann"},
		{"delete the keys from revenue", "overall", "ann"},
		{"delete the keys from latest or from revenue", "joined", "ann"},
		{"filter the key out", "names", "ann"},
		{"filter the key out", "orders", "ann"},
		{"did you mean revenue?", "revenu", "ann"},
		{"one value for each key column of view revenue: who", "revenue", "ann", "bob"},
		{"either the values of one key or --keys", "revenue"},
	} {
		j.Tells(stateDelete(j, 2, c[1:]...), c[0])
	}
	j.Tells(j.Must(2, "state", "delete", "revenue", "ann"), "--yes")
	j.Holds("revenue", "ann,1,1", "bob,2,1")

	advice := stateDelete(j, 2, "mean", "bob")
	j.Tells(advice, "has the key (customer)")
	stateDelete(j, 0, regexp.MustCompile(`groups\.\w+`).FindString(advice), "bob")
	j.Holds("mean", "1")
	stop()

	yaml := withOrders(e2e.NewJob(t, nil, shopInYAML))
	j.Tells(stateDelete(yaml, 2, "of_recent", "ann"), "delete the keys from recent")
	program := withOrders(shopJobInGo()(t))
	j.Tells(stateDelete(program, 2, "of_accounts", "true"), "delete the keys from accounts")
	j.Tells(stateDelete(program, 2, "accounts.timers", "ann"), "delete the keys from accounts")
}

func TestAViewTakesKeysInItsOwnOrder(t *testing.T) {
	t.Parallel()
	j := withOrders(e2e.SQLJob(t, ordersInSQL+`
CREATE MATERIALIZED VIEW pairs AS SELECT amount, upper(customer) AS who, count(*) FROM orders GROUP BY 2, 1;
CREATE MATERIALIZED VIEW twins AS SELECT upper(customer) AS who, amount, count(*) FROM orders GROUP BY 1, 2;`))
	j.Tells(stateDelete(j, 2, "pairs", "ANN", "1"), `"ANN" is not an integer`)
	j.Put("keys.csv", "1,ANN\n2,ANN\n")
	j.Tells(stateDelete(j, 0, "pairs", "--keys", filepath.Join(j.Dir, "keys.csv")),
		"1 of 2", `no row has the key ["2" "ANN"]`, "also deleted for twins")
	j.Holds("pairs", "2,BOB,1")
	j.Tells(j.Succeeds("ledger"), "delete keys from pairs")
	j.Replace("FROM orders GROUP BY 2, 1", "FROM orders WHERE amount > 0 GROUP BY 1, 2")
	j.Succeeds("migrate", "--rebuild", "pairs")
	j.Holds("pairs", "2,BOB,1")
	j.Holds("twins", "BOB,2,1")
}

func TestADeletionReadsNoInputAndMigratesNothing(t *testing.T) {
	t.Parallel()
	j := withOrders(e2e.SQLJob(t, "SET migration.auto = true;\n"+ordersInSQL+revenue))
	appendOrders(j, orderOf("ann", 10))
	stateDelete(j, 0, "revenue", "ann")
	j.Holds("revenue", "bob,2")

	stop := j.Start()
	j.AwaitNext(3)
	j.Succeeds("pause")
	appendOrders(j, orderOf("bob", 20))
	stateDelete(j, 0, "revenue", "bob")
	j.Holds("revenue", "ann,10")
	j.Succeeds("resume")
	j.AwaitState("revenue", "ann,10", "bob,20")
	stop()

	j.Add("CREATE MATERIALIZED VIEW overall AS SELECT sum(total) FROM revenue;")
	j.Tells(j.Must(1, "state", "delete", "revenue", "ann", "--yes"), "run or migrate it first")
	j.Succeeds("migrate")
	stateDelete(j, 0, "revenue", "ann")
	j.Holds("overall", "20")
}

// trimPastDeletion makes a ledger that keeps one batch lose its last entry. The ledger is trimmed up to a base snapshot,
// and a new one is due two batches after the previous one.
func trimPastDeletion(j *e2e.Job) {
	withOrders(withOrders(j))
	j.Run(0) // a run may apply the retention before its batch commits, so only this one is sure to see both batches
}

func TestARebuildRepeatsADeletionOrSaysThatItCannot(t *testing.T) {
	t.Parallel()
	const lost = "the deletion of keys at txid 2"
	t.Run("SQL", func(t *testing.T) {
		j := withOrders(e2e.SQLJob(t, ordersInSQL+revenue))
		stateDelete(j, 0, "revenue", "ann")
		j.Replace("sum(amount)", "sum(amount * 2)")
		j.Lacks(j.Succeeds("migrate", "--rebuild", "revenue"), lost)
		j.Holds("revenue", "bob,4")
		j.Replace("GROUP BY customer", "GROUP BY customer, item")
		j.Tells(j.Succeeds("migrate", "--rebuild", "revenue", "--dry-run"), lost)
		j.Tells(j.Succeeds("migrate", "--rebuild", "revenue"), lost)
	})
	const returns = "the keys that were deleted from it (first at txid 2) return"
	t.Run("trimmed ledger", func(t *testing.T) {
		j := withOrders(e2e.NewJob(t, nil, shopInYAML+"ledger: {retention: {batches: 1}}\n"))
		stateDelete(j, 0, "counts", "ann")
		trimPastDeletion(j)
		j.Replace("  counts:", "  tallies:")
		j.Succeeds("migrate", "--rename", "counts=tallies")
		j.Tells(j.ExitsWith(2, "migrate", "--rebuild", "tallies"), "for tallies, "+returns)
		j.Tells(j.Succeeds("migrate", "--rebuild", "tallies", "--from-input", "--dry-run"), "for tallies, "+returns)
		j.Tells(j.Succeeds("migrate", "--rebuild", "tallies", "--from-input"), "deletions of keys", "for tallies, "+returns)
		other := j.Succeeds("migrate", "--rebuild", "lists", "--from-input")
		j.Lacks(other, returns)
		j.Tells(other, "deleted from tallies (first at txid 2) may appear in lists")
	})
	t.Run("trimmed ledger in SQL", func(t *testing.T) {
		j := withOrders(e2e.SQLJob(t, "SET ledger.retention.batches = 1;\n"+ordersInSQL+revenue))
		stateDelete(j, 0, "revenue", "ann")
		trimPastDeletion(j)
		j.Replace("VIEW revenue", "VIEW income")
		j.Succeeds("migrate")
		j.Replace("sum(amount)", "sum(amount * 2)")
		j.Tells(j.Succeeds("migrate", "--rebuild", "income", "--from-input"), "for income, "+returns)
	})
	const sameValues = "at txid 2 is repeated with the same values"
	t.Run("computed key in YAML", func(t *testing.T) {
		j := withOrders(e2e.NewJob(t, nil, strings.Replace(shopInYAML, "{item: string", "{customer: string, item: string", 1)))
		stateDelete(j, 0, "counts", "ann")
		j.Lacks(j.Succeeds("migrate", "--rebuild", "counts"), sameValues)
		j.Replace("[{group_by: customer}", "[{set: {customer: upper(customer)}}, {group_by: customer}")
		j.Tells(j.Succeeds("migrate", "--rebuild", "counts", "--dry-run"), sameValues)
		j.Succeeds("migrate", "--accept")
		j.Tells(j.Succeeds("migrate", "--rebuild", "counts"), sameValues)
		j.Holds("counts", "ANN,1", "BOB,1")
	})
	t.Run("computed key in Go", func(t *testing.T) {
		j, edit := goJob(t, 0)
		groupBy := func(key func(order) string) {
			edit(func(orders engine.Stream[order]) {
				engine.Aggregate(engine.GroupBy(orders, key, "customer"), "sums", folded)
			})
		}
		groupBy(customerOf)
		stateDelete(withOrders(j), 0, "sums", "ann")
		groupBy(func(o order) string { return strings.ToUpper(o.Customer) })
		j.Tells(j.Succeeds("migrate", "--rebuild", "sums"), sameValues)
	})
	t.Run("YAML", func(t *testing.T) {
		j := withOrders(e2e.NewJob(t, nil, shopInYAML))
		stateDelete(j, 0, "counts", "ann")
		j.Replace("  counts:", "  tallies:")
		j.Succeeds("migrate", "--rename", "counts=tallies")
		j.Lacks(j.Succeeds("migrate", "--rebuild", "tallies", "--from-input"), lost)
		j.Holds("tallies", "bob,1")
		j.Replace("group_by: customer", "group_by: item")
		j.Tells(j.Succeeds("migrate", "--rebuild", "tallies"), lost)
	})
}

func TestARepeatedChangeEventDoesNotRestoreItsRow(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, `pipeline: shop
sources:
  events: {file: {paths: [events.jsonl]}, decode: debezium, types: {id: int, name: string}}
states:
  people: {latest: {from: events, key: id}}
  mirrored: {latest: {from: events, key: id, remove: name == ""}}
streams:
  of_people: {from: people, steps: [{aggregate: {n: count()}}]}
  of_mirrored: {from: mirrored, steps: [{aggregate: {n: count()}}]}
`)
	event := func(lsn, id int, name string) string {
		return fmt.Sprintf(`{"op":"c","after":{"id":%d,"name":%q},"source":{"connector":"postgresql","lsn":%d,"txId":%[3]d}}`+"\n", id, name, lsn)
	}
	first := event(10, 1, "annabel") + event(20, 2, "bob")
	j.Put("events.jsonl", first)
	j.Run(0)
	stateDelete(j, 0, "people", "1")
	stateDelete(j, 0, "mirrored", "1")
	j.Put("events.jsonl", first+first)
	j.Run(0)
	wantNoTrace(j, "annabel")
	j.Put("events.jsonl", first+first+event(30, 1, "cy"))
	j.Run(0)
	for _, name := range []string{"people", "mirrored"} {
		j.Holds(name, "1,cy", "2,bob")
		j.Holds("of_"+name, "2")
	}
	verify(j)
}
