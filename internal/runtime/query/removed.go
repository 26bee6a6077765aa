package query

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/state"
)

// A state that has been removed from the pipeline stays readable until it is dropped. Its readers get a warning.

// Warner is server.Warner.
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
	name := t.Schema.Name
	// The states of the engine and of operators differ between the plans of one pipeline.
	_, hasSchema := relname.Parse(name)
	ofOperator := strings.Contains(name, ".") && (!hasSchema || t.Schema.Kind != "rows")
	if t.Stream != nil || strings.HasPrefix(name, "_") || ofOperator {
		return nil, nil
	}
	declared, err := t.answers.declared()
	if err != nil || declared == nil || slices.ContainsFunc(declared, func(s state.Schema) bool { return s.Name == name }) {
		return nil, err
	}
	text := name + " is no longer in the pipeline, so its rows are not up to date; " +
		"to delete them, run tridentd migrate with --drop " + remedy.Quote(name)
	return []string{text}, nil
}

// declared returns the states of the pipeline, or nil if they are not known.
func (a *Answers) declared() ([]state.Schema, error) {
	switch {
	case len(a.plan.Sources) > 0:
		return compute.SchemasOf(a.plan), nil
	case a.LastDeclared != nil:
		return a.LastDeclared()
	}
	return nil, nil
}
