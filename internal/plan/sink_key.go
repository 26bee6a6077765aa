package plan

// The key that the planner derives for a sink depends on the constraints and views of the database. The sink's
// destination has one key, however. So a sink keeps its key when the pipeline follows a change of the database.

// SinkKey is the key of a sink in SQL that upserts, and whose statement names no key.
type SinkKey struct {
	// Destination identifies the table, topic or hash that has this key.
	Destination string   `json:"destination"`
	Columns     []string `json:"columns"`
}

// SinkKeys maps the names of sinks to their keys.
type SinkKeys map[string]SinkKey
