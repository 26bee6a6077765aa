// Package changeplan says what a change of a pipeline does to each table, view, state and sink, and what it loses. It
// does no I/O.
//
// Package plandiff has found which stored rows fit the new pipeline, and package fillplan where the others come from.
// [Assess] accounts for everything that those two discard. A start, a reload, the command migrate and its dry run all
// act on its result, and nothing deletes or replaces stored rows without [Plan.Permit].
package changeplan

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
)

// Plan is the plan of a change. Its JSON is the output of the command migrate, on which programs rely.
type Plan struct {
	// Parts lists all that the user has named: first what the change affects, and then what it keeps as it is.
	Parts []Part `json:"parts"`
	// Losses lists what the change gives up, whether or not a decision allows that.
	Losses []Loss `json:"losses"`

	// Discards names the views, sinks and states whose stored values are deleted and not computed again. That is a loss
	// only if their input is gone, which it may be later.
	Discards []string `json:"-"`

	open        statements // the differences that need a decision
	sinks       statements
	keepsCounts bool // some states keep rows that the new pipeline would not have counted

	roles    plan.Roles
	assessed map[string]bool // the states whose stored rows the change may delete or replace
}

// Subject is something that a user has named, such as "view revenue".
type Subject struct {
	Kind string `json:"kind"`
	Name string `json:"name"`
}

func (s Subject) String() string { return s.Kind + " " + s.Name }

// Part says what a change does to one subject.
type Part struct {
	Subject
	Outcome Outcome `json:"outcome"`
	// From is set if the outcome is Filled.
	From Origin `json:"from,omitempty"`
	// Since is set if the fill lacks input that was read up to a known time. It has all that was read after it.
	Since time.Time `json:"since,omitzero"`
	// Details describe the outcome for people.
	Details []string `json:"details,omitempty"`
}

// Outcome is the main effect of a change on a subject.
type Outcome string

// The outcomes.
const (
	Kept    Outcome = "kept"    // it keeps its rows and their meaning, perhaps under another name or in another layout
	Changed Outcome = "changed" // it keeps its rows, and the edit applies from now on
	Added   Outcome = "added"   // it is new, and begins without rows
	Filled  Outcome = "filled"  // it gets new rows
	Removed Outcome = "removed" // it is no longer in the pipeline
	// Undecided is the outcome of a subject that needs a decision. The plan then has no losses, because they depend on it.
	Undecided Outcome = "undecided"
)

// Origin says what a subject is filled from.
type Origin string

// The origins.
const (
	StoredRows     Origin = "stored_rows"
	RecordedInput  Origin = "recorded_input"  // all batches of the ledger
	RemainingInput Origin = "remaining_input" // what the sources still hold
	NoInput        Origin = "no_input"        // it starts empty
)

// Loss is something that a change discards and that cannot be computed again, or results that a sink or a kept state
// would miss or get twice.
type Loss struct {
	Subject
	What LossKind `json:"what"`
	// Count is the number of waiting rows or open windows. It is 0 if it is not known.
	Count int64 `json:"count,omitempty"`
	// Text describes the loss in words that follow the subject.
	Text string `json:"text"`
	// Needs is a decision that allows the loss. IsDecided says that the user has made that one, or another that does.
	Needs     Decision `json:"needs"`
	IsDecided bool     `json:"decided"`
}

func (l Loss) String() string { return l.Subject.String() + " " + l.Text }

// IsIntended reports whether the loss is what its decision asks for, as opposed to a side effect.
func (l Loss) IsIntended() bool {
	return l.What != Missed && slices.Contains([]string{Drop, DropField, StartEmpty}, l.Needs.Setting)
}

// LossKind says what is lost.
type LossKind string

// The kinds of loss.
const (
	History      LossKind = "history"      // the subject lacks earlier input afterwards
	Windows      LossKind = "windows"      // it loses closed windows whose input is gone
	Unreproduced LossKind = "unreproduced" // its fill undoes an import, a deletion of keys or an accepted edit
	Rows         LossKind = "rows"         // it is dropped with its rows
	Values       LossKind = "values"       // it loses a column, a field, a map or an aggregate
	Missed       LossKind = "missed"       // it misses the results of rows, windows or timers that wait
	Repeated     LossKind = "repeated"     // it gets results that it has had before
)

// Decision is a setting of a migration. Of is the name that it takes, if it takes one.
type Decision struct {
	Setting string `json:"setting"`
	Of      string `json:"of,omitempty"`
}

// The settings that allow losses.
const (
	Accept     = "accept"
	AcceptLoss = "accept_loss"
	Drop       = "drop"
	DropField  = "drop_field"
	FromInput  = "from_input"
	Rebuild    = "rebuild"
	StartEmpty = "start_empty"
)

// Undecided returns the losses that no decision allows.
func (p *Plan) Undecided() []Loss {
	return slices.DeleteFunc(slices.Clone(p.Losses), func(l Loss) bool { return l.IsDecided })
}

// Permit returns an error unless the plan allows deleting or replacing the rows of the given states. p may be nil.
func (p *Plan) Permit(states []string) error {
	if p == nil {
		p = new(Plan)
	}
	if undecided := p.Undecided(); len(undecided) > 0 {
		return fmt.Errorf("no decision allows a loss: %s", undecided[0])
	}
	for _, name := range states {
		// These hold no results. A migration checks separately that a failure state is empty.
		isHelper := plan.IsEngineState(name) || p.roles.Is(name, plan.RoleInputs) || p.roles.Is(name, plan.RoleFailures)
		if !p.assessed[name] && !isHelper {
			return fmt.Errorf("the plan of the change does not account for the stored rows of %s", name)
		}
	}
	return nil
}

// WithRecomputed returns a plan that also permits replacing some states. The caller must compute them from the stored
// or copied rows of tables, which loses nothing.
func (p *Plan) WithRecomputed(states []string) *Plan {
	wider := *p
	wider.assessed = maps.Clone(p.assessed)
	for _, name := range states {
		wider.assessed[name] = true
	}
	return &wider
}
