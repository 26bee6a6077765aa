//go:build realkafka

package outage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
)

// kafkaBrokers is also the number of partitions of each topic, so that each broker leads one.
const kafkaBrokers = 3

func init() {
	for node := 1; node <= kafkaBrokers; node++ {
		table[fmt.Sprint("kafka/killed/broker-", node)] = func(t *testing.T) {
			k := newKafkaCell(t)
			k.outage(node, k.server.Kill, k.server.Start)
		}
		table[fmt.Sprint("kafka/paused/broker-", node)] = func(t *testing.T) {
			k := newKafkaCell(t)
			k.outage(node, k.server.Pause, k.server.Resume)
		}
	}
	table["kafka/rolling-restart"] = func(t *testing.T) { newKafkaCell(t).rollingRestart() }
}

// kafkaCell is three brokers, and three pipelines that read the same input: a single process, a leader and a standby
// with a journal, and a cluster. Each has a consumer group, a sink and a dead-letter queue.
type kafkaCell struct {
	t         *testing.T
	server    *testenv.KafkaServer
	working   []string      // the addresses of the brokers without a fault
	clients   []*kgo.Client // those of lastingClient
	avoided   atomic.Value  // the address of the broker with the fault
	conns     sync.Map      // the address of each connection of the test's clients
	input     *kafkaInput
	pipelines []*kafkaPipeline
}

func newKafkaCell(t *testing.T) *kafkaCell {
	server := testenv.OwnKafka(t, testenv.Brokers(kafkaBrokers),
		// A coordinator that has sent a commit marker to a paused broker waits this long, 30 s by default. Meanwhile no
		// client can use that transactional ID, which a probe with another ID does not notice.
		testenv.Set("request.timeout.ms", "10000"),
		// With these settings, the coordinators of each kind are spread evenly over the brokers.
		testenv.Set("offsets.topic.num.partitions", fmt.Sprint(kafkaBrokers)),
		testenv.Set("transaction.state.log.num.partitions", fmt.Sprint(kafkaBrokers)))
	k := &kafkaCell{t: t, server: server, working: server.Brokers()}
	server.TopicNamed(t, "probe", kafkaBrokers, nil)
	k.input = k.startInput()
	k.pipelines = []*kafkaPipeline{
		k.startPipeline("single", 1, ""),
		k.startPipeline("journal", 2, "ledger: {kafka: {}}", "--standby"),
		k.startPipeline("cluster", 2, "cluster: {slots: 3}"),
	}
	for name, c := range k.uses() {
		await(t, name, c)
	}
	return k
}

// outage injects a fault into a broker. While it lasts, the leaders of the pipelines crash too.
func (k *kafkaCell) outage(node int, fail, repair func(testing.TB, ...int)) {
	addr := k.server.Brokers()[node-1]
	k.avoid(node)
	fail(k.t, node)
	k.requireRecovery("the broker has failed")
	for _, p := range k.pipelines {
		leader := p.leader(k.t)
		await(k.t, "the status of "+p.name, leader.names(addr))
	}
	for _, p := range k.pipelines {
		p.crashLeader(k.t)
	}
	k.t.Log("the leader and the master have crashed too")
	expiry := time.Now().Add(kafkajournal.DefaultLease)
	commits := k.newClientsCommit()
	requireRecovery(k.t, func(ctx context.Context) error {
		if time.Now().Before(expiry) {
			return errors.New("no client can take the lock before the lease has expired")
		}
		return commits(ctx)
	}, k.uses())
	repair(k.t, node)
	k.awaitReturn()
	k.requireRecovery("the broker leads its partitions again")
	k.finish()
}

func (k *kafkaCell) rollingRestart() {
	for node := 1; node <= kafkaBrokers; node++ {
		k.avoid(node)
		k.server.Stop(k.t, node)
		k.requireRecovery(fmt.Sprintf("broker %d has stopped", node))
		k.server.Start(k.t, node)
		k.awaitReturn()
	}
	k.requireRecovery("all brokers have restarted")
	k.finish()
}

// avoid keeps the test's own clients away from a broker, so that their timeouts do not count as tridentd's.
func (k *kafkaCell) avoid(node int) {
	k.working = slices.Delete(k.server.Brokers(), node-1, node)
	for _, client := range k.clients {
		must(k.t, client.UpdateSeedBrokers(k.working...))
	}
	avoided := k.server.Brokers()[node-1]
	k.avoided.Store(avoided)
	for conn, addr := range k.conns.Range {
		if addr == avoided {
			conn.(net.Conn).Close()
		}
	}
}

func (k *kafkaCell) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	refusal := &net.OpError{Op: "dial", Net: network, Err: errors.New("the test avoids this broker")}
	if addr == k.avoided.Load() {
		return nil, refusal
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	k.conns.Store(conn, addr)
	if addr == k.avoided.Load() { // avoid was called during the dial, and may have missed this connection
		conn.Close()
		return nil, refusal
	}
	return conn, nil
}

// awaitReturn waits until the avoided broker has its roles again.
func (k *kafkaCell) awaitReturn() {
	k.avoided.Store("")
	await(k.t, "the broker's return", k.rebalanced)
}

func (k *kafkaCell) requireRecovery(event string) {
	k.t.Helper()
	k.t.Log(event)
	requireRecovery(k.t, k.newClientsCommit(), k.uses())
}

// uses returns checks that succeed once input has been processed that is not written yet.
func (k *kafkaCell) uses() map[string]check {
	round := k.input.rounds.Load()
	uses := map[string]check{}
	for _, p := range k.pipelines {
		maps.Copy(uses, p.uses(round))
	}
	return uses
}

// finish ends the input, and requires exact results.
func (k *kafkaCell) finish() {
	rounds := k.input.finish(k.t)
	for _, p := range k.pipelines {
		p.requireExact(k.t, rounds)
	}
	k.server.Kill(k.t) // stopping all brokers gracefully takes long
}

// newClient returns a plain franz-go client. Fresh metadata carries it through a fault.
func (k *kafkaCell) newClient(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(opts, kgo.SeedBrokers(k.working...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.Dialer(k.dial), kgo.MetadataMinAge(pollInterval), kgo.MetadataMaxAge(time.Second),
		kgo.RetryBackoffFn(func(int) time.Duration { return pollInterval }), kgo.DisableClientMetrics())...)
}

// lastingClient returns a client that ends with the test.
func (k *kafkaCell) lastingClient(opts ...kgo.Opt) *kgo.Client {
	client, err := k.newClient(opts...)
	must(k.t, err)
	k.t.Cleanup(client.Close)
	k.clients = append(k.clients, client)
	return client
}

// withClient calls f with a new client, which ends with ctx.
func (k *kafkaCell) withClient(ctx context.Context, f func(*kgo.Client) error, opts ...kgo.Opt) error {
	client, err := k.newClient(opts...)
	if err != nil {
		return err
	}
	closeClient := sync.OnceFunc(client.Close)
	defer closeClient()
	context.AfterFunc(ctx, closeClient) // nothing else interrupts records that are in flight
	return f(client)
}

// newClientsCommit returns a check that a new client has committed through each transaction coordinator. The pipelines
// need all of them, and one that has just moved is ready later than the others.
func (k *kafkaCell) newClientsCommit() check {
	failures := slices.Repeat([]error{errors.New("not tried yet")}, kafkaBrokers)
	return func(ctx context.Context) error {
		prefix := testenv.Unique("probe")
		var probes sync.WaitGroup
		for i, failure := range failures {
			if failure != nil {
				probes.Go(func() { failures[i] = k.newClientCommits(ctx, kafkaTransactionalID(prefix, i)) })
			}
		}
		probes.Wait()
		return errors.Join(failures...)
	}
}

// kafkaTransactionalID returns an ID that Kafka assigns to a given partition of __transaction_state.
func kafkaTransactionalID(prefix string, partition int) string {
	for id := prefix; ; id += "x" {
		var hash int32 // Java's String.hashCode
		for _, c := range id {
			hash = 31*hash + c
		}
		if hash >= 0 && int(hash)%kafkaBrokers == partition {
			return id
		}
	}
}

// newClientCommits checks that a new client can commit a transaction with a record in each partition.
func (k *kafkaCell) newClientCommits(ctx context.Context, id string) error {
	return k.withClient(ctx, func(client *kgo.Client) error {
		if err := client.BeginTransaction(); err != nil {
			return err
		}
		var records []*kgo.Record
		for partition := range int32(kafkaBrokers) {
			records = append(records, &kgo.Record{Topic: "probe", Partition: partition})
		}
		if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
		return client.EndTransaction(ctx, kgo.TryCommit)
	}, kgo.TransactionalID(id))
}

// rebalanced checks that all replicas are in sync and that the preferred ones lead. It requests that election, which
// the controller would otherwise hold only every five minutes.
func (k *kafkaCell) rebalanced(ctx context.Context) error {
	return k.withClient(ctx, func(client *kgo.Client) error {
		admin := kadm.NewClient(client)
		topics, err := admin.ListTopicsWithInternal(ctx)
		if err != nil {
			return err
		}
		topics.EachPartition(func(p kadm.PartitionDetail) {
			if len(p.ISR) < kafkaBrokers || p.Leader != p.Replicas[0] {
				err = fmt.Errorf("a partition is %+v", p)
			}
		})
		_, electing := admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, topics.TopicsSet())
		return errors.Join(err, electing)
	})
}
