package ttl

import (
	"encoding/binary"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Correction names the correction by which a key expires for a row whose own time has reached the expiry. Earlier
// releases expired keys only by the watermark, so their results depended on batch boundaries.
const Correction = "event-ttl"

// Correctable is an operator that expires keys only by its clock.
type Correctable interface {
	// ExpiringByRows returns the operator that has the Correction, if the clock is the watermark. It returns nil if the
	// correction does not apply.
	ExpiringByRows() plan.Operator
}

// corrected ends the schema of the state of an operator that has the Correction.
var corrected = state.Column{Name: "expires by rows"}

// Corrected is an operator that Correct has replaced.
type Corrected struct {
	// State holds its results, and Own the expiry times.
	State, Own string
}

// IsOld reports whether a store has the operator's state without the Correction.
func (c Corrected) IsOld(store plan.Stored) bool {
	schema, held := store.Schema(c.Own)
	return held && !slices.Contains(schema.Values, corrected)
}

// Correct returns the exchanges with the Correction applied to all states but those for which keepsOld is true. It does
// not modify the given ones.
func Correct(exchanges []*plan.Exchange, keepsOld func(state string) bool) (_ []*plan.Exchange, all []Corrected) {
	exchanges = slices.Clone(exchanges)
	for i, old := range exchanges {
		if old.Process() == nil || old.OwnState().Clock != plan.ClockEvent {
			continue
		}
		op, ok := old.NewOperator().(Correctable)
		if !ok || op.ExpiringByRows() == nil || keepsOld(old.Rows().Schema.Name) {
			continue
		}
		e, process := new(*old), new(*old.Process())
		e.Kind, process.State = process, new(*process.State)
		process.State.Schema.Values = append(slices.Clip(process.State.Schema.Values), corrected)
		process.NewOperator = func() plan.Operator { return old.NewOperator().(Correctable).ExpiringByRows() }
		exchanges[i] = e
		all = append(all, Corrected{e.Rows().Schema.Name, e.OwnState().Schema.Name})
	}
	return exchanges, all
}

// Shown returns the part of a value of an operator's own state that readers see. Of the Periods of a key, that is the
// expiry time, as for any other row with a TTL. The rest depends on batch boundaries, although no result does.
func Shown(s state.Schema, val []byte) []byte {
	if _, n := binary.Varint(val); n > 0 && slices.Contains(s.Values, corrected) && plan.StoredIdentity(s).Role == plan.RoleTTL {
		return val[:n]
	}
	return val
}
