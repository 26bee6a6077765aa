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
	// Read checks the settings of a file against decl.Grammar, passes them to File.Declare, and reads the
	// rest of the file as the computation. It calls the declaration's CheckDeadLetters and SortByName, and lists the
	// fields that the computation names in its sources and static tables.
	//
	// It reports mistakes to f and continues. It returns an error only if it cannot continue.
	Read func(f *File) (*decl.Declaration, Computation, error)
}

// File is a file that a language reads.
type File struct {
	*decl.ExprReader // has its text, and takes its problems
	Env              func(name string) (string, bool)
	Kept             Choices
	dir              string
}

// Declare returns the declaration in the file's settings.
func (f *File) Declare(settings *setting.Node) (*decl.Declaration, error) {
	if err := decl.RedirectOutput(settings, f.Env, f.dir); err != nil {
		return nil, err
	}
	return decl.Read(f.ExprReader, settings, f.dir), nil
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
	// Customs lists the functions of Go that it calls, in any order and possibly with repetitions.
	Customs() []*scalar.Custom
	// Describe sets the fields of a new plan that depend on the language, and describes the computation.
	Describe(pl *plan.Plan) Description
	// Define adds its flows and its states to a definition that has the sources, static tables and sinks.
	Define(d *plan.Definition)
	// Correct declares, in a plan that is otherwise complete, the corrections that have changed its meaning since an
	// earlier release.
	Correct(pl *plan.Plan)
}

// Scripted is a Computation whose plans have plan.Versions.
type Scripted interface {
	Script() plan.Script
	// TextOf returns a file with the statements of another script, and with the settings and options of this one's file.
	TextOf(plan.Script) (string, error)
}

// Description is a computation's part of a plan's description and settings.
type Description struct {
	Text     string            // of plan.Plan.Text
	Lines    []string          // of plan.Plan.Lines
	Policies plan.StepPolicies // the steps that have an on_bad_record of their own
	OneSlot  []string          // the operators that send all rows to one slot of a cluster
	// LostColumnRemedy says what to write when change events cease to have a column. It is a format, whose arguments
	// are the column and the source.
	LostColumnRemedy string
}

// Choices are the earlier meanings and plans that a store has kept. They are zero for a new store.
type Choices struct {
	plan.Choices
	// RetractingTTLs names the states with a TTL that retract in the corrected plan. If an outdated state upstream
	// makes their input append-only, their TTLs have the old meaning too.
	RetractingTTLs []string
	// Adopted has the types that replace declared ones.
	Adopted []receiver.Adoption
	// Import has the views of the database that the file follows. It may be nil.
	Import *plan.Import
}
