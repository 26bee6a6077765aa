package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
)

// Special timestamps of ListOffsets.
const (
	tsLatest   = -1
	tsEarliest = -2
)

// query requests the offset for a timestamp in one partition. ts may also be tsLatest or tsEarliest.
type query struct {
	id    batch.Partition
	epoch int32 // the current leader epoch, as far as it is known
	ts    int64
}

type answer struct {
	offset int64 // -1 if there is no record at or after the timestamp
	time   int64 // the timestamp of the record at offset; -1 if there is none, or if the query had a special timestamp
	err    error
}

// listOffsets sends the queries to one broker, and returns the answers in the same order.
func (e *Emitter) listOffsets(ctx context.Context, broker int32, iso Isolation, qs []query) ([]answer, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel = iso.wire()
	at := make(map[batch.Partition]int, len(qs))
	topics := map[string]int{}
	for i, q := range qs {
		ti, ok := topics[q.id.Topic]
		if !ok {
			ti = len(req.Topics)
			topics[q.id.Topic] = ti
			t := kmsg.NewListOffsetsRequestTopic()
			t.Topic = q.id.Topic
			req.Topics = append(req.Topics, t)
		}
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition = q.id.Number
		p.CurrentLeaderEpoch = q.epoch
		p.Timestamp = q.ts
		req.Topics[ti].Partitions = append(req.Topics[ti].Partitions, p)
		at[q.id] = i
	}
	ctx, cancel := context.WithTimeout(ctx, e.cfg.Timeout)
	defer cancel()
	kresp, err := e.client.Broker(int(broker)).Request(ctx, req)
	if err != nil {
		return nil, err
	}
	out := make([]answer, len(qs))
	for i := range out {
		out[i].err = errors.New("the broker's answer lacks the partition")
	}
	for _, t := range kresp.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			if i, ok := at[batch.Partition{Source: e.id, Topic: t.Topic, Number: p.Partition}]; ok {
				out[i] = answer{offset: p.Offset, time: p.Timestamp, err: kerr.ErrorForCode(p.ErrorCode)}
				if len(p.OldStyleOffsets) > 0 { // before Kafka 0.10.1
					out[i].offset = p.OldStyleOffsets[0]
				}
			}
		}
	}
	return out, nil
}

// epochEnd is where a leader epoch ended in the log: the answer to OffsetForLeaderEpoch.
type epochEnd struct {
	epoch  int32 // the largest epoch up to the requested one, or NoEpoch if the broker does not know
	offset int64
	err    error
}

// firstConsumerEpochs is the first version of OffsetForLeaderEpoch that consumers may use.
const firstConsumerEpochs = 2

// hasEpochs reports whether a broker supports OffsetForLeaderEpoch for consumers.
func (e *Emitter) hasEpochs(ctx context.Context, broker int32) (bool, error) {
	key := kmsg.OffsetForLeaderEpoch.Int16()
	if own, _ := e.client.OptValue(kgo.MaxVersions).(*kversion.Versions); own != nil {
		if version, _ := own.LookupMaxKeyVersion(key); version < firstConsumerEpochs {
			return false, nil
		}
	}
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = DefaultClientID, "unknown"
	resp, err := req.RequestWith(ctx, e.client.Broker(int(broker)))
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == key && k.MaxVersion >= max(k.MinVersion, firstConsumerEpochs)
	}), kerr.ErrorForCode(resp.ErrorCode)
}

// epochEnds queries one broker for the end offsets of leader epochs. The field ts of each query holds the epoch. If the
// broker does not support the request, every result has NoEpoch.
func (e *Emitter) epochEnds(ctx context.Context, broker int32, qs []query) ([]epochEnd, error) {
	ctx, cancel := context.WithTimeout(ctx, e.cfg.Timeout)
	defer cancel()
	if ok, err := e.hasEpochs(ctx, broker); !ok {
		return slices.Repeat([]epochEnd{{epoch: batch.NoEpoch, offset: -1}}, len(qs)), err
	}
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID = -1
	at := make(map[batch.Partition]int, len(qs))
	topics := map[string]int{}
	for i, q := range qs {
		ti, ok := topics[q.id.Topic]
		if !ok {
			ti = len(req.Topics)
			topics[q.id.Topic] = ti
			t := kmsg.NewOffsetForLeaderEpochRequestTopic()
			t.Topic = q.id.Topic
			req.Topics = append(req.Topics, t)
		}
		p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
		p.Partition = q.id.Number
		p.CurrentLeaderEpoch = q.epoch
		p.LeaderEpoch = int32(q.ts)
		req.Topics[ti].Partitions = append(req.Topics[ti].Partitions, p)
		at[q.id] = i
	}
	kresp, err := e.client.Broker(int(broker)).Request(ctx, req)
	if err != nil {
		return nil, err
	}
	out := make([]epochEnd, len(qs))
	for i := range out {
		out[i].err = errors.New("the broker's answer lacks the partition")
	}
	for _, t := range kresp.(*kmsg.OffsetForLeaderEpochResponse).Topics {
		for _, p := range t.Partitions {
			if i, ok := at[batch.Partition{Source: e.id, Topic: t.Topic, Number: p.Partition}]; ok {
				out[i] = epochEnd{epoch: p.LeaderEpoch, offset: p.EndOffset, err: kerr.ErrorForCode(p.ErrorCode)}
			}
		}
	}
	return out, nil
}

// Ends queries the leaders for the current end of every partition: the last stable offset, or the high watermark under
// read_uncommitted. It includes the partitions that are not admitted yet: those that have just been created, and those
// whose leader was unavailable at startup.
func (e *Emitter) Ends(ctx context.Context) (map[batch.Partition]int64, error) {
	return e.ends(ctx, e.cfg.Isolation)
}

// LogEnds implements emitter.Transactional. It returns the high watermarks.
func (e *Emitter) LogEnds(ctx context.Context) (map[batch.Partition]int64, error) {
	return e.ends(ctx, ReadUncommitted)
}

func (e *Emitter) ends(ctx context.Context, iso Isolation) (map[batch.Partition]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, e.cfg.Timeout)
	defer cancel()
	if err := e.retryWithMetadata(ctx, func() error { return e.checkAllKnown(ctx) }); err != nil {
		return nil, err
	}
	e.mu.RLock()
	left := make([]batch.Partition, len(e.sorted))
	for i, p := range e.sorted {
		left[i] = p.id
	}
	e.mu.RUnlock()
	ends := make(map[batch.Partition]int64, len(left))
	err := e.retryWithMetadata(ctx, func() (err error) {
		left, err = e.endsOnce(ctx, iso, left, ends)
		return err
	})
	if err != nil {
		return nil, err
	}
	return ends, nil
}

// retryWithMetadata calls try until it succeeds, the emitter fails or ctx is done. It requests new metadata after each
// failure.
func (e *Emitter) retryWithMetadata(ctx context.Context, try func() error) error {
	pauses := delay.Doubling(minBackoff, maxBackoff)
	for {
		err := try()
		if err == nil {
			return nil
		}
		if fatal := e.Err(); fatal != nil {
			return fatal
		}
		e.askMetadata()
		if delay.Sleep(ctx, pauses.NextBackOff()) != nil {
			return err
		}
	}
}

// checkAllKnown fails if the cluster has a partition of the source that the emitter has not discovered. It leaves the
// discovery to watch, so that an older response is never applied after a newer one.
func (e *Emitter) checkAllKnown(ctx context.Context) error {
	topics, err := e.wanted(ctx, nil)
	if err != nil {
		if fatal := unretriable("metadata", err); fatal != nil {
			e.report(fatal)
		}
		return transient("metadata", err)
	}
	for _, name := range sortedKeys(topics) {
		for _, p := range topics[name].Partitions {
			id := batch.Partition{Source: e.id, Topic: name, Number: p.Partition}
			if e.partition(id) == nil {
				return transient("metadata", errors.New("the partition is new, and is not read yet")).At(id, batch.NoOffset)
			}
		}
	}
	return nil
}

// endsOnce queries each leader once, and stores the results in ends. It returns the partitions that must be retried,
// and the error of the first of them.
func (e *Emitter) endsOnce(
	ctx context.Context, iso Isolation, parts []batch.Partition, ends map[batch.Partition]int64,
) (left []batch.Partition, err error) {
	byLeader := map[int32][]query{}
	failures := map[batch.Partition]error{}
	for _, id := range parts {
		p := e.partition(id)
		if p == nil {
			continue // it was retired
		}
		p.mu.Lock()
		leader := p.leader
		epoch := p.leaderEpoch
		trouble := p.err
		p.mu.Unlock()
		if leader < 0 {
			failures[id] = errors.New("the partition has no leader")
			if trouble != nil {
				failures[id] = trouble.Err
			}
			continue
		}
		byLeader[leader] = append(byLeader[leader], query{id: id, epoch: epoch, ts: tsLatest})
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for leader, qs := range byLeader {
		wg.Go(func() {
			as, err := e.listOffsets(ctx, leader, iso, qs)
			mu.Lock()
			defer mu.Unlock()
			for i, q := range qs {
				switch {
				case err != nil:
					failures[q.id] = fmt.Errorf("broker %d: %w", leader, err)
				case as[i].err != nil:
					failures[q.id] = as[i].err
				default:
					ends[q.id] = as[i].offset
				}
			}
		})
	}
	wg.Wait()
	for _, id := range parts {
		if ferr := failures[id]; ferr != nil {
			left = append(left, id)
			if err == nil {
				err = transient("list end offsets", ferr).At(id, batch.NoOffset)
			}
			if fatal := unretriable("list end offsets", ferr); fatal != nil {
				e.report(fatal.At(id, batch.NoOffset))
			}
		}
	}
	return left, err
}
