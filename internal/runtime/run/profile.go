package run

import (
	"maps"
	"slices"
	"time"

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
	Stages                            []StageProfile
	Writes, Output                    map[string]int64
}

// Profile returns a copy of the result of ProfileOf.
func (s *Supervisor) Profile() Profile {
	p := ProfileOf(s)
	stages := make([]StageProfile, len(p.Stages))
	for i, stage := range p.Stages {
		stages[i] = stageProfile(p.Plan, stage)
	}
	return Profile{
		Plan: released.Of(p.Plan), Batches: p.Batches, Records: p.Records, Bytes: p.Bytes, Rejected: p.Rejected,
		Took: p.Took, Stages: stages, Writes: maps.Clone(p.Writes), Output: maps.Clone(p.Output),
	}
}

// StageProfile is an exec.StageTotals with an element for every destination in the plan.
type StageProfile struct {
	Took           time.Duration
	Records, Reads int64
	// These have exec.Edge.Combined for each of Plan.Exchanges, Plan.Sinks and Plan.Persists.
	Deltas, Output, Persisted []int64
	// Sent has the rows before combining, for each of Plan.Exchanges and then of Plan.Persists.
	Sent                        []plan.SentRows
	Emitted, Filtered, Rejected int64
}

// Clone returns a copy that shares no list with s.
func (s StageProfile) Clone() StageProfile {
	s.Deltas = slices.Clone(s.Deltas)
	s.Output = slices.Clone(s.Output)
	s.Persisted = slices.Clone(s.Persisted)
	s.Sent = slices.Clone(s.Sent)
	return s
}

func stageProfile(p *plan.Plan, totals exec.StageTotals) StageProfile {
	combined := make([]int64, len(p.Exchanges)+len(p.Persists))
	s := StageProfile{
		Took: totals.Took, Records: totals.Records, Reads: totals.Reads,
		Emitted: totals.Emitted, Filtered: totals.Filtered, Rejected: totals.Rejected,
		Deltas: slices.Clip(combined[:len(p.Exchanges)]), Persisted: combined[len(p.Exchanges):],
		Output: make([]int64, len(p.Sinks)), Sent: make([]plan.SentRows, len(combined)),
	}
	for _, e := range totals.Edges {
		combined[e.To] = e.Combined
		s.Sent[e.To] = plan.SentRows{Rows: e.Rows, Retractions: e.Retractions}
	}
	for _, e := range totals.Output {
		s.Output[e.To] = e.Combined
	}
	return s
}
