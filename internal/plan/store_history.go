package plan

import (
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// History is what a store remembers of its earlier pipelines. It belongs to the store, so a change to it is not a change
// of the pipeline. definition.Change.After computes the next one.
type History struct {
	// Upgraded is the semantics version up to which the store has had the steps of package upgrade. The ledger shows that
	// only after the next batch.
	Upgraded txstate.Semantics `json:"upgraded,omitempty"`
	// UpgradedAt is the last txid before an upgrade that has no ledger entry, because it ran beneath a recorded batch.
	UpgradedAt batch.Txid `json:"upgraded_at,omitempty"`
	// KeptPlans has an entry for each query whose OutlivedPlan an earlier release has kept. Package upgrade removes them.
	KeptPlans map[string]string `json:"outlived,omitempty"`
	// Migrations has the decisions of each declared migration that the store has applied or has never needed, by its
	// name.
	Migrations map[string]string `json:"migrations,omitempty"`
	// Revision is the newest revision that has written to the store.
	Revision Revision `json:"revision,omitzero"`
	// RemovedViews has the QueryPlan.Query of each view in SQL that was removed and whose rows are kept, by its name.
	RemovedViews map[string]string `json:"removed_views,omitempty"`
	// Retired describes those of RemovedViews that read a stream, sorted by name.
	Retired []RetiredView `json:"retired,omitempty"`
	// RemovedSettings has the settings of each removed operator whose rows are kept, if the store had recorded them.
	RemovedSettings map[string]OperatorSettings `json:"removed_settings,omitempty"`
	// RemovedTables names the tables in SQL that were removed, except those of Choices.KeptEmptyTexts. It is sorted.
	RemovedTables []string `json:"removed_tables,omitempty"`
	// IncompleteViews names those of RemovedViews that could not be read when they were removed.
	IncompleteViews []string `json:"incomplete_views,omitempty"`
	// Marks has the states with an accepted or a partial history, and those that read them.
	Marks map[string]Mark `json:"marks,omitempty"`
	// Unrepeatable has the last change of each kind that a rebuild of a state would undo.
	Unrepeatable map[string][]Undone `json:"unrepeatable,omitempty"`
	// Deletions lists the states from which keys have been deleted on request.
	Deletions []FirstDeletion `json:"deletions,omitempty"`
	// WindowsSince has a time before which no window has closed, for each state that had dropped none when the definition
	// was stored. Nothing is known about the states of release 8657f48b and earlier ones.
	WindowsSince map[string]time.Time `json:"windows_since,omitempty"`
	// SinkHistories is keyed by the name of a sink.
	SinkHistories map[string]SinkHistory `json:"sink_histories,omitempty"`

	Suspicions
}

// Suspicions is what earlier releases have recorded about results that may be wrong. Only package upgrade reads it, and
// the next History lacks it. A list is empty but not nil once all its states have been rebuilt.
type Suspicions struct {
	Split            []string `json:"split,omitempty"`
	MixedFrames      []string `json:"mixed_frames,omitzero"`
	MisreadValues    []string `json:"misread_values,omitzero"`
	MixedJoins       []string `json:"mixed_joins,omitzero"`
	MisorderedTables []string `json:"misordered_tables,omitzero"`
	// CallsUnmarshalers says that Go values were read through unmarshalers that have no marshaler.
	CallsUnmarshalers bool `json:"calls_unmarshalers,omitempty"`
}
