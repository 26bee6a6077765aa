package daemon_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

const wordsOnCluster = `pipeline: words
connections: {kafka: {brokers: BROKERS}}
ledger: {kafka: {lease: 60s}}
cluster: {slots: 2}
sources: {in: {kafka: {topics: [t]}, decode: string}}
streams:
  counts: {from: in, steps: [{group_by: value}, {aggregate: {n: count()}}]}
  total: {from: in, steps: [{aggregate: {n: count()}}]}
sinks: {out: {from: in, fields: [value], file: {dir: out}}}
`

func TestCommandsWorkThroughAWorkerThatIsNotTheMaster(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", "a", "b", "a")
	master := e2e.NewJob(t, b, wordsOnCluster)
	_, plan, _ := master.Command("validate")
	master.Tells(plan, "cluster: slots 2", "exchange total  each slot adds up its own rows", "warning: sink out is on the master's machine")
	if strings.Contains(plan, "exchange counts  runs on one slot") {
		t.Errorf("a keyed aggregate is said to run on one slot:\n%s", plan)
	}

	worker := master.Replica()
	master.Start("--worker", "one")
	master.Await("a commit", func(st *server.Status) bool { return e2e.AllSlotsReady(st) && st.Committed > 0 })
	worker.Start("--worker", "two")
	worker.Await("a slot and the committed offset", func(st *server.Status) bool {
		return e2e.AllSlotsReady(st) &&
			slices.ContainsFunc(st.Cluster.Slots, func(s server.SlotStatus) bool { return s.Worker == "two" }) &&
			len(st.Partitions) == 1 && st.Partitions[0].Committed == 3 && !st.CommittedAt.IsZero()
	})

	// After a stall, a worker reports no master until it hears from it again.
	prints := func(command string, texts ...string) {
		t.Helper()
		last := ""
		worker.Eventually(func() bool {
			code, out, errs := worker.Command(strings.Fields(command)...)
			ok := code == 0 && !slices.ContainsFunc(texts, func(s string) bool { return !strings.Contains(out, s) })
			if !ok && out+errs != last {
				last = out + errs
				t.Logf("%s: exit %d, waiting for %q in\n%s", command, code, texts, last)
			}
			return ok
		})
	}
	worker.Holds("counts", "a,2", "b,1")
	prints("status", "cluster: 2 workers, 2 slots, master one", "worker two (this one)")
	prints("status", "operators are not shown", "send the request to worker one")
	// The slots count the rows and estimate the sizes, and the master adds them up.
	counted := regexp.MustCompile(`(?m)^operator +counts +3 +0 +- +0 +0 +0 +2 +[\d.]+ (Ki)?B `)
	master.Eventually(func() bool {
		_, out, _ := master.Command("status")
		return counted.MatchString(out)
	})
	prints("status --format csv", "in,t,0,3,3,0,")
	prints("lag", "total: lag 0")
	prints("doctor", "tridentd.words.slots-2", "all 2 slots are ready")
	if len(worker.Ledger()) == 0 {
		t.Error("the ledger is empty")
	}

	prints("pause", fmt.Sprintf("is paused at txid %d", master.CommittedTxid()))
	b.Produce("t", "a")
	master.Await("the record that waits", func(st *server.Status) bool {
		return st.Paused && len(st.Partitions) == 1 && st.Partitions[0].Lag == 1 && len(st.InFlight) == 0
	})
	prints("status", "paused until tridentd resume")
	worker.Holds("counts", "a,2", "b,1")
	prints("resume", "has resumed")
	master.AwaitNext(4)
	worker.Await("the end of the pause", func(st *server.Status) bool { return !st.Paused })
}

func TestAClusterIsHeldAndMigratedByTheCommand(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", `{"value":1}`, `{"value":2}`)
	j := e2e.NewJob(t, b, strings.Replace(wordsOnCluster, "decode: string", "decode: json, types: {value: int}", 1))
	p := j.Holding()
	p.AwaitRows("1,1", "2,1")
	b.Produce("t", "bad")
	p.AwaitStop(batch.CodeBadRecord)
	p.AwaitRows("1,1", "2,1") // from the slots' journals
	p.Terminate(4)

	j.Replace("counts: {from: in, steps: [", "counts: {from: in, steps: [{filter: value > 1}, ")
	j.Add("on_bad_record: skip")
	j.HaltsWith(batch.CodePlanChanged).Says("declare").Follow("migrate")
	j.ResumesWith("2,1")
}
