package daemon_test

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

const stallingOnKafka = `pipeline: words
connections: {kafka: {brokers: BROKERS}}
ledger: {kafka: {lease: 60s}}
cluster: {slots: 2}
sources:
  in: {kafka: {topics: [t, u]}, decode: json, types: {at: timestamp}, time: {field: at, lateness: 1m, idle: 24h}}
streams:
  hourly: {from: in, steps: [{window: {tumbling: 1h}}, {aggregate: {n: count()}}]}
`

func TestTheLogAndEveryWorkerNameAPartitionWithOldRecords(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Topic("u", 1)
	b.Produce("t", `{"at": "2024-05-01T12:30:00Z"}`)
	b.Produce("u", `{"at": "2024-05-01T12:10:00Z"}`)
	master := e2e.NewJob(t, b, stallingOnKafka)
	worker := master.Replica()
	process := master.Spawn(master.RunArgs("--worker", "one")...)
	master.AwaitRole("leader", 0)
	worker.Start("--worker", "two")
	master.AwaitNext(2)

	b.Produce("u", `{"at": "2024-05-01T09:10:00Z"}`)
	const cause = "in/u-0 delivers only old records, which are rejected as late"
	master.Eventually(func() bool { return strings.Contains(process.Log.String(), cause+": ") })
	master.Tells(process.Log.String(), "cause=old_records", "correct the event times")
	master.Tells(process.Log.String(), "rejected 1 row so far")
	master.Lacks(process.Log.String(), "out of order")
	master.AwaitWarning(cause)
	if status := master.Succeeds("status"); strings.Count(status, cause) > 1 {
		t.Errorf("status repeats the cause:\n%s", status)
	}
	for _, job := range []*e2e.Job{master, worker} {
		for _, command := range []string{"status", "lag", "doctor"} {
			job.Eventually(func() bool {
				_, out, _ := job.Command(command)
				return strings.Contains(out, cause)
			})
		}
	}
}
