package plan

import (
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
)

// Query is a named computation that a client calls with arguments, like Trident's DRPC. The arguments pass through its
// tasks like a small batch, which reads the states at one committed txid. It changes nothing, and is not part of
// Plan.Text.
type Query struct {
	Name string
	// Lines describe the query to users.
	Lines []string
	// Params are the fields of the arguments.
	Params []state.Column
	// Columns are the columns of the answer.
	Columns []state.Column
	// States names the states that it reads.
	States []string
	// Tables names the static tables that it looks up.
	Tables []string
	// Sorted says that the query defines the order of the answer's rows.
	Sorted bool
	// Decode parses the arguments from a JSON object that has the Params as fields.
	Decode func(text []byte) (any, error)
	// NewTask creates the task of the first stage. Its Process is not called: End sends the arguments through the
	// steps. The tasks of all stages leave the rows of the answer in TaskContext.Persist[0].
	NewTask func(args any) Task
	// Exchanges are shuffles and lookups. Each receives deltas from the first stage and from earlier exchanges.
	Exchanges []*Exchange
	// Rows converts what a task has left in TaskContext.Persist[0] to rows with the Columns.
	Rows func(left any, emit func(row []value.Value) error) error
}
