package query

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// packedRoles lists the roles of the states that may store many keys in one row, or one key in many
// (internal/op/README.md).
var packedRoles = []plan.Role{plan.RoleOpen, plan.RoleIndex, plan.RoleJoin, plan.RoleViewIndex, plan.RoleTimers}

// CheckListable fails if a state stores keys together or has rows of an index, so that its rows would not show which keys it has.
func CheckListable(ctx context.Context, snap *pebblestate.Snapshot, s state.Schema) error {
	if s.Kind != "opaque" {
		return nil
	}
	roles, err := rolesIn(storeOf(snap), s)
	if err != nil || !slices.Contains(packedRoles, roles[s.Name].Role) {
		return err
	}
	var nulls []byte
	for range s.Key {
		nulls = value.AppendKeyNull(nulls)
	}
	runs, segments := value.AppendKeyString(slices.Clip(nulls), "runs"), value.AppendKeyString(slices.Clip(nulls), "segments")
	for _, prefix := range [...][]byte{runs, segments, {state.IndexMark}} {
		for row, err := range snap.Scan(ctx, s.Name, prefix, enc.PrefixEnd(prefix)) {
			if err != nil {
				return err
			}
			if len(row.Key) > len(prefix) {
				return batch.NewError(batch.Permanent, batch.CodeConfiguration, "query",
					phrase.Errorf("%s is an operator's internal buffer, and its rows cannot be listed by key", phrase.State(s.Name)),
					"query a state that holds the results, or send the operator's input to a sink")
			}
		}
	}
	return nil
}
