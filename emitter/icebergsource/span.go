package icebergsource

import (
	"encoding/json"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
)

// span is the offsets of one snapshot. Its JSON is the identity of positions and ranges, and so a stored format.
//
// Each row of the files that the source reads from the snapshot has an offset, even if it is deleted. A snapshot without
// such rows has one offset, so that the position moves past it, and it may then expire.
type span struct {
	Table string `json:"table"` // the UUID
	// FirstSchema is the JSON of the schema that was current at the first start. The table itself may forget it.
	FirstSchema string `json:"first_schema"`

	// Snapshot is 0 in the empty span of a table that had no snapshot at the first start.
	Snapshot int64 `json:"snapshot"`
	Sequence int64 `json:"sequence"`
	// IsFullScan says that the span has all rows of the snapshot, and not only those that it has appended.
	IsFullScan bool `json:"full_scan,omitempty"`
	// Rows counts the rows of its files.
	Rows int64 `json:"rows"`

	Start int64 `json:"start"`
	End   int64 `json:"end"`
}

func (s span) identity() string {
	text, _ := json.Marshal(s) //nolint:errchkjson // it has only strings, integers and booleans
	return string(text)
}

func parseSpan(identity string) (s span, _ error) {
	if err := json.Unmarshal([]byte(identity), &s); err != nil {
		cause := fmt.Errorf("%q is not a position in an Iceberg table: %w", identity, err)
		return s, phrase.NewError(batch.Permanent, batch.CodeTopicChanged, operation, cause,
			phrase.Of("give the source another name, or %s", remedy.StartOver))
	}
	return s, nil
}
