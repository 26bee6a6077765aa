package daemon_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/server"
)

const copyBySlots = `pipeline: copy
connections: {kafka: {brokers: BROKERS}}
sources: {in: {kafka: {topics: [t]}, decode: string}}
sinks: {out: {from: in, encode: string, kafka: {topic: out, key: value}, delivered_by: slots}}
`

// committedValues returns the values in a topic of one partition, in order. It adds a record that marks the end.
func (b *brokers) committedValues(topic string) (values []string) {
	b.t.Helper()
	end := &kgo.Record{Topic: topic, Key: []byte("end")}
	b.send(end)
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.addrs...), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		b.t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(b.t.Context(), patience)
	defer cancel()
	for ctx.Err() == nil {
		for r := range cl.PollFetches(ctx).RecordsAll() {
			if r.Offset == end.Offset {
				return values
			} else if string(r.Key) != "end" {
				values = append(values, string(r.Value))
			}
		}
	}
	b.t.Fatalf("a transaction is still open in topic %s", topic)
	return nil
}

func TestSlotsDeliverFromAFileAndOneProcessContinues(t *testing.T) {
	t.Parallel()
	b := fakeBrokers(t)
	b.topic("t", 1)
	b.topic("out", 1)
	var want []string
	produce := func() {
		for range 20 {
			want = append(want, fmt.Sprintf("%03d", len(want)))
		}
		b.produce("t", want[len(want)-20:]...)
	}
	master := newJob(t, b, copyBySlots+"cluster: {slots: 2}\n")
	_, plan, _ := master.command("validate")
	master.tells(plan, "a reader may see one slot's part of a batch before another's")
	produce()
	stopMaster := master.start("--worker", "one")
	master.awaitNext(20)
	stopWorker := master.replica().start("--worker", "two")
	master.await("a slot on the worker", func(st *server.Status) bool {
		return allSlotsReady(st) && slices.ContainsFunc(st.Cluster.Slots, func(s server.SlotStatus) bool { return s.Worker == "two" })
	})
	produce()
	master.awaitNext(40)

	// While the slots may have undelivered output, nothing else can take the sink over.
	places := t.TempDir()
	master.must(0, "savepoint", "create", "--name", "live", "--place", places)
	alone := newJob(t, b, copyBySlots)
	alone.tells(alone.must(1, "savepoint", "restore", "live", "--place", places), "may not have finished", "stop it gracefully")

	for _, stop := range []func() (int, string){stopWorker, stopMaster} {
		if code, log := stop(); code != 0 {
			t.Fatalf("exit %d\n%s", code, log)
		}
	}
	alone.must(0, "savepoint", "restore", "live", "--place", places)
	produce()
	alone.run(0)
	if code, said := master.verify(); code != 0 {
		t.Errorf("replay --verify: exit %d\n%s", code, said)
	}
	if got := b.committedValues("out"); !slices.Equal(slices.Sorted(slices.Values(got)), want) {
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
	b := fakeBrokers(t)
	b.topic("t", 1)
	b.topic("out", 1)
	dir := t.TempDir()
	j := &job{t: t, name: "shop", dir: dir, file: filepath.Join(dir, "shop.sql"), data: filepath.Join(dir, "data")}
	j.put("shop.sql", strings.Replace(totalsBySlots, "BROKERS", strings.Join(b.addrs, ","), 1))
	_, plan, _ := j.command("validate")
	j.tells(plan, "delivered by the slots")
	b.produce("t", `{"id":1,"customer":"ann","amount":1}`, `{"id":2,"customer":"bob","amount":5}`, `{"id":3,"customer":"cy","amount":2}`)
	j.run(0)
	b.produce("t", `{"id":2,"customer":"ann","amount":5}`)
	j.run(0)
	got := b.committedValues("out")
	want := []string{"", `{"customer":"ann","total":1}`, `{"customer":"ann","total":6}`, `{"customer":"bob","total":5}`, `{"customer":"cy","total":2}`}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("the topic holds %q, want %q", got, want)
	}
	if code, said := j.verify(); code != 0 {
		t.Errorf("replay --verify: exit %d\n%s", code, said)
	}
}

func TestCommandsWaitForTheOutputOfACrashedCluster(t *testing.T) {
	t.Parallel()
	b := fakeBrokers(t, kfake.GroupMinSessionTimeout(time.Second))
	b.topic("t", 1)
	b.topic("out", 1)
	b.produce("t", "a", "b")
	j := newJob(t, b, copyBySlots+"cluster: {slots: 2}\nledger: {kafka: {lease: 2s}}\n")
	p := j.spawn(j.runArgs()...)
	j.awaitNext(2)
	p.signal(os.Kill)
	p.exit(patience)

	// Either command would have the slots seeded again, without their journals. They first wait for the lease to expire.
	for _, command := range [][]string{{"offsets", "reset", j.file, "--to", "0", "--yes"}, {"migrate", j.file}} {
		j.eventually(func() bool {
			var said lockedBuffer
			if daemon.Execute(t.Context(), append(command, "--data", j.data), &said, &said) == 0 {
				t.Fatalf("%s succeeds:\n%s", command[0], said.String())
			}
			return strings.Contains(said.String(), "stop it gracefully")
		})
	}
	j.run(0)
	j.offsets(0, "reset", "--to", "1", "--yes")
	j.run(0)
	if got := b.committedValues("out"); !slices.Equal(slices.Sorted(slices.Values(got)), []string{"a", "b", "b"}) {
		t.Errorf("the topic holds %q", got)
	}
}
