package migrate

import (
	"context"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
)

// clocks returns the timestamp of a round. For each operator of p that follows the clock, it also returns the time as
// of which the round computes that operator, keyed by the name of its state.
//
// A new operator is computed as of the present. An operator that the store already has may lag, and the states that are
// kept have seen only what it has emitted so far. Its staged copy must agree with them, so the copy's time stays before
// the operator's first timer, and before any timer that a later batch could set. The next batch then advances all
// operators to the present together.
func (f *filling) clocks(ctx context.Context, p *plan.Plan, last bool) (present time.Time, _ map[string]int64, _ error) {
	head, err := f.env.Host.Store().Load(ctx)
	if err != nil {
		return present, nil, err
	}
	all, present := map[string]int64{}, entryTime(f.now, &head)
	for _, e := range p.Exchanges {
		st := e.OwnState()
		if st == nil || !st.FollowsClock {
			continue
		}
		name, at := st.Schema.Name, present
		if f.wasSuspended.Has(name) { // no state that stays readable has seen its rows
			all[name] = at.UnixNano()
			continue
		}
		timer, err := compute.FirstTimer(ctx, f.env.Host, name)
		if err != nil {
			return present, nil, err
		}
		if !last && f.r.Change.Was.State(name) != nil {
			at = head.Time
		}
		all[name] = min(at.UnixNano(), timer-int64(time.Millisecond))
	}
	return present, all, nil
}
