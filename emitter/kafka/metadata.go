package kafka

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/names"
)

// topic is what the emitter knows of one topic. All but id is guarded by Emitter.mu.
type topic struct {
	name string
	id   atomic.Pointer[knownID] // set once; a different ID means a different topic

	missingSince time.Time // when metadata first lacked the topic; zero while it is there
	other        topicID   // a different ID that the last metadata had for this name
}

// knownID is a topic ID together with its text form, which positions store.
type knownID struct {
	id   topicID
	text string
}

// learn sets the topic's ID, unless it is already known. Clusters before Kafka 2.8 have no topic IDs.
func (t *topic) learn(id topicID) {
	if id != (topicID{}) {
		t.id.CompareAndSwap(nil, &knownID{id: id, text: formatID(id)})
	}
}

// identity returns the topic's ID as positions store it and Kafka's own tools print it, or "" if it has none.
func (t *topic) identity() string {
	if k := t.id.Load(); k != nil {
		return k.text
	}
	return ""
}

func formatID(id topicID) string {
	if id == (topicID{}) {
		return ""
	}
	return base64.RawURLEncoding.EncodeToString(id[:])
}

// settleTime is how long brokers may disagree about a topic that was just created or deleted.
const settleTime = 500 * time.Millisecond

// metadata requests the metadata of the given topics, or of all topics if that is nil. It never creates a topic.
func (e *Emitter) metadata(ctx context.Context, topics []string) (map[string]*kmsg.MetadataResponseTopic, error) {
	ctx, cancel := context.WithTimeout(ctx, e.cfg.Timeout)
	defer cancel()
	resp, err := metadataRequest(topics).RequestWith(ctx, e.client)
	if err != nil {
		return nil, err
	}
	m := make(map[string]*kmsg.MetadataResponseTopic, len(resp.Topics))
	for i := range resp.Topics {
		if t := &resp.Topics[i]; t.Topic != nil {
			m[*t.Topic] = t
		}
	}
	return m, nil
}

func metadataRequest(topics []string) *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation = false
	if topics == nil {
		req.Topics = nil
	}
	for _, name := range topics {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = new(name)
		req.Topics = append(req.Topics, t)
	}
	return req
}

// wanted returns the metadata of the source's topics. Topics that don't exist are left out, and those that cannot be
// described come with their error. saved are the stored positions, if the emitter is not open yet.
func (e *Emitter) wanted(ctx context.Context, saved []batch.Position) (m map[string]*kmsg.MetadataResponseTopic, err error) {
	if e.pattern != nil {
		m, err = e.matching(ctx, saved)
	} else {
		m, err = e.metadata(ctx, e.cfg.Topics)
	}
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(m, func(_ string, t *kmsg.MetadataResponseTopic) bool {
		return t.ErrorCode == kerr.UnknownTopicOrPartition.Code
	})
	return m, nil
}

// nearest finds an existing topic whose name is much like the one that is missing.
func (e *Emitter) nearest(ctx context.Context, missing string) string {
	m, err := e.metadata(ctx, nil)
	if err != nil {
		return ""
	}
	var there []string
	for name, t := range m {
		if !t.IsInternal {
			there = append(there, name)
		}
	}
	slices.Sort(there)
	near, _ := names.Nearest(missing, there)
	return near
}

// update applies a metadata response: changed leaders, and partitions and topics that are new or gone. It returns the
// permanent failures, by partition.
func (e *Emitter) update(m map[string]*kmsg.MetadataResponseTopic) map[*partition]*batch.Error {
	e.mu.Lock()
	defer e.mu.Unlock()
	now := e.now()
	bad := map[*partition]*batch.Error{}
	for _, name := range sortedKeys(m) {
		mt := m[name]
		if d := e.deleted[name]; d != nil && (mt.ErrorCode != 0 || !e.reappeared(d, mt)) {
			continue
		}
		t := e.topics[name]
		if t == nil {
			t = &topic{name: name}
			e.topics[name] = t
		}
		t.missingSince = time.Time{}
		if err := kerr.ErrorForCode(mt.ErrorCode); err != nil {
			e.each(t, func(p *partition) { e.requestFailed(p, "metadata", err) })
			continue
		}
		if known := t.id.Load(); known == nil {
			t.learn(mt.TopicID)
		} else if mt.TopicID != known.id && mt.TopicID != (topicID{}) {
			// One broker's metadata may be stale, so fail only when the new ID is reported twice in a row.
			if t.other == mt.TopicID {
				e.each(t, func(p *partition) {
					bad[p] = topicChanged(p.id, p.buf.next, known.text, formatID(mt.TopicID))
				})
			}
			t.other = mt.TopicID
			continue
		}
		t.other = topicID{}
		if e.needsAdded() {
			e.offerAdded(t, mt)
		}
		e.updatePartitions(t, mt, now)
	}
	for name, t := range e.topics {
		if m[name] != nil {
			continue
		}
		if t.missingSince.IsZero() {
			t.missingSince = now
		}
		gone := now.Sub(t.missingSince) >= e.cfg.Timeout
		if gone && e.pattern != nil {
			delete(e.topics, name) // its partitions are retired
		}
		e.each(t, func(p *partition) {
			if gone {
				bad[p] = topicGone(p.id, p.buf.next)
				return
			}
			p.fail(transient("metadata", fmt.Errorf("topic %s is not in the cluster's metadata", name)), now)
		})
	}
	return bad
}

// each calls f for the partitions of t, with their locks held. The caller holds e.mu.
func (e *Emitter) each(t *topic, f func(*partition)) {
	for _, p := range e.sorted {
		if p.topic == t {
			p.mu.Lock()
			f(p)
			p.mu.Unlock()
		}
	}
}

func (e *Emitter) updatePartitions(t *topic, mt *kmsg.MetadataResponseTopic, now time.Time) {
	seen := make(map[int32]bool, len(mt.Partitions))
	for _, mp := range mt.Partitions {
		seen[mp.Partition] = true
		id := batch.Partition{Source: e.id, Topic: t.name, Number: mp.Partition}
		p := e.partitions[id]
		if p == nil {
			start := Earliest
			if !e.opened && e.first {
				start = e.cfg.Start
			}
			p = newPartition(id, t, start, e.log)
			p.firstTimestamp = now.UnixMilli()
			p.isAdded = e.opened || !e.first
			e.addPartition(p)
			if e.opened {
				e.log.Info("partition appeared", "topic", t.name, "partition", mp.Partition)
			}
		}
		p.mu.Lock()
		e.updateLeader(p, &mp, now)
		p.mu.Unlock()
	}
	e.each(t, func(p *partition) {
		if !seen[p.id.Number] {
			p.leader = -1
			p.fail(batch.NewError(batch.Transient, batch.CodeUnavailable, "metadata", errors.New("the partition is not in the cluster's metadata"), ""), now)
		}
	})
}

// updateLeader updates a partition's leader from the metadata. The caller holds e.mu and p.mu.
func (e *Emitter) updateLeader(p *partition, mp *kmsg.MetadataResponseTopicPartition, now time.Time) {
	if mp.LeaderEpoch != batch.NoEpoch && mp.LeaderEpoch < p.leaderEpoch {
		return // the metadata is stale
	}
	if mp.Leader < 0 || errors.Is(kerr.ErrorForCode(mp.ErrorCode), kerr.LeaderNotAvailable) {
		p.leader = -1
		p.fail(batch.NewError(batch.Transient, batch.CodeUnavailable, "metadata", errors.New("the partition has no leader"),
			"start the brokers that hold its replicas"), now)
		return
	}
	if p.leader == -1 || p.leader != mp.Leader {
		p.retryAt = time.Time{} // the backoff was for the previous leader
	}
	if mp.LeaderEpoch != p.leaderEpoch {
		p.verify = p.state == admitted
		p.leaderEpoch, p.replica = mp.LeaderEpoch, noReplica
		p.rest = fetched{} // validation covers only the records before buf.next
	}
	p.leader = mp.Leader
	if e.opened && !e.closed {
		e.fetcherOf(p.leader).nudge()
	}
}

// watch refreshes the metadata every Config.DiscoverEvery, and more often while there are errors.
func (e *Emitter) watch() {
	defer e.wg.Done()
	pauses := delay.Doubling(minBackoff, maxBackoff)
	silent := false // the last request failed
	for {
		wait := e.cfg.DiscoverEvery
		if e.troubled() {
			wait = min(pauses.NextBackOff(), wait)
		} else {
			pauses.Reset()
		}
		timer := time.NewTimer(wait)
		select {
		case <-e.ctx.Done():
			timer.Stop()
			return
		case <-e.poke:
			timer.Stop()
			// Many partitions may request a refresh at once. Wait briefly, so that one refresh serves them all.
			select {
			case <-e.ctx.Done():
				return
			case <-time.After(minBackoff):
			}
			select {
			case <-e.poke:
			default:
			}
		case <-timer.C:
		}
		m, err := e.wanted(e.ctx, nil)
		if err != nil {
			if e.ctx.Err() == nil && !silent {
				e.log.Warn("no metadata from the cluster", "brokers", e.cfg.Brokers, "error", err)
			}
			silent = true
			continue
		}
		bad := e.update(m)
		if silent {
			silent = false
			e.log.Info("the cluster is reachable again", "brokers", e.cfg.Brokers)
			e.cancelBackoff()
		}
		for _, p := range sortedParts(bad) {
			if e.retire(p, bad[p]) {
				continue
			}
			e.stop(p, bad[p])
		}
	}
}

// cancelBackoff cancels the backoff of all partitions, so that they are retried now.
func (e *Emitter) cancelBackoff() {
	defer e.wakeAll()
	e.mu.RLock()
	defer e.mu.RUnlock()
	for _, p := range e.sorted {
		p.mu.Lock()
		p.retryAt = time.Time{}
		p.mu.Unlock()
	}
}

// troubled reports whether a topic or a partition has a problem that fresh metadata may resolve.
func (e *Emitter) troubled() bool {
	e.mu.RLock()
	defer e.mu.RUnlock()
	for _, t := range e.topics {
		if t.other != (topicID{}) || !t.missingSince.IsZero() {
			return true
		}
	}
	for _, p := range e.sorted {
		p.mu.Lock()
		bad := p.err != nil && !p.failed
		p.mu.Unlock()
		if bad {
			return true
		}
	}
	return false
}

// askMetadata makes watch refresh the metadata soon.
func (e *Emitter) askMetadata() {
	select {
	case e.poke <- struct{}{}:
	default:
	}
}

func sortedKeys[V any](m map[string]V) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

func sortedParts[V any](m map[*partition]V) []*partition {
	ps := make([]*partition, 0, len(m))
	for p := range m {
		ps = append(ps, p)
	}
	slices.SortFunc(ps, func(a, b *partition) int { return a.id.Compare(b.id) })
	return ps
}
