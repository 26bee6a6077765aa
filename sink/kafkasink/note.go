package kafkasink

import (
	"encoding/json"
	"fmt"
	"maps"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
)

// The pipeline's store keeps the layouts that the sink's group cannot: those of the topics that records choose, and all
// those of a sink without transactions. It also keeps a copy of the layout in the group.

// note has layouts by topic.
type note map[string]notedLayout

type notedLayout struct {
	storedLayout
	Written bool    `json:"written,omitempty"`
	Offered batchID `json:"offered,omitzero"`
}

func (l layout) noted() notedLayout { return notedLayout{l.storedLayout, l.written, l.offered} }

// batchID identifies the output of a batch, as the sink's progress does.
type batchID struct {
	Txid  batch.Txid `json:"txid"`
	Chain uint64     `json:"chain"`
}

var _ sinkport.Noter = producer{}

// needsNote reports whether a later run needs the layout of a topic from the note.
func (c *Config) needsNote(topic string) bool {
	if topic == c.Topic {
		return c.Plain
	}
	return c.Routed && !c.Keyless
}

func decodeNote(encoded []byte) (saved note, _ error) {
	if err := json.Unmarshal(encoded, &saved); err != nil {
		return nil, batch.NewError(batch.Permanent, batch.CodeStoreDamaged, "open",
			fmt.Errorf("the stored note of a sink's topics: %w", err), "restore a savepoint")
	}
	return saved, nil
}

// ConsultNote implements sinkport.Noter.
func (s producer) ConsultNote(encoded []byte) error {
	saved, err := decodeNote(encoded)
	w := s.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	for topic, l := range saved {
		if s.cfg.Routed || topic == s.cfg.Topic {
			version := topicVersion{topic, l.ID}
			w.consulted[version] = append(w.consulted[version], precedent{storedLayout: l.storedLayout, samePipeline: true})
		}
	}
	return err
}

// RestoreNote implements sinkport.Noter.
func (s producer) RestoreNote(encoded []byte, hasOutput bool) error {
	saved, err := decodeNote(encoded)
	if err != nil {
		return err
	}
	w := s.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	for topic, l := range saved {
		if s.cfg.needsNote(topic) {
			w.layouts[topic] = layout{storedLayout: l.storedLayout, written: l.Written && hasOutput, offered: l.Offered, restored: true}
		}
	}
	if !s.cfg.Plain {
		w.copyToNote(saved[s.cfg.Topic].storedLayout)
	}
	w.unsaved = !maps.Equal(w.note(), saved)
	return nil
}

// SaveNote implements sinkport.Noter.
func (s producer) SaveNote(save func([]byte) error) error {
	current, changed := s.watch.takeNote()
	if !changed {
		return nil
	}
	encoded, err := json.Marshal(current)
	if err == nil {
		err = save(encoded)
	}
	if err != nil {
		s.watch.mu.Lock()
		defer s.watch.mu.Unlock()
		s.watch.unsaved = true
	}
	return err
}

// takeNote returns the note if it has changed, and counts it as saved.
func (w *lossWatch) takeNote() (_ note, changed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.unsaved {
		return nil, false
	}
	w.unsaved = false
	return w.note(), true
}

// note returns the current note. REQUIRES: w.mu is held.
func (w *lossWatch) note() note {
	current := note{}
	for topic, l := range w.layouts {
		if w.cfg.needsNote(topic) {
			current[topic] = l.noted()
		}
	}
	if w.copied.KeyPartitions > 0 {
		current[w.cfg.Topic] = notedLayout{storedLayout: w.copied}
	}
	return current
}

// copyToNote notes the layout that a sink with transactions stores in its group. The group may have expired or be hidden
// when the sink is reset or renamed, so the copy stays until the sink has chosen its partitions again.
// REQUIRES: w.mu is held.
func (w *lossWatch) copyToNote(l storedLayout) {
	l.Keys = keyEncoding{}
	if l.KeyPartitions > 0 && l != w.copied {
		w.copied = l
		w.unsaved = true
	}
}

// offer notes the topics that get their first output if a prepared batch commits. The process may end before it can save
// the outcome, and the progress then has it.
func (w *lossWatch) offer(p sink.Progress, newer tails) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for partition := range newer {
		if l := w.layouts[partition.topic]; !l.written && w.cfg.needsNote(partition.topic) {
			l.offered = batchID{p.Txid, p.Chain}
			w.setLayout(partition.topic, l)
		}
	}
}

// resolveOffers finds out from the progress of a claimed sink which offered batch has committed.
func (w *lossWatch) resolveOffers(p sink.Progress) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for topic, l := range w.layouts {
		if p.Txid > 0 && l.offered == (batchID{p.Txid, p.Chain}) {
			l.written = true
		}
		l.offered = batchID{}
		w.setLayout(topic, l)
	}
}
