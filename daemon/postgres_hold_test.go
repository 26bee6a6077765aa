//go:build realsql

package daemon_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/server"
)

func TestPostgresHeldPipelineIsReloaded(t *testing.T) {
	t.Parallel()
	const notes = "notes (id int PRIMARY KEY)"
	for name, journaled := range map[string]bool{"on a disk": false, "with a journal": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newReplicated(t, createShop+"; CREATE TABLE "+notes)
			settings := checkOften
			if journaled {
				settings += fmt.Sprintf("SET ledger.postgres.url = '%s';", r.url)
			}
			r.declare(settings, []string{ordersTable, notes}, "revenue", revenueByCustomer)
			p := r.holding()
			r.await("the load", func(st *server.Status) bool { return st.Committed > 0 })
			r.sql("DROP TABLE notes")
			p.awaitStop(batch.CodeConfiguration)
			r.until("the committed rows are served", func() bool {
				_, body := p.get("/api/v1/states/revenue")
				return strings.Contains(body, "165")
			})

			r.declare(settings, []string{"orders (id int PRIMARY KEY, customer text, amount int, amuont int)"})
			r.failsWith(batch.CodePlanChanged, "reload").says("no column amuont")
			r.sql("UPDATE orders SET amount = 1")
			r.declare(settings, []string{ordersTable}, "revenue", revenueByCustomer, "ids", "SELECT id FROM orders")
			r.tells(r.does("reload"), "view ids", "runs again")
			r.follows()
			p.awaitReady() // on the same port
			p.terminate(0)
		})
	}
}
