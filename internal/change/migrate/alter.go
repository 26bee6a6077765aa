package migrate

import (
	"errors"

	"github.com/tridentd/tridentd/internal/base/lists"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/change/relayout"
	"github.com/tridentd/tridentd/internal/op/asof"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/op/replica"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Altered is a table that keeps its rows although its columns change.
type Altered struct {
	plandiff.Alteration
	// States are the schemas of the table and its companions, as they are from now on.
	States []state.Schema
}

// rewrites lists the states that hold rows of an altered table.
func (a *Altered) rewrites() (all []rewrite) {
	convert := alterationOf(a.Alteration)
	for _, s := range a.States {
		switch table := a.Is.Name; s.Name {
		case table, plan.RoleMirror.Of(table):
			all = append(all, rewrite{s, func(_, row []byte) ([]byte, error) { return convert.Row(row) }})
		case plan.RoleHistory.Of(table), plan.RoleIndex.Of(table):
			versions := asof.RewriteHistory(convert.Row)
			all = append(all, rewrite{s, func(key, row []byte) ([]byte, error) { return versions(plan.StoredRow{Key: key, Value: row}) }})
		case plan.RoleLoad.Of(table):
			all = append(all, rewrite{s, a.convertLoaded})
		case plan.RolePositions.Of(table):
			all = append(all, rewrite{s, convert.Position})
		case plan.RoleMoves.Of(table):
			all = append(all, rewrite{s, convert.Move})
		}
	}
	return all
}

// convertLoaded reduces the list of loaded columns to those whose values the table keeps. The list can name a column
// that the table had already lost, because records that were pending at that time still name it.
func (a *Altered) convertLoaded(_, row []byte) ([]byte, error) {
	row, err := replica.LoadedOnly(row, &a.Was)
	if err != nil {
		return nil, err
	}
	return replica.LoadedOnly(row, &a.Is)
}

// alterationOf returns the conversion of a table's rows. It is not safe for concurrent use.
func alterationOf(a plandiff.Alteration) cdc.Alteration {
	from := lists.Map(a.Is.Values, func(c state.Column) int { return plandiff.ColumnIndex(a.Was.Values, c.Name) })
	values := make([]value.Value, len(a.Was.Values))
	unfit := make([]*value.UnfitError, len(values))
	return cdc.Alteration{From: from, Row: func(row []byte) (_ []byte, err error) {
		converted := make([]byte, 0, len(row)+len(from))
		for i := range values {
			values[i], row, err = value.ViewBinary(row)
			unfit[i], _ = errors.AsType[*value.UnfitError](err)
			if err != nil && unfit[i] == nil {
				return nil, err
			}
		}
		for column, old := range from {
			if old >= 0 && unfit[old] != nil { // until the table is copied again with its new columns
				converted = value.AppendBinaryUnfit(converted, []byte(unfit[old].Text))
				continue
			}
			v := value.NullValue()
			if old >= 0 {
				v = relayout.Widened(values[old], a.Is.Values[column].Type)
			}
			converted = value.AppendBinary(converted, v)
		}
		return converted, nil
	}}
}
