//go:build realkafka && realsql

package outage

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

func init() {
	table["cluster/postgres-paused"] = func(t *testing.T) { clusterSinkPaused(t, 0) }
	const late = "cluster/postgres-promoted-late"
	table[late] = func(t *testing.T) { clusterSinkPaused(t, longOutage) }
	longCells[late] = true
	table["cluster/slots-lose-output"] = slotsLoseOutput
}

// clusterSinkPaused replaces the PostgreSQL server to which two clusters write: one from its master, and one from its
// slots. The promotion is delayed by a given time.
func clusterSinkPaused(t *testing.T, delay time.Duration) {
	pair := newPostgresPair(t)
	input := newReplicated(t, testenv.Kafka(t))
	var last atomic.Int64
	stop := keepWriting(t, func(ctx context.Context) {
		record := &kgo.Record{Topic: input.name, Value: strconv.AppendInt(nil, last.Add(1), 10)}
		if err := input.client.ProduceSync(context.WithoutCancel(ctx), record).FirstErr(); err != nil {
			t.Error(err)
		}
	})
	written := map[string]gauge{}
	workers := map[string][]*process{}
	for _, by := range []string{"master", "slots"} {
		pair.primary.Exec(t, "CREATE TABLE "+by+" (value text)")
		name := input.name + "-" + by
		file := writePipeline(t, "cluster.yaml", fmt.Sprintf(`pipeline: %s
connections: {kafka: {brokers: [%q]}, postgres: {url: %q}}
cluster: {slots: 2}
batch: {interval: 1s}
sources:
  numbers: {kafka: {topics: [%s]}, decode: string}
sinks:
  out: {from: numbers, delivered_by: %s, postgres: {table: %[5]s, columns: [value]}}
`, name, input.kafka.Addr, pair.url, input.name, by))
		workers[by] = []*process{start(t, name, file), start(t, name, file)}
		written[by] = pair.gauge(distinctValues(by))
	}
	for by, rows := range written {
		await(t, "output from the "+by, rows.exceeds(0))
	}

	pair.primary.Pause(t)
	due := time.After(delay)
	for by, cluster := range workers {
		await(t, "the status with delivery by the "+by, anyNames(cluster, pair.primary.Addr(t)))
	}
	<-due
	pair.promote()
	uses := map[string]check{}
	for by, rows := range written {
		uses["delivery by the "+by] = rows.exceeds(last.Load())
	}
	requireRecovery(t, pair.insertOrder(0), uses)
	stop()
	for by, rows := range written {
		await(t, "exact output from the "+by, rows.equals(last.Load()))
	}
}

// anyNames returns a check that the status of at least one worker names a server.
func anyNames(workers []*process, addr string) check {
	return func(ctx context.Context) (err error) {
		for _, p := range workers {
			if err = p.names(addr)(ctx); err == nil {
				break
			}
		}
		return err
	}
}

// slotsLoseOutput removes records that slots have delivered, by an unclean election, and follows the remedy.
func slotsLoseOutput(t *testing.T) {
	const leader, follower = 2, 3
	k := testenv.OwnKafka(t, testenv.Brokers(3))
	output := newReplicated(t, k)
	output.createUnsafeOutput(leader, follower)
	r := newReplicated(t, testenv.Kafka(t))
	relay := func(options string) string {
		return r.file(fmt.Sprintf(`SET cluster.slots = 2;
			CREATE TABLE lines (value text) WITH (connector = 'kafka', topics = '%s', format = 'string');
			CREATE TABLE copied WITH (connector = 'kafka', brokers = '%s', topic = '%s-out', key = 'value',
			  delivered_by = 'slots' %s) AS SELECT value FROM lines;`, r.name, k.Addr, output.name, options))
	}
	produce := func(keys int) {
		for key := range keys {
			r.produce(0, strconv.Itoa(key))
		}
	}
	produce(25)
	p := start(t, r.name, relay(""))
	output.awaitOutput(25)
	k.Stop(t, follower)
	produce(9)
	output.awaitOutput(34)
	produce(1) // the slots' last batches now differ
	output.awaitOutput(35)
	k.Kill(t, leader)
	k.Start(t, follower)
	output.awaitOutput(25)
	r.awaitLog(p, "the brokers have lost output of the sink")

	produce(10)
	r.exits(p, statusStopped, "log_truncated", "sink copied", "-out partition 0 was truncated at offset")
	catchUp := []string{"--until", "caught-up"}
	again := r.restart(p, p.file, catchUp...)
	r.exits(again, statusStopped, "log_truncated", "accept_loss_up_to = ")
	// Each slot also logs its own loss. The last remedy is that of the error with which the run has ended.
	remedies := regexp.MustCompile(`accept_loss_up_to = '\d+'`).FindAllString(again.Output(), -1)
	r.exits(r.restart(p, relay(", "+remedies[len(remedies)-1]), catchUp...), 0, "continuing without lost output")
	produce(10)
	r.exits(r.restart(p, p.file, catchUp...), 0)
	output.awaitOutput(45)
}
