package run

import "github.com/tridentd/tridentd/internal/base/unexported"

// Of returns the supervisor of an *engine.Handle. That type has no method for this, because its methods are for users.
func Of(handle unexported.Owner) *Supervisor {
	s, _ := unexported.Of[*Supervisor](handle)
	return s
}
