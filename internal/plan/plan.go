package plan

import (
	"encoding/json"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/upgrade/misread"
)

// DefaultShards is the number of shards into which a pipeline's keys are divided. A store keeps the number that it was
// created with.
const DefaultShards = 256

// Plan is a compiled pipeline. It is immutable once its front end has finished it.
type Plan struct {
	Name string
	// Text is a canonical description of everything that determines the results of a batch. The ledger records its
	// hash with each batch, so its wording must not change. It leaves out comments, the RunSettings, and what only
	// readers use, such as Queries and Streams.
	Text string
	// Definition describes each source, state and sink separately. The store keeps it, so that a later run can say
	// which part of the pipeline has changed. It may be nil; call Define for a complete one.
	Definition *Definition
	// Lines describe the plan to users, one line for each source, step, exchange and state. The command validate prints
	// them.
	Lines []string
	// Report holds further remarks and warnings for users.
	Report Report
	// InGo says that the pipeline is written in Go. Only messages depend on it: see phrase.Language.
	InGo bool
	// InSQL says that the pipeline is written in SQL. One that follows views may have no table and no view.
	InSQL bool
	// Outline relates the operators and states to what a pipeline in SQL declares. It is nil in other languages.
	Outline *Outline

	Computation
	RunSettings

	// Choices are the decisions of a store that the plan has been compiled with.
	Choices Choices
	// QueryHistory has an element for each query of a pipeline in SQL. It recognizes the query in a store.
	QueryHistory []QueryHistory
	// FindFaults returns the stored plans that an upgrade must replace. It is set in SQL, and gets this plan.
	FindFaults func(*Plan, StoredQueries) ([]QueryFault, error)
	// Following is zero unless the pipeline is in SQL.
	Following Following
	// Versions lets a start run the stored version of the file.
	Versions Versions
	// Compiler implements Compile. It may be nil if no choice can affect the plan.
	Compiler Compiler
	// RowFiller lets a migration fill states from other states.
	RowFiller RowFiller
	// FillPlanner is nil for a pipeline in Go.
	FillPlanner FillPlanner
	// Reshaper lets a migration rewrite the values of Go types. It is nil unless the pipeline is in Go.
	Reshaper Reshaper
	// Probes lets a determinism check observe the user's functions. It is nil unless the pipeline is in Go.
	Probes *probe.Set
	// HashesTypes makes Sum cover the shapes of the stored types. It is set for a store that has had the same Text with
	// other shapes.
	HashesTypes bool
}

// Computation is what a plan computes: the results of its batches, and the ways in which clients can read them.
type Computation struct {
	// Sources are sorted by ID.
	Sources []*Source
	// Statics are the tables that tasks look up in memory.
	Statics []*Static
	// Exchanges run in this order. Each receives deltas only from the sources and from earlier exchanges.
	Exchanges []*Exchange
	// Skipped has the names of the exchanges and persists that do not run. Only the plan of a fill has any.
	Skipped map[string]bool
	// IsFill marks the plan with which a migration reruns the ledger. Its late rows go to the state _rejected under every
	// policy, because a fill sends no dead letters. No row is late for an exchange in Skipped.
	IsFill bool
	// WindowCutoffs replaces the stored cutoffs of windows. Only the plan of a fill has any.
	WindowCutoffs Cutoffs
	// Persists are the states that a Go function updates directly.
	Persists []*Persist
	// Sinks are sorted by name.
	Sinks []*Sink
	// SinkTraits describes them further, by name.
	SinkTraits map[string]SinkTraits
	// SinkWindows has an entry for each sink with open windows, by name.
	SinkWindows map[string]SinkWindows
	// SinksAwaitWatermarks says that all their output is known to wait for a watermark. Only Plan.Period depends on it.
	SinksAwaitWatermarks bool

	// StepPolicies override the policies of the sources for the bad records of single steps. See SetStepPolicies.
	StepPolicies StepPolicies
	// DeadLetters is nil if no source or step has the policy DeadLetter.
	DeadLetters *DeadLetters
	// RejectedRetention is how long the state _rejected keeps a row. Zero means indefinitely. See SetRejectedRetention.
	RejectedRetention time.Duration

	// Queries are the named queries that clients can call with arguments, sorted by name. The views of SQL are not
	// among them: those are compiled to Exchanges.
	Queries []*Query
	// Streams returns the streams that clients can read by name, sorted. It may be nil.
	Streams func() []*Stream
	// SQLColumns holds the declared columns of each table and view of a pipeline in SQL, by the name of its state.
	SQLColumns map[string][]SQLColumn
	// Declarations is nil unless the pipeline is in SQL.
	Declarations Declarations
	// Functions are the Go functions that the program has registered, for ad hoc queries. It is nil or a
	// *scalar.Functions, which this package cannot import.
	Functions any
	// Indexes holds the indexes of each view, by the name of the view's state.
	Indexes map[string][]Index

	// Misread has a function for each source of a pipeline in SQL, for an upgrade. It returns nil if no release can have read
	// the source's columns wrongly.
	Misread []func() *misread.Source
	// Copies says, for each operator that receives retractions, whether it stores a copy of its input. It may be empty
	// if no copy is optional.
	Copies []Copy
	// RetractsByZoneRules says that a row may be retracted wrongly once the rules of a time zone have changed.
	RetractsByZoneRules bool
	// Logical is the encoded relational plan, which the store keeps for FillPlanner.Copies and OperatorComparer. Outside
	// SQL, it is nil unless a copy is optional.
	Logical json.RawMessage
}

// Sum returns the hash of Text, by which the store and the ledger identify the plan.
func (p *Plan) Sum() uint64 {
	if p.HashesTypes {
		return xxhash.Sum64String(p.Text + "\ntypes " + p.Types().Digest)
	}
	return xxhash.Sum64String(p.Text)
}
