package vecop

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/plan"
)

// An update of a table's row is a retraction and an insert. If they agree in all columns that are read on the way to an
// operator, they would cancel out there, and so would their failures. The stage after the table then keeps both from
// the steps that lead only to such operators.

// The bits of plan.RowChanges. Those of the table's value columns follow.
const (
	addedOrRemoved plan.RowChanges = 1 << iota
	written                        // every change has this bit
	firstColumnChanged

	allChanges = ^plan.RowChanges(0)
	columnBits = 62
)

// columnChanged returns the bit of a value column. In a wide table, several columns share one.
func columnChanged(column int) plan.RowChanges { return firstColumnChanged << (column % columnBits) }

// changesBetween compares the encoded values of two versions of a row.
func changesBetween(old, row []byte) plan.RowChanges {
	changes := written
	for column := 0; len(old)+len(row) > 0; column++ {
		n := valueBytes(old)
		m := n
		if !bytes.HasPrefix(row, old[:n]) { // no value is a prefix of another
			changes |= columnChanged(column)
			m = valueBytes(row)
		}
		if n == 0 || m == 0 { // decoding the row will report that
			return allChanges
		}
		old, row = old[n:], row[m:]
	}
	return changes
}

// valueBytes returns the length of the first value of a row, or 0 if that is malformed.
func valueBytes(row []byte) int {
	rest, err := value.SkipBinary(row)
	if err != nil && !value.IsUnfit(err) {
		return 0
	}
	return len(row) - len(rest)
}

// neededChanges returns the changes that each operator after a table must get, and nil for any other stage. All paths to
// an operator take the same rows, because a failing row is identified by the columns of them all.
func neededChanges(s *stages.Stage) map[*stages.Operator]plan.RowChanges {
	if s.After == nil {
		return nil
	}
	table, isTable := s.After.Node.(*rel.Latest)
	if !isTable {
		return nil
	}
	values := rel.IDs(table.Results[len(table.Key):])
	needed := map[*stages.Operator]plan.RowChanges{}
	var follow func(steps []*stages.Step, before plan.RowChanges)
	follow = func(steps []*stages.Step, before plan.RowChanges) {
		for _, step := range steps {
			changes := before
			for _, id := range step.Uses().All() {
				if column := slices.Index(values, id); column >= 0 {
					changes |= columnChanged(column)
				}
			}
			if !cancelsEqualRows(step) {
				changes = allChanges
			}
			if step.To != nil {
				needed[step.To] |= changes
			}
			follow(step.Next, changes)
		}
	}
	follow(s.Steps, addedOrRemoved)
	return needed
}

// cancelsEqualRows reports whether a step has no effect if it gets the retraction and the insert of the same row.
func cancelsEqualRows(s *stages.Step) bool {
	if s.To != nil && (!s.Recomputes() || len(s.To.TimeSources) > 0) {
		return false
	}
	switch n := s.Node.(type) {
	case *rel.Filter, *rel.Project, *rel.Unnest, *rel.Join, *rel.JoinIndex, *rel.TopN, *rel.Over, *rel.Track, *rel.View:
		return true
	case *rel.Aggregate:
		return n.Windows == nil
	default:
		return false
	}
}

// changesFor returns the changes that any of some steps after a table must get.
func (t *task) changesFor(steps ...*stages.Step) (changes plan.RowChanges) {
	for _, s := range steps {
		if s.To == nil && len(s.Next) == 0 { // an output
			return allChanges
		}
		changes |= t.changes[s.To] | t.changesFor(s.Next...)
	}
	return changes
}

// updateGuard drops the versions of updated rows that the next step does not need.
type updateGuard struct {
	site
	needs plan.RowChanges
	kept  []int32
}

// guardUpdates returns the guard for one of a number of steps that take the same rows. A single step needs none, because
// its rows have been selected for it already.
func (t *task) guardUpdates(s *stages.Step, f *frame, steps int) branch {
	if t.changes == nil || steps == 1 {
		return nil
	}
	return branch{&updateGuard{site: site{t: t, f: f}, needs: t.changesFor(s)}}
}

func (g *updateGuard) run(sel []int32) []int32 {
	unchanged := g.t.feeder.unchanged
	if len(unchanged) == 0 {
		return sel
	}
	g.kept = g.kept[:0]
	for _, row := range sel {
		if record := int(g.f.records[row]); record >= len(unchanged) || g.needs&^unchanged[record] != 0 {
			g.kept = append(g.kept, row)
		}
	}
	return g.kept
}
