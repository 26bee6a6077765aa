package daemon_test

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

// startSQLDemo runs demo --sql in the job's directory, and waits until it has said what to try.
func startSQLDemo(j *e2e.Job) (log *e2e.LockedBuffer, stop func()) {
	log = &e2e.LockedBuffer{}
	ctx, cancel := context.WithCancel(context.WithoutCancel(j.T.Context()))
	var running sync.WaitGroup
	running.Go(func() {
		args := []string{"demo", "--sql", "--dir", j.Dir, "--rate", "50", "--listen", "127.0.0.1:0", e2e.AnyPostgresPort}
		if exit := daemon.Execute(ctx, args, log, log); exit != 0 || j.T.Failed() {
			j.T.Errorf("demo: exit %d\n%s", exit, log.String())
		}
	})
	end := func() {
		cancel()
		running.Wait()
	}
	j.T.Cleanup(end)
	// A stop gives the batches in flight a fixed time. The pause lets them finish first, however slow the machine is.
	stop = func() {
		client, err := server.Dial(j.Store())
		if err != nil {
			j.T.Fatal(err)
		}
		defer client.Close()
		if _, err := client.Pause(ctx); err != nil {
			j.T.Fatal(err)
		}
		j.Await("the pause", func(st *server.Status) bool { return st.Paused && len(st.InFlight) == 0 })
		end()
	}
	j.Eventually(func() bool { return strings.Contains(log.String(), "the views follow") })
	return log, stop
}

// The test is not parallel. The demo produces by the clock, so a fill catches up only if the pipeline gets enough CPU.
func TestSQLDemoFollowsEditsAndResumes(t *testing.T) {
	j := demoJob(t)
	j.Name, j.File = "shop", filepath.Join(j.Dir, "shop.sql")
	log, stop := startSQLDemo(j)
	j.Await("the address", func(st *server.Status) bool {
		host, port, _ := strings.Cut(st.Postgres.Listen, ":")
		j.Tells(log.String(), "psql -h "+host+" -p "+port+" ", "The console is at http://")
		return true
	})
	j.Eventually(func() bool { return len(j.Rows("orders_by_status")) == 4 })

	conn := j.Session()
	j.Eventually(func() bool { // the orders are random, and only those that are shipped cannot be refunded
		return e2e.ReadAfter(t, conn, "now", "SELECT count(DISTINCT product_id) > 5 FROM orders WHERE status = 'shipped'") == "t"
	})

	// Each query reads one txid, so a view must equal what is computed from the tables.
	for _, query := range []string{
		`SELECT (SELECT sum(revenue) FROM revenue_by_country) =
			(SELECT sum(amount) FROM orders WHERE status IN ('paid', 'shipped'))`,
		`SELECT (SELECT sum(orders) FROM last_5_minutes) = (SELECT count(*) FROM orders)`,
		`SELECT count(*) = 5 FROM best_sellers`,
	} {
		if got := e2e.ReadAfter(t, conn, "now", query); got != "t" {
			t.Errorf("%s: %s", query, got)
		}
	}
	j.Eventually(func() bool { // an order has been deleted
		return e2e.ReadAfter(t, conn, "now", "SELECT count(*) < max(id) FROM orders") == "t"
	})

	text := e2e.FileContents(t, j.File)[""]
	j.Put("shop.sql", regexp.MustCompile(`(?m)^-- (CREATE|  )`).ReplaceAllString(text, "$1"))
	j.Eventually(func() bool { return strings.Contains(log.String(), "top_customers: added") })
	stop()
	j.Lacks(log.String(), "[WARN]", "[ERROR]")
	earlier := j.Rows("orders")

	j.Put("shop.sql", e2e.FileContents(t, j.File)[""]+"CREATE MATERIALIZED VIEW names AS SELECT name FROM products;\n")
	log, stop = startSQLDemo(j)
	j.Await("the added view is filled", func(st *server.Status) bool { return st.Ready })
	conn = j.Session()
	hasGrown := fmt.Sprintf("SELECT count(*) > %d FROM orders", len(earlier)+100)
	j.Eventually(func() bool { return e2e.ReadAfter(t, conn, "now", hasGrown) == "t" })
	stop()
	j.Lacks(log.String(), "[WARN]", "[ERROR]")
	if got := j.Rows("top_customers"); len(got) != 10 {
		t.Errorf("the added view has the rows %q", got)
	}
	if got := j.Rows("names"); len(got) != 10 {
		t.Errorf("the view that was added between the runs has the rows %q", got)
	}
	orders := strings.Join(j.Rows("orders"), "\n") + "\n"
	for _, order := range earlier {
		if strings.Contains(order, "shipped") && !strings.Contains(orders, order+"\n") {
			t.Fatalf("the second run has changed the order %s", order)
		}
	}
}
