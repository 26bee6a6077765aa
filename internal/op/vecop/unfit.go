package vecop

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/plan"
)

// A replicated table can have unfit values: see value.UnfitError. The stage after the table, or after a lookup in it,
// decodes them as nulls, and rejects a row just before the first step that would read one. The row still takes the
// paths that do not read it.

// unfitValues holds the unfit values of the current block, by record.
type unfitValues map[int32][]unfitValue

type unfitValue struct {
	vec.Unfit
	column *rel.Column
}

// noteUnfit adds the unfit values of one of the stage's columns.
func (s *stage) noteUnfit(column *rel.Column, all vec.UnfitRows) {
	if s.unfit == nil {
		s.unfit = unfitValues{}
	}
	for _, u := range all {
		s.unfit[u.Row] = append(s.unfit[u.Row], unfitValue{u, column})
	}
}

// appendTexts appends a record's unfit values in the named columns, independently of the order of the columns.
func (u unfitValues) appendTexts(dst []byte, record int32, names []string) []byte {
	byText := func(a, b unfitValue) int { return strings.Compare(a.Err.Text, b.Err.Text) }
	for _, v := range slices.SortedFunc(slices.Values(u[record]), byText) {
		if slices.Contains(names, v.column.Name) {
			dst = enc.AppendString(dst, v.Err.Text)
		}
	}
	return dst
}

// unfitGuard rejects the rows that have an unfit value in a column that the next step reads.
type unfitGuard struct {
	site
	reads []rel.ColumnID
	kept  []int32
}

// guardUnfit returns the guard for a step, or nothing if the task does not read a replicated table.
func (t *task) guardUnfit(s *stages.Step, f *frame) branch {
	if t.stage.After == nil {
		return nil
	}
	table, isTable := cmp.Or(t.stage.After.In, t.stage.After).Node.(*rel.Latest)
	if !isTable || !table.Replicated {
		return nil
	}
	return t.blamed(s, &unfitGuard{site: site{t, f, "table " + table.State.Name}, reads: s.Uses().All()})
}

func (g *unfitGuard) run(sel []int32) []int32 {
	unfit := g.t.feeder.unfit
	if len(unfit) == 0 {
		return sel
	}
	g.kept = g.kept[:0]
	for _, row := range sel {
		record := g.f.records[row]
		i := slices.IndexFunc(unfit[record], func(v unfitValue) bool { return slices.Contains(g.reads, v.column.ID) })
		if i < 0 {
			g.kept = append(g.kept, row)
			continue
		}
		v := unfit[record][i]
		cause := fmt.Errorf("column %s: %w", v.column.Name, v.Err)
		g.t.rejected = append(g.t.rejected, rejection{
			record: record, kind: plan.RejectBad, step: g.label, cause: cause.Error(), code: pgerror.DataException,
			err: phrase.WithRemedy(cause, remedy.Unfit),
		})
	}
	return g.kept
}
