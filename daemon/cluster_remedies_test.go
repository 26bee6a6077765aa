package daemon_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

const savedCounts = `pipeline: words
connections: {kafka: {brokers: BROKERS}}
savepoints: {to: saved}
sources: {in: {kafka: {topics: [t], group: "off"}, decode: string}}
streams:
  counts: {from: in, steps: [{group_by: value}, {aggregate: {n: count()}}]}
`

// The saved input has expired, so the totals show whether the pipeline has continued or started over.
func TestRemedyForStoreMissingThatOnlySavepointsShow(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		setting string
		topics  []string
	}{
		"one process": {},
		"journal":     {"ledger: {kafka: {}}\n", []string{"journal"}},
		"cluster":     {"cluster: {slots: 2}\n", []string{"journal", "slots-2", "exchange-2"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := e2e.FakeBrokers(t)
			b.Topic("t", 1)
			b.Produce("t", "a", "a", "b")
			j := e2e.NewJob(t, b, savedCounts+c.setting)
			j.Run(0)
			b.DeleteBelow("t", 3)
			b.Produce("t", "a")
			refusedAfterALoss := func() e2e.Advice {
				for _, topic := range c.topics {
					b.Drop("tridentd.words." + topic)
				}
				j = j.Elsewhere()
				j.HaltsWith(batch.CodeStoreMissing) // a refused start must not let the next one pass
				return j.HaltsWith(batch.CodeStoreMissing).Says("savepoint schedule-", "has reached txid")
			}
			refusedAfterALoss().Follow("savepoint restore")
			j.Run(0)
			j.Holds("counts", "a,3", "b,1")

			refusedAfterALoss().Follow("run")
			j.Holds("counts", "a,1")
			j.Run(0)
		})
	}
}

func TestAnEmptyStoreDoesNotStartWhileTheSavepointsAreUnreadable(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", "a")
	j := e2e.NewJob(t, b, savedCounts)
	if err := os.MkdirAll(filepath.Join(j.Dir, "saved/words/s"), 0o750); err != nil {
		t.Fatal(err)
	}
	j.Put("saved/words/s/savepoint.json", "{")
	j.HaltsWith(batch.CodeStoreDamaged).Says("can't be determined from the savepoints", "--fresh")
	j.Run(0, "--fresh")
	j.Holds("counts", "a,1")
}

// The flags are those of the Helm chart.
func TestClusterRollsBackAnAcceptedEdit(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", "a", "b")
	j := e2e.NewJob(t, b, countsOnCluster+"savepoints: {to: saved}\n")
	deploy := func(revision string) *e2e.Pod {
		return startWorker(j, revision, "--revision", revision, "--latest-revision", revision)
	}
	first := deploy("first")
	first.AwaitRows("a,1", "b,1")

	j.Replace("steps: [", `steps: [{filter: value != "a"}, `)
	j.Add("migration: {name: without-a, accept: true}")
	edited := deploy("edited")
	first.Exit(e2e.StopLimit) // it has been replaced
	b.Produce("t", "a", "b")
	edited.AwaitRows("a,1", "b,2")

	j.Rewrite(b, countsOnCluster+"savepoints: {to: saved}\n")
	deploy("first").AwaitStop(batch.CodePlanChanged) // helm rollback
	b.Produce("t", "b")
	edited.AwaitRows("a,1", "b,3")

	j.Add("migration: {name: undo-without-a, accept: true}")
	undone := deploy("undone")
	edited.Exit(e2e.StopLimit)
	b.Produce("t", "a")
	undone.AwaitRows("a,2", "b,3")
}

func TestRestoreAfterABadDeploymentAdvisesWhatItAccepts(t *testing.T) {
	t.Parallel()
	good := strings.Replace(countsOnCluster, "file: {dir: out}", "kafka: {topic: out}", 1)
	single := strings.NewReplacer("cluster: {slots: 4}\n", "", "ledger: {kafka: {lease: 60s}}\n", "").Replace(good)
	for name, good := range map[string]string{"cluster": good, "one process": single} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := e2e.FakeBrokers(t)
			b.Topic("t", 1)
			b.Topic("out", 1)
			b.Produce("t", "a", "b")
			j := e2e.NewJob(t, b, good)
			j.Run(0)
			j.Does("savepoint create", "--name", "good")
			j.Replace("steps: [", `steps: [{filter: value != "a"}, `)
			j.Add("migration: {name: bad, accept: true}")
			b.Produce("t", "a")
			j.Run(0)

			// The version that has made the batches can rerun them.
			last := fmt.Sprint(j.CommittedTxid())
			j.Tells(j.Must(1, "savepoint", "restore", "good", "--replace"), "--to-txid "+last+" reruns")
			j.Does("savepoint restore", "good", "--replace", "--to-txid", last)

			j.Rewrite(b, good)
			refusal := j.Must(1, "savepoint", "restore", "good", "--replace")
			j.Lacks(refusal, "--to-txid")
			advice := j.AdviceIn(batch.CodeSinkAhead, 1, refusal).Says("another version of the pipeline", "--any-sinks")
			j.Does("savepoint restore", "good", "--replace", "--any-sinks")
			advice.Follow("sinks reset")
			j.Run(0)
			j.Holds("counts", "a,2", "b,1")
		})
	}
}

// slotsOnDisk returns the names in the directory of a worker's slots.
func slotsOnDisk(j *e2e.Job) (names []string) {
	j.T.Helper()
	entries, err := os.ReadDir(j.Store() + ".slots")
	if err != nil {
		j.T.Fatal(err)
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// awaitEvenSlots waits until p sees all slots ready, and as many on each of the workers. It returns them by worker.
func awaitEvenSlots(p *e2e.Pod, workers []string) (slots map[string][]string) {
	p.T.Helper()
	p.Job.Eventually(func() bool {
		st := p.Status()
		slots = map[string][]string{}
		for i, s := range st.Cluster.Slots {
			slots[s.Worker] = append(slots[s.Worker], fmt.Sprint(i))
		}
		uneven := func(name string) bool { return len(slots[name])*len(workers) != len(st.Cluster.Slots) }
		return e2e.AllSlotsReady(&st) && !slices.ContainsFunc(workers, uneven)
	})
	return slots
}

func TestWorkersKeepTheStoresOfTheirOwnSlots(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", "a", "b", "c")
	j := e2e.NewJob(t, b, strings.Replace(countsOnCluster, "slots: 4", "slots: 6", 1))
	names := []string{"one", "three", "two"}
	pods := map[string]*e2e.Pod{}
	for i, name := range names {
		pods[name] = startWorker(j, name)
		awaitEvenSlots(pods[name], names[:i+1])
	}
	had := map[string][]string{}
	for _, name := range names {
		p := pods[name]
		had[name] = awaitEvenSlots(p, names)[name]
		j.Eventually(func() bool { // a released store may not be closed yet
			p.Job.Does("reclaim")
			return slices.Equal(slotsOnDisk(p.Job), had[name])
		})
	}

	// The first worker to return is not the first that has ever joined, so the first assignment does not recur.
	for _, name := range names {
		pods[name].Terminate(0)
		for _, slot := range slotsOnDisk(pods[name].Job) {
			if !slices.Contains(had[name], slot) { // it was taken over during the shutdown
				if err := os.RemoveAll(filepath.Join(pods[name].Job.Store()+".slots", slot)); err != nil {
					t.Fatal(err)
				}
			}
		}
		pods[name].Job.Does("reclaim") // a stopped worker keeps its slots
	}
	for i := range slices.Backward(names) {
		pods[names[i]] = pods[names[i]].Job.Holding("--worker", names[i])
		awaitEvenSlots(pods[names[i]], names[i:])
	}
	for _, name := range names {
		got := awaitEvenSlots(pods[name], names)[name]
		if !slices.Equal(got, had[name]) {
			t.Errorf("worker %s has the slots %v after the restart, and had %v", name, got, had[name])
		}
	}
	b.Produce("t", "a")
	pods["one"].AwaitRows("a,2", "b,1", "c,1")
}
