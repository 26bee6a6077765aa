package inbox

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// CheckDeclarations asks the servers whether they can deliver the tables that p adds to a store, or declares differently.
// It contacts no server if there is no such table. The error is that of receiver.Inspector.CheckTables.
func CheckDeclarations(ctx context.Context, db *pebblestate.DB, p *plan.Plan) error {
	notes, err := notesOf(ctx, db)
	if err != nil {
		return err
	}
	for _, sources := range p.ReceivedByServer() {
		n := notes[sources[0].Server.Name()]
		inspector, ok := sources[0].Server.(receiver.Inspector)
		changed := slices.DeleteFunc(sources, func(s *plan.Received) bool { return n.Tables[s.Table.Source].suits(s) })
		if !ok || len(changed) == 0 {
			continue
		}
		if err := inspector.CheckTables(ctx, plan.TablesOf(changed), receiver.Saved{State: n.State}); err != nil {
			return err
		}
	}
	return nil
}

func declarationOf(s *plan.Received, since int64) declared {
	d := declared{Layout: layoutOf(s), Since: since, Generated: map[string]string{}}
	for _, g := range s.Table.Generated {
		d.Generated[g.Name] = g.Type.String()
	}
	return d
}

// suits reports whether a source can use the rows that were copied for a declaration. A generated column is not stored, but
// only a copy checks that the database's values are those that another type gives.
func (d declared) suits(s *plan.Received) bool {
	isRetyped := func(g receiver.Generated) bool {
		was, isKnown := d.Generated[g.Name]
		canHaveMoreDigits := !g.Type.IsString() && !g.Type.IsInt()
		return isKnown && canHaveMoreDigits && was != g.Type.String()
	}
	return d.Layout == layoutOf(s) && !slices.ContainsFunc(s.Table.Generated, isRetyped)
}
