package plandiff

import (
	"slices"

	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/plan"
)

// retimed lists the sources that must continue with the event times that the fill computes. These are the sources that
// feed a rebuilt state, and whose event time or input has changed.
//
// A source whose event times are converted to another zone is listed even without a fill. Its stored watermark could be
// hours ahead of its new records, so no state that depends on it may be kept.
func (r *resolver) retimed() (sources []string) {
	for _, p := range r.is.Sources {
		was := part(r.was.Sources, p.Name)
		if was == nil {
			continue
		}
		from, to := setting(was, "input"), setting(&p, "input")
		hasOtherInput := from.Value != to.Value && !sameList(from, to)
		hasOtherTime := settingText(was, "time") != settingText(&p, "time") || zoneOfTimeField(was) != zoneOfTimeField(&p)
		rereads := func(s plan.StateDefinition) bool {
			return len(pathsFrom(s.Paths, p.Name)) > 0 && r.remade(s.Schema.Name)
		}
		if movesEventTime(was, &p) || (hasOtherInput || hasOtherTime) && slices.ContainsFunc(r.is.States, rereads) {
			sources = append(sources, p.Name)
		}
	}
	return sources
}

// movesEventTime reports whether a source converts its event times to another zone than before.
func movesEventTime(was, is *plan.Part) bool {
	return slices.ContainsFunc(is.Settings, func(s plan.Setting) bool {
		_, isOfEventTime := plantext.ParseEventZoneSetting(s.Name)
		before := settingText(was, s.Name)
		return isOfEventTime && before != "" && before != s.Value
	})
}

// zoneOfTimeField returns the zone in which a source reads the event times that have none, or "".
func zoneOfTimeField(source *plan.Part) string {
	field := settingText(source, "time")
	if field == "" {
		return ""
	}
	for _, c := range plantext.ParseDecoder(settingText(source, "decode"), []string{field}).Columns {
		if c.Name == field {
			return c.Zone()
		}
	}
	return ""
}
