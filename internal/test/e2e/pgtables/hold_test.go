//go:build realsql

package pgtables_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

func TestPostgresHeldPipelineIsReloaded(t *testing.T) {
	t.Parallel()
	const notes = "notes (id int PRIMARY KEY)"
	for name, journaled := range map[string]bool{"on a disk": false, "with a journal": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := e2e.NewReplicated(t, e2e.CreateShop+"; CREATE TABLE "+notes)
			settings := e2e.CheckOften
			if journaled {
				settings += fmt.Sprintf("SET ledger.postgres.url = '%s';", r.URL)
			}
			r.Declare(settings, []string{e2e.OrdersTable, notes}, "revenue", e2e.RevenueByCustomer)
			p := r.Holding()
			r.Await("the load", func(st *server.Status) bool { return st.Committed > 0 })
			r.SQL("DROP TABLE notes")
			p.AwaitStop(batch.CodeConfiguration)
			r.Until("the committed rows are served", func() bool {
				_, body := p.Get("/api/v1/states/revenue")
				return strings.Contains(body, "165")
			})

			r.Declare(settings, []string{"orders (id int PRIMARY KEY, customer text, amount int, amuont int)"})
			r.FailsWith(batch.CodePlanChanged, "reload").Says("no column amuont")
			r.SQL("UPDATE orders SET amount = 1")
			r.Declare(settings, []string{e2e.OrdersTable}, "revenue", e2e.RevenueByCustomer, "ids", "SELECT id FROM orders")
			r.Tells(r.Does("reload"), "view ids", "runs again")
			r.Follows()
			p.AwaitReady() // on the same port
			p.Terminate(0)
		})
	}
}
