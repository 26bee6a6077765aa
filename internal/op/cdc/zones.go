package cdc

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// Release 7c4376b5 ignored the zone that a source of change events declares, so the times in its states, and in their
// keys, would not match those of new events. Its stores keep that meaning until they are migrated.

// ZoneSetting belongs to the definition of a source that applies a declared zone. The plan's text and hash do not show it.
var ZoneSetting = plan.Setting{Name: "dates and timestamps", Value: "now in their declared zone, which release 7c4376b5 ignored"}

// CorrectZones declares the correction on a plan with a definition if a source has the ZoneSetting. The plan's
// Compiler must then ignore the zones of the sources that it gets as a plan.OutdatedSource.
func CorrectZones(p *plan.Plan) {
	zoned := slices.DeleteFunc(slices.Clone(p.Definition.Sources), func(s plan.Part) bool { return s.Setting(ZoneSetting.Name) == "" })
	if len(zoned) == 0 {
		return
	}
	p.Correct(plan.Correction{Name: "declared-zones", Since: txstate.Semantics3, Outdated: func(store plan.Stored) (names []string) {
		for _, is := range zoned {
			was, feeds := store.(plan.StoredSources).Source(is.Name)
			if feeds && was.Setting(ZoneSetting.Name) == "" && was.Setting("decode") == is.Setting("decode") {
				names = append(names, plan.OutdatedSource(is.Name))
			}
		}
		return names
	}})
}

// WithoutZones returns a copy of a definition in which the sources among the outdated names lack the ZoneSetting.
func WithoutZones(d plan.Definition, outdated []string) *plan.Definition {
	d.Sources = slices.Clone(d.Sources)
	for i, s := range d.Sources {
		if slices.Contains(outdated, plan.OutdatedSource(s.Name)) {
			d.Sources[i].Settings = slices.DeleteFunc(slices.Clone(s.Settings), func(x plan.Setting) bool { return x.Name == ZoneSetting.Name })
		}
	}
	return &d
}
