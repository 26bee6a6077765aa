//go:build realsql && unix

package pgtables_test

import (
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestPostgresRolloutAndRollback(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop+"; ALTER TABLE orders ADD note text DEFAULT 'n'")
	settings := r.WithJournal("60s")
	withColumn := func(name string) {
		table := strings.Replace(e2e.OrdersTable, ")", ", "+name+" text)", 1)
		r.Declare(settings, []string{table}, "revenue", e2e.RevenueByCustomer, "notes", "SELECT id, "+name+" FROM orders")
	}
	r.DeclareShop(settings)
	old := r.StartReplica()
	r.FollowsOn(old)

	t.Log("a misspelt column stalls the rollout")
	withColumn("noet")
	old.Job.FailsWith(batch.CodePlanChanged, "migrate", "--dry-run").Says("no column noet")
	wrong := r.StartReplica()
	wrong.AwaitStop(batch.CodePlanChanged)
	r.Tells(wrong.Status().LastError.Message, "no column noet")
	old.Terminate(0)
	r.Replica().HaltsWith(batch.CodePlanChanged).Says("no column noet")

	t.Log("the corrected file takes over, and each replica can replay")
	withColumn("note")
	leader := r.StartReplica()
	r.FollowsOn(leader)
	wrong.Job.Does("reload")
	r.SQL("UPDATE orders SET note = 'm' WHERE id < 9")
	r.FollowsOn(wrong)
	for _, j := range []*e2e.Job{leader.Job, wrong.Job, old.Job, r.Replica()} {
		j.Does("replay", "--verify")
	}

	t.Log("a standby reads its client's writes")
	conn := wrong.Job.Session()
	for amount := range 3 {
		r.SQL("SET synchronous_commit = off; UPDATE orders SET amount = " + strconv.Itoa(amount))
		for range 2 { // the second time, no batch follows
			if got := e2e.ReadAfter(t, conn, "now", "SELECT sum(total) FROM revenue"); got != strconv.Itoa(30*amount) {
				t.Errorf("the sum of 30 times %d is %s", amount, got)
			}
		}
	}
	wrong.Terminate(0)

	t.Log("the first file takes over again")
	r.DeclareShop(settings)
	back := r.StartReplica()
	back.AwaitReady()
	leader.Terminate(0)
	r.SQL("ALTER TABLE orders DROP note; UPDATE orders SET amount = 7")
	r.FollowsOn(back)
}

func TestPostgresSlotIsTakenFromAHungLeader(t *testing.T) {
	t.Parallel()
	r := e2e.OwnReplicated(t, e2e.CreateShop+"; ALTER TABLE orders ADD filler text; ALTER TABLE orders ALTER filler SET STORAGE EXTERNAL")
	r.DeclareShop(r.WithJournal("3s"))
	hung := r.StartReplica()
	r.FollowsOn(hung)
	next := r.StartReplica()
	r.FollowsOn(next)
	hung.Signal(syscall.SIGSTOP)
	r.SQL("UPDATE orders SET amount = 0, filler = repeat('x', 400000)") // more than the sockets hold
	r.FollowsOn(next)
	const ended = "still has the replication slot, and is ended"
	r.Tells(next.Log.String(), ended)

	sender := r.SQL("SELECT active_pid FROM " + e2e.OurSlots)
	hung.Signal(syscall.SIGCONT)
	hung.Job.AwaitRole("standby", 0)
	r.SQL("UPDATE orders SET amount = 1")
	r.FollowsOn(hung)
	if now := r.SQL("SELECT active_pid FROM " + e2e.OurSlots); now != sender {
		t.Errorf("process %s had the slot, and now %q has", sender, now)
	}
}
