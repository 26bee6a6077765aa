package retest

import (
	"bytes"

	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/runtime/verify/purity"
)

// compareFirstRun describes how the next run differs from those after it, or returns "" if it does not.
//
// A set of the keys that a function has seen is complete after one run. All later runs then agree, whatever their order
// or priming, so only the first run of a process shows the mistake.
func (s subject) compareFirstRun() (difference string, err error) {
	var firstCalls, calls purity.Comparer
	firstCalls.NextRun()
	first := s.run(unvaried, &firstCalls)
	if first.err != nil || first.fingerprint == s.first(unvaried) || !s.isStable(unvaried, &calls) {
		return "", nil
	}
	var saved bytes.Buffer
	if err := firstCalls.Save(&saved); err != nil {
		return "", err
	}
	if err := calls.Load(&saved); err != nil {
		return "", err
	}
	calls.NextRun()
	s.run(unvaried, &calls)
	f := calls.Finding()
	if f == nil {
		return scripted.FirstRunDiffers, nil
	}
	f.Varied = "the first run in a new process, then a later one"
	f.Cause = scripted.FirstRunCause
	return dependsOnHistory + "\n" + f.String(), nil
}

// checkFirstRun is compareFirstRun for a child. It writes a difference to the report at once, because the test may fail
// before it reaches the check.
func (j *job) checkFirstRun(s subject) error {
	if j.hasReported {
		return nil
	}
	difference, err := s.compareFirstRun()
	if difference == "" || err != nil {
		return err
	}
	j.hasReported = true
	return writeJSON(j.Dir, reportFile, report{Difference: difference, IsComplete: true})
}
