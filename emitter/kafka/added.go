package kafka

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
)

// A partition holds the watermark back only once it has joined a batch. If records that were written after a partition
// was added could be planned before that, they would raise the watermark, and the partition's first records would be
// late. No interval of discovery is short enough to prevent that. A merge must likewise know of the partition before it
// plans such records, because their keys may have moved. These sources therefore keep this order:
//
//  1. A fetch shows that a partition has grown.
//  2. The fetcher asks the same broker for the partitions of the source's topics, and offers any new ones.
//  3. The fetcher applies the fetch.
//  4. Plan returns no range until the new partitions have been admitted.

// needsAdded reports whether the source keeps that order.
func (e *Emitter) needsAdded() bool { return e.eventTime || e.orderMatters }

// hasGrown reports whether a fetch shows records that no earlier one has shown.
func hasGrown(wants []want, answers map[partitionKey]*kmsg.FetchResponseTopicPartition) bool {
	return slices.ContainsFunc(wants, func(w want) bool {
		rp := answers[partitionKey{w.p.id.Topic, w.p.id.Number}]
		w.p.mu.Lock()
		defer w.p.mu.Unlock()
		return rp != nil && rp.ErrorCode == 0 && rp.HighWatermark > w.p.hw
	})
}

// pausePerPartition limits the listings of a fetcher that has caught up to 20,000 partitions a second.
const pausePerPartition = 50 * time.Microsecond

// listingPause returns how long to wait after a fetch that has called findAdded. Under steady input, a fetcher would
// otherwise list all partitions for every few records.
func (f *fetcher) listingPause() time.Duration {
	f.e.mu.RLock()
	defer f.e.mu.RUnlock()
	return min(time.Duration(len(f.e.partitions))*pausePerPartition, maxWait)
}

// findAdded offers the partitions that the fetcher's broker knows of and the emitter does not. It leaves all other
// changes of the metadata to watch, because the responses of several fetchers arrive in any order.
func (f *fetcher) findAdded() error {
	e := f.e
	e.mu.RLock()
	names := sortedKeys(e.topics)
	e.mu.RUnlock()
	ctx, cancel := context.WithTimeout(e.ctx, e.cfg.Timeout)
	defer cancel()
	resp, err := metadataRequest(names).RequestWith(ctx, e.client.Broker(int(f.broker)))
	if err != nil {
		return err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, mt := range resp.Topics {
		if mt.Topic == nil || mt.ErrorCode != 0 {
			continue
		}
		if t := e.topics[*mt.Topic]; t != nil && t.identity() == formatID(mt.TopicID) {
			e.offerAdded(t, &mt)
		}
	}
	return nil
}

// offerAdded offers the partitions that have been added to a topic while it was read. They begin at offset 0, so they
// can join without an answer from their leaders, which may be unavailable. The caller holds e.mu.
func (e *Emitter) offerAdded(t *topic, mt *kmsg.MetadataResponseTopic) {
	if !e.opened || e.partitions[batch.Partition{Source: e.id, Topic: t.name}] == nil { // the whole topic is new
		return
	}
	for _, mp := range mt.Partitions {
		id := batch.Partition{Source: e.id, Topic: t.name, Number: mp.Partition}
		if e.partitions[id] != nil {
			continue
		}
		e.log.Info("partition appeared", "topic", t.name, "partition", mp.Partition)
		p := newPartition(id, t, Earliest, e.log)
		p.firstTimestamp = e.now().UnixMilli()
		p.isAdded = true
		e.addPartition(p)
		p.mu.Lock()
		p.state = offered
		p.rewind(0, batch.NoEpoch)
		e.updateLeader(p, &mp, e.now())
		e.discovered = append(e.discovered, p.position())
		p.mu.Unlock()
		e.awaitsAdmission.Store(true)
		e.signal()
	}
}
