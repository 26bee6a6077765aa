package kafka_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

const copyBySlots = `pipeline: copy
connections: {kafka: {brokers: BROKERS}}
sources: {in: {kafka: {topics: [t]}, decode: string}}
sinks: {out: {from: in, encode: string, kafka: {topic: out, key: value}, delivered_by: slots}}
`

func TestSlotsDeliverFromAFileAndOneProcessContinues(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Topic("out", 1)
	var want []string
	produce := func() {
		for range 20 {
			want = append(want, fmt.Sprintf("%03d", len(want)))
		}
		b.Produce("t", want[len(want)-20:]...)
	}
	master := e2e.NewJob(t, b, copyBySlots+"cluster: {slots: 2}\n")
	_, plan, _ := master.Command("validate")
	master.Tells(plan, "a reader may see one slot's part of a batch before another's")
	produce()
	stopMaster := master.Start("--worker", "one")
	master.AwaitNext(20)
	stopWorker := master.Replica().Start("--worker", "two")
	master.Await("a slot on the worker", func(st *server.Status) bool {
		return e2e.AllSlotsReady(st) && slices.ContainsFunc(st.Cluster.Slots, func(s server.SlotStatus) bool { return s.Worker == "two" })
	})
	produce()
	master.AwaitNext(40)

	// While the slots may have undelivered output, nothing else can take the sink over.
	places := t.TempDir()
	master.Must(0, "savepoint", "create", "--name", "live", "--place", places)
	alone := e2e.NewJob(t, b, copyBySlots)
	alone.Tells(alone.Must(1, "savepoint", "restore", "live", "--place", places), "may not have finished", "stop it gracefully")

	for _, stop := range []func() (int, string){stopWorker, stopMaster} {
		if code, log := stop(); code != 0 {
			t.Fatalf("exit %d\n%s", code, log)
		}
	}
	alone.Must(0, "savepoint", "restore", "live", "--place", places)
	produce()
	alone.Run(0)
	if code, said := master.Verify(); code != 0 {
		t.Errorf("replay --verify: exit %d\n%s", code, said)
	}
	if got := b.CommittedValues("out"); !slices.Equal(slices.Sorted(slices.Values(got)), want) {
		t.Errorf("the topic holds %q", got)
	}
}

const totalsBySlots = `SET connections.kafka.brokers = 'BROKERS';
SET cluster.slots = 3;
CREATE TABLE orders (id bigint PRIMARY KEY, customer text NOT NULL, amount integer) WITH (connector = 'kafka', topics = 't', format = 'json');
CREATE TABLE totals WITH (connector = 'kafka', topic = 'out', format = 'json', delivered_by = 'slots') AS
SELECT customer, sum(amount) AS total FROM orders GROUP BY customer;
`

func TestSlotsDeliverTheChangesOfAQuery(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Topic("out", 1)
	dir := t.TempDir()
	j := &e2e.Job{T: t, Name: "shop", Dir: dir, File: filepath.Join(dir, "shop.sql"), Data: filepath.Join(dir, "data")}
	j.Put("shop.sql", strings.Replace(totalsBySlots, "BROKERS", strings.Join(b.Addrs, ","), 1))
	_, plan, _ := j.Command("validate")
	j.Tells(plan, "delivered by the slots")
	b.Produce("t", `{"id":1,"customer":"ann","amount":1}`, `{"id":2,"customer":"bob","amount":5}`, `{"id":3,"customer":"cy","amount":2}`)
	j.Run(0)
	b.Produce("t", `{"id":2,"customer":"ann","amount":5}`)
	j.Run(0)
	got := b.CommittedValues("out")
	want := []string{"", `{"customer":"ann","total":1}`, `{"customer":"ann","total":6}`, `{"customer":"bob","total":5}`, `{"customer":"cy","total":2}`}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("the topic holds %q, want %q", got, want)
	}
	if code, said := j.Verify(); code != 0 {
		t.Errorf("replay --verify: exit %d\n%s", code, said)
	}
}

func TestCommandsWaitForTheOutputOfACrashedCluster(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t, kfake.GroupMinSessionTimeout(time.Second))
	b.Topic("t", 1)
	b.Topic("out", 1)
	b.Produce("t", "a", "b")
	j := e2e.NewJob(t, b, copyBySlots+"cluster: {slots: 2}\nledger: {kafka: {lease: 2s}}\n")
	p := j.Spawn(j.RunArgs()...)
	j.AwaitNext(2)
	p.Signal(os.Kill)
	p.Exit(e2e.Patience)

	// Either command would have the slots seeded again, without their journals. They first wait for the lease to expire.
	for _, command := range [][]string{{"offsets", "reset", j.File, "--to", "0", "--yes"}, {"migrate", j.File}} {
		j.Eventually(func() bool {
			var said e2e.LockedBuffer
			if daemon.Execute(t.Context(), append(command, "--data", j.Data), &said, &said) == 0 {
				t.Fatalf("%s succeeds:\n%s", command[0], said.String())
			}
			return strings.Contains(said.String(), "stop it gracefully")
		})
	}
	j.Run(0)
	j.Offsets(0, "reset", "--to", "1", "--yes")
	j.Run(0)
	if got := b.CommittedValues("out"); !slices.Equal(slices.Sorted(slices.Values(got)), []string{"a", "b", "b"}) {
		t.Errorf("the topic holds %q", got)
	}
}
