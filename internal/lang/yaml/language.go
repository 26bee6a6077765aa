package yaml

import (
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/plan"
)

// language is a front end: YAML or SQL.
type language struct {
	dialect dialect
	// read checks the settings of a file against declarationGrammar, passes them to pipelineFile.declare, and reads the
	// rest of the file as the computation. It calls the declaration's checkDeadLetters and sortByName, and lists the
	// fields that the computation names in its sources and static tables.
	//
	// It reports mistakes to f and continues. It returns an error only if it cannot continue.
	read func(f *pipelineFile) (*declaration, computation, error)
}

// pipelineFile is a file that a language reads.
type pipelineFile struct {
	*exprReader // has its text, and takes its problems
	env         func(name string) (string, bool)
	kept        choices
	dir         string
}

// declare returns the declaration in the file's settings.
func (f *pipelineFile) declare(settings *node) (*declaration, error) {
	if err := redirectOutput(settings, f.env, f.dir); err != nil {
		return nil, err
	}
	return readDeclaration(f.exprReader, settings, f.dir), nil
}

// computation is what a file computes between its sources and its sinks: the streams of YAML, or the queries of SQL.
//
// Bind and Finish are called once, in that order. The other methods are called only for a valid pipeline, possibly
// concurrently, and do not change the computation.
type computation interface {
	// Bind adds the sources, the tables, its own nodes and the sinks to the binder's plan, and reports mistakes in
	// fields and types. It is also called if the file has problems already.
	Bind(b *binder)
	// Finish calls the binder's optimize, and completes its report. It is called only if there is no problem so far.
	Finish()
	// Customs lists the functions of Go that it calls, in any order and possibly with repetitions.
	Customs() []*scalar.Custom
	// Describe sets the fields of a new plan that depend on the language, and describes the computation.
	Describe(pl *plan.Plan) description
	// Define adds its flows and its states to a definition that has the sources, static tables and sinks.
	Define(d *plan.Definition)
	// Correct declares, in a plan that is otherwise complete, the corrections that have changed its meaning since an
	// earlier release.
	Correct(pl *plan.Plan)
}

// description is a computation's part of a plan's description and settings.
type description struct {
	text     string            // of plan.Plan.Text
	lines    []string          // of plan.Plan.Lines
	policies plan.StepPolicies // the steps that have an on_bad_record of their own
	oneSlot  []string          // the operators that send all rows to one slot of a cluster
	// lostColumnRemedy says what to write when change events cease to have a column. It is a format, whose arguments
	// are the column and the source.
	lostColumnRemedy string
}

// choices are the earlier meanings and plans that a store has kept. They are zero for a new store.
type choices struct {
	plan.Choices
	// retractingTTLs names the states with a TTL that retract in the corrected plan. If an outdated state upstream makes
	// their input append-only, their TTLs have the old meaning too.
	retractingTTLs []string
}
