package plan

import (
	"slices"
	"strings"
	"time"
)

// StepPolicy is the policy of one step for the rows that it fails on.
type StepPolicy struct {
	// Step is the step's label, as in Rejected.Step.
	Step  string
	OnBad OnBad
}

// StepPolicies lists the steps that have a policy of their own.
type StepPolicies []StepPolicy

// Of returns the policy for a row that a step rejects, given the policy def of its source or stage. Late and future
// rows are not caused by a step, and always use def.
func (all StepPolicies) Of(kind RejectKind, step string, def OnBad) OnBad {
	for _, p := range all {
		if kind == RejectBad && p.Step == step {
			return p.OnBad
		}
	}
	return def
}

// Dead reports whether any step has the policy DeadLetter.
func (all StepPolicies) Dead() bool {
	return slices.ContainsFunc(all, func(p StepPolicy) bool { return p.OnBad == DeadLetter })
}

// SetStepPolicies sets StepPolicies, and adds them to the text, the lines and the definition, which must be complete.
func (p *Plan) SetStepPolicies(all StepPolicies) {
	if len(all) == 0 {
		return
	}
	p.StepPolicies = all
	var texts []string
	for _, s := range all {
		texts = append(texts, s.Step+" "+s.OnBad.String())
	}
	slices.Sort(texts)
	p.addPolicy("on_bad_record of steps", strings.Join(texts, ", "))
}

// SetRejectedRetention sets RejectedRetention. Unless d is 0, it adds it to the text, the lines and the definition,
// which must be complete.
func (p *Plan) SetRejectedRetention(d time.Duration) {
	p.RejectedRetention = d
	if d > 0 {
		p.addPolicy("retention of _rejected", d.String())
	}
}

func (p *Plan) addPolicy(name, value string) {
	setting := Setting{Name: name, Value: value, Policy: true}
	line := setting.Name + ": " + setting.Value
	p.Text = strings.TrimSuffix(p.Text, "\n") + "\n" + line + "\n"
	p.Lines = append(slices.Clip(p.Lines), line)
	// The setting belongs to the sources and not to the paths of states, so that changing it invalidates no state.
	for i := range p.Definition.Sources {
		s := &p.Definition.Sources[i]
		s.Settings = append(s.Settings, setting)
	}
}

// Policy returns the policy for a row that a step of this task rejects.
func (tc *TaskContext) Policy(kind RejectKind, step string) OnBad {
	return tc.StepPolicies.Of(kind, step, tc.OnBad)
}
