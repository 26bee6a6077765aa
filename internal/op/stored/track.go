package stored

import (
	"fmt"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/track"
)

// Track describes the operator of a rel.Track.
func Track(x *stages.Operator, t *rel.Track) track.Settings {
	s := track.Settings{
		Tests: t.Tests, ByTimer: t.ByTimer, FollowsClock: t.FollowsClock(), Forgets: x.ForgetsSettledRows(),
		Required: t.Required, KeepsCodes: t.KeepsCodes, Identifies: len(x.Followers) > 0,
	}
	for _, args := range t.Inputs[0].Args {
		s.Arguments = append(s.Arguments, len(args))
	}
	return s
}

// trackSettings describes what decides the layout of a rel.Track's rows. The name of its state covers its conditions.
func trackSettings(t *rel.Track) string {
	if t.ByTimer {
		return fmt.Sprintf("%d conditions by timer", len(t.Tests))
	}
	return fmt.Sprintf("%d conditions in order", len(t.Tests))
}
