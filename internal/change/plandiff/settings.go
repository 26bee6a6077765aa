package plandiff

import (
	"slices"

	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/plan"
)

// An operator's rows survive only the edits of its own settings that it has declared: see plan.SettingsOf. Such an edit
// also changes a step before each state that it feeds, and that difference is the one that the user accepts.

// settingsFit returns what the rows of an operator are worth under its new settings.
func settingsFit(was, is *plan.StateDefinition, roles plan.Roles) plan.Fit {
	switch {
	case is.Settings == nil: // its schema describes them all
		return plan.FitSame
	case was.Settings != nil:
		return is.Settings.Fit(was.Settings)
	case len(was.Paths) == 0 || len(is.Paths) == 0:
		return plan.FitSame
	}
	// An earlier release has stored the definition.
	before, after := was.Paths[0].Steps, is.Paths[0].Steps
	isSame := slices.Equal(plantext.FixedSettings(before), plantext.FixedSettings(after))
	if roles.Is(is.Schema.Name, plan.RoleOpen) {
		isSame = plantext.LastWindow(before) == plantext.LastWindow(after)
	}
	switch {
	case isSame:
		return plan.FitSame
	case is.Settings.Allows(plan.FitVoid):
		return plan.FitVoid
	}
	return plan.FitUnusable
}

// canReturn reports whether an operator can use the rows that a removed one of its name has left.
func (r *resolver) canReturn(is *plan.StateDefinition) bool {
	was := r.was.RemovedSettings[is.Schema.Name]
	return was == nil || is.Settings.Fit(was).IsUsable()
}

// operator reports settings under which the stored rows of an operator cannot be used.
func (c *comparison) operator(was, is *plan.StateDefinition) {
	fit := settingsFit(was, is, c.is.Roles)
	if fit.IsUsable() {
		return
	}
	name := c.is.Roles.Owner(is.Schema.Name)
	d := Difference{
		Kind: State, Name: name, Aspect: "its own settings have changed", Need: Rebuild, States: []string{name},
		Means: "its stored rows cannot be used under the new ones",
	}
	c.add(d)
	if fit != plan.FitVoid {
		return
	}
	for _, follower := range c.followers(name) {
		c.add(Difference{
			Kind: State, Name: follower, Aspect: "it has results of " + name, Need: Rebuild, States: []string{follower},
			Means: "the edited operator could not retract them",
		})
	}
}

// followers lists the states after an operator that take retractions in either definition.
func (c *comparison) followers(operator string) (all []string) {
	for _, s := range c.is.States {
		name := s.Schema.Name
		isRetracted := c.was.Companion(name, plan.RoleInputs) != nil || c.is.Companion(name, plan.RoleInputs) != nil
		if isRetracted && name != operator && c.was.State(name) != nil && c.is.Lineage([]string{name})[operator] {
			all = append(all, name)
		}
	}
	return all
}

// ActionRetime is the action of a step that sets the timers of a state again.
const ActionRetime = "retime"

const (
	meansRetimed  = "its rows get new timers; what has stopped waiting does not return, and what is overdue is emitted at once"
	meansRetained = "the new retention also applies to the closed windows that it still has"
)

// MovedTimers is a state that keeps its rows, and gets new timers for them.
type MovedTimers struct {
	State string
	// Was is nil if the store has not recorded the earlier settings.
	Was plan.OperatorSettings
}

// moveTimers lists the kept states whose timers must be set again. If the earlier settings are unknown, any accepted edit
// may have moved them. Setting the same timers again does no harm.
func (r *resolver) moveTimers() {
	for i := range r.is.States {
		is := &r.is.States[i]
		name := is.Schema.Name
		stored := r.out.OldName(name)
		if !is.Settings.Allows(plan.FitRetimed) || !r.holds(stored) || r.remade(name) {
			continue
		}
		moved := MovedTimers{State: name, Was: r.was.RemovedSettings[stored]}
		if was := r.was.State(name); was != nil {
			moved.Was = was.Settings
		}
		if moved.Was == nil && !r.d.Accept || moved.Was != nil && is.Settings.Fit(moved.Was) != plan.FitRetimed {
			continue
		}
		r.out.Timers = append(r.out.Timers, moved)
		owner := r.roles.Owner(name)
		step := Step{Action: ActionRetime, Kind: State, Subject: owner, Name: owner, Means: meansRetimed}
		if Forgets(&r.is, owner) {
			step.Means = meansRetained
		}
		r.step(step)
	}
}

// EditsStore reports whether stored rows or timers are rewritten or renamed. A start must then migrate the store, even
// if that needs no decision.
func (r *Resolution) EditsStore() bool {
	isRename := func(s Step) bool { return s.Action == ActionRename }
	return len(r.Reshaped)+len(r.Rewrites)+len(r.Timers)+len(r.Shortened) > 0 || slices.ContainsFunc(r.Steps, isRename)
}
