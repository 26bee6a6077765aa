package query

import (
	"cmp"
	"errors"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
)

// A state that has been removed from the pipeline stays readable until it is dropped. Its readers get a warning.

// Warner is a RowWriter that accepts warnings. It has the same method as server.Warner.
type Warner interface {
	Warn(text string)
}

// Warn passes warnings to a writer, if that is a Warner.
func Warn(w RowWriter, warnings ...string) {
	if warner, ok := w.(Warner); ok {
		for _, text := range warnings {
			warner.Warn(text)
		}
	}
}

// Warnings returns what a reader of the table must know about its rows.
func (t *Table) Warnings() ([]string, error) {
	if warning := t.answers.Replaced(t.Schema.Name); warning != "" {
		return append([]string{warning}, t.notices...), nil
	}
	if removed, err := t.IsRemoved(); !removed {
		return t.notices, err
	}
	warning := t.answers.Speller().Sprintf("%s is no longer in the pipeline, so its rows are not up to date; %s",
		t.Schema.Name, dropRemedy(t.Schema.Name))
	return []string{warning}, nil
}

// CheckLive returns an error if the table has been removed. It is for readers that cannot be given a warning.
func (t *Table) CheckLive() error {
	if removed, err := t.IsRemoved(); !removed {
		return err
	}
	return phrase.NewError(batch.Permanent, batch.CodeConfiguration, "view "+t.Schema.Name,
		errors.New("it is no longer in the pipeline, so its rows are not up to date"),
		phrase.Of("add it to the pipeline again, or stop reading its rows; %s", dropRemedy(t.Schema.Name)))
}

// explainRemoval returns the error of CheckReadable. If the view has been removed while it was failing, it replaces the
// remedy, because no correction of the row reaches that view.
func (t *Table) explainRemoval(unreadable error) error {
	failed, ok := errors.AsType[*failing.Error](unreadable)
	if !ok {
		return unreadable
	}
	if removed, err := t.IsRemoved(); !removed {
		return cmp.Or(err, unreadable)
	}
	return phrase.NewError(batch.Permanent, batch.CodeViewFailed, "view "+t.Schema.Name, failed,
		phrase.Of("the view is no longer in the pipeline, so its rows are not up to date; %s", dropRemedy(t.Schema.Name)))
}

// checkRemovedIncomplete fails for a view that could not be read when it was removed.
func (a *Answers) checkRemovedIncomplete(states []string) error {
	for _, name := range a.incomplete {
		if slices.Contains(states, name) {
			return phrase.NewError(batch.Permanent, batch.CodeViewFailed, "view "+name,
				errors.New("it is no longer in the pipeline, and its rows were incomplete when it was removed"),
				phrase.Of("add it to the pipeline again, or stop reading its rows; %s", dropRemedy(name)))
		}
	}
	return nil
}

func dropRemedy(name string) phrase.Phrase {
	return phrase.Of("to delete them, %s", cmdline.Migrate.With(cmdline.Drop.Set(name)).Run())
}

// IsRemoved reports whether the table is no longer in the pipeline, so that nothing updates its rows.
func (t *Table) IsRemoved() (bool, error) {
	name := t.Schema.Name
	if t.Stream != nil || plan.IsEngineState(name) {
		return false, nil
	}
	if t.planned || t.answers.declares(name) {
		return false, nil
	}
	roles, err := rolesIn(t.store, t.Schema)
	if err != nil {
		return false, err
	}
	return roles.Is(name, plan.RoleNamed), nil // the states of operators differ between the plans of one pipeline
}

// declares reports whether both the reader's pipeline and the store's have a state, as far as they are known.
func (a *Answers) declares(name string) bool {
	if a.stored != nil && a.stored.State(name) == nil {
		return false
	}
	isStopped := a.gate.options.Refusal != nil // so the next run has the reader's pipeline
	return a.plans(name) && (!isStopped || a.gate.own.plans(name))
}

// plans reports whether the reader's pipeline has a state, or is not known.
func (a *Answers) plans(name string) bool { return len(a.plan.Sources) == 0 || a.states()[name] }

// stateNames returns the set of a plan's states.
func stateNames(p *plan.Plan) map[string]bool {
	names := map[string]bool{}
	for _, s := range compute.SchemasOf(p) {
		names[s.Name] = true
	}
	return names
}
