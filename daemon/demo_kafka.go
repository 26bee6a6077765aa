package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/base/platform"
	"github.com/tridentd/tridentd/internal/operate/command"
)

// demoKafka is the embedded Kafka of a demo.
type demoKafka struct {
	brokers  string
	producer *kgo.Client
	cluster  *kfake.Cluster
	unlock   func()
}

// startDemoKafka locks the demo's directory, starts a broker there on a free port, and creates the topics that it does
// not have yet.
func startDemoKafka(ctx context.Context, dir string, workers int, partitions int32, topics ...string) (*demoKafka, error) {
	unlock, err := lockDemo(dir)
	if err != nil {
		return nil, err
	}
	opts := []kfake.Opt{
		kfake.NumBrokers(1), kfake.DataDir(filepath.Join(dir, "kafka")), kfake.GroupMinSessionTimeout(demoLease),
		kfake.ListenFn(func(network, _ string) (net.Listener, error) { return net.Listen(network, "127.0.0.1:0") }),
	}
	// The broker syncs one write at a time, which is too slow for the messages of a cluster.
	if workers == 1 {
		opts = append(opts, kfake.SyncWrites())
	}
	cluster, err := kfake.NewCluster(opts...)
	if err != nil {
		unlock()
		return nil, fmt.Errorf("the embedded Kafka: %w", err)
	}
	k := &demoKafka{brokers: cluster.ListenAddrs()[0], cluster: cluster, unlock: unlock}
	if err := k.connect(ctx, partitions, topics); err != nil {
		k.close()
		return nil, fmt.Errorf("the embedded Kafka: %w", err)
	}
	return k, nil
}

func (k *demoKafka) connect(ctx context.Context, partitions int32, topics []string) (err error) {
	k.producer, err = kgo.NewClient(kgo.SeedBrokers(k.brokers), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	for _, topic := range topics {
		// A short --for may have ended ctx already, which is not an error.
		_, err := kadm.NewClient(k.producer).CreateTopic(context.WithoutCancel(ctx), partitions, 1, nil, topic)
		if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return fmt.Errorf("creating topic %s: %w", topic, err)
		}
	}
	return nil
}

func (k *demoKafka) close() {
	if k.producer != nil {
		k.producer.Close()
	}
	k.cluster.Close()
	k.unlock()
}

// lockDemo keeps a second demo out of the directory: the embedded Kafka has no lock of its own.
func lockDemo(dir string) (unlock func(), err error) {
	f, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	if err := platform.TryLock(f); err != nil {
		f.Close() //nolint:errcheck // nothing was written
		return nil, fmt.Errorf("%s is in use by another demo; end it, or choose another --dir", dir)
	}
	return func() { f.Close() }, nil //nolint:errcheck // nothing was written
}

// startProducing runs produce until stop is called. If it fails, it stops the demo, and stop returns its error.
func startProducing(ctx context.Context, s *command.Stopper, produce func(context.Context) error) (stop func() error) {
	ctx, cancel := context.WithCancel(ctx)
	failed := make(chan error, 1)
	go func() {
		defer close(failed)
		if err := produce(ctx); err != nil && ctx.Err() == nil {
			failed <- fmt.Errorf("producing records: %w", err)
			s.Stop()
		}
	}()
	return func() error {
		cancel()
		return <-failed
	}
}
