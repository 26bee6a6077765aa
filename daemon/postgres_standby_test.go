//go:build realsql && unix

package daemon_test

import (
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/server"
)

// withJournal returns the settings of a pipeline that has standbys.
func (r *replicated) withJournal(lease string) string {
	return fmt.Sprintf("SET ledger.postgres.url = '%s'; SET ledger.postgres.lease = '%s'; SET migration.auto = true;", r.url, lease)
}

// startReplica starts the file as it is now, on an empty directory.
func (r *replicated) startReplica() *pod {
	r.t.Helper()
	return r.replica().holding("--standby", anyPostgresPort)
}

// followsOn is follows for one replica.
func (r *replicated) followsOn(p *pod) {
	r.t.Helper()
	p.j.await("the load", func(st *server.Status) bool { return st.Committed > 0 })
	there := *r
	there.job = p.j
	there.follows()
}

func TestPostgresRolloutAndRollback(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop+"; ALTER TABLE orders ADD note text DEFAULT 'n'")
	settings := r.withJournal("60s")
	withColumn := func(name string) {
		table := strings.Replace(ordersTable, ")", ", "+name+" text)", 1)
		r.declare(settings, []string{table}, "revenue", revenueByCustomer, "notes", "SELECT id, "+name+" FROM orders")
	}
	r.declareShop(settings)
	old := r.startReplica()
	r.followsOn(old)

	t.Log("a misspelt column stalls the rollout")
	withColumn("noet")
	old.j.failsWith(batch.CodePlanChanged, "migrate", "--dry-run").says("no column noet")
	wrong := r.startReplica()
	wrong.awaitStop(batch.CodePlanChanged)
	r.tells(wrong.status().LastError.Message, "no column noet")
	old.terminate(0)
	r.replica().haltsWith(batch.CodePlanChanged).says("no column noet")

	t.Log("the corrected file takes over, and each replica can replay")
	withColumn("note")
	leader := r.startReplica()
	r.followsOn(leader)
	wrong.j.does("reload")
	r.sql("UPDATE orders SET note = 'm' WHERE id < 9")
	r.followsOn(wrong)
	for _, j := range []*job{leader.j, wrong.j, old.j, r.replica()} {
		j.does("replay", "--verify")
	}

	t.Log("a standby reads its client's writes")
	conn := wrong.j.session()
	for amount := range 3 {
		r.sql("SET synchronous_commit = off; UPDATE orders SET amount = " + strconv.Itoa(amount))
		for range 2 { // the second time, no batch follows
			if got := readAfter(t, conn, "now", "SELECT sum(total) FROM revenue"); got != strconv.Itoa(30*amount) {
				t.Errorf("the sum of 30 times %d is %s", amount, got)
			}
		}
	}
	wrong.terminate(0)

	t.Log("the first file takes over again")
	r.declareShop(settings)
	back := r.startReplica()
	back.awaitReady()
	leader.terminate(0)
	r.sql("ALTER TABLE orders DROP note; UPDATE orders SET amount = 7")
	r.followsOn(back)
}

func TestPostgresSlotIsTakenFromAHungLeader(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop+"; ALTER TABLE orders ADD filler text; ALTER TABLE orders ALTER filler SET STORAGE EXTERNAL")
	r.declareShop(r.withJournal("3s"))
	hung := r.startReplica()
	r.followsOn(hung)
	next := r.startReplica()
	r.followsOn(next)
	hung.signal(syscall.SIGSTOP)
	r.sql("UPDATE orders SET amount = 0, filler = repeat('x', 400000)") // more than the sockets hold
	r.followsOn(next)
	const ended = "still has the replication slot, and is ended"
	r.tells(next.errs.String(), ended)

	sender := r.sql("SELECT active_pid FROM " + ourSlots)
	hung.signal(syscall.SIGCONT)
	hung.j.awaitRole("standby", 0)
	r.sql("UPDATE orders SET amount = 1")
	r.followsOn(hung)
	if now := r.sql("SELECT active_pid FROM " + ourSlots); now != sender {
		t.Errorf("process %s had the slot, and now %q has", sender, now)
	}
}
