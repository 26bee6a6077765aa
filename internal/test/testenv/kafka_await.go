package testenv

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Kafka acknowledges a change before it takes effect: the controller answers before the brokers know of a topic, and
// the coordinator before it writes a transaction's markers. The functions here wait for the effect.

// AwaitTopic waits until every broker knows a topic and the leaders serve its partitions.
func AwaitTopic(tb testing.TB, cl *kgo.Client, name string) {
	tb.Helper()
	AwaitPartitions(tb, cl, name, 1)
}

// AwaitPartitions is AwaitTopic for a topic that must have at least n partitions.
func AwaitPartitions(tb testing.TB, cl *kgo.Client, name string, n int) {
	tb.Helper()
	awaitMetadata(tb, cl, name, func(ctx context.Context, broker int32, t *kmsg.MetadataResponseTopic) error {
		if len(t.Partitions) < n {
			return fmt.Errorf("%d partitions, error code %d", len(t.Partitions), t.ErrorCode)
		}
		led := kmsg.ListOffsetsRequestTopic{Topic: name}
		for _, p := range t.Partitions {
			if p.Leader < 0 {
				return kerr.LeaderNotAvailable
			}
			if p.Leader == broker {
				lp := kmsg.NewListOffsetsRequestTopicPartition()
				lp.Partition, lp.Timestamp = p.Partition, -1
				led.Partitions = append(led.Partitions, lp)
			}
		}
		req := kmsg.NewPtrListOffsetsRequest()
		req.Topics = append(req.Topics, led)
		resp, err := req.RequestWith(ctx, cl.Broker(int(broker)))
		if err != nil {
			return err
		}
		for _, rt := range resp.Topics {
			for _, p := range rt.Partitions {
				err = errors.Join(err, kerr.ErrorForCode(p.ErrorCode))
			}
		}
		return err
	})
}

// DeleteTopic deletes a topic and waits until every broker has dropped it. Only then does cl forget the topic, because
// it would otherwise learn the old topic ID again.
func DeleteTopic(tb testing.TB, cl *kgo.Client, name string) {
	tb.Helper()
	retry(tb, "deleting topic "+name, func(ctx context.Context) error {
		_, err := kadm.NewClient(cl).DeleteTopic(ctx, name)
		if errors.Is(err, kerr.UnknownTopicOrPartition) {
			return nil
		}
		return err
	})
	awaitMetadata(tb, cl, name, func(_ context.Context, _ int32, t *kmsg.MetadataResponseTopic) error {
		if t.ErrorCode != kerr.UnknownTopicOrPartition.Code {
			return errors.New("the topic still exists")
		}
		return nil
	})
	cl.PurgeTopicsFromClient(name)
}

// AwaitTransaction waits until the last transaction of a transactional ID has ended and its markers are written.
func AwaitTransaction(tb testing.TB, cl *kgo.Client, id string) {
	tb.Helper()
	retry(tb, "waiting for the transaction of "+id, func(ctx context.Context) error {
		all, err := kadm.NewClient(cl).DescribeTransactions(ctx, id)
		if err != nil {
			return err
		}
		if state := all[id].State; state == "Ongoing" || strings.HasPrefix(state, "Prepare") {
			return errors.New("its state is " + state)
		}
		if errors.Is(all[id].Err, kerr.TransactionalIDNotFound) { // it has expired, so nothing is open
			return nil
		}
		return all[id].Err
	})
}

// awaitMetadata waits until check accepts what each broker reports about a topic.
func awaitMetadata(
	tb testing.TB, cl *kgo.Client, name string,
	check func(ctx context.Context, broker int32, t *kmsg.MetadataResponseTopic) error,
) {
	tb.Helper()
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	retry(tb, "waiting for topic "+name, func(ctx context.Context) error {
		cluster, err := req.RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		for _, b := range cluster.Brokers {
			resp, err := req.RequestWith(ctx, cl.Broker(int(b.NodeID)))
			if err == nil {
				err = check(ctx, b.NodeID, &resp.Topics[0])
			}
			if err != nil {
				return fmt.Errorf("broker %d: %w", b.NodeID, err)
			}
		}
		// The client caches the first answer for seconds, and that may be from before the change. Replace it.
		_, err = req.RequestWith(ctx, cl)
		return err
	})
}

// retry calls try until it succeeds, and fails the test after callTimeout. It also works during a test's cleanup.
func retry(tb testing.TB, what string, try func(context.Context) error) {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(tb.Context()), callTimeout)
	defer cancel()
	var last error
	for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		err := try(ctx)
		if err == nil {
			return
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
	}
	tb.Fatalf("testenv: %s: %v", what, last)
}
