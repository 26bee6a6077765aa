package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/client/kafkaconn"
	"github.com/tridentd/tridentd/internal/client/ownoutput"
)

// openPatience bounds how long Open waits for single brokers once the cluster has answered. Their partitions are
// settled in the background when they come back.
const openPatience = 10 * time.Second

// Open starts reading. It returns a transient error if the cluster is unreachable or does not respond within
// Config.Timeout. Partitions without an available leader do not block Open: they appear in Status and join when they
// can.
func (e *Emitter) Open(ctx context.Context, saved []batch.Position, first bool) ([]batch.Position, error) {
	ctx, cancel := context.WithTimeout(ctx, e.cfg.Timeout)
	defer cancel()
	e.mu.Lock()
	if e.opened || e.closed {
		e.mu.Unlock()
		panic("kafka: Open of an emitter that was opened or closed before")
	}
	e.first = first
	e.own.Set = ownoutput.FromContext(ctx)
	if e.pattern != nil && e.own.NotePattern != nil {
		e.own.NotePattern(e.readsRouted)
	}
	client, err := kafkaconn.NewClient("", e.opts...)
	e.client = client
	e.mu.Unlock()
	if err != nil {
		return nil, configError("kafka", "correct the client's options", "%w", err)
	}

	m, err := e.openMetadata(ctx, saved)
	if err != nil {
		return nil, err
	}
	e.own.noteLeftOut()
	e.restore(m, saved)
	e.update(m)
	if err := e.loadCommitted(ctx); err != nil {
		return nil, err
	}

	starts, err := e.settleAll(ctx)
	if err != nil {
		return nil, err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed {
		return nil, batch.NewError(batch.Transient, batch.CodeUnavailable, "open", fmt.Errorf("source %s was closed", e.id), "")
	}
	if len(m) == 0 {
		e.log.Warn("no topic that this user may describe matches the pattern yet", "pattern", e.cfg.Pattern)
	}
	e.opened = true
	e.wg.Add(2)
	go e.watch()
	go e.warnCompacted(sortedKeys(m))
	for _, p := range e.sorted {
		p.mu.Lock()
		if p.leader >= 0 {
			e.fetcherOf(p.leader)
		}
		p.mu.Unlock()
	}
	return starts, nil
}

// openMetadata returns the metadata of the source's topics. If a topic is missing or has a different ID than the saved
// one, it retries twice, because a broker's metadata may be stale. It gives up quickly on an unreachable cluster, so
// that the caller of Open can show the cause and retry with backoff.
func (e *Emitter) openMetadata(ctx context.Context, saved []batch.Position) (map[string]*kmsg.MetadataResponseTopic, error) {
	var last *batch.Error
	for doubts, failures := 0, 0; ; {
		m, err := e.wanted(ctx, saved)
		switch {
		case err != nil:
			if last == nil || !errors.Is(err, context.DeadlineExceeded) { // an earlier error says more than a timeout
				last = e.unreachable(err)
			}
			if last.Kind == batch.Permanent {
				return nil, last
			}
			failures++
			if failures > 2+len(e.cfg.Brokers) { // every broker has been tried
				return nil, last
			}
		default:
			last = e.validateTopics(ctx, m, saved)
			if last == nil {
				return m, nil
			}
			doubts++
			if doubts > 2 {
				return nil, last
			}
		}
		if err := delay.Sleep(ctx, settleTime); err != nil {
			return nil, last
		}
	}
}

// validateTopics returns an error if a topic is missing, cannot be described, or has been recreated.
func (e *Emitter) validateTopics(ctx context.Context, m map[string]*kmsg.MetadataResponseTopic, saved []batch.Position) *batch.Error {
	for _, name := range e.cfg.Topics {
		if m[name] == nil {
			return e.topicMissing(name, e.nearest(ctx, name))
		}
	}
	for _, name := range sortedKeys(m) {
		at, err := batch.Partition{Source: e.id, Topic: name}, kerr.ErrorForCode(m[name].ErrorCode)
		if isRefused(err) {
			denied := transient("open", err).At(at, batch.NoOffset)
			denied.Kind = batch.Permanent
			if e.pattern != nil {
				denied.Remedy += ", or change the pattern to exclude it"
			}
			return denied
		}
		if fatal := unretriable("open", err); fatal != nil {
			return fatal.At(at, batch.NoOffset)
		}
	}
	for _, pos := range saved {
		t := m[pos.Topic]
		if t == nil || pos.Source != e.id || pos.Identity == "" {
			continue
		}
		if id := formatID(t.TopicID); id != "" && id != pos.Identity {
			return topicChanged(pos.Partition, pos.Next, pos.Identity, id)
		}
	}
	return nil
}

// restore admits the partitions of the source's topics at their saved positions.
func (e *Emitter) restore(m map[string]*kmsg.MetadataResponseTopic, saved []batch.Position) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, pos := range saved {
		mt := m[pos.Topic]
		switch {
		case pos.Source != e.id:
		case mt == nil && e.pattern != nil && e.pattern.MatchString(pos.Topic):
			e.log.Warn("a topic with a saved position does not exist; its position is kept", "topic", pos.Topic, "partition", pos.Number, "offset", pos.Next)
			e.noteDeleted(pos)
		case mt == nil:
		case mt.ErrorCode != 0: // the ID is compared when the cluster reports it
			e.resume(pos, parseID(pos.Identity))
		default:
			e.resume(pos, mt.TopicID)
		}
	}
	sorting.Sort(e.order, batch.Partition.Compare)
}

// resume admits a partition at a durable position. The caller holds e.mu, and sorts e.order afterwards.
func (e *Emitter) resume(pos batch.Position, id topicID) {
	t := e.topics[pos.Topic]
	if t == nil {
		t = &topic{name: pos.Topic}
		t.learn(id)
		e.topics[pos.Topic] = t
	}
	p := newPartition(pos.Partition, t, Earliest, e.log)
	p.state, p.verify = admitted, true
	p.rewind(pos.Next, pos.LeaderEpoch)
	e.addPartition(p)
	e.order = append(e.order, p.id)
}

// loadCommitted fetches the consumer group's offsets for the partitions whose start policy needs them.
func (e *Emitter) loadCommitted(ctx context.Context) error {
	var need []*partition
	topics := map[string]bool{}
	e.mu.RLock()
	for _, p := range e.sorted {
		if p.state == unresolved && p.start.kind == startCommitted {
			need = append(need, p)
			topics[p.id.Topic] = true
		}
	}
	e.mu.RUnlock()
	if len(need) == 0 {
		return nil
	}
	offsets, err := e.fetchCommitted(ctx, sortedKeys(topics))
	if err != nil {
		return err
	}
	for _, p := range need {
		if o, ok := offsets.Lookup(p.id.Topic, p.id.Number); ok {
			p.mu.Lock()
			p.committed = o.At
			p.mu.Unlock()
		}
	}
	return nil
}

// fetchCommitted returns the offsets of Config.Group, or nil if the group does not exist.
func (e *Emitter) fetchCommitted(ctx context.Context, topics []string) (kadm.OffsetResponses, error) {
	offsets, err := kadm.NewClient(e.client).FetchOffsetsForTopics(kadm.RequireStable(ctx), e.cfg.Group, topics...)
	if err == nil {
		err = offsets.Error()
	}
	switch {
	case errors.Is(err, kerr.GroupIDNotFound):
		return nil, nil
	case err != nil:
		return nil, e.unreachable(fmt.Errorf("offsets of group %s: %w", e.cfg.Group, err))
	}
	return offsets, nil
}

// warnCompacted logs a warning for each compacted topic, because a batch cannot be replayed once compaction has removed
// some of its records. It logs nothing if the user may not read the topic's configuration.
func (e *Emitter) warnCompacted(topics []string) {
	defer e.wg.Done()
	ctx, cancel := context.WithTimeout(e.ctx, e.cfg.Timeout)
	defer cancel()
	configs, err := kadm.NewClient(e.client).DescribeTopicConfigs(ctx, topics...)
	if err != nil {
		return
	}
	for _, c := range configs {
		for _, v := range c.Configs {
			if v.Key == "cleanup.policy" && strings.Contains(v.MaybeValue(), "compact") {
				e.log.Warn("the topic is compacted: its batches can't be replayed once compaction has removed some of their records", "topic", c.Name)
			}
		}
	}
}

// settleAll calls settle for all partitions that have a leader, and waits at most openPatience. It returns the start
// positions of the new partitions.
func (e *Emitter) settleAll(ctx context.Context) ([]batch.Position, error) {
	ctx, cancel := context.WithTimeout(ctx, min(openPatience, e.cfg.Timeout))
	defer cancel()
	byLeader := map[int32][]*partition{}
	e.mu.RLock()
	for _, p := range e.sorted {
		p.mu.Lock()
		if p.leader >= 0 {
			byLeader[p.leader] = append(byLeader[p.leader], p)
		}
		p.mu.Unlock()
	}
	e.mu.RUnlock()
	var mu sync.Mutex
	var wg sync.WaitGroup
	var starts []batch.Position
	bad := map[*partition]*batch.Error{}
	for leader, ps := range byLeader {
		wg.Go(func() {
			s, b := e.settle(ctx, leader, ps)
			mu.Lock()
			defer mu.Unlock()
			starts = append(starts, s...)
			maps.Copy(bad, b)
		})
	}
	wg.Wait()
	if ps := sortedParts(bad); len(ps) > 0 {
		return nil, bad[ps[0]]
	}
	sorting.Sort(starts, func(a, b batch.Position) int { return a.Compare(b.Partition) })
	return starts, nil
}
