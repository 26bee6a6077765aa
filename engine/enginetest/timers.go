package enginetest

import (
	"context"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
)

// Timers returns the pending timers of the updater with the given name. The times of each key ascend, and are in UTC. A
// key without timers is left out.
func Timers[K comparable](r *Result, name string) map[K][]time.Time {
	r.t.Helper()
	state := plan.RoleTimers.Of(name)
	if !r.plan.Roles().Is(state, plan.RoleTimers) {
		r.t.Fatalf("the pipeline has no updater %q", name)
	}
	timers, err := readTimers[K](r, state)
	if err != nil {
		r.t.Fatalf("the timers of %s: %v", name, err)
	}
	return timers
}

func readTimers[K comparable](r *Result, state string) (map[K][]time.Time, error) {
	keys, err := value.KeyOf[K]()
	if err != nil {
		return nil, err
	}
	table, err := query.NewAnswers(r.plan).Find(r.snap(), state)
	if err != nil {
		return nil, err
	}
	timers := map[K][]time.Time{}
	err = table.EachTimer(context.Background(), nil, func(encoded []byte, at int64) error {
		key, err := keys.Decode(encoded)
		if err != nil {
			return err
		}
		timers[key] = append(timers[key], time.Unix(0, at).UTC())
		return nil
	})
	return timers, err
}
