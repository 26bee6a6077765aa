package kafkasink

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/logging"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/kafkaconn"
	"github.com/tridentd/tridentd/internal/client/sinkport"
)

// This file has the part of lossWatch that notices when a topic is recreated or gains partitions.

// layout is a topic as the sink has found it.
type layout struct {
	storedLayout

	partitions int32 // as last seen; 0 if unknown
	written    bool  // the topic has committed output or progress of the sink
	restored   bool  // it is from the note, and this run has not written to the topic
	warned     bool  // of the partitions beyond KeyPartitions

	offered batchID // the prepared batch that is the first to write to the topic; see lossWatch.offer
}

// storedLayout is the part of a layout that is stored with the progress, or else in the note.
type storedLayout struct {
	ID string `json:"id,omitempty"`
	// KeyPartitions is the number of partitions over which the sink spreads its keys; 0 means all. See growth.go.
	KeyPartitions int32 `json:"key_partitions,omitempty"`
	// Deletes says that the sink has Config.Deletes. Only other sinks read it; see partitions_in_use.go.
	Deletes bool `json:"deletes,omitempty"`
	// Pinned says that KeyPartitions must not grow, although the sink lacks Config.Deletes.
	Pinned bool `json:"pinned,omitempty"`
	// Moved says that KeyPartitions has grown.
	Moved bool `json:"moved,omitempty"`
	// Unverified says that the topic had records before KeyPartitions was chosen, and some keys may have their rows in
	// other partitions. See moved_keys.go.
	Unverified bool `json:"unverified,omitempty"`
	// Keys is the encoding of the keys that the sink has written. Only the progress has it.
	Keys keyEncoding `json:"keys,omitzero"`
}

func (w *lossWatch) layoutOf(topic string) (_ layout, known bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	l, known := w.layouts[topic]
	return l, known
}

// setLayout replaces the layout of a topic. REQUIRES: w.mu is held.
func (w *lossWatch) setLayout(topic string, l layout) {
	l.Deletes = w.cfg.Deletes && l.KeyPartitions > 0
	if w.cfg.needsNote(topic) && l.noted() != w.layouts[topic].noted() {
		w.unsaved = true
	}
	if topic == w.cfg.Topic && !w.cfg.Plain {
		w.copyToNote(l.storedLayout)
	}
	w.layouts[topic] = l
}

// dropLayout ceases to watch a topic. REQUIRES: w.mu is held.
func (w *lossWatch) dropLayout(topic string) {
	w.setLayout(topic, layout{})
	delete(w.layouts, topic)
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
	w.setLayout(w.cfg.Topic, l)
}

// wrote notes that a topic has committed output or progress. REQUIRES: w.mu is held.
func (w *lossWatch) wrote(topic string) {
	l := w.layouts[topic]
	l.written = true
	l.offered = batchID{}
	l.restored = false
	w.setLayout(topic, l)
}

// keyPartitions returns layout.KeyPartitions for a topic that is about to get records. The topic is watched from then on.
func (w *lossWatch) keyPartitions(ctx context.Context, client *kgo.Client, topic string) (int32, error) {
	l, known := w.layoutOf(topic)
	if l.KeyPartitions > 0 || known && w.cfg.Keyless {
		return l.KeyPartitions, nil
	}
	found, err := kafkaconn.LookUpTopics(ctx, client, topic)
	if err != nil {
		return 0, err
	}
	info := found[topic]
	var chosen keyChoice
	switch {
	case w.cfg.Keyless, info.Partitions == 0: // without partitions, the client reports what is wrong
	case w.cfg.keepsKeys(l), w.isPinnedInNotes(topicVersion{topic, info.ID}):
		w.pin(topic)
		if chosen, err = w.chooseKeyPartitions(ctx, client, topic, info); err != nil {
			return 0, err
		}
	default:
		chosen.partitions = info.Partitions
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.compare(topic, info)
	l = w.layouts[topic]
	l.KeyPartitions = chosen.partitions
	l.Unverified = chosen.isUnverified
	w.setLayout(topic, l)
	w.warnOfGrowth(topic)
	return chosen.partitions, nil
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
	found, err := kafkaconn.LookUpTopics(ctx, client, topics...)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, topic := range topics {
		if w.layouts[topic].ID == before[topic].ID { // otherwise a later answer has been compared
			w.compare(topic, found[topic])
			w.warnOfGrowth(topic)
		}
	}
	return err
}

// compare updates the layout of a topic. REQUIRES: w.mu is held.
func (w *lossWatch) compare(topic string, now kafkaconn.TopicInfo) {
	l := w.layouts[topic]
	switch {
	case now.Missing:
		w.dropTails(topic, 0)
		mayHaveOutput := l.written || l.offered != batchID{} || topic == w.cfg.Topic
		if !mayHaveOutput || !w.needsOutputIn(topic) { // a sink that routes its records to ever new topics must not watch them all
			w.dropLayout(topic)
		}
	case now.ID == "" && now.Partitions == 0: // the brokers have not answered
	case now.ID == "" || l.ID == "" || now.ID == l.ID:
		l.ID = cmp.Or(now.ID, l.ID)
		l.partitions = now.Partitions
		w.setLayout(topic, l)
	default:
		w.dropTails(topic, now.Partitions)
		w.noteRecreated(topic, now.ID)
	}
}

// needsOutputIn reports whether the sink must stop if a topic is recreated. A sink that only appends, and has no progress
// in the topic, may get a new one between two runs. REQUIRES: w.mu is held.
func (w *lossWatch) needsOutputIn(topic string) bool {
	return w.cfg.Deletes || topic == w.cfg.Topic && !w.layouts[topic].restored
}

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
	warning := logging.Warning{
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
		w.setLayout(topic, layout{storedLayout: storedLayout{ID: id}})
	}
	if written {
		logging.Warn(w.cfg.Logger, warning)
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

// subject returns the subject of a warning about one aspect of a topic.
func (c *Config) subject(topic, aspect string) string {
	return fmt.Sprintf("sink %s, %s of topic %s", c.Sink, aspect, topic)
}
