package migrate

import (
	"context"
	"time"

	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
)

// clocks returns the time for which each operator that follows the clock is computed, by the name of its state.
//
// For a new operator that is the present. One that db has already may be behind, and the states that are kept have seen
// only what it has emitted so far. Its copy in a scratch store must agree with that, so it stays before its first
// timer. The next batch then brings all of them to the present together.
func (m *migration) clocks(ctx context.Context, db *pebblestate.DB) (map[string]int64, error) {
	head, err := db.Store().Load(ctx)
	if err != nil {
		return nil, err
	}
	all, present := map[string]int64{}, entryTime(m.now, &head).UnixNano()
	for _, e := range m.Plan.Exchanges {
		st := e.OwnState()
		if st == nil || !st.FollowsClock {
			continue
		}
		timer, err := compute.FirstTimer(ctx, db, st.Schema.Name)
		if err != nil {
			return nil, err
		}
		all[st.Schema.Name] = min(present, timer-int64(time.Millisecond))
	}
	return all, nil
}
