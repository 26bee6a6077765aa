package run

import (
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
)

// Plan returns the plan that the run was started with, or that its last reload has given it.
func (s *Supervisor) Plan() *plan.Plan { return s.version.Load().plan }

// Profile returns the totals of the batches that the current term has committed, or the last term of a run that has
// ended. The caller must not modify the result.
func (s *Supervisor) Profile() exec.Profile {
	switch t := s.health.get().term.get(); {
	case t.exec != nil:
		return t.exec.Profile()
	case t.profile != nil:
		return *t.profile
	}
	return exec.NewProfile(s.Plan())
}
