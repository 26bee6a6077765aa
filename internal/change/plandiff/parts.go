package plandiff

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/plan"
)

// PartsOf lists the parts of the views among some names: see plan.Relation.Parts.
func PartsOf(d *plan.Definition, names []string) (parts []string) {
	for _, name := range names {
		parts = append(parts, d.Parts[relname.Canonical(name)]...)
	}
	return parts
}

// followParts extends the decision to fill a view to its parts, of which some may be new.
func (r *resolver) followParts() {
	parts := PartsOf(&r.is, slices.Concat(r.d.Rebuild, r.d.Backfill))
	hasOnlyParts := func(name string) bool {
		view := relname.Canonical(name)
		return r.is.Parts[view] != nil && r.is.State(view) == nil
	}
	r.d.Rebuild = slices.DeleteFunc(slices.Clone(r.d.Rebuild), hasOnlyParts)
	r.d.Backfill = slices.DeleteFunc(slices.Clone(r.d.Backfill), hasOnlyParts)
	for _, part := range parts {
		switch {
		case r.asked(part):
		case r.was.State(part) == nil:
			r.d.Backfill = append(r.d.Backfill, part)
		default:
			r.d.Rebuild = append(r.d.Rebuild, part)
		}
	}
}
