package plan

import (
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
)

// SinkHistory is what a store remembers about the migrations of a sink in SQL.
type SinkHistory struct {
	// MovedAt is the txid of the last migration that gave the sink a destination. That destination does not have the
	// sink's progress until it receives the first output after this txid.
	MovedAt batch.Txid `json:"moved_at,omitempty"`
	// Left lists the QuerySink.Destination values that the sink has had before. The rows there are out of date.
	Left []string `json:"left,omitempty"`
	// RekeyedAt is the txid of the last migration that changed how a row becomes a key of the destination. Until the
	// next output, the destination has the keys of Former.
	RekeyedAt batch.Txid    `json:"rekeyed_at,omitempty"`
	Former    sinkport.Form `json:"former,omitzero"`
}

// Rekey makes the open sink s delete the keys of the former format with its next output. written is the txid of the
// sink's last output. Rekey returns false if the sink has written since its keys changed, or is not a sinkport.Rekeyer.
func (h SinkHistory) Rekey(s sink.Sink, written batch.Txid) bool {
	r, ok := sinkport.As[sinkport.Rekeyer](s)
	if !ok || written >= h.RekeyedAt {
		return false
	}
	r.Rekey(h.Former, h.RekeyedAt)
	return true
}
