package storesink

import (
	"crypto/rand"
	"encoding/json"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/sink"
)

// stored is a progress as a store holds it, in JSON. The zero value stands for none.
type stored struct {
	Txid  batch.Txid  `json:"txid"`
	Epoch batch.Epoch `json:"epoch"`
	Chain uint64      `json:"chain"`
	// WriteID is random, so a store never has the same text twice. A writer can therefore recognize its own write, and a
	// claim fences the writes that are still in flight, even those of the same epoch.
	WriteID string `json:"write"`

	text string
}

func newStored(p sink.Progress) (stored, error) {
	s := stored{Txid: p.Txid, Epoch: p.Epoch, Chain: p.Chain, WriteID: rand.Text()}
	text, err := json.Marshal(s)
	s.text = string(text)
	return s, err
}

func parseStored(name, text string) (stored, error) {
	s := stored{text: text}
	if text == "" {
		return s, nil
	}
	if err := json.Unmarshal([]byte(text), &s); err != nil {
		cause := fmt.Errorf("the progress %.255q under the name %s is corrupt: %w", text, name, err)
		advice := phrase.Of("make sure that the store keeps 255 bytes of text unchanged; then restore the progress, "+
			"or delete it and write all output again: %s", remedy.StartOver)
		return stored{}, phrase.NewError(batch.Permanent, batch.CodeSinkDiffers, "progress", cause, advice)
	}
	return s, nil
}

func (s stored) progress() sink.Progress {
	return sink.Progress{Txid: s.Txid, Epoch: s.Epoch, Chain: s.Chain}
}
