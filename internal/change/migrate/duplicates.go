package migrate

import (
	"context"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/change/definition"
)

// addDuplicates adds the steps that copy the states of Edits.Duplicates, except those that are rewritten anyway.
func (f *filling) addDuplicates(ctx context.Context) error {
	holds := definition.Holds(f.r.Change.Stored)
	unchanged := func(key, row []byte) (_, _ []byte, _ error) { return key, row, nil }
	for _, name := range slices.Sorted(maps.Keys(f.edits.Duplicates)) {
		if f.edits.stagedIn(name) != nil || f.edits.fills(name) || !holds(f.edits.Duplicates[name]) {
			continue
		}
		if err := f.addMapping(ctx, name, f.r.Change.Is.State(name).Schema, "the rows of a shared operator", unchanged); err != nil {
			return err
		}
	}
	return nil
}
