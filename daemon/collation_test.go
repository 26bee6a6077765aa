package daemon_test

import (
	"path/filepath"
	"testing"
)

func TestAReloadChangesTheCollation(t *testing.T) {
	t.Parallel()
	const (
		byIndex = "SELECT shop FROM revenue ORDER BY shop LIMIT 5"
		inOrder = "SELECT current_setting('lc_collate') || ': ' || string_agg(shop, ',' ORDER BY shop) FROM orders"
	)
	j := shopJob(t)
	j.put("orders.jsonl", lines(`{"id":1,"shop":"Zoe"}`, `{"id":2,"shop":"a z"}`, `{"id":3,"shop":"ann"}`))
	stop := j.start(anyPostgresPort)
	j.awaitNext(4)
	j.removes(filepath.Join(j.dir, "orders.jsonl")) // no edit needs the input
	conn := j.session()
	j.awaitAnswer(conn, inOrder, "C: Zoe,a z,ann")

	j.add("SET lc_collate = 'en-US-x-icu';") // which changes no plan
	j.lacks(j.succeeds("reload"), "view revenue: changed")
	j.awaitAnswer(conn, inOrder, "en-US-x-icu: a z,ann,Zoe")

	j.add("CREATE INDEX ON revenue (shop); CREATE MATERIALIZED VIEW first AS SELECT min(shop) AS shop FROM orders;")
	j.succeeds("reload")
	j.holds("first", "a z")
	j.readsByIndex(byIndex, "a z", "ann", "Zoe")

	j.replace("en-US-x-icu", "en_US.UTF-8")
	j.tells(j.succeeds("reload"), "view first: changed")
	j.holds("first", "ann")
	j.readsByIndex(byIndex, "ann", "a z", "Zoe")

	j.put("orders2.jsonl", lines(`{"id":3,"shop":"Bob"}`))
	j.awaitState("first", "a z")
	j.readsByIndex(byIndex, "a z", "Bob", "Zoe")
	j.tells(j.succeeds("replay", "--verify", "--min-batches", "1"), "equal")
	stop()

	j.replace("SET lc_collate = 'en_US.UTF-8';", "")
	j.succeeds("migrate")
	j.holds("first", "Bob")
	j.readsByIndex(byIndex, "Bob", "Zoe", "a z")
}
