package pgsource

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/format/pgoutput"
)

// state is what the store keeps for a receiver, as JSON. Fields may be added if their zero value keeps the old meaning.
type state struct {
	// Slot names our replication slot, and our publication. It is saved before either is created.
	Slot string `json:"slot,omitempty"`
	// Started says that the slot has been created, and that the inbox's position is one in the log below.
	Started bool `json:"started,omitempty"`
	// ReplacesSlot says that Started is false only until a new slot has replaced an earlier one.
	ReplacesSlot bool `json:"replaces_slot,omitempty"`
	// Restored says that the slot belongs to the store that this one is a savepoint of.
	Restored bool `json:"restored,omitempty"`
	// System, Database and Timeline identify the log. They are saved before the slot is created: see former_primary.go.
	System   string `json:"system,omitempty"`
	Database string `json:"database,omitempty"`
	Timeline int    `json:"timeline,omitempty"`
	// Hosts is Database.hosts of the last session that has read that log.
	Hosts string `json:"hosts,omitempty"`
	// Reconnects is false if the state was saved by a release that did not do what reconnect.go describes.
	Reconnects bool `json:"reconnects,omitempty"`
	// Entries is nil unless a table has partitions.
	Entries *entryAccount `json:"entries,omitempty"`
	// Tables has the tables that have been copied, by source.
	Tables map[string]*tracked `json:"tables,omitempty"`
	// Faults has the tables that cannot be read at present, by source. They are not in Tables.
	Faults map[string]receiver.Fault `json:"faults,omitempty"`
	// Missed says why tables have left Tables, by source, until the inbox has suspended them.
	Missed map[string]string `json:"missed,omitempty"`
	// Assumed names the assumptions that queries make and that have been true, by source. It outlasts a fault and a copy.
	Assumed map[string][]string `json:"assumed,omitempty"`
	// Namesakes outlasts those too: see drift.go.
	Namesakes namesakeStates `json:"namesakes,omitempty"`
	// LocaleDifferences and ColumnDifferences are for the warnings of ad hoc queries.
	LocaleDifferences []receiver.Difference `json:"locale_differences,omitempty"`
	ColumnDifferences []receiver.Difference `json:"column_differences,omitempty"`
}

// tracked is a table that has been copied, and whose changes are followed.
type tracked struct {
	// Point is where the copy was taken. It has the transactions whose commit begins before that.
	Point pgoutput.LSN `json:"point"`
	// Seen is the table's definition at the last check.
	Seen *relation `json:"seen"`
	// Gap says why changes of the table may have been missed. It stays until the table is copied again.
	Gap string `json:"gap,omitempty"`
	// Doubt is like Gap, for a cause that calls for a copy without stopping the run.
	Doubt string `json:"doubt,omitempty"`
	// Ranges are the gaps that concern only some rows, oldest first. At most the last two are open.
	Ranges []rangeGap `json:"ranges,omitempty"`
	// Lost says why the values of some columns are not followed, by column.
	Lost map[string]string `json:"lost,omitempty"`
	// Horizon is the catalog.Horizon of a check that has found Seen, or 0.
	Horizon uint32 `json:"horizon,omitempty"`
	// Suspicions are the changes of Seen that the stream has yet to explain.
	Suspicions []suspicion `json:"suspicions,omitempty"`

	// These record what the copy and the stream have shown.

	// Empty lists parts from which no row has arrived.
	Empty []uint32 `json:"empty,omitempty"`
	// Full says that rows have arrived under REPLICA IDENTITY FULL.
	Full bool `json:"full,omitempty"`
	// Truncated is the last transaction that has truncated the whole table, if its parts can be made unlogged.
	Truncated uint32 `json:"truncated,omitempty"`
	// Emptied has the last transaction that has truncated each leaf without the others.
	Emptied map[uint32]uint32 `json:"emptied,omitempty"`

	latest *relation // the whole of Seen, from the first review of a session on
}

// gap returns the stored gap.
func (t *tracked) gap() gap {
	return gap{cause: t.Gap}.or(gap{cause: t.Doubt, doubtful: true})
}

// note stores a gap, unless one that is as serious is stored.
func (t *tracked) note(g gap) {
	if g.doubtful {
		t.Doubt = cmp.Or(t.Doubt, g.cause)
	} else {
		t.Gap = cmp.Or(t.Gap, g.cause)
	}
}

// stateOf returns the saved state, without the tables whose copy has been requested.
func stateOf(saved receiver.Saved) (s state, _ error) {
	if saved.State != nil {
		if err := json.Unmarshal(saved.State, &s); err != nil {
			return s, phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "open",
				fmt.Errorf("the state of the PostgreSQL source: %w", err), remedy.Restore)
		}
	}
	if s.Tables == nil {
		s.Tables = map[string]*tracked{}
	}
	for _, source := range saved.Load {
		delete(s.Tables, source)
	}
	s.Restored = s.Slot != "" && (s.Restored || saved.Restored)
	return s, nil
}

func (s *state) encode() []byte {
	b, _ := json.Marshal(s) //nolint:errchkjson // no field can fail
	return b
}

// lastPoint returns the position from which on all copies and the changes are one state of the database.
func (s *state) lastPoint() (last pgoutput.LSN) {
	for _, t := range s.Tables { // order: a maximum
		last = max(last, t.Point)
		for _, g := range t.Ranges {
			last = max(last, g.Point)
		}
	}
	return last
}

// newSlotName returns the pipeline's name in the characters that slots allow, and a random id. Slots are shared by all
// databases of a server, and no two stores may use one.
func newSlotName(pipeline string) string { return slotPrefix(pipeline) + randomID(slotIDBytes) }

// slotIDBytes must not change, because installed guards recognize our publications by their id: see guard.go.
const slotIDBytes = 6

func slotPrefix(pipeline string) string {
	const maxPrefix = 40 // leaves room for the id and a suffix within 63 bytes
	prefix := strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' || '0' <= r && r <= '9' {
			return r
		}
		return '_'
	}, strings.ToLower(pipeline))
	return prefix[:min(len(prefix), maxPrefix)] + "_"
}

func randomID(bytes int) string {
	id := make([]byte, bytes)
	_, _ = rand.Read(id) // it never fails
	return hex.EncodeToString(id)
}
