package daemon_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

const shopOnKafka = `pipeline: shop
connections: {kafka: {brokers: BROKERS}}
sources:
  orders: {kafka: {topics: [orders]}, decode: json, types: {id: string, user: string, at: timestamp}, time: {field: at, lateness: 0s}}
  payments: {kafka: {topics: [payments]}, decode: json, types: {order: string, at: timestamp}, time: {field: at, lateness: 0s}}
streams:
  visits:
    from: orders
    steps: [{window: {session: 30m}}, {group_by: user}, {aggregate: {n: count()}}]
  paid:
    from: orders
    steps: [{join: {with: payments, on: {id: order}, within: 1h, as: p}}, {aggregate: {n: count()}}]
`

// Each stage pays the orders of the one before it and extends its sessions, so it needs all of that stage's rows.
func TestSavepointsMoveAPipelineBetweenClusters(t *testing.T) {
	t.Parallel()
	users, slots := 20, []int{0, 3, 2, 0} // 0 is a single process
	if testing.Short() {
		users, slots = 6, []int{0, 2, 0}
	}
	b := e2e.FakeBrokers(t)
	b.Topic("orders", 1)
	b.Topic("payments", 1)
	j := e2e.NewJob(t, b, shopOnKafka)
	succeeds := func(command string, args ...string) {
		t.Helper()
		var out e2e.LockedBuffer
		args = append(append(strings.Fields(command), j.File, "--data", j.Data), args...)
		if code := daemon.Execute(t.Context(), args, &out, &out); code != 0 {
			t.Fatalf("%s: exit %d\n%s", command, code, out.String())
		}
	}
	for stage, n := range slots {
		text := shopOnKafka
		if n > 0 {
			text += fmt.Sprintf("cluster: {slots: %d}\n", n)
		}
		name := fmt.Sprint("stage-", stage)
		if stage > 0 {
			succeeds("savepoint create", "--name", name)
			j.Rewrite(b, text)
			if stage == 2 {
				_, report, _ := j.Command("doctor")
				j.Tells(report, fmt.Sprintf("spread over a cluster of %d slots", slots[1]))
			}
			succeeds("savepoint restore", name, "--replace")
		}
		var orders, payments []string
		for user := range users {
			at := fmt.Sprintf(`"at": "2026-01-01T00:%02d:00Z"`, stage)
			orders = append(orders, fmt.Sprintf(`{"id": "%d-%d", "user": "u%d", %s}`, stage, user, user, at))
			payments = append(payments, fmt.Sprintf(`{"order": "%d-%d", %s}`, stage-1, user, at))
		}
		b.Produce("orders", orders...)
		b.Produce("payments", payments...)
		j.Run(0)

		visits := j.Rows("visits")
		for _, row := range visits {
			if !strings.HasPrefix(row, "2026-01-01T00:00:00Z,") || !strings.HasSuffix(row, fmt.Sprint(",", stage+1)) {
				t.Fatalf("stage %d has the session %s", stage, row)
			}
		}
		if len(visits) != users {
			t.Fatalf("stage %d has %d sessions, want %d", stage, len(visits), users)
		}
		if stage > 0 {
			j.Holds("paid", fmt.Sprint(stage*users))
		}
		if stage >= 2 {
			succeeds("replay", "--verify")
		}
		if stage > 0 {
			succeeds("savepoint remove", name)
		}
	}
	succeeds("reclaim")
	if left := slotsOnDisk(j); len(left) > 0 {
		t.Errorf("a single process keeps the stores of the slots %v", left)
	}
}
