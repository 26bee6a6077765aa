package e2e

import (
	"context"
	"net"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// Brokers is a Kafka cluster under test, kfake's or a real one.
type Brokers struct {
	T      *testing.T
	Addrs  []string
	Fake   *kfake.Cluster // nil for a real one
	Client *kgo.Client
	Admin  *kadm.Client
}

// FakeBrokers starts a cluster of kfake for the test. By default it has one broker.
func FakeBrokers(t *testing.T, opts ...kfake.Opt) *Brokers {
	t.Helper()
	local := kfake.ListenFn(func(network, _ string) (net.Listener, error) { return net.Listen(network, "127.0.0.1:0") })
	fake, err := kfake.NewCluster(append([]kfake.Opt{kfake.NumBrokers(1), local}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(fake.Close)
	b := ConnectBrokers(t, fake.ListenAddrs())
	b.Fake = fake
	return b
}

// ConnectBrokers connects to a running cluster.
func ConnectBrokers(t *testing.T, addrs []string) *Brokers {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(addrs...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return &Brokers{T: t, Addrs: addrs, Client: cl, Admin: kadm.NewClient(cl)}
}

// Topic makes a topic; settings are pairs of Kafka's names and values.
func (b *Brokers) Topic(name string, partitions int32, settings ...string) {
	b.T.Helper()
	configs := map[string]*string{}
	for i := 0; i < len(settings); i += 2 {
		configs[settings[i]] = new(settings[i+1])
	}
	if _, err := b.Admin.CreateTopic(b.T.Context(), partitions, 1, configs, name); err != nil {
		b.T.Fatalf("topic %s: %v", name, err)
	}
	testenv.AwaitTopic(b.T, b.Client, name)
}

// Drop deletes a topic, so that the next case begins with an empty one.
func (b *Brokers) Drop(topic string) {
	b.T.Helper()
	testenv.DeleteTopic(b.T, b.Client, topic)
}

// Produce writes values to partition 0 of a topic.
func (b *Brokers) Produce(topic string, values ...string) {
	b.T.Helper()
	recs := make([]*kgo.Record, len(values))
	for i, v := range values {
		recs[i] = &kgo.Record{Topic: topic, Value: []byte(v)}
	}
	b.Send(recs...)
}

// Send writes records, and waits until the brokers have acknowledged them.
func (b *Brokers) Send(recs ...*kgo.Record) {
	b.T.Helper()
	ctx, cancel := context.WithTimeout(b.T.Context(), Patience)
	defer cancel()
	if err := b.Client.ProduceSync(ctx, recs...).FirstErr(); err != nil {
		b.T.Fatalf("produce: %v", err)
	}
}

// DeleteBelow deletes the records of partition 0 below an offset.
func (b *Brokers) DeleteBelow(topic string, offset int64) {
	b.T.Helper()
	var at kadm.Offsets
	at.AddOffset(topic, 0, offset, -1)
	resp, err := b.Admin.DeleteRecords(b.T.Context(), at)
	if err == nil {
		err = resp.Error()
	}
	if err != nil {
		b.T.Fatalf("delete records below %d of %s: %v", offset, topic, err)
	}
}

// CommittedValues returns the values in a topic of one partition, in order. It adds a record that marks the end.
func (b *Brokers) CommittedValues(topic string) (values []string) {
	b.T.Helper()
	end := &kgo.Record{Topic: topic, Key: []byte("end")}
	b.Send(end)
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Addrs...), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		b.T.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(b.T.Context(), Patience)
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
	b.T.Fatalf("a transaction is still open in topic %s", topic)
	return nil
}

// Commit writes a group's offset of partition 0 of topic t, as an ordinary consumer does.
func (b *Brokers) Commit(group string, offset int64) {
	b.T.Helper()
	var o kadm.Offsets
	o.AddOffset("t", 0, offset, -1)
	if err := b.Admin.CommitAllOffsets(b.T.Context(), group, o); err != nil {
		b.T.Fatal(err)
	}
}

// CommitAs commits an offset of topic t to group app, with metadata.
func (b *Brokers) CommitAs(partition int32, offset int64, metadata string) {
	b.T.Helper()
	var o kadm.Offsets
	o.Add(kadm.Offset{Topic: "t", Partition: partition, At: offset, LeaderEpoch: -1, Metadata: metadata})
	if err := b.Admin.CommitAllOffsets(b.T.Context(), "app", o); err != nil {
		b.T.Fatal(err)
	}
}

// GroupHolds is what a group holds of partition 0 of topic t; -1 if that is nothing.
func (b *Brokers) GroupHolds(group string) int64 {
	b.T.Helper()
	all, err := b.Admin.FetchOffsets(b.T.Context(), group)
	if err != nil {
		return -1
	}
	if o, ok := all.Lookup("t", 0); ok {
		return o.At
	}
	return -1
}

// Forget deletes groups, so that the next case begins without any.
func (b *Brokers) Forget(groups ...string) {
	b.T.Helper()
	for _, g := range groups {
		_, _ = b.Admin.DeleteGroups(b.T.Context(), g) // it may not be there
	}
}

// Transaction is a producer with a transaction open.
type Transaction struct {
	t  *testing.T
	cl *kgo.Client
	id string
}

// Begin opens a transaction with a transactional ID.
func (b *Brokers) Begin(id string) *Transaction {
	b.T.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Addrs...), kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		b.T.Fatal(err)
	}
	b.T.Cleanup(cl.Close)
	if err := cl.BeginTransaction(); err != nil {
		b.T.Fatal(err)
	}
	return &Transaction{b.T, cl, id}
}

// Produce writes a value to partition 0 of a topic.
func (x *Transaction) Produce(topic, value string) {
	x.t.Helper()
	if err := x.cl.ProduceSync(x.t.Context(), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr(); err != nil {
		x.t.Fatal(err)
	}
}

// End commits or aborts the transaction, and waits until the brokers have completed it.
func (x *Transaction) End(how kgo.TransactionEndTry) {
	x.t.Helper()
	if err := x.cl.EndTransaction(x.t.Context(), how); err != nil {
		x.t.Fatal(err)
	}
	testenv.AwaitTransaction(x.t, x.cl, x.id)
}

// DiskBrokers are two brokers that keep their data and their addresses over restarts.
type DiskBrokers struct {
	t     *testing.T
	Dir   string
	addrs map[string]string // what was listened on, by the order of the listeners
}

// NewDiskBrokers returns brokers without data, which have not been started.
func NewDiskBrokers(t *testing.T) *DiskBrokers {
	return &DiskBrokers{t: t, Dir: filepath.Join(t.TempDir(), "kafka"), addrs: map[string]string{}}
}

// Open starts the brokers, with the data and the addresses of their previous run.
func (d *DiskBrokers) Open() *Brokers {
	d.t.Helper()
	var mu sync.Mutex
	n := 0
	listen := func(_, _ string) (net.Listener, error) {
		mu.Lock()
		defer mu.Unlock()
		id := strconv.Itoa(n)
		n++
		if addr, known := d.addrs[id]; known {
			return testenv.ListenAgain(addr)
		}
		l := testenv.Listen(d.t)
		d.addrs[id] = l.Addr().String()
		return l, nil
	}
	b := FakeBrokers(d.t, kfake.NumBrokers(2), kfake.DataDir(d.Dir), kfake.ListenFn(listen))
	return b
}
