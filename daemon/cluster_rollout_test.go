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

// worker starts a worker with the job's file as it is now, on an empty directory.
func (j *job) worker(name string, flags ...string) *pod {
	j.t.Helper()
	return j.replica().holding(append([]string{"--worker", name}, flags...)...)
}

// awaitOwners waits until the worker is ready, and the slots are ready on exactly these workers, one of them the master.
func (p *pod) awaitOwners(want ...string) {
	p.t.Helper()
	p.j.eventually(func() bool {
		st := p.status()
		var owners []string
		for _, s := range st.Cluster.Slots {
			owners = append(owners, s.Worker)
		}
		slices.Sort(owners)
		return allSlotsReady(&st) && slices.Equal(slices.Compact(owners), want) && slices.Contains(want, st.Cluster.Master)
	})
}

// feed produces the record "x" until stop is called, which returns how many there are.
func (b *brokers) feed(topic string) (stop func() int) {
	stopping, count := make(chan struct{}), make(chan int)
	go func() {
		for n := 1; ; n++ {
			b.produce(topic, "x")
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
	b := fakeBrokers(t)
	b.topic("t", 1)
	b.produce("t", "a")
	j := newJob(t, b, countsOnCluster)
	old1 := j.worker("old1")
	old1.awaitRows("a,1")
	old2 := j.worker("old2")
	old2.awaitOwners("old1", "old2")

	j.add("  later: {from: in, steps: [{aggregate: {n: count()}}]}")
	new1 := j.worker("new1")
	new1.awaitOwners("old1", "old2")
	new1.awaitRows("a,1")
	j.tells(strings.Join(new1.status().Warnings, ""), "runs another version")

	stop := b.feed("t") // so that the change meets batches in flight
	new2 := j.worker("new2")
	new2.awaitOwners("new1", "new2")
	fed := stop()
	b.produce("t", "a")
	for _, p := range []*pod{new1, new2} {
		p.awaitRows("a,2", fmt.Sprint("x,", fed))
	}
	if log := old1.errs.String(); strings.Contains(log, "the lock is lost") {
		t.Errorf("the change is reported as a failure:\n%s", log)
	}

	// The new state has counted exactly the batches of the new plan.
	var plans []string
	var later int64
	for _, e := range new2.j.ledger() {
		plans = append(plans, e.Plan)
		if e.Plan != plans[0] {
			later += e.Records
		}
	}
	if len(slices.Compact(plans)) != 2 {
		t.Errorf("the plan has changed more or less than once: %v", plans)
	}
	new1.j.holds("later", fmt.Sprint(later))
	for _, p := range []*pod{new1, new2} { // only the master has made the base snapshot at the change
		if code, out := p.j.verify(); code != 0 || !strings.Contains(out, "the pipeline changed at txid") {
			t.Errorf("replay --verify: exit %d\n%s", code, out)
		}
	}
}

func TestClusterStallsOnAnIncompatibleChangeUntilItDeclaresAMigration(t *testing.T) {
	t.Parallel()
	b := fakeBrokers(t)
	b.topic("t", 1)
	b.produce("t", "a", "b")
	b.topic("out", 1)
	// A migration needs the slots to have delivered all their output.
	j := newJob(t, b, strings.Replace(countsOnCluster, "file: {dir: out}", "kafka: {topic: out}, delivered_by: slots", 1))
	old := j.worker("old")
	old.awaitRows("a,1", "b,1")

	j.replace("steps: [", `steps: [{filter: value != "a"}, `)
	refused := j.worker("refused")
	j.eventually(func() bool {
		if refused.ready() {
			t.Fatal("a pipeline that cannot take over is ready")
		}
		return refused.status().Failing
	})
	refused.awaitStop(batch.CodePlanChanged)
	j.tells(refused.status().LastError.Remedy, "declare")
	b.produce("t", "a")
	old.awaitRows("a,2", "b,1")

	j.add("migration: {name: without-a, rebuild: counts}")
	next := j.worker("next")
	next.awaitRows("b,1")
	old.awaitStop(batch.CodePlanChanged)
	b.produce("t", "a", "b")
	next.awaitRows("b,2")
	if did := next.j.migrations(); len(did) != 1 {
		t.Errorf("the migrations are %q", did)
	}
}

func TestStaticTableOfAClusterChangesOnlyWithARevision(t *testing.T) {
	t.Parallel()
	b := fakeBrokers(t)
	b.topic("t", 1)
	j := newJob(t, b, strings.Replace(countsOnCluster, "{group_by: value}",
		"{lookup: {state: names, key: value, as: o}}, {set: {value: o.name}}, {group_by: value}", 1)+
		"states: {names: {static: {file: {paths: [names.csv]}, decode: csv, key: key}}}\n")
	j.put("names.csv", "key,name\na,first\n")
	one := j.worker("one")
	b.produce("t", "a")
	one.awaitRows("first,1")

	j.put("names.csv", "key,name\na,second\n")
	two := j.worker("two")
	two.awaitOwners("one", "two")
	one.terminate(0)
	two.awaitOwners("two")
	b.produce("t", "a")
	two.awaitRows("first,2")
	j.tells(two.errs.String(), "differs from the cluster's", "--revision")

	three := j.worker("three", "--revision", "2")
	three.awaitOwners("three")
	b.produce("t", "a")
	three.awaitRows("first,2", "second,1")
}

func TestWorkerThatCannotCreateItsSlotsGivesThemUp(t *testing.T) {
	t.Parallel()
	b := fakeBrokers(t)
	b.topic("t", 1)
	b.produce("t", "a")
	j := newJob(t, b, countsOnCluster)
	healthy := j.worker("healthy")
	healthy.awaitRows("a,1")
	// The first is found before the worker joins, and the second only when it has got slots.
	for i, files := range [][]string{{"words.slots"}, {"words.slots/0", "words.slots/1", "words.slots/2", "words.slots/3"}} {
		replica := j.replica()
		for _, name := range files {
			path := filepath.Join(replica.data, name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o750), os.WriteFile(path, nil, 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		broken := replica.holding("--worker", "broken")
		j.eventually(func() bool {
			status, reasons := broken.get("/readyz")
			return status != http.StatusOK && strings.Contains(reasons, "cannot work") && strings.Contains(reasons, "words.slots")
		})
		b.produce("t", "a")
		healthy.awaitRows(fmt.Sprint("a,", i+2))
		broken.terminate(0)
	}
}

func TestAnyWorkerStreamsChangesAndWaitsForATxid(t *testing.T) {
	t.Parallel()
	b := fakeBrokers(t)
	b.topic("t", 1)
	b.produce("t", "a")
	j := newJob(t, b, countsOnCluster)
	master := j.worker("one")
	master.awaitRows("a,1")
	other := j.worker("two")
	other.awaitOwners("one", "two")
	other.awaitRows("a,1")
	txid := other.status().Committed

	resp, err := (&http.Client{Timeout: patience}).Get(other.url + "/api/v1/states/counts/changes")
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
		j.tells(events.Text(), fmt.Sprintf(`"txid":%d,`, txid), `"reset":true`)
	}
	expect(txid)

	for _, route := range []string{"status", "states/counts", "states/counts/rows", "batches"} {
		status, body := other.get(fmt.Sprintf("/api/v1/%s?_at_least=%d&_timeout=1ms", route, txid+1))
		if status != http.StatusGatewayTimeout || !strings.Contains(body, fmt.Sprint("has not reached txid ", txid+1)) {
			t.Errorf("%s: %d %s", route, status, body)
		}
	}
	b.produce("t", "a")
	_, body := other.get(fmt.Sprintf("/api/v1/states/counts?_at_least=%d&_timeout=%s", txid+1, patience))
	j.tells(body, `"n":2`)
	expect(txid + 1)
}
