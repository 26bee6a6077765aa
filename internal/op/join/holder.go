package join

import (
	"fmt"

	"github.com/tridentd/tridentd/internal/plan"
)

const missesMatches = "may miss matches with earlier rows"

// HarmOfGap implements plan.Remembering.
func (*Interval) HarmOfGap() string { return missesMatches }

// HarmOfGap implements plan.Remembering.
func (*Unbounded) HarmOfGap() string { return missesMatches }

// Holds implements plan.Holding.
func (o *Interval) Holds(*plan.State) (plan.Holder, bool) {
	if o.Alone == [2]bool{} {
		return plan.Holder{Item: "waiting row", IsJoin: true}, true
	}
	// A row of an outer join has its result early if it finds a match.
	return plan.Holder{Item: o.WaitsWith(), Timing: o.timing(), IsSensitive: o.Pairs, IsJoin: true, Unmatched: o.Alone}, true
}

func (o *Interval) timing() string {
	switch {
	case o.Window != nil:
		return fmt.Sprintf("sides %v, window %v", o.Alone, *o.Window)
	case o.Between != nil:
		return fmt.Sprintf("sides %v, from %d to %d", o.Alone, o.Between.Lower, o.Between.Upper)
	}
	return fmt.Sprintf("sides %v, from %d to %d", o.Alone, -o.Within, o.Within)
}

// Holds implements plan.Holding. A join that corrects its results holds none back.
func (o *Unbounded) Holds(*plan.State) (plan.Holder, bool) {
	return plan.Holder{Item: "stored row", IsUntimed: true, IsJoin: true}, o.AppendOnly || o.Semi && o.TTL == 0
}
