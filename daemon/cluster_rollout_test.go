package daemon_test

import (
	"bufio"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

const countsOnCluster = `pipeline: words
connections: {kafka: {brokers: BROKERS}}
ledger: {kafka: {lease: 60s}}
cluster: {slots: 4}
sources: {in: {kafka: {topics: [t]}, decode: string}}
sinks: {out: {from: in, fields: [value], file: {dir: out}}}
streams:
  counts: {from: in, steps: [{group_by: value}, {aggregate: {n: count()}}]}
`

// startWorker starts a worker with the job's file as it is now, on an empty directory.
func startWorker(j *e2e.Job, name string, flags ...string) *e2e.Pod {
	j.T.Helper()
	return j.Replica().Holding(append([]string{"--worker", name}, flags...)...)
}

// awaitOwners waits until the worker is ready, and the slots are ready on exactly these workers, one of them the master.
func awaitOwners(p *e2e.Pod, want ...string) {
	p.T.Helper()
	p.Job.Eventually(func() bool {
		st := p.Status()
		var owners []string
		for _, s := range st.Cluster.Slots {
			owners = append(owners, s.Worker)
		}
		slices.Sort(owners)
		return e2e.AllSlotsReady(&st) && slices.Equal(slices.Compact(owners), want) &&
			slices.Contains(want, st.Cluster.Master)
	})
}

// keepProducing produces the record "x" until stop is called, which returns how many there are.
func keepProducing(b *e2e.Brokers, topic string) (stop func() int) {
	stopping, count := make(chan struct{}), make(chan int)
	go func() {
		for n := 1; ; n++ {
			b.Produce(topic, "x")
			select {
			case <-stopping:
				count <- n
				return
			case <-time.After(50 * time.Millisecond):
			}
		}
	}()
	return func() int {
		close(stopping)
		return <-count
	}
}

func TestClusterRollsOutACompatibleChange(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", "a")
	j := e2e.NewJob(t, b, countsOnCluster)
	old1 := startWorker(j, "old1")
	old1.AwaitRows("a,1")
	old2 := startWorker(j, "old2")
	awaitOwners(old2, "old1", "old2")

	b.Topic("u", 1)
	b.Produce("u", "y", "z")
	j.Replace("sources: {", "sources: {more: {kafka: {topics: [u]}, decode: string}, ")
	j.Add("  later: {from: more, steps: [{aggregate: {n: count()}}]}")
	new1 := startWorker(j, "new1")
	awaitOwners(new1, "old1", "old2")
	new1.AwaitRows("a,1")
	j.Tells(strings.Join(new1.Status().Warnings, ""), "runs another version")

	stop := keepProducing(b, "t") // so that the change meets batches in flight
	new2 := startWorker(j, "new2")
	awaitOwners(new2, "new1", "new2")
	fed := stop()
	b.Produce("t", "a")
	for _, p := range []*e2e.Pod{new1, new2} {
		p.AwaitRows("a,2", fmt.Sprint("x,", fed))
	}
	if log := old1.Log.String(); strings.Contains(log, "the lock is lost") {
		t.Errorf("the change is reported as a failure:\n%s", log)
	}

	var plans []string
	for _, e := range new2.Job.Ledger() {
		plans = append(plans, e.Plan)
	}
	if len(slices.Compact(plans)) != 2 {
		t.Errorf("the plan has changed more or less than once: %v", plans)
	}
	new1.Job.AwaitState("later", "2")
	j.Eventually(func() bool { return strings.Contains(new1.Log.String()+new2.Log.String(), "has a new base snapshot") })
	for _, p := range []*e2e.Pod{new1, new2} { // only the master has made the base snapshot at the change
		if code, out := p.Job.Verify(); code != 0 || !strings.Contains(out, "the pipeline changed at txid") {
			t.Errorf("replay --verify: exit %d\n%s", code, out)
		}
	}
}

func TestAMasterYieldsOnlyOnceARemovedSinkHasItsRows(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", "a")
	const sinks = "sinks: {out: {from: in, fields: [value], file: {dir: out}}}\n"
	j := e2e.NewJob(t, b, strings.Replace(countsOnCluster, "dir: out", "dir: out, commit_every: 1h", 1))
	old := startWorker(j, "old")
	old.AwaitRows("a,1")
	out := filepath.Join(j.Dir, "out")
	if err := os.Rename(out, out+".away"); err != nil {
		t.Fatal(err)
	}
	j.Put("out", "a file in place of the directory")

	j.Rewrite(b, strings.Replace(countsOnCluster, sinks, "", 1))
	next := startWorker(j, "next")
	j.Eventually(func() bool { return strings.Count(old.Log.String(), "could not write its rows before the change") >= 2 })
	j.Removes(out)
	if err := os.Rename(out+".away", out); err != nil {
		t.Fatal(err)
	}
	awaitOwners(next, "next")
	if files, _ := filepath.Glob(filepath.Join(out, "*.jsonl")); len(files) != 1 {
		t.Errorf("the sink has written %q", files)
	}
}

func TestClusterStallsOnAnIncompatibleChangeUntilItDeclaresAMigration(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", "a", "b")
	b.Topic("out", 1)
	// A migration needs the slots to have delivered all their output.
	j := e2e.NewJob(t, b,
		strings.Replace(countsOnCluster, "file: {dir: out}", "kafka: {topic: out}, delivered_by: slots", 1))
	old := startWorker(j, "old")
	old.AwaitRows("a,1", "b,1")

	j.Replace("steps: [", `steps: [{filter: value != "a"}, `)
	refused := startWorker(j, "refused")
	j.Eventually(func() bool {
		if refused.Ready() {
			t.Fatal("a pipeline that cannot take over is ready")
		}
		return refused.Status().Failing
	})
	refused.AwaitStop(batch.CodePlanChanged)
	j.Tells(refused.Status().LastError.Remedy, "declare")
	b.Produce("t", "a")
	old.AwaitRows("a,2", "b,1")

	j.Add("migration: {name: without-a, rebuild: counts}")
	next := startWorker(j, "next")
	next.AwaitRows("b,1")
	old.AwaitStop(batch.CodePlanChanged)
	b.Produce("t", "a", "b")
	next.AwaitRows("b,2")
	if did := next.Job.Migrations(); len(did) != 1 {
		t.Errorf("the migrations are %q", did)
	}
}

func TestStaticTableOfAClusterChangesOnlyWithARevision(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	j := e2e.NewJob(t, b, strings.Replace(countsOnCluster, "{group_by: value}",
		"{lookup: {state: names, key: value, as: o}}, {set: {value: o.name}}, {group_by: value}", 1)+
		"states: {names: {static: {file: {paths: [names.csv]}, decode: csv, key: key}}}\n")
	j.Put("names.csv", "key,name\na,first\n")
	one := startWorker(j, "one")
	b.Produce("t", "a")
	one.AwaitRows("first,1")

	j.Put("names.csv", "key,name\na,second\n")
	two := startWorker(j, "two")
	awaitOwners(two, "one", "two")
	one.Terminate(0)
	awaitOwners(two, "two")
	b.Produce("t", "a")
	two.AwaitRows("first,2")
	j.Tells(two.Log.String(), "differs from the cluster's", "--revision")

	three := startWorker(j, "three", "--revision", "2")
	awaitOwners(three, "three")
	b.Produce("t", "a")
	three.AwaitRows("first,2", "second,1")
}

func TestWorkerThatCannotCreateItsSlotsGivesThemUp(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", "a")
	j := e2e.NewJob(t, b, countsOnCluster)
	healthy := startWorker(j, "healthy")
	healthy.AwaitRows("a,1")
	// The first is found before the worker joins, and the second only when it has got slots.
	for i, files := range [][]string{{"words.slots"}, {"words.slots/0", "words.slots/1", "words.slots/2", "words.slots/3"}} {
		replica := j.Replica()
		for _, name := range files {
			path := filepath.Join(replica.Data, name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o750), os.WriteFile(path, nil, 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		broken := replica.Holding("--worker", "broken")
		j.Eventually(func() bool {
			status, reasons := broken.Get("/readyz")
			return status != http.StatusOK && strings.Contains(reasons, "cannot work") && strings.Contains(reasons, "words.slots")
		})
		b.Produce("t", "a")
		healthy.AwaitRows(fmt.Sprint("a,", i+2))
		broken.Terminate(0)
	}
}

func TestAnyWorkerStreamsChangesAndWaitsForATxid(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", "a")
	j := e2e.NewJob(t, b, countsOnCluster)
	master := startWorker(j, "one")
	master.AwaitRows("a,1")
	other := startWorker(j, "two")
	awaitOwners(other, "one", "two")
	other.AwaitRows("a,1")
	txid := other.Status().Committed

	resp, err := (&http.Client{Timeout: e2e.Patience}).Get(other.URL + "/api/v1/states/counts/changes")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	events := bufio.NewScanner(resp.Body)
	expect := func(txid batch.Txid) {
		t.Helper()
		for events.Scan() {
			if strings.HasPrefix(events.Text(), "data:") {
				break
			}
		}
		j.Tells(events.Text(), fmt.Sprintf(`"txid":%d,`, txid), `"reset":true`)
	}
	expect(txid)

	for _, route := range []string{"status", "states/counts", "states/counts/rows", "batches"} {
		status, body := other.Get(fmt.Sprintf("/api/v1/%s?_at_least=%d&_timeout=1ms", route, txid+1))
		if status != http.StatusGatewayTimeout || !strings.Contains(body, fmt.Sprint("has not reached txid ", txid+1)) {
			t.Errorf("%s: %d %s", route, status, body)
		}
	}
	b.Produce("t", "a")
	_, body := other.Get(fmt.Sprintf("/api/v1/states/counts?_at_least=%d&_timeout=%s", txid+1, e2e.Patience))
	j.Tells(body, `"n":2`)
	expect(txid + 1)
}
