package upsert

import (
	"context"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// TableSchemas returns the schemas of the states of BeforeTable, given that of the table.
func TableSchemas(table state.Schema) (rows, index state.Schema) {
	rows = state.Schema{Name: plan.RoleGroups.Of(table.Name), Kind: "opaque", Key: table.Key, Values: table.Values}
	return rows, opstate.IndexSchema(table.Name, table.Key)
}

// BeforeTable returns the exchange that lets a plan.Table with the given index take retractions. Its rows are deltas of
// the table, with their positions as identities. It sends the table the current one of each key, or removes the key.
func BeforeTable(table state.Schema, slot int, op Operator) *plan.Exchange {
	rows, index := TableSchemas(table)
	e := plan.NewExchange(rows.Name, nil)
	Install(e, rows, op)
	e.IndexState().Schema, e.Helper = index, true
	remove := []byte{plan.TableRemoves}
	e.Next = updating.Relay(table.Name, slot, func(change []byte) ([]byte, error) {
		r := enc.NewReader(change)
		if r.Varint() < 0 {
			return remove, nil
		}
		return r.Bytes(), r.Err()
	})
	return e
}

// RowAt returns the row that a key of a table would have if only the rows up to an event time existed, or nil if it would
// have none. rows and indexState name the states of BeforeTable. The positions of the rows must begin with their times.
func RowAt(tc *plan.TaskContext, rows, indexState string, key []byte, at int64) ([]byte, error) {
	// The states are local, so there is no wait to cancel.
	b, ok, err := tc.State(rows).Get(context.Background(), key)
	if err != nil || !ok {
		return nil, err
	}
	r := enc.NewReader(b)
	x := tc.Index(indexState, key)
	all := opstate.Map{Order: greatestFirst{}, Counted: true}
	r.Bytes()
	all.Open(x, 0, r.Rest())
	e, ok := all.AtOrAfter(AppendIdentified(nil, value.AppendSortKey(nil, value.TimeOf(opstate.Plus(at, 1))), nil))
	if !ok {
		return nil, x.Err()
	}
	r = enc.NewReader(e.Key)
	r.Bytes()
	if r.Byte() != plan.TableSets {
		return nil, r.Err()
	}
	return r.Rest(), x.Err()
}
