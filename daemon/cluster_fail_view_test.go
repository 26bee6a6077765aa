package daemon_test

import (
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

const pricesOnCluster = `SET connections.kafka.brokers = 'BROKERS';
SET ledger.kafka.lease = '60s';
SET cluster.slots = 2;
SET on_bad_record = 'stop';
CREATE TABLE orders (id bigint PRIMARY KEY, customer text, amount bigint, quantity bigint)
  WITH (connector = 'kafka', topics = 't', format = 'json');
CREATE MATERIALIZED VIEW counts AS SELECT customer AS value, sum(amount / quantity)::int AS n
  FROM orders GROUP BY 1;
`

// awaitFailedView waits until the view counts gives an error with the text, and the status lists it.
func (p *pod) awaitFailedView(text string) {
	p.t.Helper()
	p.j.eventually(func() bool {
		status, body := p.get("/api/v1/states/counts")
		return status == http.StatusConflict && strings.Contains(body, text) && len(p.status().FailedViews) == 1
	})
}

func TestClusterFailsAViewOnEveryWorker(t *testing.T) {
	t.Parallel()
	b := fakeBrokers(t)
	b.topic("t", 1)
	b.produce("t", `{"id":1,"customer":"ann","amount":10,"quantity":2}`)
	dir := t.TempDir()
	j := &job{t: t, name: "shop", dir: dir, file: filepath.Join(dir, "shop.sql"), data: filepath.Join(dir, "data")}
	j.put("shop.sql", strings.Replace(pricesOnCluster, "BROKERS", strings.Join(b.addrs, ","), 1))
	old := j.worker("old")
	old.awaitRows("ann,5")

	j.replace("'stop'", "'fail_view'")
	one, two := j.worker("one"), j.worker("two")
	two.awaitOwners("one", "two")
	var streams []io.Reader
	for _, p := range []*pod{one, two} {
		p.awaitRows("ann,5")
		resp, err := http.Get(p.url + "/api/v1/states/counts/changes")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = resp.Body.Close() })
		streams = append(streams, resp.Body)
	}

	const cause = "view counts: table orders, key 7: amount / quantity: division by zero"
	b.produce("t", `{"id":7,"customer":"bob","amount":30,"quantity":0}`)
	for i, p := range []*pod{one, two} {
		p.awaitFailedView(cause)
		events, err := io.ReadAll(streams[i])
		if err != nil {
			t.Fatal(err)
		}
		j.tells(string(events), "event: failure", cause)
	}
	one.terminate(0) // the failure moves with its slot
	two.awaitOwners("two")
	two.awaitFailedView(cause)
	b.produce("t", `{"id":7,"customer":"bob","amount":30,"quantity":3}`)
	two.awaitRows("ann,5", "bob,10")
	j.eventually(func() bool { return len(two.status().FailedViews) == 0 })

	j.replace("'fail_view'", "'stop'")
	refused := j.worker("refused")
	refused.awaitStop(batch.CodePlanChanged)
	j.tells(refused.status().LastError.Remedy, "SET migration.accept = 'true'")
	j.replace("'stop';", "'stop'; SET migration.name = 'strict'; SET migration.accept = 'true';")
	strict := j.worker("strict")
	strict.awaitOwners("strict")
	b.produce("t", `{"id":8,"customer":"bob","amount":8,"quantity":2}`)
	strict.awaitRows("ann,5", "bob,14")
}

// A read asks the slots for the view's failures, and no slot answers while the store is migrated.
func TestClusterKeepsSessionsThroughAMigration(t *testing.T) {
	t.Parallel()
	b := fakeBrokers(t)
	b.topic("t", 1)
	b.produce("t", `{"id":1,"customer":"ann","amount":10,"quantity":2}`)
	dir := t.TempDir()
	j := &job{t: t, name: "shop", dir: dir, file: filepath.Join(dir, "shop.sql"), data: filepath.Join(dir, "data")}
	j.put("shop.sql", strings.NewReplacer("BROKERS", strings.Join(b.addrs, ","), "'stop'", "'fail_view'").Replace(pricesOnCluster))
	old := j.worker("old")
	old.awaitRows("ann,5")
	old.j.does("pause") // which delays the handover until the session is open

	j.add("SET migration.auto = true; CREATE MATERIALIZED VIEW ids AS SELECT id FROM orders;")
	next := j.worker("next", anyPostgresPort)
	conn := next.j.session()
	old.j.does("resume")
	j.eventually(func() bool {
		got := readAfter(t, conn, "off", "SELECT n FROM counts")
		if conn.IsClosed() {
			t.Fatalf("the session was cut: %s", got)
		}
		return got == "5" && strings.Contains(next.errs.String(), "migration is applied")
	})
	j.lacks(next.errs.String(), "a snapshot is still open")
}
