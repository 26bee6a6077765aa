package run

import (
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/released"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/txstate"
)

// engine.Handle exposes the methods of a Supervisor, so they must not return the engine's plan. The packages of this
// module use PlanOf and ProfileOf.

// PlanOf returns the plan that a run was started with, or that its last reload has given it.
func PlanOf(s *Supervisor) *plan.Plan { return s.version.Load().plan }

// ProfileOf returns the totals of the batches that the current term has committed, or the last term of a run that has
// ended. The caller must not modify the result.
func ProfileOf(s *Supervisor) exec.Profile {
	switch t := s.health.get().term.get(); {
	case t.exec != nil:
		return t.exec.Profile()
	case t.profile != nil:
		return *t.profile
	}
	return exec.NewProfile(PlanOf(s))
}

// Plan returns the public description of the run's current plan.
func (s *Supervisor) Plan() *released.Plan { return released.Of(PlanOf(s)) }

// Profile is an exec.Profile whose plan is replaced by its description.
type Profile struct {
	Plan                              *released.Plan
	Batches, Records, Bytes, Rejected int64
	Took                              txstate.Durations
	Stages                            []exec.StageProfile
	Writes, Output                    map[string]int64
}

// Profile returns a copy of the result of ProfileOf.
func (s *Supervisor) Profile() Profile {
	p := ProfileOf(s)
	stages := make([]exec.StageProfile, len(p.Stages))
	for i, stage := range p.Stages {
		stages[i] = stage.Clone()
	}
	return Profile{released.Of(p.Plan), p.Batches, p.Records, p.Bytes, p.Rejected, p.Took, stages, p.Writes, p.Output}
}
