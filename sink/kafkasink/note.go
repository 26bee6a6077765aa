package kafkasink

import (
	"encoding/json"
	"fmt"
	"maps"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sinkport"
)

// The pipeline's store keeps the layouts that the sink's group cannot: those of the topics that records choose, and all
// those of a sink without transactions.

// note has layouts by topic.
type note map[string]notedLayout

type notedLayout struct {
	storedLayout
	Written bool `json:"written,omitempty"`
}

var _ sinkport.Noter = producer{}

// needsNote reports whether a later run needs the layout of a topic from the note.
func (c *Config) needsNote(topic string) bool {
	if topic == c.Topic {
		return c.Plain
	}
	return c.Routed && !c.Keyless
}

// RestoreNote implements sinkport.Noter.
func (s producer) RestoreNote(encoded []byte, hasOutput bool) error {
	var saved note
	if err := json.Unmarshal(encoded, &saved); err != nil {
		return batch.NewError(batch.Permanent, batch.CodeStoreDamaged, "open",
			fmt.Errorf("the stored note of the sink's topics: %w", err), "restore a savepoint")
	}
	w := s.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	w.saved = saved
	for topic, l := range saved {
		if s.cfg.needsNote(topic) {
			w.layouts[topic] = layout{storedLayout: l.storedLayout, written: l.Written && hasOutput, restored: true}
		}
	}
	return nil
}

// SaveNote implements sinkport.Noter.
func (s producer) SaveNote(save func([]byte) error) error {
	current, changed := s.watch.note()
	if !changed {
		return nil
	}
	encoded, err := json.Marshal(current)
	if err != nil {
		return err
	}
	if err := save(encoded); err != nil {
		return err
	}
	s.watch.mu.Lock()
	defer s.watch.mu.Unlock()
	s.watch.saved = current
	return nil
}

// note returns the current note, and whether it differs from the saved one.
func (w *lossWatch) note() (_ note, changed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	current := make(note, len(w.saved))
	for topic, l := range w.layouts {
		if w.cfg.needsNote(topic) {
			current[topic] = notedLayout{l.storedLayout, l.written}
		}
	}
	return current, !maps.Equal(current, w.saved)
}
