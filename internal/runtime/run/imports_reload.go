package run

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/internal/plan"
)

// keepingDeclared returns the plan to use for the reload of an edited file. p is that file, compiled with the store's
// import. It returns an error if the edit would disable a working view or sink that the file declares, as a misspelled
// name would.
func keepingDeclared(ctx context.Context, s *Supervisor, p *plan.Plan) (*plan.Plan, error) {
	was := PlanOf(s)
	if p.Import() == nil || lostRelation(was, p) == nil {
		return p, nil
	}
	found, err := s.imports.read(ctx, p) // the edit may name something that no import has needed so far
	if err != nil {
		return nil, err
	}
	if err := checkServer(p, found); err != nil {
		return nil, err
	}
	if p, err = p.Importing(found); err != nil {
		return nil, err
	}
	if r := lostRelation(was, p); r != nil {
		return nil, errCannotReload(fmt.Sprintf("with this file, %s %s", r.Name, r.Unreadable),
			"correct its statement, or remove it from the file")
	}
	return p, nil
}

// lostRelation returns a relation that the file declares, that works in the old plan and that the new plan refuses. It
// returns nil if there is none.
func lostRelation(was, is *plan.Plan) *plan.Relation {
	for _, r := range is.Outline.Relations {
		if old := was.Outline.Relation(r.Name); r.Refused && !r.Imported && old != nil && !old.Refused {
			return r
		}
	}
	return nil
}
