package definition

import (
	"errors"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// CopiesOn returns the plan whose operators keep the copies that a store calls for (see plan.Copy): those that it has,
// and those of new operators whose producers may have rows already, from earlier batches or from an import.
func CopiesOn(db Reader, p *plan.Plan) (*plan.Plan, error) {
	if len(p.Copies) == 0 {
		return p, nil
	}
	stored, err := Schemas(db)
	if err != nil {
		return nil, err
	}
	holds := Holds(stored)
	choices := p.Choices
	choices.Copies = nil
	for _, c := range p.Copies {
		if holds(c.Schema.Name) || !holds(c.Owner) && slices.ContainsFunc(c.Producers, holds) {
			choices.Copies = append(choices.Copies, c.Schema.Name)
		}
	}
	return p.Compile(choices)
}

// Schemas returns the schemas of a store's states.
func Schemas(db Reader) ([]state.Schema, error) {
	snap, err := db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	return snap.Schemas()
}

// Holds returns a function that reports whether one of the schemas has the given name.
func Holds(stored []state.Schema) func(name string) bool {
	return func(name string) bool {
		return slices.ContainsFunc(stored, func(s state.Schema) bool { return s.Name == name })
	}
}

// checkCopies refuses a plan in which an operator without a copy could no longer recompute its retractions, although
// its definition is the same: a function is no longer pure, or another operator like the previous one feeds it.
func checkCopies(p *plan.Plan, was *plan.Definition, stored []state.Schema) error {
	holds := Holds(stored)
	var problems []string
	for _, c := range p.Copies {
		producers, known := was.Producers[c.Schema.Name]
		switch {
		case !holds(c.Owner) || holds(c.Schema.Name):
		case c.Needed != "":
			problems = append(problems,
				p.Speller().Sprintf("%s now needs a copy of its input: %s", phrase.State(c.Owner), c.Needed))
		case known && !slices.Equal(producers, c.Producers):
			problems = append(problems, p.Speller().Sprintf("%s was computed from %s, and is now computed from %s",
				phrase.State(c.Owner), phrase.Names(producers), phrase.Names(c.Producers)))
		}
	}
	if len(problems) == 0 {
		return nil
	}
	return phrase.NewError(batch.Permanent, batch.CodePlanChanged, "open",
		errors.New(incompatible+"\n  "+strings.Join(problems, "\n  ")),
		phrase.Of("undo the change, or %s, which keeps the rows", remedy.Migrate(cmdline.Accept)))
}
