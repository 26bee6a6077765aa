package ttl

import (
	"encoding/binary"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// ByClock is an operator that expires keys only by its clock.
type ByClock interface {
	// ExpiringByRows returns the operator for a clock that is the watermark, which also expires a key for a row whose own
	// time has reached the expiry. It returns nil if that makes no difference.
	ExpiringByRows() plan.Operator
}

// ByRows ends the schema of the state of an operator that ExpireByRows has replaced.
var ByRows = state.Column{Name: "expires by rows"}

// PlanLine returns what the text of a plan says about a state that ExpireByRows has returned. Ledgers have its hash.
func PlanLine(state string) string { return "corrected event-ttl in " + state }

// ExpireByRows returns exchanges whose results under a TTL in event time do not depend on batch boundaries, and the
// states of those that it has replaced. If only is not nil, it replaces just the exchanges of those states. It does not
// modify the given ones.
func ExpireByRows(exchanges []*plan.Exchange, only []string) (_ []*plan.Exchange, states []string) {
	exchanges = slices.Clone(exchanges)
	for i, old := range exchanges {
		if old.Process() == nil || old.OwnState().Clock != plan.ClockEvent {
			continue
		}
		op, ok := old.NewOperator().(ByClock)
		if !ok || op.ExpiringByRows() == nil || only != nil && !slices.Contains(only, old.Rows().Schema.Name) {
			continue
		}
		e, process := new(*old), new(*old.Process())
		e.Kind, process.State = process, new(*process.State)
		process.State.Schema.Values = append(slices.Clip(process.State.Schema.Values), ByRows)
		process.NewOperator = func() plan.Operator { return old.NewOperator().(ByClock).ExpiringByRows() }
		exchanges[i] = e
		states = append(states, e.Rows().Schema.Name)
	}
	return exchanges, states
}

// Shown returns the part of a value of an operator's own state that readers see. Of the Periods of a key, that is the
// expiry time, as for any other row with a TTL. The rest depends on batch boundaries, although no result does.
func Shown(s state.Schema, val []byte) []byte {
	if _, n := binary.Varint(val); n > 0 && slices.Contains(s.Values, ByRows) && plan.StoredIdentity(s).Role == plan.RoleTTL {
		return val[:n]
	}
	return val
}
