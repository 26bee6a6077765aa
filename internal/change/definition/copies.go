package definition

import (
	"errors"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/change/changeplan"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// CopiesOn recompiles p with the input copies (see plan.Copy) that it needs to run on db. An operator keeps a copy of
// its input if the store already has that copy. A new operator also needs one if its producers may already have rows,
// from earlier batches or from an import.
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
	names := make(map[string]bool, len(stored))
	for _, s := range stored {
		names[s.Name] = true
	}
	return func(name string) bool { return names[name] }
}

// checkCopies returns an error if a stored operator has no copy of its input and can no longer recompute its
// retractions. That can happen without a change to its definition: a function may no longer be pure, or its input may
// now come from a different operator of the same kind.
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
		errors.New(changeplan.Incompatible+"\n  "+strings.Join(problems, "\n  ")),
		phrase.Of("undo the change, or %s, which keeps the rows", remedy.Migrate(cmdline.Accept)))
}
