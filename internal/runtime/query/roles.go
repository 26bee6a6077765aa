package query

import (
	"context"

	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// rolesIn returns the identities of the states of a store, including the given ones.
func rolesIn(store *pebblestate.DB, states ...state.Schema) (plan.Roles, error) {
	recorded, err := definition.Recorded(context.Background(), store)
	return recorded.Roles.Covering(states), err
}
