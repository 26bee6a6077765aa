//go:build realsql && unix

package pgviews_test

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestPostgresRestartRefusesAFormerPrimary(t *testing.T) {
	t.Parallel()
	if !testenv.Full() {
		t.Skip("it runs two servers, and is part of scripts/test --full")
	}
	p := newServerPair(t, e2e.CreateShop)
	f := &following{Replicated: p.Replicated}
	p.startStandby()
	p.DeclareShop(e2e.ResyncOnGap)
	p.CatchesUp()
	p.promote()
	swap := func() {
		p.Server.Stop(t)
		p.spare.Start(t)
		p.Server, p.spare = p.spare, p.Server
	}

	t.Log("the run is killed before it has a slot on the new primary")
	release := p.BlockSnapshots()
	f.launch()
	p.AwaitStatus("waits for the end of")
	f.kill()
	release()
	swap()
	p.HaltsWith(batch.CodeChangesMissed).Says("former primary")
	swap()

	t.Log("a run serves the later rows, and waits for the new primary")
	p.SQL("INSERT INTO orders VALUES (99, 'later', 1)")
	f.launch("--until", "caught-up") // the process of the test must not learn of the promotion
	f.process.Exit(e2e.Patience)
	swap()
	p.Examined(1, "former primary")
	f.launch()
	p.AwaitStatus("former primary")
	f.answers("TABLE revenue", false, "later")
	swap()
	p.SQL("DELETE FROM orders WHERE id = 1")
	p.Follows()
	f.kill()

	t.Log("the user gives up the new primary")
	swap()
	p.Resyncs("former primary")
}
