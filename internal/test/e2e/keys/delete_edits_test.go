package keys_test

import (
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

const undoesDeletion = "the deletion of keys at txid 2"

// withoutAnn returns a job from whose view revenue ann has been deleted.
func withoutAnn(t *testing.T, views string) *e2e.Job {
	j := withOrders(e2e.SQLJob(t, ordersInSQL+views+revenue))
	stateDelete(j, 0, "revenue", "ann")
	return j
}

func TestNoAutomaticEditUndoesADeletion(t *testing.T) {
	t.Parallel()
	for name, query := range map[string]string{
		"another key column": "SELECT customer, sum(amount) AS total FROM orders GROUP BY customer, item",
		"another expression": "SELECT upper(customer) AS customer, sum(amount) AS total FROM orders GROUP BY 1",
		"a join with kept rows": "SELECT customer, total, n FROM " +
			"(SELECT customer, item, sum(amount) AS total FROM orders GROUP BY 1, 2) AS sums JOIN items USING (item)",
	} {
		t.Run(name, func(t *testing.T) {
			j := withoutAnn(t, "CREATE MATERIALIZED VIEW items AS SELECT item, count(*) AS n FROM orders GROUP BY item;\n")
			j.Replace(revenue, "CREATE MATERIALIZED VIEW revenue AS "+query+";\n")
			refusal := j.ExitsWith(2, "migrate")
			j.Tells(refusal, undoesDeletion, "--rebuild revenue")
			j.Lacks(refusal, "revenue.inputs")
			wantNoTrace(j, "ann")
			j.Tells(j.Succeeds("migrate", "--rebuild", "revenue"), undoesDeletion)
		})
	}
}

func TestARenamedViewKeepsItsDeletion(t *testing.T) {
	t.Parallel()
	j := withoutAnn(t, "")
	j.Replace("VIEW revenue", "VIEW income")
	j.Succeeds("migrate")
	j.Replace("sum(amount)", "sum(amount * 2)")
	j.Tells(j.ExitsWith(2, "migrate"), undoesDeletion, "--accept")
	j.Succeeds("migrate", "--accept")
	j.Holds("income", "bob,2")

	j.Replace("amount * 2", "amount * 3")
	j.Tells(j.ExitsWith(2, "migrate"), "the edit that was accepted")
	j.Tells(j.Succeeds("migrate", "--rebuild", "income"), "may appear in income")
}

func TestANewViewThatMayShowDeletedKeysNeedsADecision(t *testing.T) {
	t.Parallel()
	j := withoutAnn(t, "")
	j.Replace("sum(amount)", "sum(amount * 2)")
	j.Add("CREATE MATERIALIZED VIEW overall AS SELECT sum(total) FROM revenue;")
	j.Lacks(j.Succeeds("migrate"), "warning")
	j.Holds("overall", "4")

	j.Add("CREATE MATERIALIZED VIEW visits AS SELECT customer, count(*) FROM orders GROUP BY customer;")
	const warning = "deleted from revenue (last at txid 2) may appear in visits,"
	j.Tells(j.Succeeds("migrate", "--backfill", "visits", "--dry-run"), warning)
	j.Tells(j.ExitsWith(2, "migrate"), "view visits", "deleted from revenue", "--backfill visits", "--start-empty visits")
	wantNoTrace(j, "ann")
	j.Succeeds("migrate", "--start-empty", "visits")
	wantNoTrace(j, "ann")
}

func TestADeletionFromARemovedViewSaysThatItsRowsAreKept(t *testing.T) {
	t.Parallel()
	j := withOrders(e2e.SQLJob(t, ordersInSQL+revenue+"CREATE MATERIALIZED VIEW n AS SELECT count(*) FROM orders;"))
	j.Replace(revenue, "")
	j.Run(0)
	j.Tells(stateDelete(j, 2, "revenue", "ann"), "its rows are kept", "--drop revenue")
	j.Succeeds("migrate", "--drop", "revenue")
	wantNoTrace(j, "ann")
}

func TestAnEmptyStartNamesWhatKeepsTheKeys(t *testing.T) {
	t.Parallel()
	t.Run("SQL", func(t *testing.T) {
		j := withOrders(e2e.SQLJob(t, ordersInSQL+revenue+"CREATE MATERIALIZED VIEW overall AS SELECT sum(total) FROM revenue;"))
		j.Tells(j.Succeeds("migrate", "--start-empty", "revenue"), "names all of overall, revenue")
		j.Lacks(j.Succeeds("migrate", "--start-empty", "revenue", "--start-empty", "overall"), "warning")
		wantNoTrace(j, "ann")
	})
	t.Run("YAML", func(t *testing.T) {
		j := withOrders(e2e.NewJob(t, nil, shopInYAML+"  of_counts: {from: counts, steps: [{group_by: n}, {aggregate: {keys: count()}}]}\n"))
		j.Tells(j.Succeeds("migrate", "--start-empty", "counts"), "state of_counts may get wrong results, because state counts lacks earlier input")
		j.Succeeds("migrate", "--rebuild", "of_counts")
		j.Holds("of_counts")
	})
}
