package plan

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/hotkey"
	"github.com/tridentd/tridentd/state"
)

// NewKeyPace returns the pace at which tasks sample the keys of the plan's exchanges.
func (p *Plan) NewKeyPace() *hotkey.Pace {
	watched := make([]bool, len(p.Exchanges))
	for i, e := range p.Exchanges {
		watched[i] = slices.ContainsFunc(e.KeyColumns, canBeHot)
	}
	return hotkey.NewPace(watched)
}

// canBeHot reports whether it is remarkable if one value of a key column has most of the recent rows. That is normal for
// a time, such as the current hour, and for a boolean, which is also the key of a global aggregate in Go.
func canBeHot(key state.Column) bool { return key.Type != "bool" && key.Type != "timestamp" }
