package daemon_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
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

func allSlotsReady(st *server.Status) bool {
	c := st.Cluster
	return st.Ready && c != nil && c.Master != "" &&
		!slices.ContainsFunc(c.Slots, func(s server.SlotStatus) bool { return s.Phase != "ready" })
}

func TestCommandsWorkThroughAWorkerThatIsNotTheMaster(t *testing.T) {
	t.Parallel()
	b := fakeBrokers(t)
	b.topic("t", 1)
	b.produce("t", "a", "b", "a")
	master := newJob(t, b, wordsOnCluster)
	_, plan, _ := master.command("validate")
	master.tells(plan, "cluster: slots 2", "exchange total  each slot adds up its own rows", "warning: sink out is on the master's machine")
	if strings.Contains(plan, "exchange counts  runs on one slot") {
		t.Errorf("a keyed aggregate is said to run on one slot:\n%s", plan)
	}

	worker := master.replica()
	master.start("--worker", "one")
	master.await("a commit", func(st *server.Status) bool { return allSlotsReady(st) && st.Committed > 0 })
	worker.start("--worker", "two")
	worker.await("a slot and the committed offset", func(st *server.Status) bool {
		return allSlotsReady(st) &&
			slices.ContainsFunc(st.Cluster.Slots, func(s server.SlotStatus) bool { return s.Worker == "two" }) &&
			len(st.Partitions) == 1 && st.Partitions[0].Committed == 3 && !st.CommittedAt.IsZero()
	})

	// After a stall, a worker reports no master until it hears from it again.
	prints := func(command string, texts ...string) {
		t.Helper()
		last := ""
		worker.eventually(func() bool {
			code, out, errs := worker.command(strings.Fields(command)...)
			ok := code == 0 && !slices.ContainsFunc(texts, func(s string) bool { return !strings.Contains(out, s) })
			if !ok && out+errs != last {
				last = out + errs
				t.Logf("%s: exit %d, waiting for %q in\n%s", command, code, texts, last)
			}
			return ok
		})
	}
	worker.holds("counts", "a,2", "b,1")
	prints("status", "cluster: 2 workers, 2 slots, master one", "worker two (this one)")
	prints("status", "operators are not shown", "send the request to worker one")
	// The slots count the rows and estimate the sizes, and the master adds them up.
	counted := regexp.MustCompile(`(?m)^operator +counts +3 +0 +- +0 +0 +0 +2 +[\d.]+ (Ki)?B `)
	master.eventually(func() bool {
		_, out, _ := master.command("status")
		return counted.MatchString(out)
	})
	prints("status --format csv", "in,t,0,3,3,0,")
	prints("lag", "total: lag 0")
	prints("doctor", "tridentd.words.slots-2", "all 2 slots are ready")
	if len(worker.ledger()) == 0 {
		t.Error("the ledger is empty")
	}

	prints("pause", fmt.Sprintf("is paused at txid %d", master.committedTxid()))
	b.produce("t", "a")
	master.await("the record that waits", func(st *server.Status) bool {
		return st.Paused && len(st.Partitions) == 1 && st.Partitions[0].Lag == 1 && len(st.InFlight) == 0
	})
	prints("status", "paused until tridentd resume")
	worker.holds("counts", "a,2", "b,1")
	prints("resume", "has resumed")
	master.awaitNext(4)
	worker.await("the end of the pause", func(st *server.Status) bool { return !st.Paused })
}

func TestAClusterIsHeldAndMigratedByTheCommand(t *testing.T) {
	t.Parallel()
	b := fakeBrokers(t)
	b.topic("t", 1)
	b.produce("t", `{"value":1}`, `{"value":2}`)
	j := newJob(t, b, strings.Replace(wordsOnCluster, "decode: string", "decode: json, types: {value: int}", 1))
	p := j.holding()
	p.awaitRows("1,1", "2,1")
	b.produce("t", "bad")
	p.awaitStop(batch.CodeBadRecord)
	p.awaitRows("1,1", "2,1") // from the slots' journals
	p.terminate(4)

	j.replace("counts: {from: in, steps: [", "counts: {from: in, steps: [{filter: value > 1}, ")
	j.add("on_bad_record: skip")
	j.haltsWith(batch.CodePlanChanged).says("declare").follow("migrate")
	j.resumesWith("2,1")
}
