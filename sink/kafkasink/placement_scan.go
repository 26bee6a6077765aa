package kafkasink

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxMisplacedKeys limits the memory of a placementScan to about 10 MB.
const maxMisplacedKeys = 250_000

// placementScan reads the records that a topic has when it begins, to find the rows that the sink would write elsewhere.
type placementScan struct {
	placement
	partitioner kgo.TopicPartitioner
	timeout     time.Duration // of each request

	unread  map[int32]offsetRange // by partition; nil until the scan has begun
	records int64                 // the number of records read so far
	// misplaced has the partition of each such row, by the hash of its key. inPartition collects the rows of the current
	// partition separately, because a tombstone deletes rows only in its own partition.
	misplaced, inPartition map[uint64]int32
}

func newPlacementScan(p placement, cfg *Config) *placementScan {
	return &placementScan{
		placement: p, partitioner: kgo.StickyKeyPartitioner(cfg.Partitioner).ForTopic(p.name), timeout: cfg.Timeout,
		misplaced: map[uint64]int32{}, inPartition: map[uint64]int32{},
	}
}

// hasTooManyMisplaced reports whether the scan has exceeded maxMisplacedKeys, which ends it.
func (p *placementScan) hasTooManyMisplaced() bool {
	return len(p.misplaced)+len(p.inPartition) > maxMisplacedKeys
}

// readRest reads the rest of the topic. After an error, it can be called again.
func (p *placementScan) readRest(ctx context.Context, client *kgo.Client) error {
	if p.unread != nil && len(p.unread) == 0 {
		return nil
	}
	describing, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	available, err := filledPartitions(describing, client, p.name)
	if err != nil {
		return err
	}
	topics, err := kadm.NewClient(client).ListTopics(describing, p.name)
	if err != nil {
		return err
	}
	if p.unread == nil {
		p.unread = available
	}
	for _, number := range slices.Sorted(maps.Keys(p.unread)) {
		rest := p.unread[number]
		kept, hasRecords := available[number] // retention may have removed some
		rest.start = max(rest.start, kept.start)
		leader := client.Broker(int(topics[p.name].Partitions[number].Leader))
		for hasRecords && rest.start < rest.end {
			if p.hasTooManyMisplaced() {
				return nil
			}
			if rest.start, err = p.readNext(ctx, leader, number, rest.start); err != nil {
				return err
			}
			p.unread[number] = rest
		}
		maps.Copy(p.misplaced, p.inPartition)
		clear(p.inPartition)
		delete(p.unread, number)
	}
	return nil
}

var errEmptyFetch = errors.New("the broker has returned no records")

// readNext examines the records of one fetch, and returns the offset after them. It does not use a consumer, because that
// would not show when it has passed offsets that compaction has emptied.
func (p *placementScan) readNext(ctx context.Context, leader kmsg.Requestor, number int32, from int64) (next int64, _ error) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.Partition = number
	asked.FetchOffset = from
	asked.PartitionMaxBytes = readBytes
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis = int32(describeTimeout.Milliseconds())
	req.MinBytes = 1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: p.name, Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
	resp, err := req.RequestWith(ctx, leader)
	if err != nil {
		return from, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return from, err
	}
	if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 { // the broker is throttling this client
		return from, nil
	}
	options := kgo.ProcessFetchPartitionOpts{Offset: from, IsolationLevel: kgo.ReadUncommitted(), Topic: p.name, Partition: number}
	fetched, next := kgo.ProcessFetchPartition(options, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	switch {
	case fetched.Err != nil:
		return from, fetched.Err
	case next <= from:
		return from, errEmptyFetch
	}
	for _, r := range fetched.Records {
		p.examine(r)
	}
	return next, nil
}

func (p *placementScan) examine(r *kgo.Record) {
	p.records++
	switch {
	case r.Key == nil, !p.isMisplaced(r):
	case r.Value == nil:
		delete(p.inPartition, xxhash.Sum64(r.Key))
	default:
		p.inPartition[xxhash.Sum64(r.Key)] = r.Partition
	}
}

// isMisplaced reports whether the sink would put a record into another partition.
func (p *placementScan) isMisplaced(r *kgo.Record) bool {
	defer func() { _ = recover() }() // the user's function need not cope with the keys of other producers
	return p.partitioner.Partition(r, int(p.partitions)) != int(r.Partition)
}
