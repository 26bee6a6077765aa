package daemon_test

import (
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestAReloadChangesTheCollation(t *testing.T) {
	t.Parallel()
	const (
		byIndex = "SELECT shop FROM revenue ORDER BY shop LIMIT 5"
		inOrder = "SELECT current_setting('lc_collate') || ': ' || string_agg(shop, ',' ORDER BY shop) FROM orders"
	)
	j := e2e.ShopJob(t)
	j.Put("orders.jsonl", e2e.Lines(`{"id":1,"shop":"Zoe"}`, `{"id":2,"shop":"a z"}`, `{"id":3,"shop":"ann"}`))
	stop := j.Start(e2e.AnyPostgresPort)
	j.AwaitNext(4)
	j.Removes(filepath.Join(j.Dir, "orders.jsonl")) // no edit needs the input
	conn := j.Session()
	j.AwaitAnswer(conn, inOrder, "C: Zoe,a z,ann")

	j.Add("SET lc_collate = 'en-US-x-icu';") // which changes no plan
	j.Lacks(j.Succeeds("reload"), "view revenue: changed")
	j.AwaitAnswer(conn, inOrder, "en-US-x-icu: a z,ann,Zoe")

	j.Add("CREATE INDEX ON revenue (shop); CREATE MATERIALIZED VIEW first AS SELECT min(shop) AS shop FROM orders;")
	j.Succeeds("reload")
	j.Holds("first", "a z")
	readsByIndex(j, byIndex, "a z", "ann", "Zoe")

	j.Replace("en-US-x-icu", "en_US.UTF-8")
	j.Tells(j.Succeeds("reload"), "view first: changed")
	j.Holds("first", "ann")
	readsByIndex(j, byIndex, "ann", "a z", "Zoe")

	j.Put("orders2.jsonl", e2e.Lines(`{"id":3,"shop":"Bob"}`))
	j.AwaitState("first", "a z")
	readsByIndex(j, byIndex, "a z", "Bob", "Zoe")
	j.Tells(j.Succeeds("replay", "--verify", "--min-batches", "1"), "equal")
	stop()

	j.Replace("SET lc_collate = 'en_US.UTF-8';", "")
	j.Succeeds("migrate")
	j.Holds("first", "Bob")
	readsByIndex(j, byIndex, "Bob", "Zoe", "a z")
}
