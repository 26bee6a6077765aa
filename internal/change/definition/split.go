package definition

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/upgrade"
)

// MarkSplit records upgrade.SplitStates in the definition of a store. Only the placement shows which those are, so it must
// be called before the placement changes.
func MarkSplit(ctx context.Context, db Store) error {
	was, err := Recorded(ctx, db)
	if err != nil {
		return err
	}
	split, err := upgrade.SplitStates(ctx, db, was)
	if err != nil || len(split) == 0 || slices.Equal(split, was.Split) {
		return err
	}
	return amend(ctx, db, func(d *plan.Definition) { d.Split = split })
}
