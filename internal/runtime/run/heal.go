package run

import (
	"slices"

	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
)

// RetrySuspended starts to fill the suspended views from the current rows, in the background. It returns a message for
// each suspension.
func (s *Supervisor) RetrySuspended() (lines []string) {
	for _, e := range s.suspendedViews() {
		lines = append(lines, e.Subject()+": suspended, and being filled again in the background")
	}
	if len(lines) > 0 {
		s.changes.RetrySuspended()
	}
	return lines
}

// suspendedViews returns the suspensions as of the last commit, if batches run.
func (s *Supervisor) suspendedViews() []*runaway.Error {
	if x := s.health.get().term.get().exec; x != nil {
		return x.Suspended().Errors()
	}
	return nil
}

func (st *Status) addSuspendedViews(x *exec.Executor) {
	for _, e := range x.Suspended().Errors() {
		st.Warnings = append(slices.Clip(st.Warnings), e.Sentence())
	}
}

// suspendedViewNames lists each suspended view once.
func (s *Supervisor) suspendedViewNames() []string { return s.running().SuspendedViews() }
