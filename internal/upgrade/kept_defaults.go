package upgrade

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// KeptDefaults returns plan.Choices.KeptDefaults for a store that has run. The sinks of an earlier release keep all that
// they can, and the next definition records that. stored is nil if the store has no definition.
func KeptDefaults(stored *plan.Definition, p *plan.Plan) (kept []plan.KeptDefault) {
	for _, sink := range p.Sinks {
		for _, k := range p.SinkTraits[sink.Name].Keepable {
			if stored == nil || keepsDefault(stored, k, p.Definition.SinkForms[sink.Name].Dir) {
				kept = append(kept, k)
			}
		}
	}
	return kept
}

// keepsDefault reports whether a sink that now writes to dir keeps an earlier default. The form of its values belongs to
// the directory, whichever sink has written there. The omitted fields belong to the sink, and so does everything else if
// no directory is known.
func keepsDefault(stored *plan.Definition, k plan.KeptDefault, dir string) bool {
	former := stored.SinkForms[k.Sink].Dir
	if k.What == plan.KeptFields || dir == "" || dir == former {
		return hadDefault(stored, k)
	}
	if former == "" && hadDefault(stored, k) {
		return true
	}
	for name, form := range stored.SinkForms { // order: one is enough
		if form.Dir == dir && hadDefault(stored, plan.KeptDefault{Sink: name, What: k.What}) {
			return true
		}
	}
	return false
}

// hadDefault reports whether a stored sink has run with an earlier default.
func hadDefault(stored *plan.Definition, k plan.KeptDefault) bool {
	if stored.Upgraded < txstate.Semantics11 {
		return flowText(stored, k.Sink) != ""
	}
	return slices.Contains(stored.KeptDefaults, k)
}
