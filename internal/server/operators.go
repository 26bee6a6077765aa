package server

import "context"

// Profiler is a Backend that reports what each source and operator has done.
type Profiler interface {
	Backend
	// Operators returns the sources, and then the operators in the order in which they run.
	Operators(ctx context.Context) []OperatorStats
}

// OperatorStats describes a source or an operator, with the stateless steps that follow it. It counts the batches that
// have committed since this process began to run them.
type OperatorStats struct {
	Kind string `json:"kind"` // source or operator
	Name string `json:"name"`
	// Serves names the tables, views and sinks that need it, as in "views best and revenue", and Role says what it does
	// for them. Both are empty unless the pipeline is in SQL.
	Serves string `json:"serves,omitempty"`
	Role   string `json:"role,omitempty"`
	// Owners lists the tables, views and sinks that share the operator's cost in equal parts. One that needs the
	// operator only through another table or view is not an owner. The list is empty unless the pipeline is in SQL.
	Owners []string `json:"owners,omitempty"`
	// RowsIn is the number of records read, or of rows received.
	RowsIn int64 `json:"rows_in"`
	// Retractions is the number of received rows that were taken back, because they were updated or deleted upstream.
	Retractions int64 `json:"retractions"`
	// RowsOut is the number of records decoded, or of results emitted. It is nil if the results only go to a state.
	RowsOut *int64 `json:"rows_out,omitempty"`
	// Filtered and Rejected count the rows that the operator or its steps did not pass on.
	Filtered int64 `json:"filtered"`
	Rejected int64 `json:"rejected"`
	// Reads is the number of keys looked up and of scans begun, whether a cache or the disk has answered.
	Reads int64 `json:"reads"`
	// States are the names of the states that it keeps, and Writes is the number of keys written to or deleted from them.
	States []string `json:"states,omitempty"`
	Writes int64    `json:"writes"`
	// DiskBytes is the estimated disk space of the states. It is nil if there are none, or if the size is not known.
	DiskBytes *int64 `json:"disk_bytes,omitempty"`
	// Seconds is elapsed time, not CPU time.
	Seconds float64 `json:"seconds"`
	// ProcessorSeconds adds up the time of all threads that have worked on it.
	ProcessorSeconds float64 `json:"processor_seconds"`
	// HotKey is nil unless one key has a large fraction of the operator's recent rows. It is always nil in a Graph.
	HotKey *HotKey `json:"hot_key,omitempty"`
}

// HotKey is a key that has a large fraction of an operator's recent rows. It is the pipeline's data, like the rows of a
// state.
type HotKey struct {
	// Fraction is between 0 and 1. It is estimated from a sample of the rows of the last few minutes.
	Fraction float64 `json:"fraction"`
	// Key is empty if readers may not query the operator's state. That is so in a pipeline that follows the views of a
	// database.
	Key []KeyPart `json:"key,omitempty"`
	// Message names the operator, the fraction and the key in one line.
	Message string `json:"message"`
}

// KeyPart is one column of a HotKey.
type KeyPart struct {
	Column string `json:"column"`
	// Value is the text that a query shows, or nil for null. "…" replaces the end of a long value, and all of a value
	// that cannot be restored from its key.
	Value *string `json:"value"`
}

func operators(ctx context.Context, p Profiler, _ *params) (any, error) {
	st := p.Status(ctx)
	if err := st.leaderOnly("ask"); err != nil {
		return nil, err
	}
	return p.Operators(ctx), nil
}

// Operators returns what each source and operator has done. Only the leader, or the master of a cluster, answers.
func (c *Client) Operators(ctx context.Context) (all []OperatorStats, err error) {
	err = c.getJSON(ctx, "/api/v1/operators", &all)
	return all, err
}
