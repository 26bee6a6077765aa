package kafkasink

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/statuslog"
	"github.com/tridentd/tridentd/internal/client/sinkport"
)

// This file has the part of lossWatch that notices when a topic is recreated or gains partitions.

// layout is a topic as the sink has found it. That of the sink's own topic is stored with the progress.
type layout struct {
	ID string `json:"id,omitempty"`
	// KeyPartitions is the number of partitions over which a sink with Config.Deletes spreads its keys; 0 means all. It
	// never grows, because a tombstone deletes only the rows in its own partition.
	KeyPartitions int32 `json:"key_partitions,omitempty"`
	// Keys is the encoding of the keys that the sink has written. Only the stored layout has it.
	Keys keyEncoding `json:"keys,omitzero"`

	written bool // the topic has committed output or progress of the sink
	warned  bool // of the partitions beyond KeyPartitions
}

func (w *lossWatch) layoutOf(topic string) (_ layout, known bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	l, known := w.layouts[topic]
	return l, known
}

// restore takes the stored layout of the sink's own topic, unless that topic is known already.
func (w *lossWatch) restore(stored layout, txid batch.Txid) {
	w.mu.Lock()
	defer w.mu.Unlock()
	l, known := w.layouts[w.cfg.Topic]
	if !known {
		l = stored
	}
	l.written = l.written || txid > 0
	w.layouts[w.cfg.Topic] = l
}

// wrote notes that a topic has committed output or progress. REQUIRES: w.mu is held.
func (w *lossWatch) wrote(topic string) {
	l := w.layouts[topic]
	l.written = true
	w.layouts[topic] = l
}

// keyPartitions returns layout.KeyPartitions for a topic that is about to get records. The topic is watched from then on.
func (w *lossWatch) keyPartitions(ctx context.Context, client *kgo.Client, topic string) (int32, error) {
	if l, known := w.layoutOf(topic); known && !w.cfg.Deletes {
		return 0, nil
	} else if l.KeyPartitions > 0 {
		return l.KeyPartitions, nil
	}
	found, err := lookUp(ctx, client, topic)
	if err != nil {
		return 0, err
	}
	info := found[topic]
	var inUse int32
	if w.cfg.Deletes && info.partitions > 0 { // without partitions, the client reports what is wrong
		if inUse, err = w.chooseKeyPartitions(ctx, client, topic, info); err != nil {
			return 0, err
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.compare(topic, info)
	l := w.layouts[topic]
	l.KeyPartitions = inUse
	w.layouts[topic] = l
	w.warnOfGrowth(topic, info)
	return inUse, nil
}

// chooseKeyPartitions returns layout.KeyPartitions for a topic that gets the sink's first keys.
func (w *lossWatch) chooseKeyPartitions(ctx context.Context, client *kgo.Client, topic string, now topicInfo) (int32, error) {
	w.mu.Lock()
	siblings := w.siblings
	w.mu.Unlock()
	for _, sibling := range siblings {
		if l, _ := sibling.layoutOf(topic); l.ID == now.id && l.KeyPartitions > 0 {
			return l.KeyPartitions, nil
		}
	}
	return w.cfg.partitionsInUse(ctx, client, topic, now.partitions)
}

// PlaceKeysLike implements sinkport.Producer.
func (s producer) PlaceKeysLike(sibling sinkport.Producer) {
	other, ok := sibling.(interface{ lossWatch() *lossWatch })
	s.watch.mu.Lock()
	defer s.watch.mu.Unlock()
	if ok && !slices.Contains(s.watch.siblings, other.lossWatch()) {
		s.watch.siblings = append(s.watch.siblings, other.lossWatch())
	}
}

func (s producer) lossWatch() *lossWatch { return s.watch }

// checkTopics compares the watched topics with those that the brokers have now. Loss has the result.
func (w *lossWatch) checkTopics(ctx context.Context, client *kgo.Client) error {
	w.mu.Lock()
	before := maps.Clone(w.layouts)
	w.mu.Unlock()
	topics := slices.Sorted(maps.Keys(before))
	found, err := lookUp(ctx, client, topics...)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, topic := range topics {
		if w.layouts[topic].ID == before[topic].ID { // otherwise a later answer has been compared
			w.compare(topic, found[topic])
			w.warnOfGrowth(topic, found[topic])
		}
	}
	return err
}

// compare updates the layout of a topic. REQUIRES: w.mu is held.
func (w *lossWatch) compare(topic string, now topicInfo) {
	l := w.layouts[topic]
	switch {
	case now.missing:
		w.dropTails(topic, 0)
		if !w.needsOutputIn(topic) { // a sink that routes its records to ever new topics must not watch them all
			delete(w.layouts, topic)
		}
	case now.id == "" || now.id == l.ID:
	case l.ID == "":
		l.ID = now.id
		w.layouts[topic] = l
	default:
		w.dropTails(topic, now.partitions)
		w.noteRecreated(topic, now.id)
	}
}

// needsOutputIn reports whether the sink must stop if a topic is recreated.
func (w *lossWatch) needsOutputIn(topic string) bool { return topic == w.cfg.Topic || w.cfg.Deletes }

// dropTails ceases to watch the output in a topic that now has the given number of partitions. For those it keeps zero
// tails, with which stored ones are overwritten. REQUIRES: w.mu is held.
func (w *lossWatch) dropTails(topic string, partitions int32) {
	for p := range w.tails {
		switch {
		case p.topic != topic:
		case p.number < partitions:
			w.tails[p] = tail{}
		default:
			delete(w.tails, p)
		}
	}
}

// noteRecreated handles a topic that has been replaced by one with the given ID. If that is a loss, the old layout
// stays, so that a later run finds the loss too. REQUIRES: w.mu is held.
func (w *lossWatch) noteRecreated(topic, id string) {
	written := w.layouts[topic].written
	warning := statuslog.Warning{
		Subject: w.cfg.subject(topic, "output"),
		Text:    "the topic was deleted and recreated, so it lacks the sink's earlier output",
		Remedy:  phrase.Plain("check whether its consumers had read that output"),
	}
	switch {
	case slices.Contains(w.recreated, topic):
		return
	case written && w.needsOutputIn(topic):
		w.recreated = append(w.recreated, topic)
		warning.Remedy = sinkport.RecreatedRemedy(w.cfg.Sink)
	default:
		w.layouts[topic] = layout{ID: id}
	}
	if written {
		statuslog.Warn(w.cfg.Logger, warning)
	}
}

// checkRewound notices a recreated topic by a batch whose records have got the offsets of earlier output, without an
// election. That also works with brokers that have no topic IDs.
func (w *lossWatch) checkRewound(heads map[topicPartition]logHead, sent produced) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for p, head := range heads {
		if t := w.tails[p]; sent[p].start < t.End && head.epoch <= t.Epoch {
			w.dropTails(p.topic, 0)
			w.noteRecreated(p.topic, "")
		}
	}
}

func (c *Config) recreatedError(topic string) error {
	return phrase.NewError(batch.Permanent, batch.CodeSinkBehind, "checking the output",
		fmt.Errorf("topic %s %w, so it lacks the sink's earlier output", topic, sinkport.ErrRecreated),
		sinkport.RecreatedRemedy(c.Sink))
}

// warnOfGrowth reports the partitions that get no keys. REQUIRES: w.mu is held.
func (w *lossWatch) warnOfGrowth(topic string, now topicInfo) {
	l := w.layouts[topic]
	hasGrown := now.id == l.ID && 0 < l.KeyPartitions && l.KeyPartitions < now.partitions
	if !w.cfg.Deletes || !hasGrown || l.warned {
		return
	}
	l.warned = true
	w.layouts[topic] = l
	statuslog.Warn(w.cfg.Logger, statuslog.Warning{
		Subject: w.cfg.subject(topic, "partitions"),
		Text: fmt.Sprintf("the topic has grown to %d partitions; the sink keeps its keys in the first %d, "+
			"so that updates and tombstones reach their rows", now.partitions, l.KeyPartitions),
		Remedy: phrase.Of("to use all partitions, stop the pipeline, delete and recreate the topic, and %s",
			cmdline.ResetSink(w.cfg.Sink).Run()),
	})
}

// subject returns the subject of a warning about one aspect of a topic.
func (c *Config) subject(topic, aspect string) string {
	return fmt.Sprintf("sink %s, %s of topic %s", c.Sink, aspect, topic)
}
