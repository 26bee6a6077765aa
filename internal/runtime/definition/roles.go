package definition

import (
	"context"

	"github.com/tridentd/tridentd/internal/plan"
)

// rolesAfter returns the identities that the store records after the change: those of the pipeline's states, and those of
// the removed states for which stays is true.
func (c *Change) rolesAfter(stays func(name string) bool) plan.Roles {
	all := plan.Roles{}
	for _, s := range c.Stored {
		if stays(s.Name) && !plan.IsEngineState(s.Name) {
			all[s.Name] = c.Was.Roles[s.Name]
		}
	}
	for i := range c.Is.States {
		name := c.Is.States[i].Schema.Name
		all[name] = c.Is.Roles[name]
	}
	return all
}

// RecordedRoles returns the identities that a store has recorded. There are none in a store of d8447103 or earlier. The
// caller must not modify them.
func RecordedRoles(ctx context.Context, db Reader) (plan.Roles, error) {
	d, err := storedShared(ctx, db)
	if err != nil {
		return nil, err
	}
	return d.Roles, nil
}
