package plan

import "github.com/tridentd/tridentd/batch"

// SinkHistory is what a store remembers about the migrations of a sink in SQL.
type SinkHistory struct {
	// MovedAt is the txid of the last migration that gave the sink a destination. That destination does not have the
	// sink's progress until it receives the first output after this txid.
	MovedAt batch.Txid `json:"moved_at,omitempty"`
	// Left lists the QuerySink.Destination values that the sink has had before. The rows there are out of date.
	Left []string `json:"left,omitempty"`
}
