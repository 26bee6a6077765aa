//go:build realsql

package pgtables_test

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestPostgresOnAFullDisk(t *testing.T) {
	if !e2e.InOwnNamespace(t, testenv.PostgresVar+"="+testenv.Postgres(t).URL) {
		return
	}
	r := e2e.NewReplicated(t, e2e.CreateShop)
	r.DeclareShop("")
	ballast, fill := r.OnSmallDevice("128m")
	detach := func() { // in a process of its own, because a store keeps its files open after a failed write
		t.Helper()
		p := r.Spawn("detach")
		if code := p.Exit(e2e.Patience); code != 0 {
			t.Errorf("detach: exit %d", code)
		}
		r.Tells(p.Log.String(), "dropped the replication slot", "will need a resync")
		r.LeavesNothing()
	}
	p := r.Holding()
	r.Follows()
	fill(0)
	r.SQL("UPDATE orders SET amount = 0")
	p.AwaitStop(batch.CodeStoreFull)
	r.Until("the committed rows are served", func() bool {
		_, body := p.Get("/api/v1/states/revenue")
		return strings.Contains(body, "165")
	})
	detach()

	t.Log("the disk has no room for a start either")
	r.FailsWith(batch.CodeStoreFull, "reload")
	r.Removes(ballast)
	r.Does("resync")
	r.Does("reload")
	r.Follows()
	p.Terminate(0)

	r.Slot()
	fill(0)
	detach()
}
