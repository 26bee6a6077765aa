package pipeline

import (
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
)

// Language is a front end: YAML or SQL.
type Language struct {
	Dialect diag.Dialect
	// Read checks the settings of a file against decl.Grammar, passes them to File.Declare, and reads the rest of the
	// file as the computation. It calls the declaration's CheckDeadLetters and SortByName, and records in each source
	// and static table which of its fields the computation uses.
	//
	// It reports mistakes to f and continues. It returns an error only if it cannot continue.
	Read func(f *File) (*decl.Declaration, Computation, error)
}

// File is a file that a language reads.
type File struct {
	*decl.ExprReader // holds the file's text and collects its errors
	Env              func(name string) (string, bool)
	Kept             Choices
	dir              string
	upserting        []string // see decl.Declaration.ImplyUpserts
}

// Declare returns the declaration in the file's settings. omitted names the sinks that the pipeline runs without.
func (f *File) Declare(settings *setting.Node, omitted ...string) (*decl.Declaration, error) {
	if err := decl.RedirectOutput(settings, f.Env, f.dir); err != nil {
		return nil, err
	}
	tables := decl.OmitSinks(settings, omitted)
	d := decl.Read(f.ExprReader, settings, f.dir)
	d.OmittedSinks = tables
	d.ImplyUpserts(f.ExprReader, f.upserting)
	return d, nil
}

// Computation is what a file computes between its sources and its sinks: the streams of YAML, or the queries of SQL.
//
// Bind and Finish are called once, in that order. The other methods are called only for a valid pipeline, possibly
// concurrently, and do not change the computation.
type Computation interface {
	// Bind adds the sources, the tables, its own nodes and the sinks to the binder's plan, and reports mistakes in
	// fields and types. It is also called if the file has problems already.
	Bind(b *Binder)
	// Finish calls the binder's Optimize, and completes its report. It is called only if there is no problem so far.
	Finish()
	// Customs lists the user's Go functions that the computation calls, in any order and possibly with duplicates.
	Customs() []*scalar.Custom
	// Describe sets the fields of a new plan that depend on the language, and describes the computation.
	Describe(pl *plan.Plan) Description
	// Define adds the computation's flows and states to d, which already has the sources, static tables and sinks.
	Define(d *plan.Definition)
	// Correct adds to pl the corrections that make the computation's results differ from those of an earlier release.
	// It is called when the plan is otherwise complete.
	Correct(pl *plan.Plan)
}

// Scripted is a Computation that consists of statements, from which other versions of the pipeline can be compiled. See
// plan.Versions.
type Scripted interface {
	Script() plan.Script
	// TextOf returns the text of a pipeline file that combines the statements of the given script with the settings and
	// options of the current file.
	TextOf(plan.Script) (string, error)
}

// Description is a computation's part of a plan's description and settings.
type Description struct {
	Text     string            // the computation's part of plan.Plan.Text
	Lines    []string          // the computation's part of plan.Plan.Lines
	Policies plan.StepPolicies // the steps that have an on_bad_record of their own
	OneSlot  []string          // the operators that send all rows to one slot of a cluster
	// LostColumnRemedy is the remedy for the error that change events no longer have a column. It is a format string,
	// whose arguments are the names of the column and the source.
	LostColumnRemedy string
}

// Choices make a file compile to the plan that an existing store needs, for example with the query
// plans of an earlier release. They are zero for a new store.
type Choices struct {
	plan.Choices
	// Adopted lists the column types that are taken from the database instead of the file.
	Adopted []receiver.Adoption
	// Import has the views of the database that the file follows. It may be nil.
	Import *plan.Import
	// SinkKeys has the keys that the sinks had before those types and views were taken.
	SinkKeys plan.SinkKeys
}
