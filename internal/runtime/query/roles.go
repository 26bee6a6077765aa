package query

import (
	"context"

	"github.com/tridentd/tridentd/internal/base/stageport"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

var storeOf = storePort.StoreOf

var storePort = stageport.Registered[*pebblestate.DB, *pebblestate.Snapshot, pebblestate.Migration, *pebblestate.SpillFile]()

// rolesIn returns the identities of the states of a store, including the given ones.
func rolesIn(store *pebblestate.DB, states ...state.Schema) (plan.Roles, error) {
	recorded, err := definition.Recorded(context.Background(), store)
	return recorded.Roles.Covering(states), err
}
