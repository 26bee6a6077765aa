// Package fillplan chooses how a migration fills each state. The refusal of an edit, the dry run and the fill all use
// its answer. It does no I/O.
//
// A state that is a function of the current rows of others is computed from the rows that the store will have for
// them. Any other state needs the past, so the input is replayed, with scratch copies of the states upstream.
package fillplan

import "slices"

// Way says where the rows of a state come from.
type Way uint8

const (
	// NotFilled is the way of a state that keeps its rows, in whatever layout and under whatever name.
	NotFilled Way = iota
	// FromRows computes a state from the rows that other states have after the migration.
	FromRows
	// FromReplay runs the recorded batches again or, under from_input, the input that is left.
	FromReplay
	// FromBoth replays the records of an operator that also reads other states, and then gives it their rows.
	FromBoth
	// Corrected repairs the stored rows of a table that an earlier release has misread.
	Corrected
	// Empty leaves a state without rows.
	Empty
)

// String implements fmt.Stringer.
func (w Way) String() string {
	return [...]string{"not filled", "from rows", "from replay", "from both", "corrected", "empty"}[w]
}

func (w Way) replays() bool { return w == FromReplay || w == FromBoth }

func (w Way) hasStep() bool { return w == FromRows || w == FromBoth }

// Plan says how the states of a migration are filled. The zero value fills none.
type Plan struct {
	// Replayed names the states whose way is FromReplay or FromBoth. One replay computes them all.
	Replayed []string
	// Scratch names the other states that the replay must compute. Those rows are discarded.
	Scratch []string
	// Replaceable names those of Scratch whose stored rows would be used instead, if their input were incomplete.
	Replaceable []string
	// Emptied names the filled states that do without earlier input, by the user's decision.
	Emptied []string
	// Sources names the sources that the replay must read.
	Sources []string
	// Lookups lists what the replay looks up, sorted by table.
	Lookups []Lookup
	// Steps follow the replay and any rewriting of rows. Each can read the results of the earlier ones.
	Steps []Step
	// Losses lists what the replay does not reproduce.
	Losses []Effect

	ways map[string]Way
}

// Step computes some states together.
type Step struct {
	Way    Way // FromRows or FromBoth
	States []string
	// Views is plan.FillStep.Views.
	Views map[string]string
	// Closed names the states of which the step reads only the closed windows.
	Closed []string
	// Expiring names the states of which it reads all windows, and the times at which they have closed.
	Expiring []string
	// Closing names those of States whose own windows the step has to close.
	Closing []string
}

// Effect is a loss with the filled states that it affects.
type Effect struct {
	Loss
	States []string
}

// Way returns how a state is filled.
func (p *Plan) Way(state string) Way { return p.ways[state] }

// NeedsInput reports whether the sources are read again.
func (p *Plan) NeedsInput() bool { return len(p.Replayed) > 0 }

// IsPartial reports whether a state is filled without some of its input.
func (p *Plan) IsPartial(state string) bool {
	lacksInput := func(e Effect) bool { return e.IsOfInput() && slices.Contains(e.States, state) }
	return slices.Contains(p.Emptied, state) || slices.ContainsFunc(p.Losses, lacksInput)
}

// FollowsBatches reports whether the steps can be repeated for the rows that running batches change.
func (p *Plan) FollowsBatches() bool {
	return !slices.ContainsFunc(p.Steps, func(s Step) bool {
		return s.Way == FromBoth || len(s.Closed)+len(s.Expiring)+len(s.Closing) > 0
	})
}
