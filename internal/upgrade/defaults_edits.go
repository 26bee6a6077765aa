package upgrade

import (
	"context"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// retentionSteps concern how long closed windows are kept.
var retentionSteps = []step{{
	name: "window-retention", version: txstate.Semantics10, examine: keptWindows,
	cause: "dropped closed windows after seven days, although nothing else had them",
}}

// keptWindows gives the unlimited retention to the stored states that get it by default, so that it is not taken for an
// edit. The windows that they still have are right. It finds the states whose timers would drop those.
func keptWindows(_ context.Context, s *Store) (found Finding, _ error) {
	planned := s.planned()
	for i := range planned.States {
		is := &planned.States[i]
		was := s.Definition.State(is.Schema.Name)
		if !is.KeepsWindows || was == nil || was.KeepsWindows {
			continue
		}
		was.KeepsWindows = true
		if was.Schema.Window != nil {
			s.keepFixedWindows(was)
		}
		if was.Settings == nil {
			was.Settings = earlierSettings(was, is)
		}
		if was.Settings == nil {
			continue
		}
		if fit := is.Settings.Fit(was.Settings); fit == plan.FitUsable {
			was.Settings = is.Settings
		} else if fit == plan.FitRetimed {
			found.Retimed = append(found.Retimed, planned.Roles.Owner(is.Schema.Name))
		}
	}
	return found, nil
}

// keepFixedWindows rewrites the retention of a stored state with tumbling or sliding windows.
func (s *Store) keepFixedWindows(was *plan.StateDefinition) {
	w := *was.Schema.Window
	age := s.Head.Time.Sub(s.Definition.WindowsSince[was.Schema.Name])
	if age >= time.Duration(w.Retention).Truncate(time.Millisecond) { // it may have dropped some
		delete(s.Definition.WindowsSince, was.Schema.Name)
	}
	w.Retention = int64(plan.UnlimitedRetention)
	was.Schema.Window = &w
}

// earlierSettings returns settings for a state whose definition lacks them, under which its timers are set again. It
// returns nil if the state has no such timers, or has been edited. The decision about that edit then sets them.
func earlierSettings(was, is *plan.StateDefinition) plan.OperatorSettings {
	samePath := func(a, b plan.Path) bool { return a.Source == b.Source && slices.Equal(a.Steps, b.Steps) }
	if !is.Settings.Allows(plan.FitRetimed) || !slices.EqualFunc(was.Paths, is.Paths, samePath) {
		return nil
	}
	all := slices.Clone(is.Settings)
	for i := range all {
		if all[i].Edit == plan.FitRetimed {
			all[i].Value = ""
		}
	}
	return all
}
