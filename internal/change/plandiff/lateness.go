package plandiff

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Windows keep their rows under a shorter allowed lateness, because they only close sooner. The resolver then compares
// the pipeline with one that has always had it. A longer one would reopen windows whose rows are gone.

// latenessSetting names the operator's setting in the open sessions of an aggregate that does not retract.
const latenessSetting = "AllowedLateness"

// latenessOf returns the allowed lateness of the windows of a state, or 0.
func latenessOf(d *plan.Definition, name string) (lateness time.Duration) {
	if w := d.State(name).Schema.Window; w != nil {
		return time.Duration(w.AllowedLateness)
	}
	if open := d.Companion(name, plan.RoleOpen); open != nil && open.Settings.Decode(latenessSetting, &lateness) == nil {
		return lateness
	}
	if groups := d.Companion(name, plan.RoleGroups); groups != nil {
		return plantext.LatenessIn(groups.Schema.Values)
	}
	return 0
}

// withLateness returns the schema of windows with an allowed lateness, or of one of their companions, under another one.
func withLateness(s state.Schema, lateness time.Duration) state.Schema {
	if s.Window != nil {
		s.Window = new(*s.Window)
		s.Window.AllowedLateness = int64(lateness)
	}
	s.Values = plantext.WithLateness(s.Values, lateness)
	return s
}

// shorten gives a state of the previous definition its new allowed lateness, if that is shorter.
func (r *resolver) shorten(name string) {
	if r.was.State(name) == nil || r.roles.IsCompanion(name) {
		return
	}
	lateness := latenessOf(&r.is, name)
	if lateness >= latenessOf(&r.was, name) {
		return
	}
	isLateness := func(s plan.OperatorSetting) bool { return s.Name == latenessSetting }
	for _, role := range withCompanions {
		was, is := r.was.State(role.Of(name)), r.is.State(role.Of(name))
		if was == nil || is == nil {
			continue
		}
		was.Schema = withLateness(was.Schema, lateness)
		was.Settings = slices.DeleteFunc(slices.Clone(was.Settings), isLateness)
		if i := slices.IndexFunc(is.Settings, isLateness); i >= 0 {
			was.Settings = append(was.Settings, is.Settings[i])
		}
	}
	r.out.Shortened = append(r.out.Shortened, name)
}

// listShortened adds what the store needs for the states that keep their rows under a shorter allowed lateness.
func (r *resolver) listShortened() {
	r.out.Shortened = slices.DeleteFunc(r.out.Shortened, r.remade)
	for _, name := range r.out.Shortened {
		hasSessions := r.is.State(name).Schema.Window == nil
		if !hasSessions && latenessOf(&r.is, name) == 0 {
			r.out.Unsent = append(r.out.Unsent, name)
		}
		for _, role := range withCompanions {
			is := r.is.State(role.Of(name))
			if is == nil || !r.holds(r.out.OldName(is.Schema.Name)) {
				continue
			}
			r.out.Schemas = slices.DeleteFunc(r.out.Schemas, func(s state.Schema) bool { return s.Name == is.Schema.Name })
			r.out.Schemas = append(r.out.Schemas, is.Schema)
			isListed := slices.ContainsFunc(r.out.Timers, func(t MovedTimers) bool { return t.State == is.Schema.Name })
			if hasSessions && (role == plan.RoleOpen || role == plan.RoleGroups) && !isListed {
				r.out.Timers = append(r.out.Timers, MovedTimers{State: is.Schema.Name})
			}
		}
	}
}
