package kafkajournal

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// stallChecks is how often within the timeout the outbox checks that its records are acknowledged.
const stallChecks = 4

// outbox sends a worker's messages. After any failure it replaces its producer, which drops all that is queued, and
// raises the alarm. That bounds its memory during an outage, and copes with a topic that was deleted or recreated.
type outbox struct {
	topic   *topic
	alarm   *alarm
	current atomic.Pointer[sender]
	stop    context.CancelFunc
	stopped sync.WaitGroup
}

// sender is one idempotent producer.
type sender struct {
	client   *kgo.Client
	settings settings
	promise  func(*kgo.Record, error)
	failed   chan error // receives the first failure
	// waiting counts the records without an outcome, by inbox. acked says which have progressed since the last check.
	waiting []atomic.Int64
	acked   []atomic.Bool
}

func newOutbox(t *topic, s settings, a *alarm) (*outbox, error) {
	first, err := newSender(t, s)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	o := &outbox{topic: t, alarm: a, stop: stop}
	o.current.Store(first)
	o.stopped.Go(func() { o.supervise(ctx) })
	return o, nil
}

func newSender(t *topic, set settings) (*sender, error) {
	client, err := t.newClient(
		kgo.DefaultProduceTopic(t.name), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.RequiredAcks(kgo.AllISRAcks()), kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(int32(set.batchBytes)),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(math.MaxInt32),
		kgo.StopProducerOnDataLossDetected(), kgo.MetadataMinAge(100*time.Millisecond),
	)
	if err != nil {
		return nil, err
	}
	s := &sender{
		client: client, settings: set, failed: make(chan error, 1),
		waiting: make([]atomic.Int64, t.partitions), acked: make([]atomic.Bool, t.partitions),
	}
	s.promise = func(r *kgo.Record, err error) {
		s.acked[r.Partition].Store(true)
		s.waiting[r.Partition].Add(-1)
		if err != nil {
			select {
			case s.failed <- err:
			default:
			}
		}
	}
	return s, nil
}

func (o *outbox) send(inbox int32, message []byte) {
	s := o.current.Load()
	split(message, s.settings.batchBytes-batchOverhead, func(key, value []byte) {
		s.waiting[inbox].Add(1)
		s.client.Produce(context.Background(), &kgo.Record{Partition: inbox, Key: key, Value: value}, s.promise)
	})
	if o.current.Load() != s {
		o.alarm.raise(o.topic.unavailable("the producer was replaced while a message was being sent"))
	}
}

func (o *outbox) supervise(ctx context.Context) {
	for {
		failed := o.current.Load()
		cause := o.awaitFailure(ctx, failed)
		set, err := o.topic.ensure(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			set = failed.settings
		}
		if permanent(err) {
			cause = err
		}
		next, err := newSender(o.topic, set)
		if err != nil {
			o.alarm.raise(err)
			return
		}
		o.current.Store(next)
		failed.client.Close()
		o.alarm.raise(cause) // this comes last, so that messages sent in response use the new producer
	}
}

// awaitFailure returns when a record has failed, or an inbox has accepted none within the timeout. The client's own
// timeout does not apply to records whose outcome is unknown.
func (o *outbox) awaitFailure(ctx context.Context, s *sender) error {
	tick := time.NewTicker(o.topic.timeout / stallChecks)
	defer tick.Stop()
	stalls := make([]int, len(s.waiting))
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err := <-s.failed:
			o.topic.noteTooLarge(err, s.settings.batchBytes)
			return o.topic.failure("sending", err)
		case <-tick.C:
		}
		for i := range stalls {
			if s.acked[i].Swap(false) || s.waiting[i].Load() == 0 {
				stalls[i] = 0
			} else {
				stalls[i]++
				if stalls[i] > stallChecks {
					return o.topic.unavailable("partition %d has accepted no message for %s", i, o.topic.timeout)
				}
			}
		}
	}
}

func (o *outbox) close(ctx context.Context) {
	o.stop()
	o.stopped.Wait()
	ctx, cancel := context.WithTimeout(ctx, o.topic.timeout)
	defer cancel()
	client := o.current.Load().client
	_ = client.Flush(ctx) // receivers must tolerate lost messages anyway, because a worker can crash
	client.Close()
}
