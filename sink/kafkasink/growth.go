package kafkasink

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/logging"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/sink"
)

// A tombstone deletes only the rows in its own partition, so the keys of a sink with Config.Deletes stay where they are
// when a topic grows. Any other sink may forward tombstones from its input. It uses added partitions only if it has
// written no tombstone to the topic, and knows that the topic is not compacted.

// keepsKeys reports whether the keys in a topic must stay in their partitions.
func (c *Config) keepsKeys(l layout) bool { return c.Deletes || l.Pinned }

// settleLayouts completes the layouts of a batch's topics. That happens before any record is sent, so that they can be
// stored first. Each request has a timeout, but there is no overall one, because a large topic may have to be read.
func (s *Sink) settleLayouts(ctx context.Context, out *sink.Output) error {
	for topic, hasTombstone := range s.topicsIn(out) {
		if hasTombstone || s.beginsCompacted(ctx, topic) {
			s.watch.pin(topic)
		}
		if err := s.placeKeys(ctx, out, topic); err != nil {
			return s.topicFailure("sending to topic "+topic, topic, err)
		}
		if l, _ := s.watch.layoutOf(topic); l.hasGrown() && !s.cfg.keepsKeys(l) {
			s.followGrowth(ctx, topic)
		}
	}
	return out.Err()
}

// placeKeys chooses the partitions for a topic's keys if necessary, and checks a batch against the topic's rows. A choice
// that fails with its first batch is not kept, so that the next run can find a better one.
func (s *Sink) placeKeys(ctx context.Context, out *sink.Output, topic string) error {
	before, _ := s.watch.layoutOf(topic)
	choosing, cancel := context.WithTimeout(ctx, s.timeouts.current)
	defer cancel()
	if _, err := s.watch.keyPartitions(choosing, s.client, topic); err != nil {
		return err
	}
	err := s.checkKeysStay(ctx, out, topic)
	if err != nil && before.KeyPartitions == 0 {
		s.watch.revokeChoice(topic)
	}
	return err
}

// beginsCompacted reports whether a topic is compacted, and the sink has yet to choose the partitions for its keys. The
// topic may have grown since another sink wrote those keys, or this one under another name.
func (s *Sink) beginsCompacted(ctx context.Context, topic string) bool {
	l, _ := s.watch.layoutOf(topic)
	return l.KeyPartitions == 0 && !s.cfg.keepsKeys(l) && s.rulesOf(ctx, topic).compacted
}

// followGrowth decides whether keys use the partitions that a topic has gained. That cannot be undone, so it needs the
// topic's current rules.
func (s *Sink) followGrowth(ctx context.Context, topic string) {
	if s.rules[topic].denied { // the sink asks again once the rules have expired
		s.warnOfUnknownPolicy(topic)
		return
	}
	delete(s.rules, topic)
	switch rules := s.rulesOf(ctx, topic); {
	case rules.compacted:
		s.watch.pin(topic)
	case rules.denied:
		s.warnOfUnknownPolicy(topic)
	case rules.known:
		s.watch.spread(topic)
		s.client.ForceMetadataRefresh()
	}
}

func (s *Sink) warnOfUnknownPolicy(topic string) {
	if s.unknownPolicy[topic] {
		return
	}
	s.unknownPolicy[topic] = true
	logging.Warn(s.log, logging.Warning{
		Subject: s.cfg.subject(topic, "partitions"),
		Text: "the topic has gained partitions, and the sink may not read whether it is compacted; " +
			"it keeps its keys in the former partitions, so that updates reach their rows",
		Remedy: phrase.Plain("grant DescribeConfigs on the topic; the sink then uses all partitions, unless it is compacted"),
	})
}

// topicsIn returns the topics to which a batch writes keys, and whether it has a tombstone for each. It does not read
// the records if those cannot change a layout.
func (s *Sink) topicsIn(out *sink.Output) map[string]bool {
	if s.cfg.Keyless {
		return nil
	}
	if l, _ := s.watch.layoutOf(s.cfg.Topic); !s.cfg.Routed && s.cfg.keepsKeys(l) && l.KeyPartitions > 0 && !l.Unverified {
		return nil
	}
	topics := map[string]bool{}
	last := ""
	for _, r := range out.All() {
		topic := s.topicOf(r)
		if r.Key != nil && (topic != last || r.Value == nil) {
			topics[topic] = topics[topic] || r.Value == nil
			last = topic
		}
	}
	return topics
}

// pin keeps the keys of a topic in their partitions from now on.
func (w *lossWatch) pin(topic string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	l := w.layouts[topic]
	if w.cfg.keepsKeys(l) {
		return
	}
	l.Pinned = true
	w.setLayout(topic, l)
	w.warnOfGrowth(topic)
	if l.Moved {
		logging.Warn(w.cfg.Logger, logging.Warning{
			Subject: w.cfg.subject(topic, "tombstones"),
			Text: "the topic gained partitions before the sink's first tombstone, so its tombstones can miss the rows " +
				"from before that",
			Remedy: phrase.Plain("check whether its consumers depend on those tombstones"),
		})
	}
}

// spread makes the keys use all partitions of a topic.
func (w *lossWatch) spread(topic string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if l := w.layouts[topic]; l.hasGrown() {
		l.KeyPartitions = l.partitions
		l.Moved = true
		w.setLayout(topic, l)
	}
}

func (l layout) hasGrown() bool { return 0 < l.KeyPartitions && l.KeyPartitions < l.partitions }

// warnOfGrowth reports the partitions that get no keys. REQUIRES: w.mu is held.
func (w *lossWatch) warnOfGrowth(topic string) {
	l := w.layouts[topic]
	if !w.cfg.keepsKeys(l) || !l.hasGrown() || l.warned {
		return
	}
	l.warned = true
	w.setLayout(topic, l)
	logging.Warn(w.cfg.Logger, logging.Warning{
		Subject: w.cfg.subject(topic, "partitions"),
		Text: fmt.Sprintf("the topic has grown to %d partitions; the sink keeps its keys in the first %d, "+
			"so that updates and tombstones reach their rows", l.partitions, l.KeyPartitions),
		Remedy: phrase.Of("to use all partitions, stop the pipeline, delete and recreate the topic, and %s",
			cmdline.ResetSink(w.cfg.Sink).Run()),
	})
}
