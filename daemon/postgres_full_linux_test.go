//go:build realsql

package daemon_test

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestPostgresOnAFullDisk(t *testing.T) {
	if !inOwnNamespace(t, testenv.PostgresVar+"="+testenv.Postgres(t).URL) {
		return
	}
	r := newReplicated(t, createShop)
	r.declareShop("")
	ballast, fill := r.onSmallDevice("128m")
	detach := func() { // in a process of its own, because a store keeps its files open after a failed write
		t.Helper()
		p := r.spawn("detach")
		if code := p.exit(patience); code != 0 {
			t.Errorf("detach: exit %d", code)
		}
		r.tells(p.errs.String(), "dropped the replication slot", "will need a resync")
		r.leavesNothing()
	}
	p := r.holding()
	r.follows()
	fill(0)
	r.sql("UPDATE orders SET amount = 0")
	p.awaitStop(batch.CodeStoreFull)
	r.until("the committed rows are served", func() bool {
		_, body := p.get("/api/v1/states/revenue")
		return strings.Contains(body, "165")
	})
	detach()

	t.Log("the disk has no room for a start either")
	r.failsWith(batch.CodeStoreFull, "reload")
	r.removes(ballast)
	r.does("resync")
	r.does("reload")
	r.follows()
	p.terminate(0)

	r.slot()
	fill(0)
	detach()
}
