//go:build realkafka && realsql

package outage

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestFirstRecordsOfAnAddedPartitionAreNotLate(t *testing.T) {
	t.Parallel()
	forEachJournal(t, func(r *replicated, journal string) {
		t := r.t
		at := func(partition int32, hour, amount int) {
			r.produce(partition, fmt.Sprintf(`{"at": "2026-01-05T%02d:00:00Z", "amount": %d}`, hour, amount))
		}
		at(0, 1, 1)
		at(0, 2, 10)
		p := r.standby(r.file(journal + fmt.Sprintf(`
			CREATE TABLE sales (at timestamptz, amount int)
			  WITH (connector = 'kafka', topics = '%s', format = 'json', event_time = 'at', lateness = '0s');
			CREATE TABLE written WITH (connector = 'postgres', "table" = 'written') AS
			  SELECT window_start::text AS shop, sum(amount) AS total FROM sales, tumble(at, interval '1 hour')
			  GROUP BY window_start;`, r.name)))
		committed := func(records int64) check {
			return func(ctx context.Context) error {
				offsets, err := kadm.NewClient(r.client).FetchOffsets(ctx, "tridentd-"+r.name)
				var sum int64
				offsets.Each(func(o kadm.OffsetResponse) { sum += o.At })
				if err == nil && sum < records {
					return fmt.Errorf("%d records have committed", sum)
				}
				return err
			}
		}
		await(t, "the first records", committed(2))

		_, err := kadm.NewClient(r.client).UpdatePartitions(t.Context(), 2, r.name)
		must(t, err)
		testenv.AwaitPartitions(t, r.client, r.name, 2)
		r.connect()
		at(1, 3, 100)
		at(0, 5, 0)
		at(1, 5, 0)
		await(t, "all records", committed(5))
		if strings.Contains(p.Output(), "kind=late") {
			t.Fatal("a record is late")
		}
		r.awaitTotal(111)
	})
}

func TestUncleanElectionThatRemovesOutputIsReported(t *testing.T) {
	if !testenv.Full() {
		t.Skipf("it starts three brokers; set %s=1", testenv.FullVar)
	}
	const leader, follower = 2, 3
	k := testenv.OwnKafka(t, testenv.Brokers(3))
	// One pipeline runs during the election, and the other is stopped.
	running, stopped := newReplicated(t, k), newReplicated(t, k)
	relay := func(r *replicated, options string) string {
		return r.file(fmt.Sprintf(`
			CREATE TABLE lines (value text) WITH (connector = 'kafka', topics = '%s', format = 'string');
			CREATE TABLE copied WITH (connector = 'kafka', topic = '%[1]s-out', format = 'string' %s) AS
			  SELECT value FROM lines;`, r.name, options))
	}
	catchUp := []string{"--until", "caught-up"}
	last := map[*replicated]*process{}
	for _, r := range []*replicated{running, stopped} {
		r.createUnsafeOutput(leader, follower)
		r.produceLines(25)
		last[r] = start(t, r.name, relay(r, ""), catchUp...)
		r.exits(last[r], 0)
	}
	findings, _ := last[stopped].command(t.Context(), "doctor").CombinedOutput()
	for _, setting := range []string{"unclean.leader.election.enable is true", "min.insync.replicas is 1"} {
		if !strings.Contains(string(findings), setting) {
			t.Errorf("doctor does not say that %s:\n%s", setting, findings)
		}
	}

	k.Stop(t, follower)
	for r, p := range last {
		r.produceLines(10)
		last[r] = r.restart(p, p.file)
		r.awaitOutput(35)
	}
	stopped.terminate(last[stopped])
	k.Kill(t, leader)
	k.Start(t, follower)
	stopped.awaitOutput(25)
	last[stopped] = stopped.restart(last[stopped], last[stopped].file, catchUp...)

	for _, r := range []*replicated{stopped, running} {
		p := last[r]
		r.exits(p, statusStopped, "log_truncated", "sink copied", "-out partition 0 was truncated at offset")
		accept := regexp.MustCompile(`accept_loss_up_to = '\d+'`).FindString(p.Output())
		r.produceLines(1)
		r.exits(r.restart(p, p.file, catchUp...), statusStopped, "log_truncated")
		r.exits(r.restart(p, relay(r, ", "+accept), catchUp...), 0, "continuing without lost output")
		r.produceLines(1)
		r.exits(r.restart(p, p.file, catchUp...), 0)
		r.awaitOutput(27)
	}
}

// createUnsafeOutput creates a topic that allows unclean elections.
func (r *replicated) createUnsafeOutput(replicas ...int32) {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = r.name + "-out"
	topic.NumPartitions, topic.ReplicationFactor = -1, -1
	topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}}
	topic.Configs = []kmsg.CreateTopicsRequestTopicConfig{
		{Name: "unclean.leader.election.enable", Value: new("true")}, {Name: "min.insync.replicas", Value: new("1")},
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(r.t.Context(), r.client)
	must(r.t, err)
	must(r.t, kerr.ErrorForCode(resp.Topics[0].ErrorCode))
	testenv.AwaitTopic(r.t, r.client, topic.Topic)
}

func (r *replicated) produceLines(n int) {
	for range n {
		r.produce(0, "line")
	}
}

// awaitOutput waits until a new consumer finds exactly n committed records in that topic.
func (r *replicated) awaitOutput(n int) {
	r.t.Helper()
	await(r.t, fmt.Sprint(n, " records of output"), func(ctx context.Context) error {
		client, err := kgo.NewClient(kgo.SeedBrokers(r.kafka.Brokers()[0]), kgo.ConsumeTopics(r.name+"-out"),
			kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		if err != nil {
			return err
		}
		defer client.Close()
		fetched := client.PollFetches(ctx) // the whole log fits into one response
		if fetched.NumRecords() != n {
			return errors.Join(fmt.Errorf("there are %d", fetched.NumRecords()), fetched.Err())
		}
		return nil
	})
}
