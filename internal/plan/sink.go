package plan

import (
	"context"

	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/sink"
)

// Sink is a target outside that takes rows. It is no part of the definition of any state.
type Sink struct {
	Name string
	// Describe names the target in one line, without addresses and secrets.
	Describe string
	// AtLeastOnce says that Open makes a sink.Repeating.
	AtLeastOnce bool
	// KeepsEmpty exempts the sink from the initial semantics' fault of writing empty values as null. It is set for
	// encodings that no batch of that version has used.
	KeepsEmpty bool
	// Open returns the sink for one run. It does no I/O.
	Open func(env Env) (sink.Sink, error)
	// Check asks the target how it is; nil: it can't be checked.
	Check func(ctx context.Context, env doctor.Env) []doctor.Finding
	// Transactions asks for those that the target's servers hold for the pipeline; nil, or if it returns nil: they hold none.
	Transactions func() (sink.Transactions, error)
	// Division is nil unless the slots of a cluster can deliver the sink's output. BySlots asks for that.
	Division *Division
	BySlots  bool
}
