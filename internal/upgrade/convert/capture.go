package convert

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// Under format version 1, the operator for a table of change events had a single key, whose tree held everything except
// the table's rows. Its states were named like those of a table with history. The new operator has other states, and
// needs no settings, so the store's schemas are enough to convert it.

// capturedTables returns the schemas of the tables of change events that have the old states.
func capturedTables(all []state.Schema) (tables []state.Schema) {
	histories := map[string]state.Schema{}
	for _, s := range all {
		if slices.Equal(s.Key, []state.Column{{Name: "table", Type: "int"}}) && plan.StoredIdentity(s).Role == plan.RoleHistory {
			histories[s.Name] = s
		}
	}
	if len(histories) == 0 {
		return nil
	}
	for _, t := range all {
		if s, ok := histories[plan.RoleHistory.Of(t.Name)]; ok && len(s.Values) == len(t.Key)+len(t.Values) {
			tables = append(tables, t)
		}
	}
	return tables
}

// captures reports whether e is the last exchange of a table of change events.
func captures(e *plan.Exchange) bool {
	return e.OutputState() != nil && e.OwnState().Schema.Name == cdc.Schemas(e.OutputState().Schema).Positions.Name
}

func captureTask(table state.Schema) task {
	own, nodes := plan.RoleHistory.Of(table.Name), plan.RoleIndex.Of(table.Name)
	t := task{from: own, writes: cdc.Schemas(table).All(), drops: []string{own, nodes}, retimes: true}
	t.convert = func(w *worker, row pebblestate.Row) error {
		f := w.forestOf(nodes, row.Key)
		err := cdc.Convert(table, w.shards, row.Value, f.entries, func(name string, key, val []byte, wake int64) error {
			if err := w.set(name, key, val); err != nil || wake == plan.NoWake {
				return err
			}
			return w.set(compute.TimersState, compute.TimerKey(name, wake, key), nil)
		})
		return cmp.Or(f.err, err)
	}
	return t
}
