package inbox

import (
	"context"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// CheckDeclarations asks the servers whether they can deliver the tables that p adds to a store, or declares differently.
// That error is the one of receiver.Inspector.CheckTables. If a server is available, it also checks the queries of p.
// beforeEdit returns the plan of the file before the user's edit, or nil if no edit is known.
func CheckDeclarations(ctx context.Context, db *pebblestate.DB, p *plan.Plan, beforeEdit func() *plan.Plan) error {
	notes, err := notesOf(ctx, db)
	if err != nil {
		return err
	}
	for _, sources := range p.ReceivedByServer() {
		n := notes[sources[0].Server.Name()]
		inspector, ok := sources[0].Server.(receiver.Inspector)
		if !ok {
			continue
		}
		saved := receiver.Saved{State: n.State}
		changed := slices.DeleteFunc(slices.Clone(sources), func(s *plan.Received) bool { return n.Tables[s.Table.Source].suits(s) })
		if len(changed) > 0 {
			if err := inspector.CheckTables(ctx, plan.TablesOf(changed), saved); err != nil {
				return err
			}
		}
		previous := func() ([]receiver.Table, bool) { return tablesOn(sources[0].Server, beforeEdit()) }
		if err := inspector.CheckQueries(ctx, plan.TablesOf(sources), saved, previous); err != nil {
			return err
		}
	}
	return nil
}

// tablesOn returns the tables that p reads from a server. ok is false if p is nil.
func tablesOn(server receiver.Server, p *plan.Plan) (_ []receiver.Table, ok bool) {
	if p == nil {
		return nil, false
	}
	for _, sources := range p.ReceivedByServer() {
		if sources[0].Server.Name() == server.Name() {
			return plan.TablesOf(sources), true
		}
	}
	return nil, true
}

func declarationOf(s *plan.Received, since int64) declared {
	d := declared{Layout: layoutOf(s), Since: since, Generated: map[string]string{}}
	d.Identity = tableIdentity(s)
	d.Columns = s.ColumnLayouts
	for _, g := range s.Table.Generated {
		d.Generated[g.Name] = conversionOf(g.Type)
	}
	return d
}

// suits reports whether a source can use the rows that were copied for declaration d. It cannot if a generated column
// has changed its type. Such a column is not stored, but only a new copy can check that the values computed with the
// new type equal the database's.
func (d declared) suits(s *plan.Received) bool {
	return d.Layout == layoutOf(s) && !slices.ContainsFunc(s.Table.Generated, d.isRetyped)
}

// narrowsTo reports whether a source differs from a declaration only in having fewer columns. Its table then needs no copy:
// the migration rewrites the stored rows, and the pending records name their columns.
func (d declared) narrowsTo(s *plan.Received) bool {
	hasFewer := s.ColumnLayouts != nil && len(s.ColumnLayouts) < len(d.Columns)
	if !hasFewer || d.Identity != tableIdentity(s) {
		return false
	}
	for name, layout := range s.ColumnLayouts { // order: any one decides
		if d.Columns[name] != layout {
			return false
		}
	}
	return !slices.ContainsFunc(s.Table.Generated, d.isRetyped)
}

func tableIdentity(s *plan.Received) string { return fmt.Sprintf("%q %q", s.Table.Name, s.Table.Key) }

// conversionOf returns a name that is the same for all types that give a generated column the same values, provided
// that the values fit the type.
func conversionOf(t sqltype.Type) string {
	switch {
	case t.IsInt():
		return "integer"
	case t.Is(sqltype.Text):
		return "text"
	}
	return t.String()
}

func (d declared) isRetyped(g receiver.Generated) bool {
	was, isKnown := d.Generated[g.Name]
	return isKnown && was != conversionOf(g.Type)
}

// needsCheck reports whether a source may compute other generated values than the declaration has.
func (d declared) needsCheck(s *plan.Received) bool {
	return slices.ContainsFunc(s.Table.Generated, func(g receiver.Generated) bool {
		isOnlyWider := s.Table.Types[g.Name].Adopted && !g.Converted
		return d.isRetyped(g) && !isOnlyWider
	})
}

// AwaitsCheck reports whether a source has a generated column with a new type, and the snapshot lacks the copy that
// compares its values with the database's.
func AwaitsCheck(ctx context.Context, snap *pebblestate.Snapshot, s *plan.Received) (bool, error) {
	if len(s.Table.Generated) == 0 {
		return false, nil
	}
	notes, err := readNotes(ctx, snap)
	if err != nil {
		return false, err
	}
	read, err := pebblestate.InputRead(ctx, snap, s.Server.Name())
	d := notes[s.Server.Name()].Tables[s.Table.Source]
	return d.needsCheck(s) || read < d.CheckedAt, err
}
