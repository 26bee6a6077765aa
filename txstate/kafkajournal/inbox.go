package kafkajournal

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/internal/base/delay"
)

const (
	// pollWait is how long a broker holds a fetch that finds nothing, and pollSlack how much later it must have answered.
	pollWait, pollSlack = 2 * time.Second, 10 * time.Second
	pollBytes           = 8 << 20
	maxBackoff          = time.Second
	// If a response is larger than maxShared bytes, its messages are copied. Otherwise a receiver that keeps one
	// message would keep the whole response in memory.
	maxShared = 64 << 10
	// trimEvery is the time between two trims. A consumed message stays at least this long, so that listeners in other
	// processes can still read it.
	trimEvery = 10 * time.Second
)

// inboxes runs a worker's listeners. One goroutine for each broker long-polls the partitions that the broker leads. A
// listener that meets an error leaves its poller, looks up its partition's leader again, and joins that broker's
// poller.
type inboxes struct {
	topic  *topic // on a client of its own, because a waiting fetch delays the others on its connection
	alarm  *alarm
	ctx    context.Context // ends with close
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu        sync.Mutex // guards the maps and the pollers' fields; a leaf
	listeners map[int32]*listener
	pollers   map[int32]*poller // by broker
}

type poller struct {
	listeners map[*listener]struct{}
	interrupt context.CancelFunc // ends the current fetch
}

type listener struct {
	topic   *topic
	deliver func([]byte)
	stopped atomic.Bool
	next    atomic.Int64

	// The goroutine that polls or relocates the listener owns these.
	at      partition
	parts   assembly
	backoff time.Duration // the last pause since a fetch has succeeded
}

func newInboxes(exchange *topic, a *alarm) (*inboxes, error) {
	c, err := exchange.fork()
	if err != nil {
		return nil, err
	}
	in := &inboxes{
		topic: &topic{connection: c, layout: exchange.layout}, alarm: a,
		listeners: map[int32]*listener{}, pollers: map[int32]*poller{},
	}
	in.ctx, in.cancel = context.WithCancel(context.Background())
	in.wg.Go(in.keepTrimming)
	return in, nil
}

func (in *inboxes) close() {
	in.mu.Lock()
	in.cancel()
	in.mu.Unlock()
	in.wg.Wait()
	in.topic.client.Close()
}

func (in *inboxes) listen(ctx context.Context, inbox int32, deliver func([]byte)) (stop func(), err error) {
	if inbox < 0 || inbox >= in.topic.partitions {
		return nil, misconfigured("", "there is no inbox %d among %d", inbox, in.topic.partitions)
	}
	t := &topic{connection: in.topic.connection, layout: in.topic.layout, number: inbox}
	l := &listener{topic: t, deliver: deliver, parts: assembly{}}
	if err := l.seek(ctx, highWatermark); err != nil {
		return nil, err
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.listeners[inbox] != nil {
		return nil, t.unavailable("inbox %d already has a listener in this process", inbox)
	}
	if !in.attach(l) {
		return nil, t.unavailable("this process has left the cluster")
	}
	in.listeners[inbox] = l
	return sync.OnceFunc(func() {
		l.stopped.Store(true)
		in.mu.Lock()
		defer in.mu.Unlock()
		delete(in.listeners, inbox)
	}), nil
}

// find returns the metadata of the listener's partition. It creates the topic if that is gone.
func (l *listener) find(ctx context.Context) (partition, error) {
	p, err := l.topic.locate(ctx)
	if err != nil || p.exists {
		return p, err
	}
	if _, err := l.topic.ensure(ctx); err != nil {
		return p, err
	}
	l.topic.mu.Lock()
	defer l.topic.mu.Unlock()
	return l.topic.known, nil
}

// seek moves the listener to an end of its partition.
func (l *listener) seek(ctx context.Context, b bound) error {
	at, err := l.find(ctx)
	if err != nil {
		return err
	}
	next, err := l.topic.offset(ctx, b)
	if err == nil {
		l.at = at
		l.next.Store(next)
	}
	return err
}

// attach gives a listener to its leader's poller, unless the inboxes are closed. The caller holds in.mu.
func (in *inboxes) attach(l *listener) bool {
	if in.ctx.Err() != nil {
		return false
	}
	broker := l.at.leader
	p := in.pollers[broker]
	if p == nil {
		p = &poller{listeners: map[*listener]struct{}{}, interrupt: func() {}}
		in.pollers[broker] = p
		in.wg.Go(func() {
			for in.poll(broker, p) {
			}
		})
	}
	p.listeners[l] = struct{}{}
	p.interrupt()
	return true
}

// poll sends one fetch and delivers what it returns. It returns false when the poller has ended.
func (in *inboxes) poll(broker int32, p *poller) bool {
	ctx, cancel := context.WithTimeout(in.ctx, pollWait+pollSlack)
	defer cancel()
	var asked []*listener
	in.mu.Lock()
	p.interrupt = cancel
	for l := range p.listeners { // in random order, so that no inbox is always last when the response is full
		if l.stopped.Load() || in.ctx.Err() != nil {
			delete(p.listeners, l)
		} else {
			asked = append(asked, l)
		}
	}
	if len(asked) == 0 {
		delete(in.pollers, broker)
	}
	in.mu.Unlock()
	if len(asked) == 0 {
		return false
	}
	resp, err := pollRequest(asked).RequestWith(ctx, in.topic.client.Broker(int(broker)))
	if err != nil && errors.Is(ctx.Err(), context.Canceled) {
		return true
	}
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	for _, l := range asked {
		cause := err
		if cause == nil {
			cause = l.consume(resp)
		}
		if cause != nil {
			in.mu.Lock()
			delete(p.listeners, l)
			in.mu.Unlock()
			in.wg.Go(func() { in.relocate(l, cause) })
			continue
		}
		l.backoff = 0
		l.parts.expire(time.Now().Add(-exchangeRetention)) // the sender has crashed, or knows of the loss
	}
	return true
}

func pollRequest(listeners []*listener) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis = int32(pollWait.Milliseconds())
	req.MinBytes = 1
	req.MaxBytes = pollBytes
	req.SessionEpoch = -1
	for _, l := range listeners {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].TopicID != l.at.id {
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: l.topic.name, TopicID: l.at.id})
		}
		t, part := &req.Topics[len(req.Topics)-1], kmsg.NewFetchRequestTopicPartition()
		part.Partition, part.CurrentLeaderEpoch = l.topic.number, l.at.epoch
		part.FetchOffset, part.PartitionMaxBytes = l.next.Load(), fetchBytes
		t.Partitions = append(t.Partitions, part)
	}
	return req
}

var decompressor = kgo.DefaultDecompressor()

// consume delivers the listener's messages in a response.
func (l *listener) consume(resp *kmsg.FetchResponse) error {
	large := recordBytes(resp) > maxShared
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			if t.Partitions[i].Partition != l.topic.number || t.Topic == "" && t.TopicID != l.at.id {
				continue
			}
			opts := kgo.ProcessFetchPartitionOpts{Offset: l.next.Load(), Topic: l.topic.name, Partition: l.topic.number}
			got, next := kgo.ProcessFetchPartition(opts, &t.Partitions[i], decompressor, nil)
			for _, r := range got.Records {
				if message, complete := l.parts.add(r); complete && !l.stopped.Load() {
					if large && len(r.Key) == 0 {
						message = bytes.Clone(message)
					}
					l.deliver(message)
				}
			}
			l.next.Store(next)
			if len(got.Records) > 0 {
				l.topic.led.Store(true)
			}
			return got.Err
		}
	}
	return errMalformed
}

func recordBytes(resp *kmsg.FetchResponse) (n int) {
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			n += len(t.Partitions[i].RecordBatches)
		}
	}
	return n
}

// relocate finds the leader of a listener whose fetch has failed, and attaches the listener again.
func (in *inboxes) relocate(l *listener, cause error) {
	t := l.topic
	t.log.Debug("looking up the leader of an inbox again", "inbox", t.number, "error", cause)
	if ke, ok := errors.AsType[*kerr.Error](cause); ok && !ke.Retriable && ke != kerr.OffsetOutOfRange {
		in.alarm.raise(t.failure("receiving", cause))
	}
	for {
		l.backoff = delay.Next(l.backoff, retryPause, maxBackoff)
		if delay.Sleep(in.ctx, l.backoff) != nil || l.stopped.Load() {
			return
		}
		at, err := l.find(in.ctx)
		lost := at.id != l.at.id || errors.Is(cause, kerr.OffsetOutOfRange)
		if err == nil && lost {
			err = l.seek(in.ctx, logStart)
		} else if err == nil {
			l.at = at
		}
		if permanent(err) {
			in.alarm.raise(err)
		}
		if err != nil {
			continue
		}
		in.mu.Lock()
		in.attach(l)
		in.mu.Unlock()
		if lost {
			in.alarm.raise(t.unavailable("messages for inbox %d were deleted before they were read", t.number))
		}
		return
	}
}

func (in *inboxes) keepTrimming() {
	var marks map[*listener]trimMark
	for warned := false; delay.Sleep(in.ctx, trimEvery) == nil; {
		var err error
		if marks, err = in.trim(marks); err != nil && !warned && in.ctx.Err() == nil {
			in.topic.log.Warn("the exchange topic could not be trimmed; only retention.ms bounds its size", "error", err)
			warned = true
		}
	}
}

// trimMark holds a listener's offset at one call of trim (consumed), and at the call before (trimmed).
type trimMark struct{ consumed, trimmed int64 }

// trim deletes the messages that the listeners had consumed by the previous call. last is the result of that call.
func (in *inboxes) trim(last map[*listener]trimMark) (map[*listener]trimMark, error) {
	var below kadm.Offsets
	now := map[*listener]trimMark{}
	in.mu.Lock()
	for inbox, l := range in.listeners {
		m := last[l]
		now[l] = trimMark{consumed: l.next.Load(), trimmed: m.consumed}
		if m.trimmed < m.consumed && m.consumed <= now[l].consumed {
			below.AddOffset(in.topic.name, inbox, m.consumed, -1)
		}
	}
	in.mu.Unlock()
	if len(below) == 0 {
		return now, nil
	}
	return now, in.topic.deleteRecords(in.ctx, below)
}
