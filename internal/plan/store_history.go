package plan

import "time"

// History is what a store remembers of its earlier pipelines. It belongs to the store, so a change to it is not a change
// of the pipeline. definition.Change.After computes the next one.
type History struct {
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
	// IncompleteViews names those of RemovedViews that could not be read when they were removed.
	IncompleteViews []string `json:"incomplete_views,omitempty"`
	// Split names the states that a cluster of an earlier release has continued without their rows, until they are
	// rebuilt.
	Split []string `json:"split,omitempty"`
	// MixedFrames names the states that an earlier release has computed without the correction sliding-frames, until
	// they are rebuilt. Once all are rebuilt, it is empty but not nil.
	MixedFrames []string `json:"mixed_frames,omitzero"`
	// MisreadValues is like MixedFrames, for the correction json-methods.
	MisreadValues []string `json:"misread_values,omitzero"`
	// CallsUnmarshalers records Plan.Reading, which the ledger shows only until the first batch after an upgrade.
	CallsUnmarshalers bool `json:"calls_unmarshalers,omitempty"`
	// MixedJoins is like MixedFrames, for the correction large-join-keys.
	MixedJoins []string `json:"mixed_joins,omitzero"`
	// MisorderedTables is like MixedFrames, for the correction tombstone-order.
	MisorderedTables []string `json:"misordered_tables,omitzero"`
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
}
