package stages

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
)

// ShownGroups returns the aggregate whose key is also that of a view, or nil. columns has the view's name for each of
// the aggregate's key columns.
func (x *Operator) ShownGroups() (groups *Operator, columns []string) {
	if _, isView := x.Node.(*rel.View); !isView || len(x.Inputs) != 1 || x.Feeders[0].After == nil {
		return nil, nil
	}
	groups = x.Feeders[0].After
	in := x.Inputs[0]
	if a, ok := groups.Node.(*rel.Aggregate); !ok || a.Windows != nil || len(in.Key) != len(a.Key) {
		return nil, nil
	}
	for _, key := range groups.Results[:len(groups.Key)] {
		at := slices.IndexFunc(in.Key, func(c rel.ColumnID) bool { return copiedFrom(in.From, c) == key.ID })
		if at < 0 || x.Key[at].Type.Type != key.Type.Type {
			return nil, nil
		}
		columns = append(columns, x.Key[at].Name)
	}
	return groups, columns
}
